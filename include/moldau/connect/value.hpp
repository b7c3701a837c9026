#pragma once

#include <concepts>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <new>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "moldau/connect/schema.hpp"
#include "moldau/core/bytes.hpp"

namespace moldau::connect {

/// The type of a `value`.
enum class value_kind : std::uint8_t {
  null = 0,
  boolean = 1,
  int8 = 2,
  int16 = 3,
  int32 = 4,
  int64 = 5,
  float32 = 6,
  float64 = 7,
  string = 8,
  bytes = 9,
  array = 10,
  map = 11,
  structure = 12,
  decimal = 13,
  date = 14,
  time = 15,
  timestamp = 16,
  /// Inside structures only.
  schema = 17,
};

/// A field, a row, a document: whatever a record's key, value or header holds. Immutable; copying is cheap (it counts a
/// reference), so parts of one value can stand in another. Different handles may be used from different threads.
///
///     value row = value::structure(person, {std::int64_t{7}, "Ada", value::decimal("12.50", 2)});
///     row["name"].text();                       // "Ada"
///     value document = value::map({{"a", 1}, {"tags", value::array({"x", "y"})}});
class value {
 public:
  using entry = std::pair<value, value>;

  /// Null.
  value() noexcept : raw_{} {}
  value(std::nullptr_t) noexcept : raw_{} {}                                               // NOLINT
  value(bool yes) noexcept : raw_(inline_value(value_kind::boolean, yes ? 1 : 0)) {}       // NOLINT
  value(std::int8_t number) noexcept : raw_(inline_value(value_kind::int8, number)) {}     // NOLINT
  value(std::int16_t number) noexcept : raw_(inline_value(value_kind::int16, number)) {}   // NOLINT
  value(std::int32_t number) noexcept : raw_(inline_value(value_kind::int32, number)) {}   // NOLINT
  value(std::int64_t number) noexcept : raw_(inline_value(value_kind::int64, number)) {}   // NOLINT
  value(float number) noexcept : raw_(inline_number(value_kind::float32, number)) {}       // NOLINT
  value(double number) noexcept : raw_(inline_number(value_kind::float64, number)) {}      // NOLINT
  value(std::string_view text) : raw_(block_value(value_kind::string, as_bytes(text))) {}  // NOLINT
  value(const std::string& text) : value(std::string_view(text)) {}                        // NOLINT
  value(const char* text) : value(std::string_view(text)) {}                               // NOLINT
  /// Unsigned numbers and characters have no counterpart.
  template <std::integral T>
  value(T) = delete;
  /// Takes over a reference.
  explicit value(abi::value adopted) noexcept : raw_(adopted) {}

  [[nodiscard]] static value bytes(bytes_view bytes) { return value(block_value(value_kind::bytes, bytes)); }
  [[nodiscard]] static value array(std::span<const value> items) {
    return list(value_kind::array, items.size(), [&](std::size_t i) { return items[i]; });
  }
  [[nodiscard]] static value array(std::initializer_list<value> items) { return array(std::span(items)); }
  /// Keys in the order given; a key that comes twice is the caller's mistake.
  [[nodiscard]] static value map(std::span<const entry> entries) {
    return list(value_kind::map, entries.size() * 2,
                [&](std::size_t i) { return i % 2 == 0 ? entries[i / 2].first : entries[i / 2].second; });
  }
  [[nodiscard]] static value map(std::initializer_list<entry> entries) { return map(std::span(entries)); }
  /// `fields` in the schema's order; missing ones at the end are null.
  [[nodiscard]] static value structure(const schema& type, std::span<const value> fields) {
    return list(value_kind::structure, type.field_count() + 1, [&](std::size_t i) {
      if (i == 0) return value(abi::value{.kind = static_cast<std::uint8_t>(value_kind::schema), .type = type.share()});
      return i <= fields.size() ? fields[i - 1] : value();
    });
  }
  [[nodiscard]] static value structure(const schema& type, std::initializer_list<value> fields) {
    return structure(type, std::span(fields));
  }
  /// The unscaled number as two's complement, the most significant byte first: 12.50 is {0x04, 0xe2} with scale 2.
  /// `decimal.hpp` makes one from text, and text from one.
  [[nodiscard]] static value decimal(bytes_view unscaled, std::int32_t scale) {
    value out(block_value(value_kind::decimal, unscaled));
    out.raw_.scale = scale;
    return out;
  }
  /// Days since 1970.
  [[nodiscard]] static value date(std::int32_t days) { return value(inline_value(value_kind::date, days)); }
  /// Milliseconds since midnight.
  [[nodiscard]] static value time(std::int32_t ms) { return value(inline_value(value_kind::time, ms)); }
  /// Milliseconds since 1970.
  [[nodiscard]] static value timestamp(std::int64_t ms) { return value(inline_value(value_kind::timestamp, ms)); }

