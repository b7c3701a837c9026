#include "sql/serve/postgres/lookup.hpp"

#include <algorithm>
#include <charconv>

namespace moldau::serve::postgres {
namespace {

class lookup_parser {
 public:
  lookup_parser(std::span<const token> tokens, lookup_plan& to) : rest_(tokens), to_(to) {}

  bool parse() {
    if (!take("select")) return false;
    do {
      lookup_plan::output& output = to_.outputs.emplace_back();
      if (!take_column(output.column, /*takes_star=*/true)) return false;
      if (!output.column.empty() && take("as") && !take_name(output.alias)) return false;
    } while (take(","));
    if (!take("from")) return false;
    if (rest_.size() > 2 && rest_[1].is(".") && rest_[0].content() == "public") rest_ = rest_.subspan(2);
    if (!take_name(to_.table)) return false;
    std::string_view alias = to_.table;
    if (!take("where")) {
      take("as");
      if (!take_name(alias) || !take("where")) return false;
    }
    do {
      if (!take_condition(to_.conditions.emplace_back())) return false;
    } while (take("and"));
    if (take("limit")) {
      if (rest_.empty() || !is_whole(rest_[0]) || rest_[0].text[0] == '0') return false;
      std::from_chars(rest_[0].text.data(), rest_[0].text.data() + rest_[0].text.size(), to_.rows_max);
      rest_ = rest_.subspan(1);
    }
    return rest_.empty() && (qualifier_.empty() || equals_folded(qualifier_, alias));
  }

 private:
  static bool is_whole(const token& one) {
    return one.kind == token_kind::number && one.text.find_first_not_of("0123456789") == std::string_view::npos;
  }

  bool take(std::string_view word) {
    if (rest_.empty() || !rest_[0].is(word)) return false;
    rest_ = rest_.subspan(1);
    return true;
  }

  /// Refuses a text with a quote inside, which would need a copy.
  bool take_quoted(std::string_view& to) {
    const std::string_view text = rest_[0].text;
    to = text.substr(1, text.size() - 2);
    rest_ = rest_.subspan(1);
    return !to.contains(text[0]);
  }

  bool take_name(std::string_view& to) {
    if (rest_.empty() || !rest_[0].is_name()) return false;
    if (rest_[0].kind == token_kind::quoted_name) return take_quoted(to) && !to.empty();
    to = rest_[0].text;
    // These mean something else, even if a column has their name.
    if (take("null") || take("true") || take("false") || take("distinct") || take("all")) return false;
    rest_ = rest_.subspan(1);
    return true;
  }

  bool take_column(std::string_view& to, bool takes_star) {
    if (rest_.size() > 2 && rest_[1].is(".")) {
      std::string_view table;
      if (!take_name(table) || !take(".") || (!qualifier_.empty() && table != qualifier_)) return false;
      qualifier_ = table;
    }
    return (takes_star && take("*")) || take_name(to);
  }

  bool take_condition(lookup_plan::condition& to) {
    if (!take_column(to.column, false) || !take("=") || rest_.empty()) return false;
    const char* const start = rest_[0].text.data();
    const bool is_negative = take("-");
    if (rest_.empty()) return false;
    const token value = rest_[0];
    to.parameter = value.parameter_number();
    to.is_number = is_whole(value) && value.text.data() == start + (is_negative ? 1 : 0);
    if (to.is_number) to.constant = {start, value.text.data() + value.text.size()};
    if (to.is_number || (to.parameter > 0 && !is_negative)) {
      rest_ = rest_.subspan(1);
    } else if (is_negative || value.kind != token_kind::string || !take_quoted(to.constant)) {
      return false;
    }
    if (!take("::")) return true;
    if (take("text") || take("varchar"))
      to.cast = result_kind::text;
    else if (take("bigint") || take("integer") || take("int") || take("int8") || take("int4") || take("smallint"))
      to.cast = result_kind::int64;
    else if (take("date"))
      to.cast = result_kind::date;
    else if (take("uuid"))
      to.cast = result_kind::uuid;
    return to.cast != result_kind::unknown;
  }

  std::span<const token> rest_;
  lookup_plan& to_;
  std::string_view qualifier_;
};

}  // namespace

bool lookup_plan::parse(std::span<const token> tokens) {
  outputs.clear();
  conditions.clear();
  rows_max = SIZE_MAX;
  return lookup_parser(tokens, *this).parse();
}

bool lookup_plan::resolve(const table_shape& shape) {
  columns.clear();
  key.clear();
  if (conditions.size() > shape.key_columns.size()) return false;
  for (const std::size_t index : std::span(shape.key_columns).first(conditions.size())) {
    const result_field& part = shape.postgres_fields[index];
    const auto found =
        std::ranges::find_if(conditions, [&](const condition& one) { return equals_folded(one.column, part.name); });
    if (found == conditions.end() || !compares_exactly(found->cast, part.kind) ||
        !compares_exactly(found->is_number ? result_kind::int64 : result_kind::unknown, part.kind))
      return false;
    key.push_back(&*found);
  }
  for (const output& one : outputs) {
    const std::size_t before = columns.size();
    for (std::size_t i = 0; i < shape.fields.size(); ++i) {
      const std::string_view name = shape.fields[i].name;
      if (one.column.empty() || equals_folded(one.column, name))
        columns.push_back({i, one.alias.empty() ? name : one.alias});
    }
    if (columns.size() == before) return false;
  }
  return true;
}

bool compares_exactly(result_kind value, result_kind part) {
  using enum result_kind;
  // Zero has two signs, JSON has many spellings, and bytes have an escaped text.
  if (part == float32 || part == float64 || part == json || part == bytes || part >= interval) return false;
  const bool is_whole = value >= int16 && value <= int64;
  return value == unknown || value == part || (is_whole && part >= int16 && part <= decimal);
}

}  // namespace moldau::serve::postgres
