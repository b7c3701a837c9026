#include "admin/cli/records/schema_records.hpp"

#include <utility>

#include "admin/cli/records/record_types.hpp"
#include "admin/cli/services/schema.hpp"
#include "admin/cli/text/table.hpp"
#include "core/schema/formats/schema_cache.hpp"
#include "core/values/change_event.hpp"
#include "moldau/connect/config.hpp"
#include "moldau/schema/framing.hpp"
#include "sql/records/reader.hpp"
#include "sql/records/row_text.hpp"
#include "sql/records/schema_resolver.hpp"

namespace moldau::cli {
namespace {

records::reader make_row_reader(bool is_key, std::optional<schema::registry_client> registry) {
  return records::reader(
      {.is_key = is_key, .registry = std::move(registry), .fractions = values::json_fractions::float64});
}

std::unexpected<error> decoding_failure(const error& why) {
  return why.code == errc::network_exception ? registry_failure(why)
                                             : fail(errc::invalid_record, printable(why.message));
}

}  // namespace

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

struct schema_decoder::state {
  explicit state(const std::optional<schema::registry_client>& registry)
      : schemas(registry), keys(make_row_reader(true, registry)), values(make_row_reader(false, registry)) {}

  std::optional<records::schema_resolver> schemas;
  records::reader keys;
  records::reader values;
};

result<schema_decoder> schema_decoder::open(const context& in) {
  MOLDAU_TRY_ASSIGN(const auto registry, open_registry_if_set(in));
  schema_decoder out;
  out.state_ = std::make_shared<state>(registry);
  return out;
}

result<std::string> schema_decoder::decode(bytes_view bytes, const header_view* id_header) {
  auto& schemas = state_->schemas;
  if (!schemas) return missing_registry();
  const auto found = schemas->resolve(bytes, id_header);
  if (!found) return decoding_failure(found.error());
  auto text = found->writer->parsed().to_json(found->payload);
  if (!text) return decoding_failure(text.error());
  return text;
}

result<std::optional<std::string>> schema_decoder::decode_row(const record_view& record, bool is_key, bool as_json) {
  using records::form;
  records::reader& reader = is_key ? state_->keys : state_->values;
  const auto got = reader.read(record);
  if (!got && got.error().code == errc::network_exception) reader = make_row_reader(is_key, std::nullopt);
  if (!got) return decoding_failure(got.error());
  if (got->form == form::bytes) {
    if (!got->note.empty()) return fail(errc::invalid_record, printable(got->note));
    if (as_json) return std::nullopt;
    std::string hex;
    append_as(hex, record_type::hex, got->content.value.bytes());
    return hex;
  }
  if (got->form == form::text ||
      (got->form == form::json && !as_json && !values::is_change_event(got->content.value))) {
    return std::nullopt;
  }
  const connect::value row = records::readable_row(got->content);
  return as_json ? values::to_json(row) : records::row_text(row);
}

}  // namespace moldau::cli
