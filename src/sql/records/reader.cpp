#include "sql/records/reader.hpp"

#include <fmt/format.h>

#include <utility>

#include "moldau/connect/connector.hpp"
#include "sql/records/group_records.hpp"
#include "sql/records/schema_resolver.hpp"
#include "sql/records/simple_forms.hpp"
#include "sql/records/view_header.hpp"

namespace moldau::records {

using connect::bad_data;

reader::reader(reader_options options)
    : options_(std::move(options)),
      schemas_(options_.registry ? std::make_unique<schema_resolver>(*options_.registry) : nullptr),
      detector_(options_.fractions) {}

reader::reader(reader&&) noexcept = default;
reader& reader::operator=(reader&&) noexcept = default;
reader::~reader() = default;

result<decoded> reader::read_fields(const record_view& record) {
  return decode(options_.form, record, true);
}

result<decoded> reader::decode(form wanted, const record_view& record, bool is_for_columns) {
  const std::optional<bytes_view>& bytes = options_.is_key ? record.key : record.value;
  if (!bytes) return decoded{};
  if (wanted == form::detect) return detect(record, *bytes, is_for_columns);
  if (needs_registry(wanted)) {
    MOLDAU_TRY_ASSIGN(const registered_data found, resolve(record, false));
    if (wanted == form::registry || wanted == found.writer->form()) return decode_registered(found, is_for_columns);
    return bad_data(
        fmt::format("schema id {} is {}, not {}", found.writer->id(), name_of(found.writer->form()), name_of(wanted)));
  }
  decoded out{.form = wanted};
  if (wanted == form::envelope) {
    MOLDAU_TRY_ASSIGN(out.content, detector_.read_envelope(as_text(*bytes)));
  } else if (wanted == form::json) {
    MOLDAU_TRY_ASSIGN(out.content.value, detector_.read_json(as_text(*bytes)));
  } else if (wanted == form::consumer_offsets) {
    MOLDAU_TRY_ASSIGN(out.content, read_group_record(record, options_.is_key));
  } else {
    MOLDAU_TRY_ASSIGN(out.content, read_simple_form(wanted, *bytes));
  }
  return out;
}

result<decoded> reader::detect(const record_view& record, bytes_view bytes, bool is_for_columns) {
  const std::optional<named_schema> named = find_schema(record);
  if (!named) {
    result<decoded> plain = detector_.detect(bytes);
    if (plain && plain->form == form::json) apply_view_types(record, options_.is_key, plain->content);
    return plain;
  }
  auto out = named->found ? decode_registered(*named->found, is_for_columns) : std::unexpected(named->found.error());
  if (out || !named->apparent_id || out.error().code == errc::network_exception) return out;
  return detector::as_text_or_bytes(bytes, std::move(out.error().message));
}

std::optional<named_schema> reader::find_schema(const record_view& record) {
  const std::optional<bytes_view>& bytes = options_.is_key ? record.key : record.value;
  if (!bytes) return std::nullopt;
  if (schema::find_id_header(record.headers, options_.is_key) != nullptr)
    return named_schema{std::nullopt, resolve(record, options_.remembers_outages)};
  const auto id = apparent_schema_id(*bytes);
  if (!id) return std::nullopt;
  if (schemas_) return named_schema{id, resolve(record, true)};
  return named_schema{id,
                      bad_data(fmt::format("it seems to have the schema id {}, but no schema registry is set", *id))};
}

result<registered_data> reader::resolve(const record_view& record, bool remembers_failure) {
  if (!schemas_) return bad_data("the data's schema is in a schema registry, but none is set");
  const header_view* const header = schema::find_id_header(record.headers, options_.is_key);
  const bytes_view bytes = options_.is_key ? *record.key : *record.value;
  return remembers_failure ? schemas_->resolve_once(bytes, header, options_.remembers_outages)
                           : schemas_->resolve(bytes, header);
}

result<decoded> reader::decode_registered(const registered_data& from, bool is_for_columns) const {
  writer_schema& writer = *from.writer;
  MOLDAU_TRY_ASSIGN(connect::typed_value content, is_for_columns
                                                      ? writer.read_fields(from.payload, options_.history.get())
                                                      : writer.read(from.payload));
  return decoded{.form = writer.form(), .content = std::move(content), .schema_id = writer.id()};
}

result<connect::schema> reader::schema_by_id(std::int32_t id) {
  if (!schemas_) return bad_data("no schema registry is set");
  MOLDAU_TRY_ASSIGN(const auto writer, schemas_->by_id(id));
  return writer->shape();
}

result<connect::schema> reader::fields_by_id(std::int32_t id) {
  if (!schemas_) return bad_data("no schema registry is set");
  MOLDAU_TRY_ASSIGN(const auto writer, schemas_->by_id(id));
  return writer->fields_shape(options_.history.get());
}

}  // namespace moldau::records
