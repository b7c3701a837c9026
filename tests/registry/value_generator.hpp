#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <initializer_list>
#include <limits>
#include <random>
#include <string>
#include <vector>

#include "core/values/java_text.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/transform.hpp"

namespace moldau::registry_tests {

inline constexpr std::string_view json_union_name = "io.confluent.connect.json.OneOf";
inline constexpr std::string_view avro_union_name = "io.confluent.connect.avro.Union";

/// Equal texts mean equal kinds, digits, names and order. JSON doesn't name a union's branch, so only its value counts.
inline std::string exact_text(const connect::value& of) {
  using connect::value_kind;
  const bool is_union = of.type() && of.type().name() == json_union_name;
  std::string out = std::to_string(static_cast<int>(of.kind())) + "(";
  for (std::size_t i = 0; i < of.items().size(); ++i) {
    if (is_union && of.items()[i].is_null()) continue;
    if (of.type() && !is_union) out.append(of.type().field_name(i)).append("=");
    out += exact_text(of.items()[i]) + ",";
  }
  for (std::size_t i = 0; i < of.map_size(); ++i) {
    out += exact_text(of.map_key(i)) + ":" + exact_text(of.map_value(i)) + ",";
  }
  if (of.kind() >= value_kind::date) {
    out += std::to_string(of.integer());
  } else if (of.kind() < value_kind::array || of.kind() == value_kind::decimal) {
    out += values::java_text(of);
  }
  return out + ")";
}

/// Makes schemas and values from a seed, with a preference for the edges of each type.
class value_generator {
 public:
  using shape = connect::schema;
  using value = connect::value;

  /// Structs called `union_name` have one field that isn't null.
  explicit value_generator(std::uint64_t seed, std::string_view union_name = {})
      : random_(seed), union_name_(union_name) {}

  std::size_t below(std::size_t bound) { return random_() % bound; }
  bool one_in(std::size_t count) { return below(count) == 0; }
  template <typename T>
  T pick(std::initializer_list<T> choices) {
    return choices.begin()[below(choices.size())];
  }

  shape row_schema(int depth = 2) {
    shape out =
        shape::structure(pick({"", "", "Row", "shop.public.Value", "shop-1.items", "a.Row", "io.confluent.x.string"}));
    for (std::size_t left = 1 + below(5); left > 0; --left) {
      const char* name =
          one_in(60) ? "a b" : pick({"a", "a", "b", "id", "_id", "ID", "key", "value", "items", "a_b", "aB"});
      if (!out.index_of(name)) out = out.field(name, any_schema(depth));
    }
    return out;
  }

  shape scalar_schema() {
    if (!one_in(3)) return shape::of(static_cast<connect::schema_type>(1 + below(9)));
    const shape decimal = shape::decimal(pick({0, 2, 2, 17, -2}));
    return pick({decimal, decimal, shape::date(), shape::time(), shape::timestamp()});
  }

  shape any_schema(int depth) {
    shape out = depth > 0 && one_in(2) ? container_schema(depth - 1) : scalar_schema();
    if (one_in(8)) out = out.parameter("note", "a \"ü\"");
    if (one_in(3)) out = out.optional();
    if (one_in(8) && !is_union(out)) out = out.with_default(value_of(out));
    return out;
  }

  /// Not null itself.
  value value_of(const shape& type) {
    using connect::schema_type;
    if (type.name() == connect::decimal_name) return decimal(1 + below(22), type.scale());
    if (type.name() == connect::date_name)
      return value::date(one_in(8) ? whole<std::int32_t>() : whole<std::int16_t>());
    if (type.name() == connect::time_name) return value::time(static_cast<std::int32_t>(below(86'400'000)));
    if (type.name() == connect::timestamp_name) {
      return value::timestamp(one_in(8) ? whole<std::int64_t>() : std::int64_t{whole<std::int32_t>()} * 1001);
    }
    switch (type.type()) {
      case schema_type::boolean:
        return one_in(2);
      case schema_type::int8:
        return whole<std::int8_t>();
      case schema_type::int16:
        return whole<std::int16_t>();
      case schema_type::int32:
        return whole<std::int32_t>();
      case schema_type::int64:
        return whole<std::int64_t>();
      case schema_type::float32:
        return one_in(2) ? special_float<float>() : std::bit_cast<float>(static_cast<std::uint32_t>(random_()));
      case schema_type::float64:
        return one_in(2) ? special_float<double>() : std::bit_cast<double>(std::uint64_t{random_()});
      case schema_type::string:
        return text();
      case schema_type::bytes:
        return value::bytes(as_bytes(one_in(2) ? "\xff\x80" : text()));
      default:
        return container_of(type);
    }
  }

