#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

/// Takes JSON apart without converting it, so that numbers, escapes and the order of members stay as they are.
/// Invalid JSON gives meaningless parts, but is safe.
namespace moldau::http_produce {

/// The values of a text that has several, one after another.
[[nodiscard]] std::vector<std::string_view> split_json(std::string_view text);
/// `array` begins and ends with its brackets.
[[nodiscard]] std::vector<std::string_view> json_items(std::string_view array);
/// `object` begins and ends with its braces. Of two members with one name, the later counts.
[[nodiscard]] std::map<std::string, std::string_view> json_members(std::string_view object);
/// Removes the white space between tokens.
[[nodiscard]] std::string compact_json(std::string_view text);

}  // namespace moldau::http_produce
