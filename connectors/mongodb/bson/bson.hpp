#pragma once

#include <bit>
#include <cstdint>
#include <cstring>
#include <iterator>
#include <string>
#include <string_view>
#include <vector>

#include "mongodb/basics.hpp"

namespace moldau::connectors::mongodb {

static_assert(std::endian::native == std::endian::little);

/// A server stores up to 200 levels, and a change event wraps the document in a few more.
inline constexpr int bson_depth_max = 256;
inline constexpr std::size_t document_bytes_max = 16U << 20U;

/// Numbered as in the specification.
enum class bson_type : std::uint8_t {
  missing = 0,
  float64,
  string,
  document,
  array,
  binary,
  undefined,
  object_id,
  boolean,
  date,
  null,
  regex,
  db_pointer,
  code,
  symbol,
  code_with_scope,
  int32,
  timestamp,
  int64,
  decimal128,
  max_key = 0x7f,
  min_key = 0xff,
};

template <typename Number>
[[nodiscard]] Number load_number(std::string_view bytes) {
  Number out;
  std::memcpy(&out, bytes.data(), sizeof out);
  return out;
}

template <typename Number>
void append_number(std::string& to, Number number) {
  to.append(reinterpret_cast<const char*>(&number), sizeof number);
}

/// One value inside valid BSON, with its field name. It doesn't own the bytes. Accessors of another type, and of a
/// missing value, return nothing or 0.
struct bson_view {
  class iterator;

  bson_type type = bson_type::missing;
  std::string_view name = {};
  std::string_view bytes = {};

  /// An empty string stands for a missing document.
  [[nodiscard]] static bson_view of(std::string_view document) {
    return document.empty() ? bson_view() : bson_view{bson_type::document, {}, document};
  }

  explicit operator bool() const { return type != bson_type::missing; }
  [[nodiscard]] bool is_null() const { return type == bson_type::missing || type == bson_type::null; }
  [[nodiscard]] bool is_document() const { return type == bson_type::document; }
  [[nodiscard]] bool is_array() const { return type == bson_type::array; }
  [[nodiscard]] bool is_string() const { return type == bson_type::string; }
  [[nodiscard]] bool is_integer() const { return type == bson_type::int32 || type == bson_type::int64; }
  [[nodiscard]] bool has_fields() const { return (is_document() || is_array()) && bytes.size() > 5; }

  /// Of a string, a symbol or code.
  [[nodiscard]] std::string_view text() const;
  /// Of integers, booleans, dates and timestamps, and of a double without a fraction.
  [[nodiscard]] std::int64_t integer() const;
  [[nodiscard]] std::string_view binary() const;

  /// The fields of a document, or the items of an array.
  [[nodiscard]] iterator begin() const;
  [[nodiscard]] static std::default_sentinel_t end() { return {}; }
  [[nodiscard]] bson_view front() const;
  [[nodiscard]] bson_view operator[](std::string_view field) const;
  /// A field of this exact name, or else a nested one such as "a.b".
  [[nodiscard]] bson_view find_path(std::string_view path) const;
};

class bson_view::iterator {
 public:
  iterator() = default;
  explicit iterator(std::string_view fields) : rest_(fields) { ++*this; }

  const bson_view& operator*() const { return current_; }
  iterator& operator++();
  bool operator==(std::default_sentinel_t) const { return !current_; }

 private:
  std::string_view rest_;
  bson_view current_;
};

/// Whether the bytes are one document whose lengths fit together, and that isn't nested too deeply.
[[nodiscard]] bool is_valid_bson(std::string_view document, int depth_max = bson_depth_max);

/// A value that owns its bytes.
struct bson_value {
  bson_type type = bson_type::missing;
  std::string bytes = {};

  [[nodiscard]] static bson_value copy_of(const bson_view& from) { return {from.type, std::string(from.bytes)}; }
  [[nodiscard]] static bson_value of_text(std::string_view text);
  [[nodiscard]] static bson_value of_binary(std::string_view content, std::uint8_t subtype);
  [[nodiscard]] bson_view view() const { return {type, {}, bytes}; }
};

/// Writes one document. Inside an array, names are ignored. A name must not contain a zero byte.
class bson_builder {
 public:
  bson_builder();

  bson_builder& add(std::string_view name, const bson_view& content);
  bson_builder& add(const bson_view& field) { return add(field.name, field); }
  /// Each field of a document, or item of an array.
  bson_builder& add_all(const bson_view& container);
  bson_builder& add_text(std::string_view name, std::string_view text);
  bson_builder& add_flag(std::string_view name, bool is_true) {
    return add_number(name, bson_type::boolean, static_cast<std::uint8_t>(is_true));
  }
  bson_builder& add_int32(std::string_view name, std::int32_t number) {
    return add_number(name, bson_type::int32, number);
  }
  bson_builder& add_int64(std::string_view name, std::int64_t number) {
    return add_number(name, bson_type::int64, number);
  }
  template <typename Number>
  bson_builder& add_number(std::string_view name, bson_type type, Number number) {
    return add(name, {type, {}, {reinterpret_cast<const char*>(&number), sizeof number}});
  }
  /// Begins a nested document or array, which `close` ends.
  bson_builder& open(std::string_view name, bson_type type = bson_type::document);
  bson_builder& close();

  [[nodiscard]] std::size_t size_bytes() const { return out_.size(); }
  /// Closes all that is open, and returns the document. The builder is then used up.
  [[nodiscard]] std::string finish();

 private:
  struct level {
    std::size_t start;
    /// -1 in a document.
    std::int64_t next_index;
  };

  void begin_field(std::string_view name, bson_type type);

  std::string out_;
  std::vector<level> levels_;
};

/// Replaces the field where it stands, or appends it. A missing `content` removes the field.
[[nodiscard]] std::string with_field(const bson_view& document, std::string_view name, const bson_view& content);

}  // namespace moldau::connectors::mongodb
