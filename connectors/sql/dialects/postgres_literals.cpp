#include "sql/dialects/postgres_literals.hpp"

#include <algorithm>
#include <cctype>
#include <optional>
#include <string>

#include "sql/dialects/column_fit.hpp"
#include "sql/dialects/postgres_values.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// Takes a field or a bound, up to one of the characters `ends`. Nothing if it is left out.
std::optional<std::string> take_literal_item(std::string_view& text, std::string_view ends) {
  std::string out;
  std::size_t at = 0;
  for (bool is_quoted = false; at < text.size() && (is_quoted || !ends.contains(text[at])); ++at) {
    const bool has_next = at + 1 < text.size();
    if (has_next && (text[at] == '\\' || (is_quoted && text[at] == '"' && text[at + 1] == '"'))) {
      out += text[++at];
    } else if (text[at] == '"') {
      is_quoted = !is_quoted;
    } else {
      out += text[at];
    }
  }
  text.remove_prefix(at);
  return at == 0 ? std::nullopt : std::optional(out);
}

/// Moves one range or composite value from the front of `text` to `to`.
result<void> fit_items(const database& in, std::string_view& text, const column& into, bool may_round,
                       std::string& to) {
  const bool is_range = into.form != column::compound::composite;
  const auto move_sign = [&](std::string_view signs) -> result<void> {
    if (text.empty() || !signs.contains(text.front())) return refuse_value(into, "this malformed text");
    to += text.front();
    text.remove_prefix(1);
    return {};
  };
  constexpr std::string_view empty_range = "empty";
  if (is_range && connect::detail::equals_without_case(text.substr(0, empty_range.size()), empty_range)) {
    to += empty_range;
    text.remove_prefix(empty_range.size());
    return {};
  }
  MOLDAU_TRY(move_sign(is_range ? "[(" : "("));
  for (std::size_t i = 0; i < (is_range ? 2 : into.parts.size()); ++i) {
    if (i > 0) MOLDAU_TRY(move_sign(","));
    std::optional<std::string> item = take_literal_item(text, is_range ? ",)]" : ",)");
    if (!item) continue;
    // Bytes are already in PostgreSQL's own text form.
    if (const column& part = into.parts[is_range ? 0 : i]; part.type != column_type::bytes) {
      MOLDAU_TRY_ASSIGN(const value fitted, fit_postgres(in, value(*item), part, may_round));
      item->clear();
      append_postgres_text(*item, fitted, in.zone());
    }
    to += '"';
    for (const char one : *item) to.append(one == '"' || one == '\\' ? 2 : 1, one);
    to += '"';
  }
  return move_sign(is_range ? ")]" : ")");
}

std::string_view take_interval_characters(std::string_view& text, std::string_view characters) {
  const std::string_view out = text.substr(0, text.find_first_not_of(characters));
  text.remove_prefix(out.size());
  return out;
}

}  // namespace

result<value> fit_compound(const database& in, std::string_view literal, const column& into, bool may_round) {
  using connect::detail::trim;
  std::string out;
  std::string_view rest = trim(literal);
  if (into.form != column::compound::multirange) {
    MOLDAU_TRY(fit_items(in, rest, into, may_round, out));
    if (!rest.empty()) return refuse_value(into, "this malformed text");
    return value(out);
  }
  if (!rest.starts_with('{') || !rest.ends_with('}')) return refuse_value(into, "this malformed text");
  for (rest = trim(rest.substr(1, rest.size() - 2)); !rest.empty(); rest = trim(rest)) {
    if (!out.empty()) {
      if (!rest.starts_with(',')) return refuse_value(into, "this malformed text");
      out += ',';
      rest = trim(rest.substr(1));
    }
    MOLDAU_TRY(fit_items(in, rest, into, may_round, out));
  }
  return value("{" + out + "}");
}

result<value> fit_interval(const value& one, const column& into, bool may_round) {
  if (one.kind() == value_kind::time) return one;
  if (const auto number = number_text(one)) {
    if (into.has_unit || whole_number(*number) == 0) return one;
    return refuse_value(into, "a number without a unit");
  }
  if (one.kind() != value_kind::string) return refuse_value(into, "a value that is no text");
  const std::string_view text = connect::detail::trim(one.text());
  bool is_first = true;
  for (std::string_view rest = text; !rest.empty(); is_first = false) {
    rest.remove_prefix(std::min(rest.find_first_of("0123456789"), rest.size()));
    const std::string_view number = take_interval_characters(rest, "0123456789.:");
    take_interval_characters(rest, " ");
    if (number.empty()) break;
    const std::size_t point = std::min(number.find('.'), number.size());
    const auto colons = std::ranges::count(number, ':');
    const bool is_seconds = colons > 0 || rest.starts_with('s') || rest.starts_with('S');
    if (is_seconds && !may_round && number.find_first_not_of('0', point + 7) != std::string_view::npos)
      return refuse_rounding(into);
    if (text.starts_with('P')) continue;
    // "1:30" may be minutes and seconds, and .NET's "1.02:03:04" begins with its days.
    const bool is_clock = colons == 2 ? point > number.rfind(':') : colons == 1 && !is_first && point == number.size();
    const bool has_unit = !rest.empty() && std::isalpha(static_cast<unsigned char>(rest.front())) != 0;
    // Days may precede the hours without a word, as in "1 02:03:04". The meaning of a sign there depends on settings.
    const bool is_days = point == number.size() && !text.contains('-') && rest.substr(0, rest.find(' ')).contains(':');
    if (colons > 0 ? !is_clock : !has_unit && !is_days)
      return refuse_value(into, "this ambiguous text; use ISO 8601, such as P1DT2H, or give each number its unit");
  }
  return one;
}

}  // namespace moldau::connectors::sql
