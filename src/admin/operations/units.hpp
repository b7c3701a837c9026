#pragma once

#include <map>
#include <string>

/// Turns sizes such as "10G" and times such as "7d" into plain numbers. Any other text, and an amount that no 64-bit
/// integer holds exactly, is returned unchanged, for the reader of the number to refuse.
namespace moldau::operations {

/// K, M, G and T are powers of 1024, in either case, and may end in B or iB.
[[nodiscard]] std::string to_bytes_text(const std::string& text);
/// The units are ms, s, m, h, d and w.
[[nodiscard]] std::string to_milliseconds_text(const std::string& text);
[[nodiscard]] std::string to_seconds_text(const std::string& text);

/// For properties of topics, brokers and groups, and for quotas. A property's name tells its unit.
void convert_units(std::map<std::string, std::string>& properties);

}  // namespace moldau::operations
