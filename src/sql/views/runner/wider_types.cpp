#include "sql/views/runner/wider_types.hpp"

#include <algorithm>

#include "sql/query/enum_labels.hpp"
#include "sql/query/inference.hpp"
#include "sql/query/source_types.hpp"

namespace moldau::views {
namespace {

bool has_only_nulls(const sql::column& of) {
  return of.kind == sql::type_kind::text && of.content == sql::text_content::unknown;
}

int count_whole_digits(const sql::column& of) {
  constexpr int integer_digits = 19;
  return of.kind == sql::type_kind::decimal ? of.precision - of.scale : integer_digits;
}

sql::column widen_type(const sql::column& before, const sql::column& sampled) {
  using enum sql::type_kind;
  if (before.is_declared || has_only_nulls(sampled)) return before;
  sql::column out = has_only_nulls(before) ? sampled : before;
  out.name = before.name;
  if (has_only_nulls(before)) return out;
  out.kind = sql::common_kind(before.kind, sampled.kind);
  if (out.kind == decimal) {
    out.scale = std::max(before.scale, sampled.scale);
    out.precision = out.scale + std::max(count_whole_digits(before), count_whole_digits(sampled));
    // A larger earlier value then fails its conversion, and isn't rounded.
    out.precision = std::min(out.precision, sql::decimal_precision_max);
  }
  if (out.kind != structure && out.kind != list && out.kind != map) out.children.clear();
  if (out.children.empty()) return out;
  sql::unique_names names;
  for (const sql::column& child : out.children) names.add(child.name);
  for (std::size_t i = 0; i < sampled.children.size(); ++i) {
    const sql::column& child = sampled.children[i];
    const auto known = out.kind == structure ? std::ranges::find(out.children, child.field, &sql::column::field)
                                             : out.children.begin() + static_cast<std::ptrdiff_t>(i);
    if (known != out.children.end()) {
      *known = widen_column(*known, child);
    } else {
      out.children.emplace_back(child).name = names.add(child.field);
    }
  }
  return out;
}

}  // namespace

sql::column widen_column(const sql::column& before, const sql::column& sampled) {
  sql::column out = widen_type(before, sampled);
  const std::string_view known = sql::enum_type_of(before);
  const std::string_view now = sql::enum_type_of(sampled);
  // A state that was computed from plain text goes on with plain text.
  sql::set_enum_type(out, known.empty() || now.empty() ? "" : sql::merge_enum_types(now, known));
  if (sql::source_type_of(before) != sql::source_type_of(sampled)) sql::set_source_type(out, "");
  return out;
}

sql::topic_layout widen_layout(const sql::topic_layout& before, const sql::topic_layout& sampled) {
  sql::topic_layout out = sampled;
  out.columns = before.columns;
  out.sources = before.sources;
  out.decodes_keys = before.decodes_keys;
  out.decodes_values = before.decodes_values;
  for (sql::column& one : out.columns) {
    const auto found = std::ranges::find(sampled.columns, one.name, &sql::column::name);
    if (found != sampled.columns.end()) one = widen_column(one, *found);
  }
  return out;
}

}  // namespace moldau::views
