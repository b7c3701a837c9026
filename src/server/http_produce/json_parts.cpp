#include "server/http_produce/json_parts.hpp"

#include <algorithm>

#include "core/values/json.hpp"
#include "core/values/json_nesting.hpp"

namespace moldau::http_produce {
namespace {

constexpr std::string_view json_blanks = " \t\r\n";

std::size_t end_of_value(std::string_view text, std::size_t at) {
  if (text[at] == '"' || text[at] == '{' || text[at] == '[') return at + values::enclosed_json_length(text.substr(at));
  return std::min(text.find_first_of(" \t\r\n,{[\"", at + 1), text.size());
}

std::vector<std::string_view> split_at(std::string_view text, std::string_view separators) {
  std::vector<std::string_view> out;
  for (std::size_t at = text.find_first_not_of(separators); at != std::string_view::npos;) {
    const std::size_t end = end_of_value(text, at);
    out.push_back(text.substr(at, end - at));
    at = text.find_first_not_of(separators, end);
  }
  return out;
}

}  // namespace

std::vector<std::string_view> split_json(std::string_view text) {
  return split_at(text, json_blanks);
}

std::vector<std::string_view> json_items(std::string_view array) {
  if (array.size() < 2) return {};
  return split_at(array.substr(1, array.size() - 2), " \t\r\n,:");
}

std::map<std::string, std::string_view> json_members(std::string_view object) {
  std::map<std::string, std::string_view> out;
  const std::vector<std::string_view> parts = json_items(object);
  for (std::size_t i = 0; i + 1 < parts.size(); i += 2) {
    out[std::string(values::parse_json(parts[i]).value_or(connect::value()).text())] = parts[i + 1];
  }
  return out;
}

std::string compact_json(std::string_view text) {
  std::string out;
  values::json_nesting nesting;
  for (const char letter : text) {
    if (!nesting.add(letter) || letter > ' ' || !json_blanks.contains(letter)) out += letter;
  }
  return out;
}

}  // namespace moldau::http_produce
