#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstring>
#include <limits>
#include <optional>

#include "core/values/base64.hpp"
#include "core/values/calendar.hpp"
#include "core/values/java_text.hpp"
#include "core/values/json.hpp"
#include "core/values/written_numbers.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::values {
namespace {

using connect::value;
using connect::value_kind;

void append_escaped(std::string& to, std::string_view text) {
  constexpr std::string_view hex_digits = "0123456789ABCDEF";
  while (true) {
    const std::size_t plain = plain_json_length(text);
    to.append(text.substr(0, plain));
    if (plain == text.size()) return;
    const auto special = static_cast<unsigned char>(text[plain]);
    const std::size_t short_form = std::string_view("\b\t\n\f\r\"\\").find(text[plain]);
    text.remove_prefix(plain + 1);
    to.push_back('\\');
    if (short_form != std::string_view::npos) {
      to.push_back("btnfr\"\\"[short_form]);
    } else {
      to.append("u00");
      to.push_back(hex_digits[special >> 4U]);
      to.push_back(hex_digits[special & 15U]);
    }
  }
}

/// Appends a short text in quotes in one step, if it is ASCII without escapes, as most names and many values are.
bool append_if_short_and_plain(std::string& to, std::string_view text) {
  std::array<char, 34> quoted;  // NOLINT(cppcoreguidelines-pro-type-member-init): only the written part is read
  if (text.size() > quoted.size() - 2) return false;
  quoted[0] = '"';
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto one = static_cast<unsigned char>(text[i]);
    if (one < 0x20 || one >= 0x80 || one == '"' || one == '\\') return false;
    quoted[i + 1] = text[i];
  }
  quoted[text.size() + 1] = '"';
  to.append(quoted.data(), text.size() + 2);
  return true;
}

struct json_writer {
  std::string& to;
  const json_style& style;
  bool checks_utf8 = true;

  result<void> write(const value& from, int depth) const {
    if (has_notation(from)) {
      to += written_text(from);
      return {};
    }
    switch (from.kind()) {
      case value_kind::string:
        if (append_if_short_and_plain(to, from.text())) return {};
        if (checks_utf8 && !connect::is_utf8(from.text())) return connect::bad_data("text for JSON isn't UTF-8");
        to.push_back('"');
        append_escaped(to, from.text());
        to.push_back('"');
        return {};
      case value_kind::bytes:
        to.push_back('"');
        append_base64(to, from.bytes());
        to.push_back('"');
        return {};
      case value_kind::float32:
      case value_kind::float64:
        to += std::isfinite(from.number()) ? java_text(from) : '"' + java_text(from) + '"';
        return {};
      case value_kind::decimal:
        // A scale comes from outside, and plain text would have as many zeros as it says.
        to += std::abs(std::int64_t{from.scale()}) > 1000 ? java_decimal(from) : connect::decimal_text(from);
        return {};
      case value_kind::date:
        write_integer(from.integer() * (style.has_dates_in_ms ? ms_per_day : 1));
        return {};
      case value_kind::array:
      case value_kind::map:
      case value_kind::structure:
        if (depth >= style.depth_max) return connect::bad_data("the value is nested too deeply for JSON");
        if (from.kind() == value_kind::array) return write_array(from, depth + 1);
        return from.kind() == value_kind::map ? write_map(from, depth + 1) : write_structure(from, depth + 1);
      case value_kind::null:
      case value_kind::schema:
      case value_kind::boolean:
        append_java_text(to, from);
        return {};
      default:
        write_integer(from.integer());
        return {};
    }
  }

  void write_integer(std::int64_t number) const {
    std::array<char, 20> digits{};
    const char* const end = std::to_chars(digits.data(), digits.data() + digits.size(), number).ptr;
    // With a size instead of an end, the string takes its short path.
    to.append(digits.data(), static_cast<std::size_t>(end - digits.data()));
  }

  result<void> write_array(const value& from, int depth) const {
    to.push_back('[');
    for (const value& item : from.items()) {
      if (&item != from.items().data()) to.push_back(',');
      MOLDAU_TRY(write(item, depth));
    }
    to.push_back(']');
    return {};
  }

