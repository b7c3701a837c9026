#include "cli/records/schema_records.hpp"

#include <utility>

#include "cli/services/schema.hpp"
#include "cli/text/table.hpp"
#include "moldau/connect/config.hpp"
#include "moldau/schema/framing.hpp"
#include "schema/formats/schema_cache.hpp"

namespace moldau::cli {

result<schema_encoder> schema_encoder::open(const context& in, const std::string& source, const std::string& subject,
                                            std::string message) {
  MOLDAU_TRY_ASSIGN(const schema::registry_client registry, open_registry(in));
  result<std::int32_t> id;
  if (const auto number = connect::detail::parse<std::int32_t>(source)) {
    id = *number;
  } else if (source == "latest") {
    const auto latest = registry.version_of(subject);
    id = latest ? result<std::int32_t>(latest->id) : std::unexpected(latest.error());
  } else {
    MOLDAU_TRY_ASSIGN(const schema::definition given, read_schema_file(source));
    id = registry.register_schema(subject, given);
  }
  if (!id) return registry_failure(id.error());
  auto parsed = schema::schema_cache(registry).by_id(*id);
  if (!parsed) return registry_failure(parsed.error());
  if (!message.empty() && (*parsed)->type() != schema::format::protobuf) {
    return fail(errc::invalid_argument, "only a Protobuf schema has messages to choose from");
  }
  schema_encoder out;
  out.id_ = *id;
  out.parsed_ = *std::move(parsed);
  out.message_ = std::move(message);
  return out;
}

result<std::string> schema_encoder::encode(std::string_view json_text) const {
  std::string out;
  schema::detail::append_schema_id(out, id_);
  const auto encoded = parsed_->from_json(json_text, message_, out);
  if (!encoded) return fail(errc::invalid_record, printable(encoded.error().message));
  return out;
}

result<schema_decoder> schema_decoder::open(const context& in) {
  MOLDAU_TRY_ASSIGN(schema::registry_client registry, open_registry(in));
  schema_decoder out;
  out.schemas_ = std::make_shared<schema::schema_cache>(std::move(registry));
  return out;
}

result<std::string> schema_decoder::decode(bytes_view bytes, const header_view* id_header) {
  auto decoded = [&]() -> result<std::string> {
    std::string prefixed;
    if (id_header != nullptr) {
      MOLDAU_TRY_ASSIGN(prefixed, schemas_->with_id_prefix(*id_header, bytes));
      bytes = as_bytes(prefixed);
    }
    MOLDAU_TRY_ASSIGN(const auto record, schema::detail::read_schema_id(bytes));
    MOLDAU_TRY_ASSIGN(const auto parsed, schemas_->by_id(record.schema_id));
    return parsed->to_json(record.payload);
  }();
  if (decoded) return decoded;
  if (decoded.error().code == errc::network_exception) return registry_failure(decoded.error());
  return fail(errc::invalid_record, printable(decoded.error().message));
}

}  // namespace moldau::cli
