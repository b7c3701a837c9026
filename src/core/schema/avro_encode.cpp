#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <limits>
#include <utility>

#include "core/schema/avro_codec.hpp"
#include "core/schema/definitions.hpp"
#include "core/values/base64.hpp"
#include "core/values/iso_time.hpp"
#include "core/values/java_text.hpp"
#include "core/values/unicode.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/utf8.hpp"
#include "moldau/schema/framing.hpp"

namespace moldau::schema::avro {

using connect::value;
using connect::value_kind;

namespace {

/// Branches of unions are tried in turn, so nested ones could take exponential time.
constexpr std::size_t encode_steps_max = 50'000'000;
constexpr std::size_t failed_branch_steps = 100;
/// The most that a decimal is padded to.
constexpr std::size_t fixed_decimal_bytes_max = 1024;
/// Enough for 38 digits. Padding up to this size doesn't count towards `added_bytes_max`.
constexpr std::size_t usual_decimal_bytes_max = 16;
constexpr std::size_t added_bytes_max = std::size_t{8} << 20U;

/// The kind of type that a value has by nature.
kind natural_kind(const value& of) {
  switch (of.kind()) {
    case value_kind::boolean:
      return kind::boolean;
    case value_kind::int8:
    case value_kind::int16:
    case value_kind::int32:
    case value_kind::date:
    case value_kind::time:
      return kind::int32;
    case value_kind::int64:
    case value_kind::timestamp:
      return kind::int64;
    case value_kind::float32:
      return kind::float32;
    case value_kind::float64:
      return kind::float64;
    case value_kind::string:
      return kind::string;
    case value_kind::bytes:
    case value_kind::decimal:
      return kind::bytes;
    case value_kind::array:
      return kind::array;
    case value_kind::map:
    case value_kind::structure:
      return kind::record;
    default:
      return kind::null;
  }
}

bool is_whole(const value& of) {
  return natural_kind(of) == kind::int32 || natural_kind(of) == kind::int64;
}

/// A date, time or timestamp must not land in a logical type with another unit.
bool has_unit_of(const value& of, const type& as) {
  const std::string_view logical = as.properties["logicalType"].text();
  if (logical.empty()) return true;
  if (of.kind() == value_kind::date) return logical == "date";
  if (of.kind() == value_kind::time) return logical == "time-millis";
  return of.kind() != value_kind::timestamp || logical.ends_with("timestamp-millis");
}

/// The number for a date or a timestamp in ISO 8601. Nothing if the type would lose a part of it.
std::optional<std::int64_t> number_of_iso_time(const type& as, std::string_view text) {
  constexpr std::int64_t day_ms = 86'400'000;
  const std::string_view logical = as.properties["logicalType"].text();
  const auto time = values::parse_iso_time(text);
  if (!time) return std::nullopt;
  if (logical == "date") return text.size() == 10 ? std::optional(time->ms / day_ms) : std::nullopt;
  // An instant needs its offset, and a local time has none.
  if (time->has_offset == logical.starts_with("local-")) return std::nullopt;
  std::string fraction(text.contains('.') ? text.substr(text.find('.') + 1) : "");
  fraction.resize(std::min(fraction.find_first_not_of("0123456789"), fraction.size()));
  const std::size_t digits = fraction.find_last_not_of('0') + 1;
  if (logical.ends_with("timestamp-millis") && digits <= 3) return time->ms;
  if (!logical.ends_with("timestamp-micros") || digits > 6) return std::nullopt;
  fraction.resize(6, '0');
  return (time->ms * 1000) + connect::detail::parse<std::int64_t>(fraction.substr(3)).value_or(0);
}

/// How well a branch of a union suits a value that may fit it; 0 is best.
int branch_rank(const type& branch, const value& from) {
  const std::string_view name = from.type() ? from.type().name() : "";
  if (!name.empty() && (branch.name == name || branch.properties["connect.name"].text() == name)) return 0;
  if (branch.kind == natural_kind(from) || (branch.kind == kind::map && from.kind() == value_kind::map)) return 1;
  if (branch.kind == kind::int32 || branch.kind == kind::int64) return 2;
  return branch.kind == kind::float64 ? 3 : 4;
}
constexpr int branch_rank_max = 4;

std::unexpected<error> ambiguous_value() {
  return invalid_data("the value fits more than one branch of its union");
}

/// "12.34", as `decode` prints a decimal.
bool has_decimal_point(std::string_view text) {
  if (text.starts_with('-')) text.remove_prefix(1);
  const std::size_t point = text.find('.');
  const auto is_digits = [](std::string_view part) {
    return !part.empty() && part.find_first_not_of("0123456789") == std::string_view::npos;
  };
  return point != std::string_view::npos && is_digits(text.substr(0, point)) && is_digits(text.substr(point + 1));
}

/// Readers round what exceeds the precision.
result<void> check_unscaled(const type& as, bytes_view unscaled) {
  if (unscaled.empty()) return invalid_data("a decimal has no bytes");
  const bool is_negative = unscaled[0] >= std::byte{0x80};
  const std::byte padding = is_negative ? std::byte{0xff} : std::byte{0};
  while (unscaled.size() > 2 && unscaled[0] == padding && unscaled[1] == padding) unscaled = unscaled.subspan(1);
  // A byte holds between 2.4 and 2.41 digits. Counting the digits takes time in the square of the length.
  const auto precision = static_cast<std::size_t>(as.precision);
  if (precision == 0 || unscaled.size() * 241 <= precision * 100) return {};
  if (unscaled.size() <= (precision / 2) + 3 && connect::detail::digits_of(unscaled, is_negative).size() <= precision) {
    return {};
  }
  return invalid_data(fmt::format("a decimal has more than {} digits, its type's precision", precision));
}

std::unexpected<error> mismatch(const type& as, const value& from) {
  // The value itself stays out of the message, which ends up in logs.
  const type actual{.kind = natural_kind(from)};
  return invalid_data(fmt::format("this {} value doesn't fit the type {}", actual.label(), as.label()));
}

class encoder {
 public:
  encoder(const encode_options& options, walk_budget& budget, std::string& to)
      : options_(options), budget_(budget), to_(to) {}

