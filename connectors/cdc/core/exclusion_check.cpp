#include "cdc/core/exclusion_check.hpp"

#include <algorithm>
#include <string_view>
#include <vector>

#include "core/values/common_settings.hpp"

namespace moldau::connectors::cdc {

namespace {

struct exclusion {
  std::string key;
  const values::java_pattern* pattern;
  bool is_of_columns;
};

std::vector<exclusion> list_exclusions(const capture_options& options) {
  std::vector<exclusion> out;
  const auto add = [&](const std::string& key, const pattern_list& patterns, bool is_of_columns) {
    for (const values::java_pattern& one : patterns.patterns()) out.push_back({key, &one, is_of_columns});
  };
  add("table.exclude.list", options.tables.excluded, false);
  add("column.exclude.list", options.columns.excluded, true);
  for (const column_rewrite& one : options.rewrites) {
    const std::string key = one.is_mask ? "column.mask.with." : "column.truncate.to.";
    // A hash's whole key has its salt.
    add(one.hash ? "column.mask.hash" : key + std::to_string(one.length) + ".chars", one.columns, true);
  }
  return out;
}

std::string whole_name(const exclusion& of, const listed_column& one) {
  return of.is_of_columns ? one.table.text() + "." + one.name : one.table.text();
}

/// The sentence that explains the mistake, if the captured tables prove one.
std::string prove_mistake(const exclusion& of, std::span<const listed_column> all, const capture_options& options) {
  const auto matches = [&](const std::string& name) { return of.pattern->matches(name).value_or(false); };
  const auto is_captured = [&](const listed_column& one) { return options.captures(one.table).value_or(false); };
  for (const listed_column& one : all) {
    const bool is_meant =
        of.is_of_columns ? matches(one.table.name + "." + one.name) || matches(one.name) : matches(one.table.name);
    if (is_meant && is_captured(one)) return "Write the whole name, as in " + whole_name(of, one);
  }
  std::string_view tables = of.pattern->text();
  if (!of.is_of_columns || !tables.contains('.')) return {};
  tables = tables.substr(0, tables.rfind('.'));
  if (tables.ends_with('\\')) tables.remove_suffix(1);
  // A wildcard may be meant for tables that come later.
  if (tables.find_first_of("*+") != std::string_view::npos) return {};
  const auto pattern = values::java_pattern::compile(tables);
  for (const listed_column& one : all) {
    if (pattern && pattern->matches(one.table.text()).value_or(false) && is_captured(one)) {
      return "The table " + one.table.text() + " has no such column. If it was renamed, its data is no longer hidden";
    }
  }
  return {};
}

}  // namespace

bool exclusion_check::is_due(const capture_options& options) const {
  return is_due_ &&
         (!options.tables.excluded.empty() || !options.columns.excluded.empty() || !options.rewrites.empty());
}

result<void> exclusion_check::run(const capture_options& options, std::span<const listed_column> all,
                                  const task_note& note) {
  has_warned_ = false;
  for (const exclusion& one : list_exclusions(options)) {
    const std::string_view written = one.pattern->text().substr(std::string_view("(?i)").size());
    const std::string subject = "The entry " + std::string(written) + " of " + one.key;
    const auto is_match = [&](const listed_column& each) {
      return one.pattern->matches(whole_name(one, each)).value_or(false);
    };
    if (std::ranges::any_of(all, is_match)) {
      note.warn(subject, "");
      continue;
    }
    std::string text = subject + (one.is_of_columns ? " matches no column" : " matches no table");
    if (const std::string proof = prove_mistake(one, all, options); !proof.empty()) {
      text += ". " + proof;
      if (values::common::is_on(options.all, values::common::strict_masks)) {
        return fatal(text + ". To go on regardless, set moldau.strict.masks=false");
      }
    }
    note.warn(subject, text);
    has_warned_ = true;
  }
  is_due_ = false;
  return {};
}

}  // namespace moldau::connectors::cdc
