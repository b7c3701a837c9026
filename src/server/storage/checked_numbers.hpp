#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace moldau::storage {

/// The text of a small file: one decimal number a line, then a line with the CRC-32C of those lines.
[[nodiscard]] std::string encode_checked_numbers(std::span<const std::int64_t> numbers);
/// Nothing if the text is damaged.
[[nodiscard]] std::optional<std::vector<std::int64_t>> parse_checked_numbers(std::string_view text);

}  // namespace moldau::storage
