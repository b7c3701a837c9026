#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "sql/query/column.hpp"

namespace moldau::sql {

/// Finds each field's source type: that of its newest schema, unless a sampled value doesn't fit it.
class source_type_census {
 public:
  void add(const connect::value& row, std::int64_t timestamp_ms);
  /// A registered schema, which counts only for the fields that no sampled record has.
  void add_schema(const connect::schema& row);
  void describe(column& field) const;

 private:
  struct seen_field {
    void add_value(const connect::value& value);
    [[nodiscard]] bool fits_type() const;

    std::string type;
    std::int64_t timestamp_ms = INT64_MIN;
    /// The width of the smallest integer that holds all values.
    int bits = 16;
    bool has_only_uuids = true;
    std::size_t length_min = SIZE_MAX;
    std::size_t length_max = 0;
  };

  seen_field& find_field(std::string_view name);

  std::map<std::string, seen_field, std::less<>> fields_;
};

}  // namespace moldau::sql
