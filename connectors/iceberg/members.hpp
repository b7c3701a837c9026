#pragma once

#include <cstddef>
#include <string_view>

#include "types.hpp"

namespace moldau::connectors::iceberg {

inline const schema& no_schema() {
  static const schema none;
  return none;
}

/// The schemas of an array's items or a map's values, and of a map's keys.
inline const schema& item_schema(const schema& type) {
  return type ? type.items() : no_schema();
}
inline const schema& key_schema(const schema& type) {
  return type ? type.keys() : no_schema();
}

/// The named members of a structure, or of a map whose keys are text. It borrows its arguments.
class members {
 public:
  members(const schema& type, const value& of) : type_(type), of_(of), is_map_(of.kind() == value_kind::map) {}

  /// False for any other value.
  [[nodiscard]] bool is_valid() const {
    for (std::size_t i = 0; i < of_.map_size(); ++i) {
      if (of_.map_key(i).kind() != value_kind::string) return false;
    }
    return is_map_ || of_.kind() == value_kind::structure;
  }
  [[nodiscard]] std::size_t size() const {
    return of_.kind() == value_kind::structure ? of_.items().size() : of_.map_size();
  }
  [[nodiscard]] std::string_view name(std::size_t i) const {
    return is_map_ ? of_.map_key(i).text() : of_.type().field_name(i);
  }
  [[nodiscard]] const schema& type(std::size_t i) const {
    return is_map_ ? item_schema(type_) : of_.type().field_type(i);
  }
  [[nodiscard]] const value& at(std::size_t i) const { return is_map_ ? of_.map_value(i) : of_.items()[i]; }

 private:
  const schema& type_;
  const value& of_;
  bool is_map_;
};

}  // namespace moldau::connectors::iceberg
