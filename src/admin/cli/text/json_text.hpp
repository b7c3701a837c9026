#pragma once

#include <nlohmann/json.hpp>
#include <optional>
#include <string>

#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"

namespace moldau::cli {

using json = nlohmann::ordered_json;

/// One line; bytes that aren't UTF-8 are replaced, never an exception.
[[nodiscard]] std::string to_line(const json& value);
/// Prints an answer as indented JSON to standard output.
void print_json(const json& value);
/// A record's key or value: null, its text, or {"base64": "…"} for bytes that aren't UTF-8.
[[nodiscard]] json text_or_null(const std::optional<bytes_view>& bytes);
/// The bytes that `text_or_null` shows so; any other JSON is its own text. Errors: `invalid_argument` for a "base64"
/// that is none.
[[nodiscard]] result<std::optional<std::string>> bytes_of(const json& shown);

}  // namespace moldau::cli