  value(const value& other) noexcept : raw_(other.raw_) { retain(); }
  value(value&& other) noexcept : raw_(std::exchange(other.raw_, abi::value{})) {}
  value& operator=(value other) noexcept {
    std::swap(raw_, other.raw_);
    return *this;
  }
  ~value() { drop(); }

  [[nodiscard]] value_kind kind() const { return static_cast<value_kind>(raw_.kind); }
  [[nodiscard]] bool is_null() const { return kind() == value_kind::null; }

  // Each of these is for the kinds that it names; others give 0 or nothing.
  [[nodiscard]] bool boolean() const { return kind() == value_kind::boolean && raw_.integer != 0; }
  /// int8 to int64, boolean, date (days), time and timestamp (ms).
  [[nodiscard]] std::int64_t integer() const { return is_integral() ? raw_.integer : 0; }
  /// float32 and float64, a decimal (rounded to a double), and whatever `integer` gives.
  [[nodiscard]] double number() const {
    if (kind() == value_kind::decimal) return rounded_decimal();
    return is_floating() ? raw_.number : static_cast<double>(integer());
  }
  [[nodiscard]] std::string_view text() const { return kind() == value_kind::string ? as_text(body()) : ""; }
  /// Of bytes, a string, or a decimal's unscaled number.
  [[nodiscard]] bytes_view bytes() const { return is_block() ? body() : bytes_view(); }
  /// Of a decimal.
  [[nodiscard]] std::int32_t scale() const { return raw_.scale; }
  /// An array's items, or a structure's fields in the order of its schema.
  [[nodiscard]] std::span<const value> items() const {
    if (kind() == value_kind::array) return all_items();
    if (kind() == value_kind::structure) return all_items().subspan(1);
    return {};
  }
  /// Entries of a map.
  [[nodiscard]] std::size_t map_size() const { return kind() == value_kind::map ? raw_.body->size / 2 : 0; }
  [[nodiscard]] const value& map_key(std::size_t index) const { return all_items()[index * 2]; }
  [[nodiscard]] const value& map_value(std::size_t index) const { return all_items()[index * 2 + 1]; }
  /// Of a structure; none for everything else.
  [[nodiscard]] const schema& type() const {
    static const schema none;
    return kind() == value_kind::structure ? schema::borrowed(all_items()[0].raw_.type) : none;
  }
  /// A structure's field, or a map's value for a text key; null if there is none.
  [[nodiscard]] const value& operator[](std::string_view name) const {
    const value* const found = find(name);
    static const value none;
    return found != nullptr ? *found : none;
  }
  /// The same, and null if there is none.
  [[nodiscard]] const value* find(std::string_view name) const {
    if (kind() == value_kind::structure) {
      const auto index = type().index_of(name);
      return index ? &items()[*index] : nullptr;
    }
    for (std::size_t i = 0; i < map_size(); ++i) {
      if (map_key(i).kind() == value_kind::string && map_key(i).text() == name) return &map_value(i);
    }
    return nullptr;
  }

  /// Deep. Numbers of different kinds differ; maps may differ in order.
  friend bool operator==(const value& a, const value& b) { return a.equals(b); }

