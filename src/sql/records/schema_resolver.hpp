#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "core/schema/formats/avro_connect.hpp"
#include "core/schema/formats/schema_cache.hpp"
#include "sql/records/reader.hpp"
#include "sql/records/row_resolution.hpp"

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

  /// For `reader::read_fields`. Each call must pass the same history, which may be null.
  [[nodiscard]] result<connect::typed_value> read_fields(bytes_view payload, schema_history* history);
  [[nodiscard]] result<connect::schema> fields_shape(schema_history* history);
  /// The conversion of the values with that exact shape; null if there is none. `payload` names a Protobuf message.
  [[nodiscard]] result<const value_conversion*> find_conversion(const connect::schema& shape, schema_history* history,
                                                                bytes_view payload = {});
  /// Null if it has no shape, or no rules for versions.
  [[nodiscard]] std::shared_ptr<const schema::type_description> describe(std::string_view message);

 private:
  /// Protobuf has one for each message. The plans keep the shapes alive.
  struct record_type {
    bool is_open = false;
    std::unique_ptr<const row_resolution> resolution = {};
  };

  [[nodiscard]] const schema::avro::connect_plan* exact_avro_plan();
  [[nodiscard]] connect::schema exact_shape();
  [[nodiscard]] result<connect::typed_value> read_exact(bytes_view payload, bool& has_undeclared);
  [[nodiscard]] record_type& type_of(const connect::schema& shape);

  std::int32_t id_;
  std::shared_ptr<schema::parsed_schema> parsed_;
  std::optional<result<schema::avro::connect_plan>> avro_plan_;
  std::map<const connect::abi::schema*, record_type> types_;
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
  /// The same, but the registry is asked only once for an id that it doesn't know, or with `remembers_outage` for any.
  [[nodiscard]] result<registered_data> resolve_once(bytes_view data, const header_view* id_header,
                                                     bool remembers_outage);
  [[nodiscard]] result<std::shared_ptr<writer_schema>> by_id(std::int32_t id);

  [[nodiscard]] schema::schema_cache& cache() { return cache_; }

 private:
  schema::schema_cache cache_;
  std::map<std::int32_t, std::shared_ptr<writer_schema>> writers_;
  /// By the bytes that name the schema.
  std::map<std::string, error, std::less<>> failed_ids_;
  std::string prefixed_;
};

}  // namespace moldau::records
