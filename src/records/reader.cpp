#include "records/reader.hpp"

#include <fmt/format.h>

#include <utility>

#include "data/json_detection.hpp"
#include "moldau/connect/connector.hpp"
#include "records/schema_resolver.hpp"
#include "records/simple_forms.hpp"
#include "records/view_header.hpp"

namespace moldau::records {

using connect::bad_data;
using connect::typed_value;
using connect::value;

namespace {

data::json_number_rules number_rules(data::json_fractions fractions) {
  return {.fractions = fractions, .keeps_notation = fractions == data::json_fractions::float64};
}

bool begins_like_document(std::string_view text) {
  const char first = data::first_json_character(text);
  return first == '{' || first == '[';
}

decoded as_text_or_bytes(bytes_view bytes, std::string note = {}) {
  const form found = looks_like_text(as_text(bytes)) ? form::text : form::bytes;
  return {.form = found, .content = read_simple_form(found, bytes).value(), .note = std::move(note)};
}

result<decoded> decode_registered(const registered_data& from) {
  MOLDAU_TRY_ASSIGN(typed_value content, from.writer->read(from.payload));
  return decoded{.form = from.writer->form(), .content = std::move(content), .schema_id = from.writer->id()};
}

}  // namespace

reader::reader(reader_options options)
    : options_(std::move(options)),
      schemas_(options_.registry ? std::make_unique<schema_resolver>(*options_.registry) : nullptr),
      json_(number_rules(options_.fractions)),
      envelopes_({.numbers = number_rules(options_.fractions)}) {}

reader::reader(reader&&) noexcept = default;
reader& reader::operator=(reader&&) noexcept = default;
reader::~reader() = default;

result<decoded> reader::read_as(form wanted, const record_view& record) {
  const std::optional<bytes_view>& bytes = options_.is_key ? record.key : record.value;
  if (!bytes) return decoded{};
  if (wanted == form::detect) return detect(record, *bytes);
  if (needs_registry(wanted)) return read_registered(wanted, record);
  decoded out{.form = wanted};
  if (wanted == form::envelope) {
    MOLDAU_TRY_ASSIGN(auto opened, envelopes_.read(as_text(*bytes)));
    if (!opened) return bad_data(R"(the JSON isn't an envelope of just "schema" and "payload")");
    out.content = *std::move(opened);
  } else if (wanted == form::json) {
    MOLDAU_TRY_ASSIGN(out.content.value, json_.parse(as_text(*bytes)));
  } else {
    MOLDAU_TRY_ASSIGN(out.content, read_simple_form(wanted, *bytes));
  }
  return out;
}

result<decoded> reader::detect(const record_view& record, bytes_view bytes) {
  if (schema::find_id_header(record.headers, options_.is_key) != nullptr)
    return read_registered(form::registry, record);
  if (begins_like_document(as_text(bytes))) {
    auto json = detect_json(as_text(bytes));
    if (json && json->form == form::json) apply_view_types(record, options_.is_key, json->content);
    return json;
  }
  const auto id = apparent_schema_id(bytes);
  if (!id) return as_text_or_bytes(bytes);
  if (!schemas_) {
    return as_text_or_bytes(bytes,
                            fmt::format("it seems to have the schema id {}, but no schema registry is set", *id));
  }
  const auto found = schemas_->resolve_apparent(bytes);
  auto out = found ? decode_registered(*found) : std::unexpected(found.error());
  if (out || out.error().code == errc::network_exception) return out;
  return as_text_or_bytes(bytes, std::move(out.error().message));
}

result<decoded> reader::detect_json(std::string_view text) {
  MOLDAU_TRY_ASSIGN(data::detected_json found, data::detect_json(text, json_, envelopes_));
  if (!found.content) return as_text_or_bytes(as_bytes(text), std::move(found.syntax_error));
  return decoded{.form = found.is_envelope ? form::envelope : form::json, .content = *std::move(found.content)};
}

result<decoded> reader::read_registered(form wanted, const record_view& record) {
  if (!schemas_) return bad_data("the data's schema is in a schema registry, but none is set");
  const header_view* const header = schema::find_id_header(record.headers, options_.is_key);
  MOLDAU_TRY_ASSIGN(const auto found, schemas_->resolve(options_.is_key ? *record.key : *record.value, header));
  if (wanted != form::registry && wanted != found.writer->form()) {
    return bad_data(
        fmt::format("schema id {} is {}, not {}", found.writer->id(), name_of(found.writer->form()), name_of(wanted)));
  }
  return decode_registered(found);
}

result<connect::schema> reader::schema_by_id(std::int32_t id) {
  if (!schemas_) return bad_data("no schema registry is set");
  MOLDAU_TRY_ASSIGN(const auto writer, schemas_->by_id(id));
  return writer->shape();
}

}  // namespace moldau::records
