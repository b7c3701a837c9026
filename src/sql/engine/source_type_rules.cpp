#include "sql/engine/source_type_rules.hpp"

#include <algorithm>
#include <set>

#include "sql/query/source_types.hpp"

namespace moldau::sql::duck {
namespace {

/// Whether PostgreSQL would take it as an `integer`.
bool is_small_constant(const tree& expression) {
  const std::string target = fold_case(expression["type_expr"]["type_name"].text());
  if (target == "bigint" || target == "hugeint" || target == "integer") return is_small_constant(expression["child"]);
  const std::string_view digits = expression["literal"]["text"].text();
  return !digits.empty() && digits.size() <= 9 && digits.find_first_not_of("-0123456789") == std::string_view::npos &&
         string_literal(expression).is_null();
}

}  // namespace

std::string_view find_source_type(const traced_value& value) {
  return value.type ? source_type_of(*value.type) : "";
}

std::string_view merge_source_types(const std::vector<traced_value>& values) {
  std::string_view out;
  for (const traced_value& value : values) {
    if (value.is_null) continue;
    const std::string_view type = is_small_constant(value.expression) ? "INTEGER" : find_source_type(value);
    const bool are_integers = count_integer_bits(type) > 0 && count_integer_bits(out) > 0;
    if (type.empty() || (!out.empty() && type != out && !are_integers)) return {};
    if (out.empty() || count_integer_bits(type) > count_integer_bits(out)) out = type;
  }
  return std::ranges::all_of(values, [](const traced_value& one) { return find_source_type(one).empty(); }) ? "" : out;
}

std::string_view compute_source_type(std::string_view function, const std::vector<traced_value>& arguments) {
  static const std::set<std::string_view> arithmetic = {"+", "-", "*", "//", "%", "abs"};
  if (function != "sum" && !arithmetic.contains(function)) return {};
  const std::string_view type = merge_source_types(arguments);
  const int bits = count_integer_bits(type);
  if (function == "sum") return bits > 0 && bits < 64 ? "BIGINT" : "";
  return bits > 0 ? type : "";
}

std::optional<tree> remove_padding(syntax_trees& syntax, const traced_value& value) {
  if (find_padded_length(find_source_type(value)) == 0) return std::nullopt;
  return syntax.make("rtrim($1, ' ')", {value.expression});
}

bool ignores_padding(std::string_view function) {
  static const std::set<std::string_view> names = {
      "||",     "char_length", "character_length", "ends_with",   "instr",      "lcase",
      "left",   "len",         "length",           "lower",       "lpad",       "ltrim",
      "md5",    "position",    "regexp_replace",   "repeat",      "replace",    "reverse",
      "right",  "rpad",        "split_part",       "starts_with", "string_agg", "string_split",
      "strpos", "substr",      "substring",        "translate",   "ucase",      "upper"};
  return names.contains(function);
}

std::optional<tree> normalize_compared_text(syntax_trees& syntax, const traced_value& text, const traced_value& other) {
  const std::string_view type = find_source_type(other);
  if (find_source_type(text) == type) return std::nullopt;
  const std::string_view literal = string_literal(text.expression).text();
  if (type == uuid_source_type && !literal.empty() && !is_uuid_text(literal))
    return syntax.make("coalesce(TRY_CAST($1 AS UUID)::VARCHAR, $1)", {text.expression});
  if (find_padded_length(type) > 0 && literal.ends_with(' ')) return syntax.make("rtrim($1, ' ')", {text.expression});
  return remove_padding(syntax, text);
}

}  // namespace moldau::sql::duck
