#include "connect/converters/compatible_schemas.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "core/schema/formats/avro_decimals.hpp"
#include "core/schema/formats/exact_values.hpp"
#include "core/schema/formats/protobuf_successor.hpp"

namespace moldau::connect {
namespace {

result<schema> shape_of_version(moldau::schema::parsed_schema& version,
                                const moldau::schema::connect_options& options) {
  if (version.type() == moldau::schema::format::json) return moldau::schema::json_schema_shape(version);
  MOLDAU_TRY_ASSIGN(const auto plan,
                    moldau::schema::avro::make_connect_plan(moldau::schema::avro_root_of(version), options));
  return plan.shape;
}

moldau::schema::avro::decimal_size declared_size(const schema& decimal) {
  return {detail::parse<std::int32_t>(decimal.parameter("connect.decimal.precision").value_or("")).value_or(0),
          decimal.scale()};
}

/// The type of an Avro decimal that also reads the numbers of the `earlier` one.
schema continue_decimal(const schema& type, const schema& earlier) {
  namespace avro = moldau::schema::avro;
  const avro::decimal_size size = declared_size(type);
  const avro::decimal_size old_size = declared_size(earlier);
  if (!size.is_valid() || !old_size.is_valid()) return type;
  const auto branches = earlier.parameter(avro::read_sizes_parameter);
  if (!branches && size.scale == old_size.scale) return type;
  if (!branches && size.scale < old_size.scale) return old_size.joined(size).to_schema().optional(type.is_optional());
  std::string sizes = branches ? std::string(*branches) : old_size.text();
  if (std::ranges::count(avro::parse_decimal_sizes(sizes), size) == 0) sizes += "," + size.text();
  return size.to_schema().parameter(avro::written_sizes_parameter, sizes).optional(type.is_optional());
}

/// Makes the fields optional for which a record of the `earlier` shape may have no value.
schema relax_fields(const schema& type, const schema& earlier, bool is_avro) {
  if (is_avro && type && earlier && type.name() == decimal_name && earlier.name() == decimal_name) {
    return continue_decimal(type, earlier);
  }
  if (!type || !earlier || type.type() != earlier.type() || type.type() < schema_type::array) return type;
  schema_parts parts = type.parts();
  const schema_parts old = earlier.parts();
  parts.items = relax_fields(parts.items, old.items, is_avro);
  for (auto& [name, field] : parts.fields) {
    const auto found = std::ranges::find(old.fields, name, &std::pair<std::string, schema>::first);
    const bool is_new = found == old.fields.end();
    if (!is_new) field = relax_fields(field, found->second, is_avro);
    if (is_new ? !field.default_value() : found->second && found->second.is_optional()) field = field.optional();
  }
  return schema(parts);
}

}  // namespace

result<std::optional<moldau::schema::definition>> find_compatible_schema(const moldau::schema::schema_cache& schemas,
                                                                         const subject_schema& own, const schema& type,
                                                                         const moldau::schema::connect_options& options,
                                                                         bool normalize) {
  const auto known = schemas.registry().lookup(own.subject, own.schema, normalize);
  if (known) return std::nullopt;
  if (known.error().code == errc::network_exception) return std::unexpected(known.error());
  const auto latest = schemas.registry().version_of(own.subject);
  if (!latest && latest.error().code == errc::network_exception) return std::unexpected(latest.error());
  // The registration reports any other error.
  if (!latest || latest->schema.type != own.schema.type) return std::nullopt;
  if (own.schema.type == moldau::schema::format::protobuf) {
    return moldau::schema::protobuf_successor(latest->schema, type, options);
  }
  const auto version = schemas.parse(latest->schema);
  if (!version && version.error().code == errc::network_exception) return std::unexpected(version.error());
  if (!version) return std::nullopt;
  const auto earlier = shape_of_version(**version, options);
  if (!earlier) return std::nullopt;
  const bool is_avro = own.schema.type == moldau::schema::format::avro;
  auto relaxed = moldau::schema::definition_for(own.schema.type, relax_fields(type, *earlier, is_avro), options);
  if (!relaxed) return std::nullopt;
  return *std::move(relaxed);
}

}  // namespace moldau::connect
