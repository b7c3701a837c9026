#pragma once

#include <cstdint>
#include <string_view>

#include "moldau/core/result.hpp"

namespace moldau::records {

/// The way in which a key or a value is encoded.
enum class form : std::uint8_t {
  /// As a setting: detect the form. As a result: the key or value is null.
  detect,
  /// As a setting only: any of the next three.
  registry,
  avro,
  protobuf,
  json_schema,
  /// Connect's JSON with `schema` and `payload`.
  envelope,
  json,
  text,
  bytes,
  // The remaining forms are those of Kafka's serializers and of Streams. They are never detected.
  int32,
  int64,
  float64,
  /// A structure of `key`, which is text, and the timestamp `window_start`.
  windowed,
  /// The same with `window_end`.
  session,
  /// The group coordinator's records.
  consumer_offsets,
};

/// "auto", "registry", "avro", "protobuf", "json_schema", "envelope", "json", "string", "bytes", "int32", "int64",
/// "double", "windowed", "session" or "consumer_offsets".
[[nodiscard]] std::string_view name_of(form one);
/// Also takes "text" and "hex". Errors: `invalid_argument`, with the list of names.
[[nodiscard]] result<form> parse_form(std::string_view name);

/// The form to read a topic with: `chosen`, unless that is `detect` and the topic's name tells more.
[[nodiscard]] constexpr form form_for_topic(std::string_view topic, form chosen) {
  return chosen == form::detect && topic == "__consumer_offsets" ? form::consumer_offsets : chosen;
}

[[nodiscard]] constexpr bool needs_registry(form one) {
  return one >= form::registry && one <= form::json_schema;
}

}  // namespace moldau::records