  result<void> write(const type& as, const value& from) {
    const walk_budget::level level(budget_);
    if (budget_.is_exhausted()) return invalid_data("the value is nested too deeply, or too large");
    switch (as.kind) {
      case kind::null:
      case kind::boolean:
        if (natural_kind(from) != as.kind) return mismatch(as, from);
        if (as.kind == kind::boolean) to_.push_back(static_cast<char>(from.boolean()));
        return {};
      case kind::int32:
      case kind::int64:
        if (from.kind() == value_kind::string && options_.from == notation::json) {
          const auto number = number_of_iso_time(as, from.text());
          return number ? write(as, value(*number)) : mismatch(as, from);
        }
        if (!is_whole(from) || !has_unit_of(from, as)) return mismatch(as, from);
        if (as.kind == kind::int32 && !std::in_range<std::int32_t>(from.integer())) return mismatch(as, from);
        detail::append_zigzag(to_, from.integer());
        return {};
      case kind::float32:
      case kind::float64:
        return write_float(as, from);
      case kind::string:
        return from.kind() == value_kind::string ? write_string(from.text()) : mismatch(as, from);
      case kind::bytes:
      case kind::fixed:
        return write_bytes(as, from);
      case kind::enumeration: {
        const auto index = as.position_of(from.text());
        if (!index) return invalid_data("the value isn't a symbol of " + as.name);
        write_count(*index);
        return {};
      }
      case kind::record:
        return write_record(as, from);
      case kind::array:
        return write_array(as, from);
      case kind::map:
        return write_map(as, from);
      case kind::union_of:
        return write_union(as, from);
    }
    return mismatch(as, from);
  }

  result<void> write_default(const type& as, const value& json) {
    static constexpr encode_options of_defaults{.from = notation::default_json};
    const std::size_t before = to_.size();
    encoder inner(of_defaults, budget_, to_);
    inner.added_bytes_ = added_bytes_;
    MOLDAU_TRY(inner.write(as, json));
    // Defaults may use defaults, which multiplies their bytes.
    budget_.spend((to_.size() - before) / 16);
    return count_added_bytes(to_.size() - before);
  }

 private:
  result<void> count_added_bytes(std::size_t count) {
    added_bytes_ += count;
    if (added_bytes_ <= added_bytes_max) return {};
    return invalid_data(fmt::format("defaults and padding add more than {} bytes to the value", added_bytes_max));
  }

  void write_count(std::size_t count) { detail::append_zigzag(to_, static_cast<std::int64_t>(count)); }

  result<void> write_string(std::string_view text) {
    if (!connect::is_utf8(text)) return invalid_data("a string isn't UTF-8");
    write_count(text.size());
    to_ += text;
    return {};
  }