  /// A value of the kinds that JSON has.
  value document(int depth) {
    const std::size_t choice = below(depth > 0 ? 10 : 6);
    if (choice < 6) {
      // Numbers that a float64 can hold are read as one.
      const value long_number = decimal(30, pick({0, 3}));
      const double number = std::bit_cast<double>(random_() & ~(std::uint64_t{1} << 52U));
      return pick<value>({nullptr, true, whole<std::int64_t>(), number, -0.0, long_number, text(), text()});
    }
    std::vector<value> items(below(4));
    for (value& each : items) each = document(depth - 1);
    if (choice == 6) return value::array(items);
    std::vector<value::entry> entries;
    for (const value& each : items) add_entry(entries, one_in(3) ? text() : pick({"a", "b", "id"}), each);
    return value::map(entries);
  }

  /// A value whose parts may be of other types than their schemas say, as a faulty plug-in makes it.
  value misfit_of(const shape& type) {
    if (type.field_count() == 0 || one_in(4)) return one_in(3) ? document(1) : value_of(any_schema(1));
    std::vector<value> fields;
    for (std::size_t i = 0; i < type.field_count(); ++i) {
      fields.push_back(one_in(2) ? misfit_of(type.field_type(i)) : value_of(type.field_type(i)));
    }
    return value::structure(type, fields);
  }

  const char* text() {
    if (one_in(60)) return pick({"\xff", "\xc3!"});
    return pick({"",
                 "a",
                 "A",
                 "a ",
                 "tea",
                 "null",
                 "true",
                 "NaN",
                 "007",
                 "5",
                 "-0",
                 "1.0",
                 "1.10",
                 "1e3",
                 "1.0E10",
                 "9007199254740993",
                 "[1, 2]",
                 "{\"a\":1}",
                 "\"q\"",
                 "a\\b\n\x01",
                 "ü",
                 "✓😀",
                 "2020-01-01",
                 "1970-01-01",
                 "2020-01-01T00:00:00.000Z"});
  }

 private:
  [[nodiscard]] bool is_union(const shape& type) const { return !union_name_.empty() && type.name() == union_name_; }

  shape container_schema(int depth) {
    const std::size_t choice = below(union_name_.empty() ? 3 : 4);
    if (choice == 0) return shape::array(any_schema(depth));
    if (choice == 1) {
      const shape keys = one_in(2) ? shape::string() : scalar_schema();
      const shape map = shape::map(keys, any_schema(depth));
      return one_in(4) ? map.named("shop.line_items") : map;
    }
    if (choice == 2) return row_schema(depth);
    shape out = shape::structure(union_name_);
    if (union_name_ == avro_union_name) {
      return out.field("int", shape::int32().optional())
          .field("long", shape::int64().optional())
          .field("string", shape::string().optional());
    }
    for (const char* name : {"first", "second"}) {
      out = out.field(name, (one_in(3) ? row_schema(0) : scalar_schema()).optional());
    }
    return out;
  }

  value member_of(const shape& type) { return type.is_optional() && one_in(4) ? value() : value_of(type); }

  value container_of(const shape& type) {
    std::vector<value> items(type.field_count());
    if (is_union(type)) {
      const std::size_t chosen = below(items.size());
      items[chosen] = value_of(type.field_type(chosen));
      return value::structure(type, items);
    }
    for (std::size_t i = 0; i < items.size(); ++i) items[i] = member_of(type.field_type(i));
    if (type.type() == connect::schema_type::structure) return value::structure(type, items);
    for (std::size_t left = below(5); left > 0; --left) items.push_back(member_of(type.items()));
    if (type.type() == connect::schema_type::array) return value::array(items);
    std::vector<value::entry> entries;
    for (const value& each : items) add_entry(entries, value_of(type.keys()), each);
    return value::map(entries);
  }

  static void add_entry(std::vector<value::entry>& to, const value& key, const value& item) {
    const auto has_key = [&](const value::entry& each) { return exact_text(each.first) == exact_text(key); };
    if (std::ranges::none_of(to, has_key)) to.emplace_back(key, item);
  }

  template <typename T>
  T whole() {
    return pick<T>({0, -1, 7, std::numeric_limits<T>::min(), std::numeric_limits<T>::max(), static_cast<T>(random_())});
  }

  template <typename T>
  T special_float() {
    using limits = std::numeric_limits<T>;
    return pick<T>({0, -T{0}, 1, static_cast<T>(0.1), static_cast<T>(1e10), limits::max(), limits::denorm_min(),
                    -limits::infinity(), limits::quiet_NaN()});
  }

  value decimal(std::size_t digit_count, std::int32_t scale) {
    std::string digits = one_in(2) ? "-" : "";
    for (std::size_t i = 0; i < digit_count; ++i) {
      digits += static_cast<char>(i == 0 && digit_count > 1 ? '1' + below(9) : '0' + below(10));
    }
    return value::decimal(connect::parse_decimal(digits).value().bytes(), scale);
  }

  std::mt19937_64 random_;
  std::string_view union_name_;
};

}  // namespace moldau::registry_tests
