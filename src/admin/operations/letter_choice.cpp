#include "admin/operations/letter_choice.hpp"

#include <fmt/format.h>

#include <charconv>

namespace moldau::operations {
namespace {

template <typename Number>
bool read_letter_number(std::string_view text, Number& into) {
  const auto [end, code] = std::from_chars(text.data(), text.data() + text.size(), into);
  return code == std::errc() && end == text.data() + text.size() && into >= 0;
}

}  // namespace

result<letter_choice> letter_choice::from(const std::vector<std::string>& ranges, std::int64_t since_ms,
                                          std::int64_t until_ms) {
  letter_choice out;
  for (const std::string_view text : ranges) {
    letter_range range{.text = std::string(text)};
    const auto colon = text.find(':');
    const std::string_view offsets = text.substr(colon + 1);
    const auto dash = offsets.find('-');
    if (colon == std::string_view::npos || !read_letter_number(text.substr(0, colon), range.partition) ||
        !read_letter_number(offsets.substr(0, dash), range.first) ||
        !read_letter_number(dash == std::string_view::npos ? offsets : offsets.substr(dash + 1), range.last) ||
        range.last < range.first) {
      return fail(errc::invalid_argument, fmt::format("'{}' should be partition:offset or partition:first-last", text));
    }
    out.ranges_.push_back(std::move(range));
  }
  out.since_ms_ = since_ms;
  out.until_ms_ = until_ms;
  return out;
}

bool letter_choice::chooses(const job_origin& letter, std::int64_t timestamp_ms) {
  if (timestamp_ms < since_ms_ || timestamp_ms >= until_ms_) return false;
  bool is_chosen = ranges_.empty();
  for (letter_range& range : ranges_) {
    if (range.partition != letter.partition.partition.value()) continue;
    if (letter.at.value() < range.first || letter.at.value() > range.last) continue;
    is_chosen = range.has_matched = true;
  }
  return is_chosen;
}

std::vector<std::string> letter_choice::unmatched() const {
  std::vector<std::string> out;
  for (const letter_range& range : ranges_) {
    if (!range.has_matched) out.push_back(range.text);
  }
  return out;
}

}  // namespace moldau::operations