  [[nodiscard]] std::optional<double> float_of(const value& from) const {
    if (from.kind() == value_kind::float32 || from.kind() == value_kind::float64) return from.number();
    if (options_.from == notation::native) {
      constexpr std::int64_t exact_max = std::int64_t{1} << 53U;
      if (!is_whole(from) || from.integer() > exact_max || from.integer() < -exact_max) return std::nullopt;
      return from.number();
    }
    if (is_whole(from)) return from.number();
    if (from.kind() == value_kind::decimal) return connect::detail::parse<double>(values::java_decimal(from));
    if (from.text() == "NaN") return std::numeric_limits<double>::quiet_NaN();
    if (from.text() == "Infinity") return std::numeric_limits<double>::infinity();
    if (from.text() == "-Infinity") return -std::numeric_limits<double>::infinity();
    return std::nullopt;
  }

  result<void> write_float(const type& as, const value& from) {
    const auto number = float_of(from);
    if (!number) return mismatch(as, from);
    if (as.kind == kind::float64) {
      to_.append(reinterpret_cast<const char*>(&*number), sizeof(double));
      return {};
    }
    const auto narrow = static_cast<float>(*number);
    const bool is_changed = options_.from == notation::native ? narrow != *number : std::isinf(narrow);
    if (std::isfinite(*number) && is_changed) return mismatch(as, from);
    to_.append(reinterpret_cast<const char*>(&narrow), sizeof narrow);
    return {};
  }

  result<void> write_raw(const type& as, std::string_view bytes) {
    if (as.kind == kind::bytes) {
      write_count(bytes.size());
    } else if (bytes.size() != as.size_bytes) {
      return invalid_data(fmt::format("{} takes {} bytes, not {}", as.name, as.size_bytes, bytes.size()));
    }
    to_ += bytes;
    return {};
  }

  result<void> write_bytes(const type& as, const value& from) {
    if (from.kind() == value_kind::bytes) {
      if (as.scale) MOLDAU_TRY(check_unscaled(as, from.bytes()));
      return write_raw(as, as_text(from.bytes()));
    }
    const bool is_text = from.kind() == value_kind::string;
    const bool is_latin1 = options_.from == notation::default_json || options_.from == notation::avro_json;
    if (as.scale && !(is_text && is_latin1)) return write_decimal(as, from);
    if (!is_text || options_.from == notation::native) return mismatch(as, from);
    const bool is_base64 = options_.from == notation::json;
    const auto bytes = is_base64 ? values::from_base64(from.text()) : values::utf8_to_latin1(from.text());
    if (!bytes) return invalid_data(is_base64 ? "bytes must be base64" : "bytes must be characters up to U+00FF");
    // Stored schemas have defaults that fail these checks.
    if (as.scale && options_.from == notation::avro_json) {
      if (has_decimal_point(from.text())) {
        return invalid_data("in Avro's JSON encoding a string holds a decimal's bytes: send the number without quotes");
      }
      MOLDAU_TRY(check_unscaled(as, as_bytes(*bytes)));
    }
    return write_raw(as, *bytes);
  }

  result<void> write_decimal(const type& as, const value& from) {
    value number = from;
    if (from.kind() != value_kind::decimal || from.scale() != *as.scale) {
      const bool is_number = from.kind() == value_kind::decimal || from.kind() == value_kind::int64 ||
                             from.kind() == value_kind::float64 || from.kind() == value_kind::string;
      if (!is_number || from.bytes().size() > connect::decimal_digits_max) return mismatch(as, from);
      // Scaling takes time in the square of the digits.
      const auto digits = static_cast<std::size_t>(std::abs(*as.scale));
      budget_.spend(digits + (digits * digits / 64));
      auto scaled = connect::parse_decimal(values::java_text(from), as.scale);
      if (!scaled) return invalid_data(fmt::format("the value isn't a number with at most {} decimals", *as.scale));
      number = *std::move(scaled);
    }
    const bytes_view unscaled = number.bytes();
    MOLDAU_TRY(check_unscaled(as, unscaled));
    const bool is_negative = unscaled[0] >= std::byte{0x80};
    if (as.kind == kind::bytes || unscaled.size() >= as.size_bytes || as.size_bytes > fixed_decimal_bytes_max) {
      return write_raw(as, as_text(unscaled));
    }
    if (as.size_bytes > usual_decimal_bytes_max) MOLDAU_TRY(count_added_bytes(as.size_bytes - unscaled.size()));
    to_.append(as.size_bytes - unscaled.size(), is_negative ? '\xff' : '\0');
    to_ += as_text(unscaled);
    return {};
  }

