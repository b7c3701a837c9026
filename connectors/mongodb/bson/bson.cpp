#include "mongodb/bson/bson.hpp"

#include <charconv>
#include <cmath>

#include "common/assert.hpp"
#include "core/values/field_path.hpp"

namespace moldau::connectors::mongodb {
namespace {

constexpr std::size_t unknown_size = std::string_view::npos;
/// This subtype repeats the length in front of the data.
constexpr char old_binary_subtype = 2;

/// The size of the value at the front of `rest`. It may exceed `rest` if the input is damaged.
std::size_t value_size(bson_type type, std::string_view rest) {
  const auto prefixed = [&](std::size_t extra) {
    return rest.size() < 4 ? unknown_size : load_number<std::uint32_t>(rest) + extra;
  };
  switch (type) {
    case bson_type::undefined:
    case bson_type::null:
    case bson_type::max_key:
    case bson_type::min_key:
      return 0;
    case bson_type::boolean:
      return 1;
    case bson_type::int32:
      return 4;
    case bson_type::float64:
    case bson_type::date:
    case bson_type::timestamp:
    case bson_type::int64:
      return 8;
    case bson_type::object_id:
      return 12;
    case bson_type::decimal128:
      return 16;
    case bson_type::document:
    case bson_type::array:
    case bson_type::code_with_scope:
      return prefixed(0);
    case bson_type::string:
    case bson_type::code:
    case bson_type::symbol:
      return prefixed(4);
    case bson_type::binary:
      return prefixed(5);
    case bson_type::db_pointer:
      return prefixed(16);
    case bson_type::regex: {
      const std::size_t first = rest.find('\0');
      const std::size_t second = first == unknown_size ? first : rest.find('\0', first + 1);
      return second == unknown_size ? second : second + 1;
    }
    default:
      return unknown_size;
  }
}

/// Removes the first field from `rest`. Returns a missing value at the end, and for damaged input.
bson_view take_field(std::string_view& rest) {
  const std::size_t name_end = rest.find('\0', 1);
  if (name_end == unknown_size) return {};
  const auto type = static_cast<bson_type>(rest[0]);
  const std::string_view after = rest.substr(name_end + 1);
  const std::size_t size = value_size(type, after);
  if (size > after.size()) return {};
  const bson_view out{type, rest.substr(1, name_end - 1), after.substr(0, size)};
  rest = after.substr(size);
  return out;
}

bool is_valid_string(std::string_view bytes) {
  return bytes.size() >= 5 && bytes.back() == '\0';
}

bool is_valid_document(std::string_view bytes, int levels_left);

bool is_valid_value(const bson_view& one, int levels_left) {
  switch (one.type) {
    case bson_type::missing:
      return false;
    case bson_type::document:
    case bson_type::array:
      return is_valid_document(one.bytes, levels_left - 1);
    case bson_type::string:
    case bson_type::code:
    case bson_type::symbol:
      return is_valid_string(one.bytes);
    case bson_type::db_pointer:
      return is_valid_string(one.bytes.substr(0, one.bytes.size() - 12));
    case bson_type::boolean:
      return one.bytes[0] == 0 || one.bytes[0] == 1;
    case bson_type::binary:
      return one.bytes[4] != old_binary_subtype || one.bytes.size() >= 9;
    case bson_type::code_with_scope: {
      const std::string_view rest = one.bytes.substr(std::min<std::size_t>(4, one.bytes.size()));
      const std::size_t size = value_size(bson_type::string, rest);
      return size <= rest.size() && is_valid_string(rest.substr(0, size)) &&
             is_valid_document(rest.substr(size), levels_left - 1);
    }
    default:
      return true;
  }
}

bool is_valid_document(std::string_view bytes, int levels_left) {
  if (levels_left < 0 || !is_valid_string(bytes) || load_number<std::uint32_t>(bytes) != bytes.size()) {
    return false;
  }
  for (std::string_view rest = bytes.substr(4, bytes.size() - 5); !rest.empty();) {
    if (!is_valid_value(take_field(rest), levels_left)) return false;
  }
  return true;
}

}  // namespace

bool is_valid_bson(std::string_view document, int depth_max) {
  return is_valid_document(document, depth_max);
}

bson_view::iterator& bson_view::iterator::operator++() {
  current_ = take_field(rest_);
  return *this;
}

std::string_view bson_view::text() const {
  const bool is_text = is_string() || type == bson_type::symbol || type == bson_type::code;
  return is_text ? bytes.substr(4, bytes.size() - 5) : std::string_view();
}

std::int64_t bson_view::integer() const {
  switch (type) {
    case bson_type::boolean:
      return bytes[0];
    case bson_type::int32:
      return load_number<std::int32_t>(bytes);
    case bson_type::int64:
    case bson_type::date:
    case bson_type::timestamp:
      return load_number<std::int64_t>(bytes);
    case bson_type::float64: {
      const auto number = load_number<double>(bytes);
      return number == std::floor(number) && std::abs(number) < 0x1p63 ? static_cast<std::int64_t>(number) : 0;
    }
    default:
      return 0;
  }
}

std::string_view bson_view::binary() const {
  return type == bson_type::binary ? bytes.substr(bytes[4] == old_binary_subtype ? 9 : 5) : std::string_view();
}

bson_view::iterator bson_view::begin() const {
  return has_fields() ? iterator(bytes.substr(4, bytes.size() - 5)) : iterator();
}

bson_view bson_view::front() const {
  return *begin();
}

bson_view bson_view::operator[](std::string_view field) const {
  for (const bson_view& one : *this) {
    if (one.name == field) return one;
  }
  return {};
}

bson_view bson_view::find_path(std::string_view path) const {
  return values::follow_field_path(*this, path, [](const bson_view& parent, std::string_view name) {
    return parent.is_document() ? parent[name] : bson_view();
  });
}

bson_value bson_value::of_text(std::string_view text) {
  bson_value out{.type = bson_type::string};
  append_number(out.bytes, static_cast<std::uint32_t>(text.size() + 1));
  out.bytes.append(text).push_back('\0');
  return out;
}

bson_value bson_value::of_binary(std::string_view content, std::uint8_t subtype) {
  bson_value out{.type = bson_type::binary};
  const auto size = static_cast<std::uint32_t>(content.size());
  append_number(out.bytes, subtype == old_binary_subtype ? size + 4 : size);
  append_number(out.bytes, subtype);
  if (subtype == old_binary_subtype) append_number(out.bytes, size);
  out.bytes.append(content);
  return out;
}

bson_builder::bson_builder() {
  out_.reserve(256);
  out_.append(4, '\0');
  levels_.reserve(4);
  levels_.push_back({.start = 0, .next_index = -1});
}

void bson_builder::begin_field(std::string_view name, bson_type type) {
  MOLDAU_CONNECTOR_ASSERT(type != bson_type::missing && !levels_.empty());
  out_.push_back(static_cast<char>(type));
  if (std::int64_t& index = levels_.back().next_index; index >= 0) {
    char digits[20];
    out_.append(digits, std::to_chars(digits, std::end(digits), index++).ptr);
  } else {
    MOLDAU_CONNECTOR_ASSERT(!name.contains('\0'));
    out_.append(name);
  }
  out_.push_back('\0');
}

bson_builder& bson_builder::add(std::string_view name, const bson_view& content) {
  begin_field(name, content.type);
  out_.append(content.bytes);
  return *this;
}

bson_builder& bson_builder::add_all(const bson_view& container) {
  for (const bson_view& one : container) add(one);
  return *this;
}

bson_builder& bson_builder::add_text(std::string_view name, std::string_view text) {
  begin_field(name, bson_type::string);
  append_number(out_, static_cast<std::uint32_t>(text.size() + 1));
  out_.append(text).push_back('\0');
  return *this;
}

bson_builder& bson_builder::open(std::string_view name, bson_type type) {
  begin_field(name, type);
  levels_.push_back({.start = out_.size(), .next_index = type == bson_type::array ? 0 : -1});
  out_.append(4, '\0');
  return *this;
}

bson_builder& bson_builder::close() {
  MOLDAU_CONNECTOR_ASSERT(!levels_.empty());
  out_.push_back('\0');
  const auto size = static_cast<std::uint32_t>(out_.size() - levels_.back().start);
  std::memcpy(out_.data() + levels_.back().start, &size, sizeof size);
  levels_.pop_back();
  return *this;
}

std::string bson_builder::finish() {
  while (!levels_.empty()) close();
  return std::move(out_);
}

std::string with_field(const bson_view& document, std::string_view name, const bson_view& content) {
  bson_builder out;
  bool is_pending = static_cast<bool>(content);
  for (const bson_view& one : document) {
    if (one.name != name) {
      out.add(one);
    } else if (std::exchange(is_pending, false)) {
      out.add(name, content);
    }
  }
  if (is_pending) out.add(name, content);
  return out.finish();
}

}  // namespace moldau::connectors::mongodb
