#include "console/decoder.hpp"

#include <algorithm>
#include <utility>

#include "connect/url_secrets.hpp"
#include "console/actions.hpp"
#include "console/graph.hpp"
#include "console/number_formats.hpp"
#include "data/base64.hpp"
#include "data/change_event.hpp"
#include "moldau/connect/utf8.hpp"
#include "operations/secrets.hpp"
#include "records/reader.hpp"
#include "records/row_text.hpp"
#include "records/schema_resolver.hpp"
#include "records/simple_forms.hpp"

namespace moldau::console {
namespace {

/// Longer text isn't checked for being JSON: the pages get only a part of it.
constexpr std::size_t json_check_bytes_max = 1024 * 1024;
/// Binary keys can look like a schema id each, so only this many failures are remembered.
constexpr std::size_t failed_ids_max = 10'000;

void set_row(const connect::typed_value& content, shown_field& out) {
  const connect::value row = records::readable_row(content);
  out.row = records::row_text(row);
  out.is_row_json = row.kind() != connect::value_kind::string;
}

bool has_decimal_field(const connect::value& one) {
  return one.kind() == connect::value_kind::decimal || std::ranges::any_of(one.items(), has_decimal_field);
}

/// A format's own JSON is enough, unless it is a change event, or has times as numbers or decimals in base64.
void set_registered_row(const records::registered_data& from, shown_field& out) {
  const auto content = from.writer->read(from.payload);
  if (!content) return;
  const std::string row = data::to_json(records::readable_row(*content));
  const bool has_decimals = from.writer->form() == records::form::json_schema && has_decimal_field(content->value);
  if (has_decimals || row != data::to_json(content->value)) set_row(*content, out);
}

bool is_json_document(std::string_view text) {
  const auto first = text.find_first_not_of(" \t\r\n");
  return text.size() <= json_check_bytes_max && first != std::string_view::npos &&
         (text[first] == '{' || text[first] == '[') && json::accept(text);
}

std::string hex_of(std::string_view bytes) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::string out;
  out.reserve(bytes.size() * 2);
  for (const unsigned char one : bytes) {
    out += digits[one >> 4U];
    out += digits[one & 15U];
  }
  return out;
}

/// Never ends inside a UTF-8 sequence.
std::string_view front_of(std::string_view text, std::size_t bytes_max) {
  if (text.size() <= bytes_max) return text;
  while (bytes_max > 0 && (static_cast<unsigned char>(text[bytes_max]) & 0xc0U) == 0x80) --bytes_max;
  return text.substr(0, bytes_max);
}

json field_json(const std::optional<shown_field>& field) {
  if (!field) return nullptr;
  json out;
  out["format"] = field->format;
  out["text"] = field->text;
  out["size_bytes"] = field->size_bytes;
  out["truncated"] = field->is_truncated;
  if (field->row) {
    out["row"] = {{"format", field->is_row_json ? "json" : "text"},
                  {"text", *field->row},
                  {"truncated", field->is_row_truncated}};
  }
  if (field->schema_id) out["schema_id"] = *field->schema_id;
  if (!field->message.empty()) out["message"] = field->message;
  if (field->is_guessed) out["guessed"] = true;
  if (field->is_inexact) out["inexact"] = true;
  if (!field->base64.empty()) out["base64"] = field->base64;
  if (field->is_hidden) out["hidden"] = true;
  if (!field->error.empty()) out["error"] = field->error;
  return out;
}

}  // namespace

std::size_t shown_record::size_bytes() const {
  const auto size_of = [](const std::optional<shown_field>& field) {
    if (!field) return sizeof field;
    return sizeof field + field->text.size() + field->base64.size() + field->error.size() +
           (field->row ? field->row->size() : 0);
  };
  std::size_t out = size_of(key) + size_of(value);
  for (const auto& [name, field] : headers) out += name.size() + size_of(field);
  return out;
}

json record_json(const shown_record& record) {
  json headers = json::array();
  for (const auto& [name, value] : record.headers) headers.push_back({{"name", name}, {"value", field_json(value)}});
  return {{"partition", record.partition.value()},
          {"offset", exact(record.offset)},
          {"timestamp_ms", record.timestamp_ms == -1 ? json() : exact(record.timestamp_ms)},
          {"key", field_json(record.key)},
          {"value", field_json(record.value)},
          {"headers", std::move(headers)},
          {"omitted_headers", record.omitted_headers}};
}

