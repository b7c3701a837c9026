#include "admin/cli/records/record_text.hpp"

#include <fmt/format.h>

#include <utility>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/text/json_text.hpp"
#include "core/schema/formats/id_headers.hpp"

namespace moldau::cli {
namespace {

/// `key` and `value` are JSON already. They aren't parsed again, which could round their numbers.
std::string record_json(std::string_view topic, partition_id partition, const record_view& record, std::string_view key,
                        std::string_view value, std::int16_t delivery_count) {
  std::string out =
      fmt::format(R"({{"topic":{},"partition":{},"offset":{},"timestamp":{},"key":{},"value":{})", to_line(topic),
                  partition.value(), record.offset.value(), record.timestamp_ms, key, value);
  json headers = json::array();
  for (const header_view& header : record.headers) {
    headers.push_back(json::array({header.key, text_or_null(header.value)}));
  }
  if (!headers.empty()) out += R"(,"headers":)" + to_line(headers);
  if (delivery_count > 0) out += fmt::format(R"(,"delivery_count":{})", delivery_count);
  return out + "}\n";
}

}  // namespace

result<void> record_text::open() {
  MOLDAU_TRY_ASSIGN(auto parsed, record_format::parse(told_.format.value_or("%s\\n")));
  format_ = std::move(parsed);
  MOLDAU_TRY_ASSIGN(key_type_, record_type_of(decodes_keys_ ? "string" : told_.key_type));
  MOLDAU_TRY_ASSIGN(value_type_, record_type_of(decodes_values_ ? "string" : told_.value_type));
  format_.set_types(key_type_, value_type_);
  return {};
}

result<void> record_text::open_schemas(const context& in) {
  if (decodes_keys_ || decodes_values_ || told_.rows) {
    MOLDAU_TRY_ASSIGN(schemas_, schema_decoder::open(in));
    shows_rows_ = told_.rows;
  } else if (!json_ && !told_.format && io::is_output_terminal()) {
    // The first program has no decoder, and prints the bytes.
    if (auto opened = schema_decoder::open(in)) schemas_ = *std::move(opened);
    shows_rows_ = schemas_.has_value();
  }
  return {};
}

result<void> record_text::append(std::string& to, std::string_view topic, partition_id partition,
                                 const record_view& record, std::int16_t delivery_count) {
  MOLDAU_TRY_ASSIGN(const auto key, decoded(record, true, topic, partition));
  MOLDAU_TRY_ASSIGN(const auto value, decoded(record, false, topic, partition));
  if (json_) {
    to += record_json(topic, partition, record, key ? *key : to_line(json_as(key_type_, record.key)),
                      value ? *value : to_line(json_as(value_type_, record.value)), delivery_count);
    return {};
  }
  record_view shown = record;
  if (key) shown.key = as_bytes(*key);
  if (value) shown.value = as_bytes(*value);
  format_.append(to, topic, partition, shown);
  return {};
}

/// JSON by the schema that the bytes name. Bytes that don't fit come out as "0x…", so that they don't hide the other
/// records.
result<std::optional<std::string>> record_text::decoded(const record_view& record, bool is_key, std::string_view topic,
                                                        partition_id partition) {
  const std::optional<bytes_view> bytes = is_key ? record.key : record.value;
  if (!bytes) return std::nullopt;
  const bool has_schema = is_key ? decodes_keys_ : decodes_values_;
  result<std::optional<std::string>> text;
  if (shows_rows_) {
    const bool is_printed = !is_key || json_ || format_.has_key();
    if (is_printed && (is_key ? key_type_ : value_type_) == record_type::string)
      text = schemas_->decode_row(record, is_key, json_);
  } else if (has_schema) {
    text = schemas_->decode(*bytes, schema::find_id_header(record.headers, is_key));
  }
  if (text) return text;
  if (!has_schema && !told_.rows) {
    // The user didn't ask for decoding, so this is no failure.
    if (!std::exchange(has_noted_undecoded_, true)) {
      io::note(fmt::format("some values are printed as they are stored: {}. See --schema-registry and --value-type",
                           text.error().message));
    }
    return std::nullopt;
  }
  if (text.error().code != errc::invalid_record) return text;
  has_undecoded_ = true;
  io::note(fmt::format("offset {} of partition {} of '{}' can't be decoded: {}", record.offset.value(),
                       partition.value(), topic, text.error().message));
  return to_line(json_as(record_type::hex, bytes));
}

}  // namespace moldau::cli
