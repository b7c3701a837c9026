#pragma once

#include <cstddef>

#include "core/schema/limits.hpp"
#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"

namespace moldau::schema {

/// Bounds the names, docs and defaults that are repeated for each use of a type, or for each absent field.
class text_budget {
 public:
  static constexpr std::size_t bytes_max = std::size_t{16} << 20U;

  explicit text_budget(std::size_t more_bytes = 0) : bytes_(bytes_max + more_bytes) {}

  void spend(std::size_t bytes) { bytes_.spend(bytes); }

  /// The texts of one type, without those of its members' types.
  void spend(const connect::schema_parts& parts) {
    spend(parts.name.size() + parts.doc.size());
    for (const auto& [name, text] : parts.parameters) spend(name.size() + text.size());
    for (const auto& [name, type] : parts.fields) spend(name.size());
  }

  /// The size of the value when it is written out: a part that it shares counts each time.
  void spend(const connect::value& data) {
    const walk_budget::level level(bytes_);
    spend(data.bytes().size());
    for (std::size_t i = 0; i < data.items().size() && !bytes_.is_exhausted(); ++i) {
      if (data.kind() == connect::value_kind::structure) spend(data.type().field_name(i).size());
      spend(data.items()[i]);
    }
    for (std::size_t i = 0; i < data.map_size() && !bytes_.is_exhausted(); ++i) {
      spend(data.map_key(i));
      spend(data.map_value(i));
    }
  }

  [[nodiscard]] result<void> check_schema() const {
    if (!bytes_.is_exhausted()) return {};
    return invalid_schema(
        "Connect can't hold this schema: its names and defaults, repeated for each use, are too long");
  }
  [[nodiscard]] result<void> check_data() const {
    if (!bytes_.is_exhausted()) return {};
    return invalid_data("the data repeats its schema's long names or defaults too often");
  }

 private:
  walk_budget bytes_;
};

}  // namespace moldau::schema
