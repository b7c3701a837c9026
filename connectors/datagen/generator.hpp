#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/schema/formats/avro_connect.hpp"
#include "value_makers.hpp"

namespace moldau::connectors::datagen {

/// Makes random records for an annotated Avro schema, as AvroConverter would read them.
class record_generator {
 public:
  /// The text may have comments, as in Avro's Java library. Iterations begin at `first_position`.
  [[nodiscard]] static result<record_generator> make(std::string_view schema_text, std::uint64_t first_position = 0);

  [[nodiscard]] const connect::schema& shape() const { return plan_.shape; }
  /// Annotations that have no effect.
  [[nodiscard]] const std::vector<std::string>& warnings() const { return warnings_; }
  [[nodiscard]] result<connect::value> next(std::uint64_t seed);
  /// The encoded size of the last record.
  [[nodiscard]] std::size_t last_bytes() const { return last_bytes_; }

 private:
  std::unique_ptr<const schema::avro::type_tree> types_;
  schema::avro::connect_plan plan_;
  value_maker maker_;
  std::vector<std::string> warnings_;
  std::size_t last_bytes_ = 0;
};

}  // namespace moldau::connectors::datagen