record_decoder::record_decoder(settings chosen, const std::optional<schema::registry_client>& registry)
    : settings_(std::move(chosen)),
      schemas_(registry ? std::make_unique<records::schema_resolver>(*registry) : nullptr),
      json_reader_(
          std::make_unique<records::reader>(records::reader_options{.fractions = data::json_fractions::float64})) {}

record_decoder::~record_decoder() = default;

std::optional<shown_record> record_decoder::decode(partition_id partition, const record_view& record) {
  if (settings_.accepts && !settings_.accepts(record)) return std::nullopt;
  shown_record out{.partition = partition, .offset = record.offset.value(), .timestamp_ms = record.timestamp_ms};
  bool matches = settings_.filter.empty();
  const auto decode_part = [&](std::optional<bytes_view> bytes, std::string_view format, bool is_key) {
    const header_view* const id_header = schema::find_id_header(record.headers, is_key);
    if ((format != "auto" && format != "schema") || id_header == nullptr)
      return decode_field(bytes, format, true, matches);
    // An edit or an export would encode decoded text with a prefix, which contradicts the header.
    auto shown = decode_field(bytes, "auto", false, matches);
    if (shown) decode_by_header(*bytes, *id_header, *shown, matches);
    return shown;
  };
  out.key = decode_part(record.key, settings_.key_format, true);
  if (operations::holds_connect_secrets(record)) {
    out.value = shown_field{.text = std::string(connect::hidden),
                            .size_bytes = record.value->size(),
                            .is_hidden = true,
                            .error = std::string(operations::connect_secrets_refusal)};
  } else {
    out.value = decode_part(record.value, settings_.value_format, false);
  }
  for (const header_view& header : record.headers) {
    matches = matches || contains_without_case(header.key, settings_.filter);
    auto value = decode_field(header.value, settings_.header_format, false, matches);
    if (out.headers.size() < settings_.headers_max) {
      out.headers.emplace_back(front_of(header.key, settings_.text_bytes_max), std::move(value));
    } else {
      ++out.omitted_headers;
    }
  }
  if (!matches) return std::nullopt;
  for (auto* field : {&out.key, &out.value}) {
    const std::string& format = field == &out.key ? settings_.key_format : settings_.value_format;
    if (!*field || (*field)->format != "text" || !(*field)->error.empty() || format != "auto") continue;
    if (is_json_document(as_text(field == &out.key ? *record.key : *record.value))) (*field)->format = "json";
  }
  return out;
}

std::optional<shown_field> record_decoder::decode_field(std::optional<bytes_view> bytes, std::string_view format,
                                                        bool may_have_schema, bool& matches) {
  if (!bytes) return std::nullopt;
  shown_field out{.size_bytes = bytes->size()};
  const bool is_auto = format == "auto";
  bool is_decoded = ((is_auto && may_have_schema) || format == "schema") && decode_with_schema(*bytes, out);
  out.is_guessed = is_auto && out.schema_id.has_value();
  if (format == "schema" && !out.schema_id) {
    out.error = schemas_ == nullptr ? "The console was started without --schema-registry."
                                    : "The bytes don't begin with a schema id.";
  }
  if (const auto* number = std::ranges::find(number_formats, format); number != number_formats.end()) {
    auto digits = decode_number(format, *bytes);
    is_decoded = digits.has_value();
    if (is_decoded) {
      out.format = *number;
      out.text = *std::move(digits);
    } else {
      out.error = digits.error().message;
    }
  }
  if (is_decoded) finish_row(out, matches);
  if (!is_decoded && is_auto && may_have_schema) decode_json_row(*bytes, out, matches);
  if (is_decoded && settings_.is_for_export) out.base64 = data::to_base64(*bytes);
  const std::string decoded = std::exchange(out.text, {});
  const std::string_view text = is_decoded ? std::string_view(decoded) : as_text(*bytes);
  matches = matches || contains_without_case(text, settings_.filter);
  if (!is_decoded &&
      ((format != "text" && !is_auto) || (is_auto && !records::looks_like_text(text)) || !connect::is_utf8(text))) {
    matches = matches || contains_without_case(hex_of(text), settings_.filter);
    out.format = "hex";
    out.text = hex_of(text.substr(0, settings_.text_bytes_max / 2));
    out.is_truncated = out.text.size() < text.size() * 2;
  } else {
    out.text = front_of(text, settings_.text_bytes_max);
    out.is_truncated = out.text.size() < text.size();
  }
  return out;
}

