#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "core/values/json_detection.hpp"
#include "moldau/connect/connector.hpp"
#include "moldau/connect/utf8.hpp"
#include "sql/records/form.hpp"

namespace moldau::records {

struct decoded {
  records::form form = form::detect;
  /// The schema is the writer's, so it differs between the versions of a subject. It is none for plain JSON.
  /// `values::logical_type_of` explains its fields, and `values::read_row` opens a change event.
  connect::typed_value content = {};
  std::optional<std::int32_t> schema_id = {};
  /// The reason why data that begins like JSON or like a schema id was detected as text or bytes; otherwise empty.
  std::string note = {};
};

/// Whether it is UTF-8 without the control characters that binary numbers usually have.
[[nodiscard]] inline bool looks_like_text(std::string_view data) {
  return std::ranges::none_of(data.substr(0, 256), [](unsigned char one) { return one < '\t'; }) &&
         connect::is_utf8(data);
}

/// Whether it begins like a JSON object or array.
[[nodiscard]] inline bool begins_like_document(std::string_view data) {
  const char first = values::first_json_character(data);
  return first == '{' || first == '[';
}

/// The part of `reader` for data without a registry's schema. It is header-only, because Streams' shared library can't
/// link the archive of Protobuf. For one thread at a time. Errors: `invalid_record`.
class detector {
 public:
  explicit detector(values::json_fractions fractions)
      : json_(number_rules(fractions)), envelopes_({.numbers = number_rules(fractions)}) {}

  /// An envelope, another JSON object or array, text, or bytes.
  [[nodiscard]] result<decoded> detect(bytes_view bytes) {
    return begins_like_document(as_text(bytes)) ? detect_json(as_text(bytes)) : as_text_or_bytes(bytes);
  }

  /// The same, but `12` and `true` count as JSON too.
  [[nodiscard]] result<decoded> detect_json(std::string_view text) {
    MOLDAU_TRY_ASSIGN(values::detected_json found, values::detect_json(text, json_, envelopes_));
    if (!found.content) return as_text_or_bytes(as_bytes(text), std::move(found.syntax_error));
    return decoded{.form = found.is_envelope ? form::envelope : form::json, .content = *std::move(found.content)};
  }

  [[nodiscard]] result<connect::value> read_json(std::string_view text) { return json_.parse(text); }

  [[nodiscard]] result<connect::typed_value> read_envelope(std::string_view text) {
    MOLDAU_TRY_ASSIGN(auto opened, envelopes_.read(text));
    if (!opened) return connect::bad_data(R"(the JSON isn't an envelope of just "schema" and "payload")");
    return *std::move(opened);
  }

  [[nodiscard]] static decoded as_text_or_bytes(bytes_view data, std::string note = {}) {
    // They are optional, as those of Kafka's converters are.
    static const auto text = connect::schema::string().optional();
    static const auto bytes = connect::schema::bytes().optional();
    if (looks_like_text(as_text(data)))
      return {.form = form::text, .content = {text, as_text(data)}, .note = std::move(note)};
    return {.form = form::bytes, .content = {bytes, connect::value::bytes(data)}, .note = std::move(note)};
  }

 private:
  static values::json_number_rules number_rules(values::json_fractions fractions) {
    return {.fractions = fractions, .keeps_notation = fractions == values::json_fractions::float64};
  }

  values::quick_json_reader json_;
  values::envelope_reader envelopes_;
};

}  // namespace moldau::records
