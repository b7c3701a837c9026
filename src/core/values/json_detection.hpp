#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "core/values/envelope.hpp"
#include "core/values/quick_json_reader.hpp"

namespace moldau::values {

struct detected_json {
  /// Nothing if the text isn't JSON; `syntax_error` then says why.
  std::optional<connect::typed_value> content = {};
  bool is_envelope = false;
  std::string syntax_error = {};
};

/// The first character after a byte-order mark and white space; 0 if there is none.
[[nodiscard]] inline char first_json_character(std::string_view text) {
  json_cursor in(text);
  in.take_text("\xef\xbb\xbf");
  return in.peek();
}

/// Reads either Connect's envelope or plain JSON. Errors: `bad_data` for a payload that doesn't fit its schema.
[[nodiscard]] inline result<detected_json> detect_json(std::string_view text, quick_json_reader& plain,
                                                       envelope_reader& envelopes) {
  if (envelopes.has_last_schema(text)) {
    if (auto opened = envelopes.read(text); opened && *opened && (*opened)->schema) {
      return detected_json{.content = *std::move(opened), .is_envelope = true};
    }
  }
  auto json = plain.parse(text);
  if (!json) return detected_json{.syntax_error = std::move(json.error().message)};
  if (!is_envelope(*json)) return detected_json{.content = connect::typed_value{.value = *std::move(json)}};
  if ((*json)["schema"].is_null()) {
    return detected_json{.content = connect::typed_value{.value = (*json)["payload"]}, .is_envelope = true};
  }
  MOLDAU_TRY_ASSIGN(auto opened, envelopes.read(text));
  return detected_json{.content = std::move(opened), .is_envelope = true};
}

}  // namespace moldau::values
