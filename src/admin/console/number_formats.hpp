#pragma once

#include <array>
#include <string>
#include <string_view>

#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"

/// Numbers in the big-endian bytes of Kafka's serializers. Errors: `invalid_argument`.
namespace moldau::console {

inline constexpr std::array<std::string_view, 3> number_formats = {"int32", "int64", "double"};

/// `format` is one of `number_formats`.
[[nodiscard]] result<std::string> decode_number(std::string_view format, bytes_view bytes);
[[nodiscard]] result<std::string> encode_number(std::string_view format, std::string_view text);

}  // namespace moldau::console
