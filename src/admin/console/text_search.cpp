#include "admin/console/text_search.hpp"

#include <algorithm>

#include "admin/console/graph.hpp"
#include "core/values/hex.hpp"
#include "core/values/json_cursor.hpp"

namespace moldau::console {
namespace {

constexpr std::string_view json_spaces = " \t\r\n";
constexpr std::string_view json_punctuation = "{}[]:,";
constexpr std::size_t search_window_bytes = std::size_t{64} << 10U;

/// It also removes spaces inside strings, because a filter may begin in the middle of one.
std::string without_layout(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t spaces = std::min(text.find_first_of(json_spaces, at), text.size());
    const std::size_t next = std::min(text.find_first_not_of(json_spaces, spaces), text.size());
    out.append(text, at, spaces - at);
    const bool is_layout = (out.empty() ? text.substr(next).starts_with('"') : json_punctuation.contains(out.back())) ||
                           (next < text.size() && json_punctuation.contains(text[next]));
    if (!is_layout) out.append(text, spaces, next - spaces);
    at = next;
  }
  return out;
}

template <typename Test>
bool is_in_any_window(std::string_view text, std::size_t overlap, const Test& test) {
  for (std::size_t at = 0; at < text.size(); at += search_window_bytes) {
    if (test(text.substr(at, search_window_bytes + overlap))) return true;
  }
  return false;
}

}  // namespace

text_search::text_search(std::string_view filter) : filter_(filter), compact_(without_layout(filter)) {
  if (compact_ == filter_ && filter.find_first_of(json_punctuation) == std::string_view::npos) compact_.clear();
}

bool text_search::is_in(std::string_view text) const {
  return filter_.empty() || is_in_any_window(text, filter_.size(), [&](std::string_view window) {
           return contains_without_case(window, filter_);
         });
}

bool text_search::is_in_hex_of(std::string_view bytes) const {
  return filter_.find_first_not_of("0123456789abcdefABCDEF") == std::string::npos &&
         is_in_any_window(bytes, filter_.size(),
                          [&](std::string_view window) { return is_in(values::to_hex(window)); });
}

bool text_search::is_in_json(std::string_view json) const {
  const auto is_in_any_layout = [&](std::string_view text) {
    return is_in(text) || (!compact_.empty() && contains_without_case(without_layout(text), compact_));
  };
  if (is_in_any_layout(json)) return true;
  if (!json.contains('\\')) return false;
  // Python writes "ü" as an escape, which a search for that letter must find.
  const std::string_view valid = values::json_cursor(json).take_value();
  std::string unescaped;
  return values::append_unescaped_json(unescaped, valid) && is_in_any_layout(unescaped);
}

}  // namespace moldau::console