bool record_decoder::decode_with_schema(bytes_view bytes, shown_field& out) {
  if (schemas_ == nullptr) return false;
  out.schema_id = records::apparent_schema_id(bytes);
  if (!out.schema_id) return false;
  const auto found = resolve(bytes, nullptr);
  auto text = found ? found->writer->parsed().to_json(found->payload) : std::unexpected(found.error());
  if (!text) {
    out.error = text.error().message;
    return false;
  }
  schema::parsed_schema& parsed = found->writer->parsed();
  out.format = name_of(found->writer->form());
  out.text = *std::move(text);
  out.message = parsed.message_name(found->payload);
  if (out.text.size() <= json_check_bytes_max) set_registered_row(*found, out);
  if (settings_.checks_encoding) {
    // JSON doesn't show unknown Protobuf fields, a sender's white space, or the bits of a NaN.
    std::string again;
    out.is_inexact = !parsed.from_json(out.text, out.message, again) || again != as_text(found->payload);
  }
  return true;
}

void record_decoder::decode_by_header(bytes_view bytes, const header_view& id_header, shown_field& out, bool& matches) {
  const auto found = resolve(bytes, &id_header);
  auto text = found ? found->writer->parsed().to_json(found->payload) : std::unexpected(found.error());
  if (!text) {
    out.error = "A header names the schema, but the data can't be decoded: " + text.error().message;
    return;
  }
  out.row = *std::move(text);
  out.is_row_json = true;
  if (out.row->size() <= json_check_bytes_max) set_registered_row(*found, out);
  finish_row(out, matches);
}

void record_decoder::decode_json_row(bytes_view bytes, shown_field& out, bool& matches) {
  const std::string_view text = as_text(bytes);
  // Python writes "ü" as an escape, which a search for that letter must find.
  const bool may_hide_match = !matches && text.contains('\\');
  if (text.size() > json_check_bytes_max ||
      !(may_hide_match || text.contains(R"("payload")") || text.contains(R"("op")")))
    return;
  const auto got = json_reader_->read({.value = bytes});
  if (!got || (got->form != records::form::envelope && got->form != records::form::json)) return;
  set_row(got->content, out);
  finish_row(out, matches);
  if (got->form == records::form::json && !data::is_change_event(got->content.value)) out.row.reset();
}

void record_decoder::finish_row(shown_field& out, bool& matches) const {
  if (!out.row) return;
  matches = matches || contains_without_case(*out.row, settings_.filter);
  out.is_row_truncated = out.row->size() > settings_.text_bytes_max;
  out.row = std::string(front_of(*out.row, settings_.text_bytes_max));
  if (settings_.is_for_export) out.row.reset();
}

result<records::registered_data> record_decoder::resolve(bytes_view bytes, const header_view* id_header) {
  if (schemas_ == nullptr) return fail(errc::invalid_config, "the console was started without --schema-registry");
  // A GUID takes 17 bytes with its marker, and an id 5.
  const std::string_view id = id_header != nullptr ? as_text(id_header->value.value_or(bytes_view())).substr(0, 17)
                                                   : as_text(bytes).substr(0, 5);
  if (const auto failed = failed_ids_.find(id); failed != failed_ids_.end()) return std::unexpected(failed->second);
  auto found = schemas_->resolve(bytes, id_header);
  if (found) return found;
  if (failed_ids_.size() == failed_ids_max) failed_ids_.clear();
  // Other ids are still looked up: a registry may fail for one alone, and this may be only some bytes that look like
  // one.
  failed_ids_.emplace(id, found.error());
  if (registry_failure(found.error()).error().code == errc::network_exception) {
    warning_ = "Records weren't decoded, because the schema registry failed: " + found.error().message;
  }
  return found;
}

}  // namespace moldau::console
