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

bool is_number(const sql::column& of) {
  return of.kind == sql::type_kind::integer || of.kind == sql::type_kind::decimal || of.kind == sql::type_kind::float64;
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
  if (is_number(out) && takes_quoted_numbers(sampled)) out.content = sampled.content;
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

bool takes_quoted_numbers(const sql::column& of) {
  return is_number(of) && of.content == sql::text_content::numbers;
}

sql::topic_layout keep_numbers(const sql::topic_layout& before, sql::topic_layout sampled) {
  constexpr int scale_max = 18;
  for (sql::column& field : sampled.columns) {
    const auto known = std::ranges::find(before.fields(), field.name, &sql::column::name);
    // Retention may have left only quoted ones.
    const bool has_plain_numbers = (field.kind == sql::type_kind::json || field.kind == sql::type_kind::text) &&
                                   field.number_scale && *field.number_scale <= scale_max;
    if (!has_plain_numbers || known == before.fields().end() || !is_number(*known) || known->is_declared) continue;
    sql::column quoted{.kind = sql::type_kind::integer, .content = sql::text_content::numbers};
    if (*field.number_scale > 0) {
      quoted.scale = *field.number_scale;
      quoted.precision = count_whole_digits(quoted) + quoted.scale;
      quoted.kind = sql::type_kind::decimal;
    }
    field = widen_column(*known, quoted);
  }
  return sampled;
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
