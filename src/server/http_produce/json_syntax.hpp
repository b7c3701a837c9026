#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace moldau::http_produce {

/// The position of the first byte that isn't one JSON document by RFC 8259's grammar. Unlike a parser, it keeps no
/// values, and so accepts any number and half of a surrogate pair.
[[nodiscard]] std::optional<std::size_t> find_json_error(std::string_view text);

/// Spells the strings of valid JSON as the REST Proxy does, so that equal keys have equal bytes.
[[nodiscard]] std::string with_proxy_escapes(std::string_view json);

}  // namespace moldau::http_produce
