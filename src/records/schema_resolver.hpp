#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "records/form.hpp"
#include "schema/formats/avro_connect.hpp"
#include "schema/formats/schema_cache.hpp"

namespace moldau::records {

/// A registry's schema, prepared for reading.
class writer_schema {
 public:
  writer_schema(std::int32_t id, std::shared_ptr<schema::parsed_schema> parsed) : id_(id), parsed_(std::move(parsed)) {}

  [[nodiscard]] std::int32_t id() const { return id_; }
  [[nodiscard]] records::form form() const;
  [[nodiscard]] schema::parsed_schema& parsed() const { return *parsed_; }

  /// None if Connect's schemas can't describe it.
  [[nodiscard]] connect::schema shape();
  /// Null unless it is Avro and has a shape.
  [[nodiscard]] const schema::avro::connect_plan* avro_plan();
  /// Errors: `invalid_record`.
  [[nodiscard]] result<connect::typed_value> read(bytes_view payload);

 private:
  std::int32_t id_;
  std::shared_ptr<schema::parsed_schema> parsed_;
  std::optional<result<schema::avro::connect_plan>> avro_plan_;
};

struct registered_data {
  std::shared_ptr<writer_schema> writer;
  /// Valid until the resolver's next call, and as long as the record.
  bytes_view payload;
};

/// The schema id with which the data seems to begin. A binary number can begin with the same bytes.
[[nodiscard]] std::optional<std::int32_t> apparent_schema_id(bytes_view data);

/// Finds the schema of data in a registry's format. For one thread at a time.
/// Errors: `network_exception` while the registry is unavailable, and otherwise `invalid_record`.
class schema_resolver {
 public:
  explicit schema_resolver(schema::registry_client registry) : cache_(std::move(registry)) {}

  /// `id_header` is the result of `schema::find_id_header`. It comes before an id in the data.
  [[nodiscard]] result<registered_data> resolve(bytes_view data, const header_view* id_header);
  /// For data with an `apparent_schema_id`. The registry is asked only once for an id that it doesn't know.
  [[nodiscard]] result<registered_data> resolve_apparent(bytes_view data);
  [[nodiscard]] result<std::shared_ptr<writer_schema>> by_id(std::int32_t id);

  [[nodiscard]] schema::schema_cache& cache() { return cache_; }

 private:
  schema::schema_cache cache_;
  std::map<std::int32_t, std::shared_ptr<writer_schema>> writers_;
  std::map<std::int32_t, error> unknown_ids_;
  std::string prefixed_;
};

}  // namespace moldau::records