  result<void> write_field(const field& as, const value& record, std::optional<std::size_t> position) {
    if (!position) {
      if (as.default_json) return write_default(*as.type, *as.default_json);
      if (as.type->kind == kind::union_of && as.type->position_of("null")) return write(*as.type, value());
      return invalid_data("it is missing and has no default");
    }
    if (record.kind() == value_kind::map) return write(*as.type, record.map_value(*position));
    const value& given = record.items()[*position];
    if (const connect::schema& its = record.type().field_type(*position);
        given.is_null() && (options_.replaces_null || !its.is_optional())) {
      return write(*as.type, its.default_value().value_or(value()));
    }
    return write(*as.type, given);
  }

  result<void> write_record(const type& as, const value& from) {
    const bool is_struct = from.kind() == value_kind::structure;
    if (!is_struct && from.kind() != value_kind::map) return mismatch(as, from);
    const std::size_t count = is_struct ? from.items().size() : from.map_size();
    const auto name_at = [&](std::size_t i) { return is_struct ? from.type().field_name(i) : from.map_key(i).text(); };
    bool is_in_order = count == as.fields.size();
    for (std::size_t i = 0; is_in_order && i < count; ++i) is_in_order = name_at(i) == as.fields[i].name.text();
    std::vector<std::optional<std::size_t>> positions(is_in_order ? 0 : as.fields.size());
    budget_.spend(positions.size());
    for (std::size_t i = 0; !is_in_order && i < count; ++i) {
      auto found = as.position_of(name_at(i));
      if (!found && is_struct && options_.scrubs_names) found = as.position_of(scrubbed_name(name_at(i)));
      if (found && positions[*found]) {
        return invalid_data(fmt::format("two fields match '{}' of {}", as.fields[*found].name.text(), as.name));
      }
      if (found) {
        positions[*found] = i;
      } else if (!is_struct || !from.items()[i].is_null()) {
        return invalid_data(fmt::format("{} has no field '{}'", as.name, name_at(i).substr(0, 200)));
      }
    }
    for (std::size_t i = 0; i < as.fields.size(); ++i) {
      const auto written = write_field(as.fields[i], from, is_in_order ? i : positions[i]);
      if (!written) return in_field(as.fields[i].name.text(), written.error());
    }
    return {};
  }

  result<void> write_array(const type& as, const value& from) {
    // Connect's maps with other keys than text are arrays of entries.
    const type& item = *as.items;
    const bool has_entries = from.kind() == value_kind::map && item.fields.size() == 2 &&
                             item.fields[0].name.text() == "key" && item.fields[1].name.text() == "value";
    if (!has_entries && from.kind() != value_kind::array) return mismatch(as, from);
    if (const std::size_t count = from.items().size() + from.map_size(); count > 0) write_count(count);
    for (const value& each : from.items()) MOLDAU_TRY(write(item, each));
    for (std::size_t i = 0; i < from.map_size(); ++i) {
      MOLDAU_TRY(write(*item.fields[0].type, from.map_key(i)));
      MOLDAU_TRY(write(*item.fields[1].type, from.map_value(i)));
    }
    write_count(0);
    return {};
  }

  result<void> write_map(const type& as, const value& from) {
    if (from.kind() != value_kind::map) return mismatch(as, from);
    if (from.map_size() > 0) write_count(from.map_size());
    for (std::size_t i = 0; i < from.map_size(); ++i) {
      if (from.map_key(i).kind() != value_kind::string) return invalid_data("the keys of a map must be text");
      MOLDAU_TRY(write_string(from.map_key(i).text()));
      MOLDAU_TRY(write(*as.items, from.map_value(i)));
    }
    write_count(0);
    return {};
  }

  /// Writes nothing if it fails.
  result<void> write_branch(const type& as, std::size_t index, const value& from) {
    const std::size_t before = to_.size();
    write_count(index);
    auto written = write(*as.branches[index], from);
    if (!written) {
      to_.resize(before);
      budget_.spend(failed_branch_steps);
    }
    return written;
  }