  result<void> write_map(const value& from, int depth) const {
    bool is_object = style.has_compact_maps;
    for (std::size_t i = 0; i < from.map_size(); ++i) is_object &= from.map_key(i).kind() == value_kind::string;
    if (is_object) return write_object(from, depth);
    using punctuation = std::array<std::string_view, 3>;
    const auto [before, between, after] =
        style.has_entries_as_pairs ? punctuation{"[", ",", "]"} : punctuation{R"({"key":)", R"(,"value":)", "}"};
    to.push_back('[');
    for (std::size_t i = 0; i < from.map_size(); ++i) {
      if (i > 0) to.push_back(',');
      to += before;
      MOLDAU_TRY(write(from.map_key(i), depth));
      to += between;
      MOLDAU_TRY(write(from.map_value(i), depth));
      to += after;
    }
    to.push_back(']');
    return {};
  }

  result<void> write_object(const value& from, int depth) const {
    to.push_back('{');
    for (std::size_t i = 0; i < from.map_size(); ++i) {
      if (i > 0) to.push_back(',');
      if (!append_if_short_and_plain(to, from.map_key(i).text())) MOLDAU_TRY(write(from.map_key(i), depth));
      to.push_back(':');
      MOLDAU_TRY(write(from.map_value(i), depth));
    }
    to.push_back('}');
    return {};
  }

  result<void> write_structure(const value& from, int depth) const {
    const connect::schema& type = from.type();
    to.push_back('{');
    for (std::size_t i = 0; i < type.field_count(); ++i) {
      if (i > 0) to.push_back(',');
      append_json_string(to, type.field_name(i));
      to.push_back(':');
      const value& field = from.items()[i];
      const bool takes_default = field.is_null() && style.writes_defaults;
      MOLDAU_TRY(takes_default ? write(type.field_type(i).default_value().value_or(value()), depth)
                               : write(field, depth));
    }
    to.push_back('}');
    return {};
  }
};

}  // namespace

std::size_t plain_json_length(std::string_view text) {
  constexpr std::uint64_t ones = 0x0101010101010101U;
  const auto has_zero = [](std::uint64_t word) { return (word - ones) & ~word & (ones << 7U); };
  std::size_t i = 0;
  for (; i + 8 <= text.size(); i += 8) {
    std::uint64_t word = 0;
    std::memcpy(&word, text.data() + i, 8);
    const std::uint64_t is_control = (word - ones * 0x20) & ~word & (ones << 7U);
    if ((is_control | has_zero(word ^ (ones * '"')) | has_zero(word ^ (ones * '\\'))) != 0) break;
  }
  while (i < text.size() && static_cast<unsigned char>(text[i]) >= 0x20 && text[i] != '"' && text[i] != '\\') ++i;
  return i;
}

void append_json_string(std::string& to, std::string_view text) {
  if (append_if_short_and_plain(to, text)) return;
  to.push_back('"');
  while (!text.empty()) {
    std::size_t length = connect::ascii_length(text);
    if (length == 0) length = connect::utf8_length(text);
    append_escaped(to, length == 0 ? "\xef\xbf\xbd" : text.substr(0, length));
    text.remove_prefix(std::max<std::size_t>(length, 1));
  }
  to.push_back('"');
}

result<void> append_json(std::string& to, const value& from, const json_style& style) {
  const std::size_t size_before = to.size();
  auto written = json_writer{.to = to, .style = style}.write(from, 0);
  if (!written) to.resize(size_before);
  return written;
}

std::string to_json(const value& from) {
  constexpr json_style style{.has_entries_as_pairs = true, .depth_max = std::numeric_limits<int>::max()};
  std::string out;
  // Neither of the writer's two errors can occur with these settings.
  static_cast<void>(json_writer{.to = out, .style = style, .checks_utf8 = false}.write(from, 0));
  return out;
}

}  // namespace moldau::values