  [[nodiscard]] const abi::value& raw() const { return raw_; }
  /// A reference for someone else.
  [[nodiscard]] abi::value share() const {
    retain();
    return raw_;
  }
  [[nodiscard]] static const value& borrowed(const abi::value& raw) {
    static_assert(sizeof(value) == sizeof(abi::value));
    return reinterpret_cast<const value&>(raw);
  }
  [[nodiscard]] static value copy_of(const abi::value& raw) { return borrowed(raw); }

 private:
  [[nodiscard]] double rounded_decimal() const {
    const bytes_view unscaled = body();
    long double digits = !unscaled.empty() && static_cast<unsigned>(unscaled[0]) >= 0x80 ? -1 : 0;
    for (const auto byte : unscaled) digits = digits * 256 + static_cast<unsigned>(byte);
    if (digits == 0) return 0;
    long double power = 1;
    long double square = 10;
    for (std::int64_t left = std::llabs(raw_.scale); left != 0; left /= 2, square *= square) {
      if (left % 2 != 0) power *= square;
    }
    if (raw_.scale < 0) return static_cast<double>(digits * power);
    // A division of exact doubles rounds only once, so 19.99 equals the literal 19.99.
    const bool exact = raw_.scale <= 22 && digits > -0x1p53L && digits < 0x1p53L;
    return exact ? static_cast<double>(digits) / static_cast<double>(power) : static_cast<double>(digits / power);
  }

  static abi::value inline_value(value_kind kind, std::int64_t integer) {
    return {.kind = static_cast<std::uint8_t>(kind), .integer = integer};
  }
  static abi::value inline_number(value_kind kind, double number) {
    return {.kind = static_cast<std::uint8_t>(kind), .number = number};
  }
  static abi::block* allocate(std::size_t bytes, std::size_t size, void (*destroy)(abi::block*)) {
    void* const memory = std::malloc(sizeof(abi::block) + bytes);
    if (memory == nullptr || size > UINT32_MAX) throw std::bad_alloc();
    return new (memory) abi::block{.references = 1, .size = static_cast<std::uint32_t>(size), .destroy = destroy};
  }
  static abi::value block_value(value_kind kind, bytes_view bytes) {
    abi::block* const body = allocate(bytes.size(), bytes.size(), [](abi::block* gone) { std::free(gone); });
    if (!bytes.empty()) std::memcpy(body + 1, bytes.data(), bytes.size());
    return {.kind = static_cast<std::uint8_t>(kind), .body = body};
  }
  template <typename F>
  static value list(value_kind kind, std::size_t size, F item_at) {
    abi::block* const body = allocate(size * sizeof(value), size, [](abi::block* gone) {
      auto* const held = reinterpret_cast<value*>(gone + 1);
      for (std::uint32_t i = 0; i < gone->size; ++i) held[i].~value();
      std::free(gone);
    });
    auto* const to = reinterpret_cast<value*>(body + 1);
    for (std::size_t i = 0; i < size; ++i) new (to + i) value(item_at(i));
    return value(abi::value{.kind = static_cast<std::uint8_t>(kind), .body = body});
  }