  result<void> write_best_branch(const type& as, const value& from) {
    std::optional<error> first_failure;
    for (int rank = 0; rank <= branch_rank_max; ++rank) {
      int fitting = 0;
      for (std::size_t i = 0; i < as.branches.size() && !budget_.is_exhausted(); ++i) {
        if (as.branches[i]->kind == kind::null || branch_rank(*as.branches[i], from) != rank) continue;
        auto written = write_branch(as, i, from);
        // Every branch for decimals that takes the number keeps its meaning.
        if (written && fitting == 0 && from.kind() == value_kind::decimal && as.branches[i]->scale) return {};
        if (written && ++fitting > 1) return ambiguous_value();
        if (!written && !first_failure) first_failure = std::move(written).error();
      }
      if (fitting == 1) return {};
    }
    return first_failure ? std::unexpected(*std::move(first_failure)) : mismatch(as, from);
  }

  result<void> write_bare(const type& as, const value& from) {
    if (from.is_null()) {
      const auto index = as.position_of("null");
      return index ? write_branch(as, *index, from) : mismatch(as, from);
    }
    if (options_.refuses_ambiguity && !as.is_simple_union()) return write_best_branch(as, from);
    std::optional<error> first_failure;
    for (const bool wants_natural : {true, false}) {
      for (std::size_t i = 0; i < as.branches.size() && !budget_.is_exhausted(); ++i) {
        const kind its = as.branches[i]->kind;
        const bool is_natural = its == natural_kind(from) || (its == kind::int32 && is_whole(from));
        if (its == kind::null || is_natural != wants_natural) continue;
        auto written = write_branch(as, i, from);
        if (written) return {};
        if (!first_failure) first_failure = std::move(written).error();
      }
    }
    return first_failure ? std::unexpected(*std::move(first_failure)) : mismatch(as, from);
  }

  result<void> write_union_struct(const type& as, const value& from) {
    std::optional<std::size_t> chosen;
    for (std::size_t i = 0; i < from.items().size(); ++i) {
      if (from.items()[i].is_null()) continue;
      if (std::exchange(chosen, i)) return invalid_data("a union has more than one value");
    }
    if (!chosen) return write_bare(as, value());
    const std::string_view name = from.type().field_name(*chosen);
    const value& inner = from.items()[*chosen];
    if (const auto index = as.position_of(name)) return write_branch(as, *index, inner);
    for (std::size_t i = 0; i < as.branches.size(); ++i) {
      if (as.branches[i]->short_label() == name) return write_branch(as, i, inner);
    }
    return write_bare(as, inner);
  }

  result<void> write_union(const type& as, const value& from) {
    if (from.kind() == value_kind::structure && from.type().name() == union_struct_name) {
      return write_union_struct(as, from);
    }
    const auto named = from.map_size() == 1 ? as.position_of(from.map_key(0).text()) : std::nullopt;
    if (!named || options_.from == notation::default_json) return write_bare(as, from);
    if (options_.from == notation::avro_json) return write_branch(as, *named, from.map_value(0));
    // A map with one entry may be either. Prefer the form that `decode` gives.
    auto first = as.is_simple_union() ? write_bare(as, from) : write_branch(as, *named, from.map_value(0));
    if (first) {
      const std::size_t end = to_.size();
      if (options_.refuses_ambiguity && !as.is_simple_union() && write_bare(as, from)) return ambiguous_value();
      to_.resize(end);
      return {};
    }
    if (as.is_simple_union() && options_.from == notation::native) return first;
    const auto second = as.is_simple_union() ? write_branch(as, *named, from.map_value(0)) : write_bare(as, from);
    return second ? result<void>() : first;
  }

  const encode_options& options_;
  walk_budget& budget_;
  std::string& to_;
  /// Bytes that come from the schema, and whose number the value's size therefore doesn't bound.
  std::size_t added_bytes_ = 0;
};

}  // namespace

result<void> encode(const type& as, const value& from, const encode_options& options, std::string& to) {
  walk_budget budget(encode_steps_max);
  const std::size_t start = to.size();
  MOLDAU_TRY(encoder(options, budget, to).write(as, from));
  if (as.kind != kind::bytes) return {};
  // Confluent's format leaves out the length of a schema that is just bytes.
  bytes_view rest = as_bytes(to).subspan(start);
  MOLDAU_TRY(detail::take_zigzag(rest));
  to.erase(start, to.size() - start - rest.size());
  return {};
}

result<std::string> encode_default(const type& as, const value& json, walk_budget& budget) {
  std::string out;
  const encode_options options;
  MOLDAU_TRY(encoder(options, budget, out).write_default(as, json));
  return out;
}

}  // namespace moldau::schema::avro
