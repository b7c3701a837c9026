#include "sql/query/row_decoder.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>

#include "core/base/assert.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "core/values/placeholder.hpp"
#include "sql/query/enum_lists.hpp"
#include "sql/query/latest_offsets.hpp"

namespace moldau::sql {
namespace {

constexpr std::string_view sample_remedy = "--sample-all infers the columns from all records";

std::vector<std::string> chosen_fields(const topic_layout& layout, std::span<const std::size_t> columns) {
  std::vector<std::string> out;
  for (const std::size_t index : columns) {
    if (layout.sources.at(index) == column_source::field) out.push_back(layout.columns[index].field);
  }
  for (const std::size_t index : columns) {
    for (const std::string& other : layout.columns[index].history.other_fields) {
      if (std::ranges::find(out, other) == out.end()) out.push_back(other);
    }
  }
  return out;
}

connect::value bytes_or_null(const std::optional<bytes_view>& bytes) {
  return bytes ? connect::value::bytes(*bytes) : connect::value();
}

connect::value stored_record(const record_view& record) {
  std::vector<connect::value> headers;
  for (const header_view& header : record.headers)
    headers.insert(headers.end(), {header.key, bytes_or_null(header.value)});
  return connect::value::map({{"timestamp", record.timestamp_ms},
                              {"key", bytes_or_null(record.key)},
                              {"value", bytes_or_null(record.value)},
                              {"headers", connect::value::array(headers)}});
}

std::string shorten(std::string text) {
  std::size_t size = 100;
  if (text.size() <= size) return text;
  while (size > 0 && (static_cast<unsigned char>(text[size]) & 0xc0U) == 0x80U) --size;
  return text.substr(0, size) + "...";
}

std::string describe_cell(const records::cell& from) {
  if (from.kind == records::cell_kind::json_number) return std::string(from.number.text);
  if (from.kind == records::cell_kind::json) return std::string(from.text);
  if (from.kind == records::cell_kind::text) return values::to_json(from.text);
  if (from.kind != records::cell_kind::value) return "the field's default";
  return values::to_json(values::to_readable(from.type != nullptr ? *from.type : connect::schema(), from.value));
}

std::string describe_misfit(std::string value, const column& wanted) {
  return fmt::format("{} doesn't fit the column {} of type {}", shorten(std::move(value)), quote_name(wanted.name),
                     shorten(type_text(wanted)));
}

/// Whether the reader has already given such a record the defaults of its own type.
bool is_resolved(records::form form, const records::reader_options& options) {
  return options.history && (form == records::form::avro || form == records::form::protobuf);
}

/// PostgreSQL doesn't log a large value that an update leaves unchanged, so the event has a placeholder.
bool is_placeholder(const records::cell& from) {
  static const values::value_placeholder placeholder(values::default_placeholder);
  if (from.kind == records::cell_kind::value) return placeholder.matches(from.value);
  const bool is_text = from.kind == records::cell_kind::text;
  // The placeholder's longest form is a list of its bytes' numbers.
  constexpr std::size_t size_max = 160;
  if ((!is_text && from.kind != records::cell_kind::json) || from.text.size() < values::default_placeholder.size() ||
      from.text.size() > size_max || !may_have_placeholder(from.text)) {
    return false;
  }
  return placeholder.matches(
      is_text ? connect::value(from.text)
              : values::parse_json(from.text, values::json_fractions::decimal).value_or(connect::value()));
}

std::unexpected<error> refuse_placeholder(const column& wanted) {
  return fail(errc::invalid_record,
              fmt::format("{} of {}, and the topic no longer has the record with that value; leave that column out, or "
                          "set REPLICA IDENTITY FULL on the source's table and take a new snapshot",
                          missing_large_value_text, quote_name(wanted.name)));
}

/// Missing if no earlier record had a value. The cell is valid as long as `from`.
records::cell find_earlier_cell(const earlier_values* from, std::size_t place) {
  if (from == nullptr || place >= from->fields.size()) return {};
  const earlier_values::field& kept = from->fields[place];
  return {.kind = kept.kind, .type = kept.type ? &kept.type : nullptr, .value = kept.value, .text = kept.text};
}

/// Whether the value, or one of its items, is a label that its enum has got since the sample.
bool has_new_label(const records::cell& from, const column& wanted) {
  if (!item_or_self(wanted).default_value.schema) return false;
  const std::string_view type = wanted.kind == type_kind::list ? item_enum_type_of(wanted) : enum_type_of(wanted);
  if (type.empty()) return false;
  if (from.kind == records::cell_kind::text) return !fits_enum(type, from.text);
  if (from.kind != records::cell_kind::value && from.kind != records::cell_kind::json) return false;
  const connect::value content =
      from.kind == records::cell_kind::value ? from.value : values::parse_json(from.text).value_or(connect::value());
  const auto is_new = [&](const connect::value& label) { return !fits_enum(type, label.text()); };
  return is_new(content) || std::ranges::any_of(content.items(), is_new);
}

/// A view's column of numbers has `text_content::numbers` once it has met one in quotes. An empty text is a missing
/// one.
bool append_quoted_number(const records::cell& from, column_buffer& to) {
  const bool is_text = from.kind == records::cell_kind::text ||
                       (from.kind == records::cell_kind::value && from.value.kind() == connect::value_kind::string);
  if (!is_text || to.type().content != text_content::numbers) return false;
  const std::string_view text = from.kind == records::cell_kind::text ? from.text : from.value.text();
  if (text.empty()) return to.append({}, connect::value());
  text_census census;
  census.add(text);
  const auto number = values::parse_json(text, values::json_fractions::decimal);
  return census.plain_scale() && number && to.append({}, *number);
}

/// Whether the row is older than its column, and has a value that the table may not have.
bool is_from_dropped_column(const records::cell& from, const column& wanted, const record_view& record) {
  const auto& reused_after_ms = wanted.history.reused_after_ms;
  if (!reused_after_ms || record.timestamp_ms > *reused_after_ms) return false;
  return from.kind == records::cell_kind::null ? wanted.may_be_backfilled : from.kind != records::cell_kind::missing;
}

}  // namespace

connect::value header_map(std::span<const header_view> headers) {
  std::vector<connect::value::entry> entries;
  for (const header_view& header : headers) {
    std::erase_if(entries, [&](const auto& entry) { return entry.first.text() == header.key; });
    entries.emplace_back(header.key, bytes_or_null(header.value));
  }
  return connect::value::map(entries);
}

connect::value operation_name(values::row_operation operation, const record_view& record) {
  static constexpr std::array names = {"", "snapshot", "insert", "update", "delete", "truncate"};
  static_assert(names.size() == static_cast<std::size_t>(values::row_operation::truncate) + 1);
  if (operation == values::row_operation::none) return {};
  return record.value ? names.at(static_cast<std::size_t>(operation)) : "tombstone";
}

row_decoder::row_decoder(const topic_layout& layout, row_options options)
    : layout_(layout),
      options_(std::move(options)),
      field_names_(chosen_fields(layout, options_.columns)),
      fields_(layout.values, field_names_),
      keys_(layout.keys),
      values_(layout.values),
      known_fields_(layout.fields()) {
  MOLDAU_ASSERT(!options_.columns.empty());
  for (const std::size_t index : options_.columns) {
    buffers_.emplace_back(layout.columns[index]);
    reads_fields_ |= layout.sources[index] == column_source::field || layout.sources[index] == column_source::operation;
  }
  reads_fields_ |= options_.is_current_table && !layout.fields().empty();
  options_.needs_all_fields &= !field_names_.empty() && !layout.fields().front().is_declared;
}

void row_decoder::truncate(std::size_t rows) {
  for (column_buffer& buffer : buffers_) buffer.truncate(rows);
}

std::unexpected<error> row_decoder::refuse_misfit(const std::string& what) {
  has_misfit_ = true;
  return fail(errc::invalid_record, fmt::format("{}; {}", what, sample_remedy));
}

result<void> row_decoder::append(partition_id partition, const record_view& record, const earlier_values* earlier) {
  const std::size_t rows = size();
  lost_column_ = nullptr;
  unchanged_columns_.clear();
  auto done = append_row(partition, record, earlier);
  if (!done) truncate(rows);
  return done;
}

result<records::row_view> row_decoder::read_fields(const record_view& record) {
  if (!reads_fields_) return records::row_view{};
  auto row = fields_.read(record);
  if (!row && row.error().code == errc::invalid_record) {
    row.error().message += "; --value-type string or bytes reads the values as they are";
  }
  return row;
}

result<void> row_decoder::check_all_fields(const record_view& record) {
  MOLDAU_TRY_ASSIGN(const records::decoded value, values_.read_fields(record));
  MOLDAU_TRY_ASSIGN(const values::row_change change, values::read_row(value.content));
  const auto unknown = known_fields_.find_unknown(change.row.value);
  if (!unknown) return {};
  return refuse_misfit(fmt::format("the field {} has no column", quote_name(shorten(*unknown))));
}

const records::cell& row_decoder::find_renamed_cell(std::size_t buffer, const records::row_view& row,
                                                    const records::cell& own) {
  const column& wanted = buffers_[buffer].type();
  for (const std::string& other : wanted.history.other_fields) {
    const records::cell& cell =
        row.cells[static_cast<std::size_t>(std::ranges::find(field_names_, other) - field_names_.begin())];
    if (cell.kind != records::cell_kind::missing) return cell;
  }
  // A tombstone has no fields, and a delete may have only those of the key.
  const bool has_row =
      row.operation != values::row_operation::remove && row.operation != values::row_operation::truncate;
  if (has_row && !wanted.history.possible_names.empty()) renamed_columns_.insert(&wanted);
  const bool is_plain_json = row.operation == values::row_operation::none && row.form == records::form::json;
  if (has_row && !is_plain_json && wanted.history.presence == column_presence::present) lost_column_ = &wanted;
  return own;
}

result<void> row_decoder::remember(const record_view& record, earlier_values& to) {
  using enum records::cell_kind;
  const auto row = read_fields(record);
  if (!row && row.error().code != errc::invalid_record) return std::unexpected(row.error());
  if (!row || row->operation == values::row_operation::remove || row->cells.empty()) {
    to = {};
    return {};
  }
  to.fields.resize(buffers_.size());
  const auto find_cell = [&](const std::string& name) -> const records::cell& {
    return row->cells[static_cast<std::size_t>(std::ranges::find(field_names_, name) - field_names_.begin())];
  };
  for (std::size_t i = 0; i < buffers_.size(); ++i) {
    if (layout_.sources[options_.columns[i]] != column_source::field) continue;
    const records::cell* cell = &find_cell(buffers_[i].type().field);
    for (const std::string& other : buffers_[i].type().history.other_fields) {
      if (cell->kind == missing) cell = &find_cell(other);
    }
    if (is_placeholder(*cell)) continue;
    earlier_values::field& kept = to.fields[i] = {};
    // A large value is neither null nor a number.
    if (cell->kind != value && cell->kind != text && cell->kind != json) continue;
    kept.kind = cell->kind;
    if (cell->type != nullptr) kept.type = *cell->type;
    if (cell->kind == value) {
      kept.value = cell->value;
    } else {
      kept.text = cell->text;
    }
  }
  to.size_bytes = 0;
  for (const earlier_values::field& kept : to.fields) {
    const bool is_nested = !kept.value.items().empty();
    to.size_bytes += kept.text.size() + (is_nested ? record.value->size() : kept.value.bytes().size());
  }
  return {};
}

result<void> row_decoder::append_row(partition_id partition, const record_view& record, const earlier_values* earlier) {
  MOLDAU_TRY_ASSIGN(const records::row_view row, read_fields(record));
  const bool is_removal =
      row.operation == values::row_operation::remove || row.operation == values::row_operation::truncate;
  if (is_removal && options_.is_current_table) return {};
  if (options_.needs_all_fields) MOLDAU_TRY(check_all_fields(record));
  if (uses_defaults_ == is_resolved(row.form, layout_.values)) {
    uses_defaults_ = !uses_defaults_;
    for (column_buffer& buffer : buffers_) buffer.use_defaults(uses_defaults_);
  }
  const bool has_defaults =
      uses_defaults_ && row.operation == values::row_operation::none && row.form != records::form::json;
  auto next_cell = row.cells.begin();
  for (std::size_t i = 0; i < buffers_.size(); ++i) {
    column_buffer& to = buffers_[i];
    const column_source source = layout_.sources[options_.columns[i]];
    if (source == column_source::field) {
      const records::cell& own = *next_cell++;
      const records::cell& cell = own.kind == records::cell_kind::missing ? find_renamed_cell(i, row, own) : own;
      if (options_.is_current_table) {
        if (is_placeholder(cell)) {
          MOLDAU_TRY(append_unchanged(i, earlier));
          continue;
        }
        if (to.type().may_be_backfilled && cell.kind == records::cell_kind::missing)
          backfilled_columns_.insert(to.type().name);
        if (is_from_dropped_column(cell, to.type(), record)) reused_columns_.insert(to.type().name);
      }
      if (has_new_label(cell, to.type())) {
        return refuse_misfit(fmt::format("{} {} a new label of the enum in the column {}", shorten(describe_cell(cell)),
                                         to.type().kind == type_kind::list ? "has" : "is", quote_name(to.type().name)));
      }
      const connect::typed_value& fallback = to.type().default_value;
      const bool is_default = has_defaults && cell.kind == records::cell_kind::missing;
      if (!(is_default ? to.append(fallback.schema, fallback.value) : to.append(cell)) &&
          !append_quoted_number(cell, to)) {
        const std::string what = describe_misfit(describe_cell(cell), to.type());
        if (to.type().is_declared)
          return fail(errc::invalid_record, what + "; declare a wider type, such as VARCHAR or JSON");
        return refuse_misfit(what);
      }
    } else if (source == column_source::partition) {
      to.append_integer(partition.value());
    } else if (source == column_source::offset) {
      to.append_integer(record.offset.value());
    } else {
      MOLDAU_TRY_ASSIGN(const bool fits, source == column_source::operation
                                             ? to.append({}, operation_name(row.operation, record))
                                             : append_part(source, record, to));
      if (!fits) return refuse_misfit(describe_misfit("the record", to.type()));
    }
  }
  return {};
}

result<void> row_decoder::append_unchanged(std::size_t buffer, const earlier_values* earlier) {
  column_buffer& to = buffers_[buffer];
  if (options_.notes_unchanged) {
    unchanged_columns_.push_back(buffer);
    to.append_null();
    return {};
  }
  const records::cell cell = find_earlier_cell(earlier, buffer);
  if (cell.kind == records::cell_kind::missing) return refuse_placeholder(to.type());
  if (!to.append(cell)) return refuse_misfit(describe_misfit(describe_cell(cell), to.type()));
  return {};
}

result<bool> row_decoder::append_part(column_source source, const record_view& record, column_buffer& to) {
  if (source == column_source::headers) return to.append({}, header_map(record.headers));
  if (source == column_source::record) return to.append({}, stored_record(record));
  if (source == column_source::timestamp) {
    if (record.timestamp_ms < 0) return to.append({}, nullptr);
    if (record.timestamp_ms > std::numeric_limits<std::int64_t>::max() / 1000) {
      return fail(
          errc::invalid_record,
          fmt::format("the timestamp {} is too large for a count of milliseconds; leave out the column _timestamp",
                      record.timestamp_ms));
    }
    to.append_integer(record.timestamp_ms * 1000);
    return true;
  }
  const bool is_key = source == column_source::key;
  const std::optional<bytes_view>& bytes = is_key ? record.key : record.value;
  if (!bytes) return to.append({}, nullptr);
  if (!(is_key ? layout_.decodes_keys : layout_.decodes_values)) return to.append_bytes(as_text(*bytes));
  // `_value` shows a record as it was written.
  MOLDAU_TRY_ASSIGN(const records::decoded decoded, is_key ? keys_.read_fields(record) : values_.read(record));
  if (is_key) to.use_defaults(!is_resolved(decoded.form, layout_.keys));
  return to.append(decoded.content.schema, decoded.content.value);
}

}  // namespace moldau::sql
