#pragma once

#include <optional>

#include "mongodb/bson/bson.hpp"

/// The text of BSON's own scalar types.
namespace moldau::connectors::mongodb {

inline constexpr std::uint8_t uuid_subtype = 4;

[[nodiscard]] std::string decimal128_text(std::string_view bytes);
/// Errors: `bad_data` if the text isn't a number, or if a digit would be lost.
[[nodiscard]] result<bson_value> parse_decimal128(std::string_view text);

/// 32 hexadecimal digits, with or without the usual dashes.
[[nodiscard]] std::optional<bson_value> parse_uuid(std::string_view text);
[[nodiscard]] std::string uuid_text(std::string_view bytes);
[[nodiscard]] bson_value new_uuid();
[[nodiscard]] bson_value new_object_id();

/// In UTC, as `java.time` prints it: "2024-02-29T12:30:15.25Z".
[[nodiscard]] std::string iso_time_text(std::int64_t time_ms);
/// Without a zone it is UTC. Digits below a millisecond are cut off, since BSON's dates have none.
[[nodiscard]] std::optional<std::int64_t> parse_iso_time_ms(std::string_view text);

/// Whether the Java driver writes this character into JSON without an escape. Keys must equal Java's byte for byte,
/// because their hash chooses the partition.
[[nodiscard]] bool is_plain_in_java(std::string_view utf8_sequence);

}  // namespace moldau::connectors::mongodb
