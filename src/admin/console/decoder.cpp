#include "admin/console/decoder.hpp"

#include <algorithm>
#include <utility>

#include "admin/console/actions.hpp"
#include "admin/console/number_formats.hpp"
#include "admin/operations/secrets.hpp"
#include "connect/url_secrets.hpp"
#include "core/values/base64.hpp"
#include "core/values/change_event.hpp"
#include "core/values/hex.hpp"
#include "core/wire/decompression_limit.hpp"
#include "moldau/connect/utf8.hpp"
#include "sql/records/reader.hpp"
#include "sql/records/row_text.hpp"
#include "sql/records/schema_resolver.hpp"

namespace moldau::console {
namespace {

/// Longer text isn't checked for being JSON: the pages get only a part of it.
constexpr std::size_t json_check_bytes_max = 1024 * 1024;
/// Decoded data can take this many times its bytes.
constexpr std::size_t decoding_growth = 16;
constexpr std::size_t origin_text_bytes_max = 2048;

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
  const std::string row = values::to_json(records::readable_row(*content));
  const bool has_decimals = from.writer->form() == records::form::json_schema && has_decimal_field(content->value);
  if (has_decimals || row != values::to_json(content->value)) set_row(*content, out);
}

/// Envelopes, change events and the records of groups have a row. Other JSON is its own row.
void set_detected_row(records::reader& reader, const record_view& record, bytes_view bytes, shown_field& out) {
  const auto got = reader.read(record);
  if (!got) {
    // The payload of an envelope doesn't fit its schema.
    if (records::begins_like_document(as_text(bytes))) out.format = "json";
    return;
  }
  const bool is_json = got->form == records::form::json || got->form == records::form::envelope;
  if (is_json) out.format = "json";
  if (got->form == records::form::json ? values::is_change_event(got->content.value)
                                       : is_json || got->form == records::form::consumer_offsets) {
    set_row(got->content, out);
  }
}

std::unique_ptr<records::reader> make_part_reader(bool is_key, std::string_view topic,
                                                  const std::optional<schema::registry_client>& registry) {
  return std::make_unique<records::reader>(
      records::reader_options{.is_key = is_key,
                              .form = records::form_for_topic(topic, records::form::detect),
                              .registry = registry,
                              .fractions = values::json_fractions::float64,
                              .remembers_outages = true});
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
    if (field->is_row_exact) out["row"]["exact"] = true;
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
  for (const auto& [name, value] : record.headers) {
    headers.push_back({{"name", name}, {"value", field_json(value)}});
    if (operations::describes_failure(name)) headers.back()["describes_failure"] = true;
  }
  json letter;
  if (const auto& origin = record.origin) {
    letter = {
        {"topic", or_null(origin->topic)}, {"reason", or_null(origin->reason)}, {"is_reference", origin->is_reference}};
  }
  return {{"partition", record.partition.value()},
          {"offset", exact(record.offset)},
          {"timestamp_ms", record.timestamp_ms == -1 ? json() : exact(record.timestamp_ms)},
          {"key", field_json(record.key)},
          {"value", field_json(record.value)},
          {"headers", std::move(headers)},
          {"omitted_headers", record.omitted_headers},
          {"dead_letter", std::move(letter)}};
}

record_decoder::record_decoder(settings chosen, const std::optional<schema::registry_client>& registry)
    : settings_(std::move(chosen)),
      search_(settings_.filter),
      has_registry_(registry.has_value()),
      keys_(make_part_reader(true, settings_.topic, registry)),
      values_(make_part_reader(false, settings_.topic, registry)) {}

record_decoder::~record_decoder() = default;

std::optional<shown_record> record_decoder::decode(partition_id partition, const record_view& record) {
  if (settings_.accepts && !settings_.accepts(record)) return std::nullopt;
  shown_record out{.partition = partition, .offset = record.offset.value(), .timestamp_ms = record.timestamp_ms};
  bool matches = settings_.filter.empty();
  out.key = decode_part(record, true, matches);
  if (operations::holds_connect_secrets(record)) {
    out.value = shown_field{.text = std::string(connect::hidden),
                            .size_bytes = record.value->size(),
                            .is_hidden = true,
                            .error = std::string(operations::connect_secrets_refusal)};
  } else {
    out.value = decode_part(record, false, matches);
  }
  for (const header_view& header : record.headers) {
    matches = matches || search_.is_in(header.key);
    std::optional<shown_field> value;
    if (header.value) {
      value = shown_field{.size_bytes = header.value->size()};
      set_text(*header.value, settings_.header_format, std::nullopt, *value, matches);
    }
    if (out.headers.size() < settings_.headers_max) {
      out.headers.emplace_back(front_of(header.key, settings_.text_bytes_max), std::move(value));
    } else {
      ++out.omitted_headers;
    }
  }
  if (!matches) return std::nullopt;
  out.origin = operations::find_letter_origin(record);
  if (out.origin) {
    for (std::string* text : {&out.origin->topic, &out.origin->reason})
      text->resize(front_of(*text, origin_text_bytes_max).size());
  }
  return out;
}

std::optional<shown_field> record_decoder::decode_part(const record_view& record, bool is_key, bool& matches) {
  const std::optional<bytes_view>& bytes = is_key ? record.key : record.value;
  if (!bytes) return std::nullopt;
  std::string_view format = is_key ? settings_.key_format : settings_.value_format;
  records::reader& reader = is_key ? *keys_ : *values_;
  const bool is_of_groups = records::form_for_topic(settings_.topic, records::form::detect) != records::form::detect;
  const bool may_have_schema = (format == "auto" && !is_of_groups) || format == "schema";
  const auto named = may_have_schema ? reader.find_schema(record) : std::nullopt;
  shown_field out{.size_bytes = bytes->size()};
  std::optional<std::string> decoded;
  if (named && !named->apparent_id) {
    // An edit or an export would encode decoded text with a prefix, which contradicts the header.
    shown_field by_header;
    const auto text = decode_with_schema(*named, by_header);
    if (!text) out.error = "A header names the schema, but the data can't be decoded: " + by_header.error;
    if (by_header.format == "json_schema") out.format = "json";
    out.is_row_json = !by_header.row || by_header.is_row_json;
    out.row = by_header.row ? by_header.row : text;
    format = "auto";
  } else if (named && has_registry_) {
    out.schema_id = named->apparent_id;
    out.is_guessed = format == "auto";
    decoded = decode_with_schema(*named, out);
  } else if (format == "schema") {
    out.error = has_registry_ ? "The bytes don't begin with a schema id."
                              : "The console was started without --schema-registry.";
  } else if (const auto* number = std::ranges::find(number_formats, format); number != number_formats.end()) {
    auto digits = decode_number(format, *bytes);
    if (digits) {
      out.format = *number;
      decoded = *std::move(digits);
    } else {
      out.error = digits.error().message;
    }
  } else if (format == "auto" && bytes->size() <= json_check_bytes_max) {
    set_detected_row(reader, record, *bytes, out);
  }
  set_text(*bytes, format, decoded, out, matches);
  if (!out.row) return out;
  matches = matches || search_.is_in_json(*out.row);
  out.is_row_truncated = out.row->size() > settings_.text_bytes_max;
  out.row = std::string(front_of(*out.row, settings_.text_bytes_max));
  // An export has a row only beside the stored bytes.
  if (settings_.is_for_export && (out.base64.empty() || out.is_row_truncated)) out.row.reset();
  return out;
}

void record_decoder::set_text(bytes_view bytes, std::string_view format, const std::optional<std::string>& decoded,
                              shown_field& out, bool& matches) const {
  if (decoded && settings_.is_for_export) out.base64 = values::to_base64(bytes);
  const std::string_view text = decoded ? std::string_view(*decoded) : as_text(bytes);
  const bool is_json = text.size() <= json_check_bytes_max && (decoded || records::begins_like_document(text));
  matches = matches || (is_json ? search_.is_in_json(text) : search_.is_in(text));
  if (decoded || (format == "auto" ? records::looks_like_text(text) : format == "text" && connect::is_utf8(text))) {
    out.text = front_of(text, settings_.text_bytes_max);
    out.is_truncated = out.text.size() < text.size();
  } else {
    matches = matches || search_.is_in_hex_of(text);
    out.format = "hex";
    out.text = values::to_hex(text.substr(0, settings_.text_bytes_max / 2));
    out.is_truncated = out.text.size() < text.size() * 2;
  }
}

std::optional<std::string> record_decoder::decode_with_schema(const records::named_schema& named, shown_field& out) {
  if (!named.found) {
    const error& why = named.found.error();
    out.error = has_registry_ ? why.message : "the console was started without --schema-registry";
    if (registry_failure(why).error().code == errc::network_exception)
      warning_ = "Records weren't decoded, because the schema registry failed: " + why.message;
    return std::nullopt;
  }
  const records::registered_data& found = *named.found;
  if (found.payload.size() > wire::decompressed_bytes_max / decoding_growth) {
    out.error = "it is too large to be decoded within the console's memory limit";
    return std::nullopt;
  }
  schema::parsed_schema& parsed = found.writer->parsed();
  auto text = parsed.to_json(found.payload);
  if (!text) {
    out.error = text.error().message;
    return std::nullopt;
  }
  out.format = name_of(found.writer->form());
  out.message = parsed.message_name(found.payload);
  if (text->size() <= json_check_bytes_max) set_registered_row(found, out);
  if (settings_.checks_encoding) {
    // JSON doesn't show unknown Protobuf fields, a sender's white space, or the bits of a NaN.
    std::string again;
    out.is_inexact = !parsed.from_json(*text, out.message, again) || again != as_text(found.payload);
    again.clear();
    out.is_row_exact =
        out.row && out.is_row_json && parsed.from_json(*out.row, out.message, again) && again == as_text(found.payload);
  }
  return *std::move(text);
}

}  // namespace moldau::console
