#pragma once

#include <concepts>
#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "moldau/core/result.hpp"
#include "moldau/schema/avro_fields.hpp"
#include "moldau/schema/definition.hpp"

namespace moldau::schema {
namespace detail {

class avro_schema_writer {
 public:
  template <typename T>
  std::string write() {
    if constexpr (avro_record<T>) {
      return write_named<avro_fields<T>>(R"("record","fields")", [&] {
        std::string list;
        std::apply([&](const auto&... field) { (add_field<T>(list, field), ...); }, avro_members<T>());
        return list;
      });
    } else if constexpr (avro_enum<T>) {
      return write_named<avro_symbols<T>>(R"("enum","symbols")", [] {
        std::string list;
        for (const auto& symbol : avro_symbols<T>::all) list += (list.empty() ? "" : ",") + quote(symbol.first);
        return list;
      });
    } else if constexpr (avro_time<T>) {
      has_times = true;
      const std::string logical = avro_time_name<T>();
      return R"({"type":)" + quote(logical == "date" ? "int" : "long") + R"(,"logicalType":)" + quote(logical) + "}";
    } else if constexpr (moldau::detail::is_optional<T>) {
      return R"(["null",)" + write<typename T::value_type>() + "]";
    } else if constexpr (std::same_as<T, std::vector<std::byte>>) {
      return quote("bytes");
    } else if constexpr (avro_array<T>) {
      return R"({"type":"array","items":)" + write<typename T::value_type>() + "}";
    } else if constexpr (avro_map<T>) {
      return R"({"type":"map","values":)" + write<typename T::mapped_type>() + "}";
    } else if constexpr (std::same_as<T, bool>) {
      return quote("boolean");
    } else if constexpr (std::signed_integral<T>) {
      return quote(sizeof(T) > 4 ? "long" : "int");
    } else if constexpr (std::floating_point<T>) {
      return quote(sizeof(T) > 4 ? "double" : "float");
    } else {
      is_complete = is_complete && std::same_as<T, std::string>;
      return quote("string");
    }
  }

  bool has_times = false;
  /// False if the text has placeholders for names or types.
  bool is_complete = true;

 private:
  static std::string quote(std::string_view name) { return '"' + std::string(name) + '"'; }

  template <typename T, typename Field>
  void add_field(std::string& list, const Field& field) {
    using member = std::remove_cvref_t<decltype(std::declval<T&>().*field.second)>;
    if (!list.empty()) list += ',';
    list += R"({"name":)" + quote(field.first) + R"(,"type":)" + write<member>();
    list += moldau::detail::is_optional<member> ? R"(,"default":null})" : "}";
  }

  /// Avro defines a named type at its first use, and refers to it after that.
  template <typename Description, typename Members>
  std::string write_named(const char* kind, const Members& members) {
    const auto [known, is_new] = names_.try_emplace(&Description::all, "unnamed" + std::to_string(names_.size()));
    if constexpr (requires { std::string_view(Description::name); }) {
      known->second = Description::name;
    } else {
      is_complete = false;
    }
    if (!is_new) return quote(known->second);
    return R"({"name":)" + quote(known->second) + R"(,"type":)" + kind + ":[" + members() + "]}";
  }

  std::map<const void*, std::string> names_;
};

}  // namespace detail

/// The schema of a type whose structs and enums have `MOLDAU_AVRO_RECORD` and `MOLDAU_AVRO_ENUM`. An optional member
/// gets the default null. Errors: `errc::invalid_argument` if a member's Avro type doesn't follow from its C++ type.
template <typename T>
[[nodiscard]] result<definition> avro_schema_of() {
  detail::avro_schema_writer writer;
  std::string text = writer.write<T>();
  if (writer.is_complete) return definition{.text = std::move(text)};
  return fail(errc::invalid_argument,
              "the Avro schema doesn't follow from the type: give the serde a schema, or use MOLDAU_AVRO_RECORD for "
              "each struct, and no member that is unsigned or a connect::value");
}

}  // namespace moldau::schema
