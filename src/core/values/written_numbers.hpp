#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"

/// Numbers that keep their JSON text, such as `1.50`, `1e3` or `-0`.
///
/// The notation is stored in the value's reserved bytes. So its kind, its number and its equality stay as they are,
/// also for plug-ins that don't know of it. `append_json` and `java_text` write the original text.
namespace moldau::values {

/// `parse_json` for a record's data without a schema: each number keeps its text. Errors: `bad_data`, also for a
/// notation that can't be kept, such as an exponent of five digits.
[[nodiscard]] result<connect::value> parse_record_json(std::string_view text);

/// Returns `number` with the notation of `text`, from which it was parsed, or nothing if that can't be stored.
[[nodiscard]] std::optional<connect::value> with_notation(const connect::value& number, std::string_view text);

/// `with_notation` for a float whose text has at most 15 characters and no exponent.
[[nodiscard]] connect::value with_fraction_digits(double number, std::uint8_t fraction_digits);

[[nodiscard]] inline bool has_notation(const connect::value& number) {
  using connect::value_kind;
  return number.raw().reserved[0] != 0 &&
         (number.kind() == value_kind::float64 || number.kind() == value_kind::decimal ||
          (number.kind() == value_kind::int64 && number.integer() == 0));
}

/// Only for a number that `has_notation`.
[[nodiscard]] std::string written_text(const connect::value& number);

}  // namespace moldau::values
