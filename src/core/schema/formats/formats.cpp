#include "core/schema/formats/formats.hpp"

#include <fmt/format.h>

#include <utility>

#include "core/schema/limits.hpp"

namespace moldau::schema {
namespace {

result<void> check_value_count(std::string_view text, std::span<const dependency> dependencies) {
  MOLDAU_TRY(check_schema_size(text));
  std::size_t values = count_json_values(text);
  for (const dependency& each : dependencies) values += count_json_values(each.text);
  if (values <= schema_values_max) return {};
  return invalid_schema(fmt::format("the schema and its references have more than {} JSON values", schema_values_max));
}

}  // namespace

parse_result parse_schema(const definition& schema, std::span<const dependency> dependencies) {
  if (schema.type != format::protobuf) MOLDAU_TRY(check_value_count(schema.text, dependencies));
  if (schema.type == format::avro) return parse_avro(schema.text, dependencies);
  if (schema.type == format::json) return parse_json_schema(schema.text, dependencies);
  return parse_protobuf(schema.text, dependencies);
}

result<definition> definition_for(format type, const connect::schema& shape, const connect_options& options) {
  const auto make = type == format::avro   ? avro_text_for
                    : type == format::json ? json_schema_text_for
                                           : protobuf_text_for;
  MOLDAU_TRY_ASSIGN(std::string text, make(shape, options));
  return definition{.type = type, .text = std::move(text)};
}

}  // namespace moldau::schema
