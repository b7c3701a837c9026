#include "sql/query/record_condition.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/values/change_event.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/utf8.hpp"
#include "sql/query/inference.hpp"
#include "sql/query/row_decoder.hpp"
#include "sql/records/schema_history.hpp"

namespace moldau::sql {
namespace {

connect::typed_value read_headers(std::span<const header_view> headers) {
  static const auto texts = connect::schema::map(connect::schema::string(), connect::schema::string());
  static const auto mixed =
      connect::schema::map(connect::schema::string(), connect::schema::bytes().named(header_type_name));
  const connect::value map = header_map(headers);
  if (std::ranges::any_of(headers, [](const auto& one) { return one.value && !connect::is_utf8(as_text(*one.value)); }))
    return {mixed, map};
  std::vector<connect::value::entry> entries;
  for (std::size_t i = 0; i < map.map_size(); ++i) {
    const connect::value& bytes = map.map_value(i);
    entries.emplace_back(map.map_key(i), bytes.is_null() ? bytes : as_text(bytes.bytes()));
  }
  return {texts, connect::value::map(entries)};
}

}  // namespace

result<record_condition> record_condition::make(std::string_view condition, const read_options& options,
                                                const std::string& time_zone) {
  MOLDAU_TRY_ASSIGN(const auto key_form, records::parse_form(options.key_type));
  MOLDAU_TRY_ASSIGN(const auto value_form, records::parse_form(options.value_type));
  MOLDAU_TRY_ASSIGN(auto query,
                    record_query::make(fmt::format("SELECT * FROM record WHERE {}", condition), false, time_zone));
  return record_condition(std::move(query), {.is_key = true, .form = key_form, .registry = options.registry},
                          {.form = value_form, .registry = options.registry});
}

records::reader& record_condition::reader_for(std::string_view topic, bool is_key) {
  auto& readers = is_key ? key_readers_ : value_readers_;
  if (const auto known = readers.find(topic); known != readers.end()) return known->second;
  records::reader_options options = is_key ? keys_ : values_;
  options.form = records::form_for_topic(topic, options.form);
  options.history = records::make_topic_history(options, topic);
  return readers.try_emplace(std::string(topic), std::move(options)).first->second;
}

result<connect::typed_value> record_condition::read_part(const fetched_record& from, record_part part) {
  using connect::typed_value;
  static const auto instant = connect::schema::timestamp();
  const record_view& record = *from.record;
  if (part == record_part::topic) return typed_value{{}, from.topic};
  if (part == record_part::partition) return typed_value{{}, from.partition.value()};
  if (part == record_part::offset) return typed_value{{}, record.offset.value()};
  if (part == record_part::headers) return read_headers(record.headers);
  if (part == record_part::timestamp)
    return typed_value{instant, record.timestamp_ms < 0 ? nullptr : connect::value::timestamp(record.timestamp_ms)};
  const bool is_key = part == record_part::key;
  records::reader& reader = reader_for(from.topic, is_key);
  MOLDAU_TRY_ASSIGN(records::decoded read,
                    part == record_part::value ? reader.read(record) : reader.read_fields(record));
  if (is_key || part == record_part::value) {
    if (read.form == records::form::json) return typed_value{{}, as_text(is_key ? *record.key : *record.value)};
    if (is_key || !has_fields(read.content.value)) return std::move(read.content);
    return typed_value{{}, values::to_json(values::to_readable(read.content.schema, read.content.value))};
  }
  // Broken JSON, or an unknown schema: the record has fields, which might match.
  if (!read.note.empty()) return fail(errc::invalid_record, read.note);
  MOLDAU_TRY_ASSIGN(values::row_change change, values::read_row(read.content));
  if (part == record_part::operation) return typed_value{{}, operation_name(change.operation, record)};
  return std::move(change.row);
}

result<std::vector<result<bool>>> record_condition::test(std::span<const fetched_record> records) {
  const auto rows =
      query_.run(records.size(), [&](std::size_t i, record_part part) { return read_part(records[i], part); });
  // The registry's code would be mistaken for a broker's.
  if (!rows) return fail(errc::unknown_server_error, rows.error().message);
  std::vector<result<bool>> out;
  out.reserve(records.size());
  for (const result<computed_row>& row : *rows) {
    const fetched_record& of = records[out.size()];
    if (row) {
      out.emplace_back(row->is_kept);
    } else {
      out.emplace_back(
          fail(row.error().code,
               fmt::format("the condition fails for offset {} in partition {} of '{}': {}", of.record->offset.value(),
                           of.partition.value(), of.topic, row.error().message)));
    }
  }
  return out;
}

}  // namespace moldau::sql