  [[nodiscard]] bool is_block() const {
    return kind() == value_kind::string || kind() == value_kind::bytes || kind() == value_kind::decimal;
  }
  [[nodiscard]] bool has_body() const {
    return raw_.kind >= static_cast<std::uint8_t>(value_kind::string) &&
           raw_.kind <= static_cast<std::uint8_t>(value_kind::decimal);
  }
  [[nodiscard]] bool is_floating() const { return kind() == value_kind::float32 || kind() == value_kind::float64; }
  [[nodiscard]] bool is_integral() const {
    return !has_body() && !is_floating() && !is_null() && kind() != value_kind::schema;
  }
  [[nodiscard]] bytes_view body() const { return {reinterpret_cast<const std::byte*>(raw_.body + 1), raw_.body->size}; }
  [[nodiscard]] std::span<const value> all_items() const {
    return {reinterpret_cast<const value*>(raw_.body + 1), raw_.body->size};
  }
  void retain() const {
    if (has_body()) {
      detail::retain(raw_.body->references);
    } else if (kind() == value_kind::schema) {
      detail::retain(raw_.type->references);
    }
  }
  void drop() {
    if (has_body()) {
      if (detail::drop(raw_.body->references)) raw_.body->destroy(raw_.body);
    } else if (kind() == value_kind::schema && detail::drop(raw_.type->references)) {
      raw_.type->destroy(raw_.type);
    }
  }
  [[nodiscard]] bool equals(const value& other) const {
    if (kind() != other.kind()) return false;
    if (kind() == value_kind::null) return true;
    if (is_floating()) return raw_.number == other.raw_.number;
    if (kind() == value_kind::schema) return schema::borrowed(raw_.type) == schema::borrowed(other.raw_.type);
    if (!has_body()) return raw_.integer == other.raw_.integer;
    if (raw_.body == other.raw_.body) return raw_.scale == other.raw_.scale;
    if (raw_.body->size != other.raw_.body->size) return false;
    if (is_block()) return raw_.scale == other.raw_.scale && as_text(body()) == as_text(other.body());
    if (kind() == value_kind::map) return has_entries_of(other);
    for (std::size_t i = 0; i < all_items().size(); ++i) {
      if (all_items()[i] != other.all_items()[i]) return false;
    }
    return true;
  }
  [[nodiscard]] bool has_entries_of(const value& other) const {
    for (std::size_t i = 0; i < map_size(); ++i) {
      bool found = map_key(i) == other.map_key(i) && map_value(i) == other.map_value(i);
      for (std::size_t j = 0; j < other.map_size() && !found; ++j) {
        found = map_key(i) == other.map_key(j) && map_value(i) == other.map_value(j);
      }
      if (!found) return false;
    }
    return true;
  }

  abi::value raw_;
};

/// A schema's parts, to be read or changed.
struct schema_parts {
  schema_type type = schema_type::string;
  bool is_optional = false;
  std::string name = {};
  std::string doc = {};
  std::optional<std::int32_t> version = {};
  std::optional<value> default_value = {};
  std::vector<std::pair<std::string, schema>> fields = {};
  std::vector<std::pair<std::string, std::string>> parameters = {};
  schema keys = {};
  schema items = {};
};

namespace detail {
/// A schema with the memory that it points to.
struct owned_schema final : abi::schema {
  explicit owned_schema(schema_parts from) : abi::schema{}, parts(std::move(from)) {
    references = 1;
    type = static_cast<std::uint8_t>(parts.type);
    is_optional = parts.is_optional ? 1 : 0;
    has_version = parts.version ? 1 : 0;
    version = parts.version.value_or(0);
    has_default = parts.default_value ? 1 : 0;
    if (parts.default_value) default_value = parts.default_value->raw();
    name = lend(parts.name);
    doc = lend(parts.doc);
    for (const auto& [field_name, field_type] : parts.fields)
      raw_fields.push_back({lend(field_name), field_type.raw()});
    for (const auto& [key, text] : parts.parameters) raw_parameters.push_back({lend(key), lend(text)});
    fields = raw_fields.data();
    field_count = static_cast<std::uint32_t>(raw_fields.size());
    parameters = raw_parameters.data();
    parameter_count = static_cast<std::uint32_t>(raw_parameters.size());
    key_type = parts.keys.raw();
    item_type = parts.items.raw();
    destroy = [](abi::schema* gone) { delete static_cast<owned_schema*>(gone); };
  }

