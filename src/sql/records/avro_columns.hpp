#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/schema/formats/avro_connect.hpp"
#include "sql/records/cell.hpp"

namespace moldau::records {

/// Reads chosen fields of one Avro schema's records in place, and skips the others.
class avro_columns {
 public:
  /// Nothing if the schema is no record, or may be that of a change event. `plan` must outlive the result.
  [[nodiscard]] static std::optional<avro_columns> make(const schema::avro::connect_plan& plan,
                                                        std::span<const std::string> names);

  /// Sets the cells of the fields that the schema has. Returns false if the data is invalid or unusual: `reader` then
  /// decides.
  [[nodiscard]] bool read(bytes_view payload, std::span<cell> cells) const;

 private:
  struct step {
    const schema::avro::connect_plan* plan = nullptr;
    std::optional<std::size_t> column = {};
    /// Whether it is null or one other type.
    bool is_nullable = false;
  };

  std::vector<step> steps_;
};

}  // namespace moldau::records
