#include "core/values/quick_json_reader.hpp"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <cstdlib>
#include <span>
#include <utility>

#include "core/values/moved_lists.hpp"
#include "core/values/same_text.hpp"
#include "core/values/written_numbers.hpp"

namespace moldau::values {

namespace {

using connect::value;
using connect::value_kind;

constexpr int quick_depth_max = 32;
/// Objects with more members than this are sorted to find repeated names.
constexpr std::size_t compared_members_max = 24;
/// Learning takes longer than reading, so a place whose names keep changing learns only at one in so many misses.
constexpr std::size_t misses_per_lesson = 16;
/// A reader forgets its layouts after learning this much, and frees buffers that have grown beyond it.
constexpr std::size_t kept_bytes_max = 1U << 20U;
constexpr std::size_t usual_stack_size = 32;

/// Takes every second of `entries`.
value move_into_map(const names_handle& names, std::span<value> entries) {
  return make_map_with_names(names, entries.size() / 2, [&](std::size_t i) { return std::move(entries[(2 * i) + 1]); });
}

bool take_expected_name(json_cursor& in, std::string_view quoted) {
  const std::string_view rest = in.rest();
  if (!is_same_text(rest.substr(0, quoted.size()), quoted)) return false;
  in = json_cursor(rest.substr(quoted.size()));
  return true;
}

bool has_repeated_name(std::span<const value> entries) {
  if (entries.size() <= 2 * compared_members_max) {
    for (std::size_t i = 2; i < entries.size(); i += 2) {
      for (std::size_t earlier = 0; earlier < i; earlier += 2) {
        if (entries[earlier].text() == entries[i].text()) return true;
      }
    }
    return false;
  }
  std::vector<std::string_view> names;
  for (std::size_t i = 0; i < entries.size(); i += 2) names.push_back(entries[i].text());
  std::sort(names.begin(), names.end());
  return std::adjacent_find(names.begin(), names.end()) != names.end();
}

}  // namespace

std::optional<value> quick_json_reader::read(std::string_view text) {
  if (learned_bytes_ > kept_bytes_max) {
    root_ = {};
    learned_bytes_ = 0;
  }
  in_ = json_cursor(text);
  stack_.reserve(usual_stack_size);
  std::optional<value> out;
  if (read_value(&root_, 0) && in_.is_at_end()) out = std::move(stack_.back());
  stack_.clear();
  if (stack_.capacity() * sizeof(value) > kept_bytes_max) std::vector<value>().swap(stack_);
  if (unescaped_.capacity() > kept_bytes_max) std::string().swap(unescaped_);
  return out;
}

bool quick_json_reader::read_value(layout* expected, int depth) {
  switch (in_.peek()) {
    case '"':
      return read_string();
    case '{':
      return depth < quick_depth_max && read_object(expected, depth + 1);
    case '[':
      return depth < quick_depth_max && read_array(expected, depth + 1);
    case 't':
      stack_.emplace_back(true);
      return in_.take_text("true");
    case 'f':
      stack_.emplace_back(false);
      return in_.take_text("false");
    case 'n':
      stack_.emplace_back();
      return in_.take_text("null");
    default:
      return read_number();
  }
}

bool quick_json_reader::read_number() {
  json_number number;
  if (!in_.take_number(number)) return false;
  if (number.is_short_integer()) {
    if (number.digits == 0 && number.text[0] == '-') {
      stack_.push_back(numbers_.negative_zero());
    } else {
      stack_.emplace_back(number.short_integer());
    }
  } else if (!number.is_short_float() || numbers_.fractions != json_fractions::float64) {
    return read_long_number(number.text);
  } else if (numbers_.keeps_notation) {
    stack_.push_back(with_fraction_digits(number.short_float(), static_cast<std::uint8_t>(number.fraction_digits)));
  } else {
    stack_.emplace_back(number.short_float());
  }
  return true;
}

bool quick_json_reader::read_long_number(std::string_view text) {
  const char* const end = text.data() + text.size();
  std::int64_t whole = 0;
  if (const auto parsed = std::from_chars(text.data(), end, whole); parsed.ptr == end && parsed.ec == std::errc()) {
    stack_.emplace_back(whole);
    return true;
  }
  double nearest = 0;
  if (std::from_chars(text.data(), end, nearest).ec != std::errc()) return false;
  auto converted = numbers_.convert(nearest, text);
  if (!converted) return false;
  stack_.push_back(*std::move(converted));
  return true;
}

bool quick_json_reader::read_string() {
  json_string text;
  if (!in_.take_string(text)) return false;
  if (text.has_escapes) {
    unescaped_.clear();
    if (!append_unescaped_json(unescaped_, text.content)) return false;
    text.content = unescaped_;
  }
  stack_.emplace_back(text.content);
  return true;
}

bool quick_json_reader::read_array(layout* expected, int depth) {
  const std::size_t first = stack_.size();
  in_.take_adjacent('[');
  for (bool is_closed = in_.take(']'); !is_closed;) {
    if (!read_value(expected, depth)) return false;
    is_closed = !in_.take(',');
    if (is_closed && !in_.take(']')) return false;
  }
  replace_top(first, move_into_list(value_kind::array, std::span(stack_).subspan(first)));
  return true;
}

bool quick_json_reader::read_object(layout* expected, int depth) {
  const std::size_t first = stack_.size();
  const std::span<layout> members = expected == nullptr ? std::span<layout>() : std::span(expected->members);
  bool matches = !members.empty();
  std::size_t count = 0;
  in_.take_adjacent('{');
  for (bool is_closed = in_.take('}'); !is_closed; ++count) {
    layout* const member = count < members.size() ? &members[count] : nullptr;
    in_.peek();
    if (matches && member != nullptr && take_expected_name(in_, member->quoted_name)) {
      stack_.emplace_back();
    } else {
      if (std::exchange(matches, false)) restore_names(*expected, first);
      if (!read_string()) return false;
    }
    if (!in_.take(':') || !read_value(member, depth)) return false;
    is_closed = !in_.take(',');
    if (is_closed && !in_.take('}')) return false;
  }
  const std::span<value> entries = std::span(stack_).subspan(first);
  if (matches && count == members.size()) {
    replace_top(first, move_into_map(expected->names, entries));
    return true;
  }
  if (matches) restore_names(*expected, first);
  if (has_repeated_name(entries)) return false;
  // The first miss teaches nothing, because many readers see only one document.
  if (expected != nullptr && count > 0 && expected->misses++ % misses_per_lesson == 1) learn_names(*expected, first);
  replace_top(first, move_into_list(value_kind::map, entries));
  return true;
}

void quick_json_reader::restore_names(const layout& expected, std::size_t first) {
  for (std::size_t i = first; i < stack_.size(); i += 2) stack_[i] = expected.names->all[(i - first) / 2].text();
}

void quick_json_reader::learn_names(layout& expected, std::size_t first) {
  for (std::size_t i = first; i < stack_.size(); i += 2) {
    const std::string_view name = stack_[i].text();
    learned_bytes_ += sizeof(layout) + sizeof(shared_json_names) + (2 * name.size());
    // Names are compared as they are written, so one that needs an escape can't be expected.
    if (learned_bytes_ > kept_bytes_max || plain_json_length(name) < name.size()) return;
  }
  auto names = std::make_shared<shared_json_names>();
  std::vector<layout> members;
  for (std::size_t i = first; i < stack_.size(); i += 2) {
    names->all.push_back(stack_[i]);
    members.push_back({.quoted_name = '"' + std::string(stack_[i].text()) + '"'});
  }
  // Nested objects keep their layouts, which often still fit.
  for (std::size_t i = 0; i < std::min(members.size(), expected.members.size()); ++i) {
    expected.members[i].quoted_name.swap(members[i].quoted_name);
    members[i] = std::move(expected.members[i]);
  }
  expected.members = std::move(members);
  expected.names = std::move(names);
}

void quick_json_reader::replace_top(std::size_t first, value with) {
  stack_.resize(first);
  stack_.push_back(std::move(with));
}

}  // namespace moldau::values
