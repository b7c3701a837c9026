#pragma once

#include <concepts>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "moldau/connect/value.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/export.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/serde_context.hpp"
#include "moldau/schema/avro_fields.hpp"
#include "moldau/schema/avro_schema.hpp"
#include "moldau/schema/registry_client.hpp"

namespace moldau::schema {

/// A serde of generic values in Confluent's Avro format. Records and maps are `value::map`s, enums are text, and
/// decimals are `value::decimal`s; other logical types are their plain values. A union of null and one type is that
/// type's value, or null. Any other union is a map with one entry, named after the branch.
///
/// Thread safe, and copies share their caches. The first write, and the first read of each schema id, block while they
/// ask the registry.
class generic_avro_serde {
 public:
  using value_type = connect::value;
  /// Without a context, `read` can't see a schema id in a header.
  static constexpr bool needs_schema_id_prefix = true;

  /// `schema` is written, and data of other schemas is resolved to it by Avro's rules. With an empty text the serde
  /// only reads, and gives data as its writer's schema has it.
  /// Errors: `errc::invalid_argument` for an invalid schema; those of `registry_client` if it has references.
  [[nodiscard]] MOLDAU_API static result<generic_avro_serde> make(registry_client registry, definition schema,
                                                                  serde_options options = {});

  /// Errors: `errc::malformed` for a value that doesn't fit the schema; those of `registry_client`.
  MOLDAU_API result<void> write(const connect::value& from, std::vector<std::byte>& out) const;
  /// Errors: `errc::malformed`; those of `registry_client`.
  MOLDAU_API result<connect::value> read(bytes_view from) const;
  /// The same for a topic, which can choose the subject.
  MOLDAU_API result<void> write(const connect::value& from, std::vector<std::byte>& out,
                                const serde_context& place) const;
  /// The same for a record, whose headers may have the schema's id.
  MOLDAU_API result<connect::value> read(bytes_view from, const serde_context& place) const;

 private:
  template <typename>
  friend class avro_serde;
  struct impl;
  /// Refuses schemas whose times have other units than those of this one. Call it before the first read.
  MOLDAU_API result<void> require_time_units(const std::string& schema);
  explicit generic_avro_serde(std::shared_ptr<impl> state) : impl_(std::move(state)) {}

  std::shared_ptr<impl> impl_;
};

/// A serde of a struct with `avro_fields`, or of any type that such a struct's members may have. Otherwise as
/// `generic_avro_serde`.
///
///     auto orders = avro_serde<order>::make(registry).value();
///     client::typed_producer to(producer, "orders", serde<std::string>(), orders);
template <typename T>
class avro_serde {
 public:
  using value_type = T;
  /// Without a context, `read` can't see a schema id in a header.
  static constexpr bool needs_schema_id_prefix = true;

  /// With the schema of `avro_schema_of<T>()`, and each topic's own subject.
  [[nodiscard]] static result<avro_serde> make(registry_client registry) {
    MOLDAU_TRY_ASSIGN(definition schema, avro_schema_of<T>());
    return make(std::move(registry), std::move(schema));
  }
  /// Errors: also `errc::invalid_argument` if a `std::chrono` member has another unit than its field.
  [[nodiscard]] static result<avro_serde> make(registry_client registry, definition schema,
                                               serde_options options = {}) {
    MOLDAU_TRY_ASSIGN(auto generic,
                      generic_avro_serde::make(std::move(registry), std::move(schema), std::move(options)));
    detail::avro_schema_writer writer;
    const std::string derived = writer.write<T>();
    if (writer.has_times) MOLDAU_TRY(generic.require_time_units(derived));
    return avro_serde(std::move(generic));
  }

  result<void> write(const T& from, std::vector<std::byte>& out, const serde_context& place = {}) const {
    return generic_.write(detail::to_avro_value(from), out, place);
  }
  result<T> read(bytes_view from, const serde_context& place = {}) const {
    MOLDAU_TRY_ASSIGN(const connect::value generic, generic_.read(from, place));
    T out{};
    MOLDAU_TRY(detail::from_avro_value(generic, out));
    return out;
  }

 private:
  explicit avro_serde(generic_avro_serde generic) : generic_(std::move(generic)) {}

  generic_avro_serde generic_;
};

}  // namespace moldau::schema