  schema_parts parts;
  std::vector<abi::field> raw_fields;
  std::vector<abi::pair> raw_parameters;
};
}  // namespace detail

inline schema::schema(const schema_parts& parts) : raw_(new detail::owned_schema(parts)) {}

inline schema schema::of(schema_type type) {
  // One object a type: records of different sources then share what converters keep for it.
  static const schema all[] = {
      schema(schema_parts{.type = schema_type::boolean}), schema(schema_parts{.type = schema_type::int8}),
      schema(schema_parts{.type = schema_type::int16}),   schema(schema_parts{.type = schema_type::int32}),
      schema(schema_parts{.type = schema_type::int64}),   schema(schema_parts{.type = schema_type::float32}),
      schema(schema_parts{.type = schema_type::float64}), schema(schema_parts{.type = schema_type::string}),
      schema(schema_parts{.type = schema_type::bytes})};
  const auto index = static_cast<std::size_t>(type) - 1;
  return index < std::size(all) ? all[index] : schema(schema_parts{.type = type});
}
inline schema schema::array(const schema& items) {
  return schema(schema_parts{.type = schema_type::array, .items = items});
}
inline schema schema::map(const schema& keys, const schema& values) {
  return schema(schema_parts{.type = schema_type::map, .keys = keys, .items = values});
}
inline schema schema::structure(std::string_view name) {
  return schema(schema_parts{.type = schema_type::structure, .name = std::string(name)});
}
inline schema schema::decimal(std::int32_t scale) {
  return schema(schema_parts{.type = schema_type::bytes,
                             .name = std::string(decimal_name),
                             .version = 1,
                             .parameters = {{"scale", std::to_string(scale)}}});
}
inline schema schema::date() {
  return schema(schema_parts{.type = schema_type::int32, .name = std::string(date_name), .version = 1});
}
inline schema schema::time() {
  return schema(schema_parts{.type = schema_type::int32, .name = std::string(time_name), .version = 1});
}
inline schema schema::timestamp() {
  return schema(schema_parts{.type = schema_type::int64, .name = std::string(timestamp_name), .version = 1});
}

inline schema_parts schema::parts() const {
  schema_parts out{.type = type(),
                   .is_optional = is_optional(),
                   .name = std::string(name()),
                   .doc = std::string(doc()),
                   .version = version(),
                   .default_value = default_value()};
  for (std::size_t i = 0; i < field_count(); ++i) out.fields.emplace_back(field_name(i), field_type(i));
  for (const abi::pair& one : parameters())
    out.parameters.emplace_back(detail::view(one.name), detail::view(one.value));
  if (raw_->key_type != nullptr) out.keys = keys();
  if (raw_->item_type != nullptr) out.items = items();
  return out;
}
inline schema schema::field(std::string_view field_name, const schema& type) const {
  schema_parts changed = parts();
  changed.fields.emplace_back(field_name, type);
  return schema(changed);
}
inline schema schema::optional(bool may_be_null) const {
  schema_parts changed = parts();
  changed.is_optional = may_be_null;
  return schema(changed);
}
inline schema schema::named(std::string_view new_name) const {
  schema_parts changed = parts();
  changed.name = std::string(new_name);
  return schema(changed);
}
inline schema schema::versioned(std::int32_t new_version) const {
  schema_parts changed = parts();
  changed.version = new_version;
  return schema(changed);
}
inline schema schema::documented(std::string_view text) const {
  schema_parts changed = parts();
  changed.doc = std::string(text);
  return schema(changed);
}
inline schema schema::parameter(std::string_view parameter_name, std::string_view text) const {
  schema_parts changed = parts();
  changed.parameters.emplace_back(parameter_name, text);
  return schema(changed);
}
inline schema schema::with_default(const value& instead_of_null) const {
  schema_parts changed = parts();
  changed.default_value = instead_of_null;
  return schema(changed);
}
inline std::optional<value> schema::default_value() const {
  if (raw_->has_default == 0) return std::nullopt;
  return value::copy_of(raw_->default_value);
}
inline std::int32_t schema::scale() const {
  const auto text = parameter("scale");
  return text ? static_cast<std::int32_t>(std::strtol(std::string(*text).c_str(), nullptr, 10)) : 0;
}
/// Compares schemas by their content.
inline bool operator==(const schema& a, const schema& b) {
  if (a.is(b)) return true;
  if (!a || !b || a.type() != b.type() || a.is_optional() != b.is_optional() || a.name() != b.name()) return false;
  const schema_parts left = a.parts();
  const schema_parts right = b.parts();
  return left.doc == right.doc && left.version == right.version && left.default_value == right.default_value &&
         left.fields == right.fields && left.parameters == right.parameters && left.keys == right.keys &&
         left.items == right.items;
}

}  // namespace moldau::connect
