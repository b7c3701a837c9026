#include "mongodb/debezium/exclusion_report.hpp"

#include <algorithm>
#include <functional>
#include <string>
#include <string_view>

namespace moldau::connectors::mongodb {
namespace {

std::string describe_entry(const values::java_pattern& pattern, std::string_view key) {
  return "The entry " + std::string(pattern.text().substr(std::string_view("(?i)").size())) + " of " + std::string(key);
}

std::string describe_entry(const field_rule& rule) {
  return "The entry " + rule.entry + " of field.exclude.list";
}

}  // namespace

bool exclusion_report::has_exclusions() const {
  return !options_.databases.excluded.empty() || !options_.collections.excluded.empty() ||
         std::ranges::any_of(options_.field_rules, [](const field_rule& one) { return one.new_name.empty(); });
}

result<void> exclusion_report::check_names(const std::set<collection_id>& all) const {
  const auto find = [&](const values::java_pattern& pattern, auto name_of) {
    return std::ranges::find_if(
        all, [&](const collection_id& one) { return pattern.matches(std::invoke(name_of, one)).value_or(false); });
  };
  for (const values::java_pattern& one : options_.databases.excluded.patterns()) {
    // The list of collections leaves out the server's own databases.
    const auto is_match = [&](const char* name) { return one.matches(name).value_or(false); };
    const bool matches = find(one, &collection_id::database) != all.end() || is_match("admin") || is_match("config") ||
                         is_match("local");
    const std::string subject = describe_entry(one, "database.exclude.list");
    note_.warn(subject, matches ? "" : subject + " matches no database");
  }
  for (const values::java_pattern& one : options_.collections.excluded.patterns()) {
    const std::string subject = describe_entry(one, "collection.exclude.list");
    if (find(one, &collection_id::text) != all.end()) {
      note_.warn(subject, "");
      continue;
    }
    std::string text = subject + " matches no collection";
    if (const auto meant = find(one, &collection_id::collection);
        meant != all.end() && options_.captures(*meant).value_or(false)) {
      text += ". Write the whole name, as in " + meant->text();
      if (is_strict_) return fatal(text + ". To go on regardless, set moldau.strict.masks=false");
    }
    note_.warn(subject, text);
  }
  for (const field_rule& rule : options_.field_rules) {
    if (!rule.new_name.empty() || find(rule.collections, &collection_id::text) != all.end()) continue;
    note_.warn(describe_entry(rule),
               describe_entry(rule) + " matches no collection. It must be database.collection.field");
  }
  return {};
}

void exclusion_report::check_fields(std::span<const field_rule* const> rules, const bson_view& document) {
  if (!document.is_document()) return;
  for (const field_rule* const rule : rules) {
    if (!rule->new_name.empty() || matched_.contains(rule)) continue;
    if (rule->apply(document, false).value_or("").size() < document.bytes.size()) {
      matched_.insert(rule);
      note_.warn(describe_entry(*rule), "");
    } else if (reported_.insert(rule).second) {
      note_.warn(describe_entry(*rule),
                 describe_entry(*rule) + " has so far matched no document's field. Check the name");
    }
  }
}

}  // namespace moldau::connectors::mongodb
