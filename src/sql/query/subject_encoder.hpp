#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "moldau/connect/value.hpp"
#include "moldau/schema/registry_client.hpp"

namespace moldau::schema {
class parsed_schema;
}  // namespace moldau::schema

namespace moldau::sql {

/// Writes a query's values in the latest schema of a subject.
class subject_encoder {
 public:
  /// Errors: `not_found` if the subject has no schema, and the registry's others.
  [[nodiscard]] static result<subject_encoder> open(const schema::registry_client& registry, std::string subject);

  /// `from` is as a `result_sink` gets it. Text may also hold the value as JSON. Errors: `invalid_request`.
  [[nodiscard]] result<std::string> encode(const connect::value& from) const;

 private:
  void collect_avro_records(const connect::value& type);
  [[nodiscard]] connect::value count_times(const connect::value& type, const connect::value& from) const;
  [[nodiscard]] result<std::string> encode_value(const connect::value& from) const;

  std::string subject_;
  std::int32_t id_ = 0;
  std::shared_ptr<schema::parsed_schema> parsed_;
  /// Null for other formats.
  connect::value avro_type_;
  /// By their names without a namespace.
  std::map<std::string, connect::value, std::less<>> avro_records_;
};

}  // namespace moldau::sql
