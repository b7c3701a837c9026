#include "sql/serve/copy/table_shape.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "core/base/assert.hpp"
#include "core/values/base64.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/utf8.hpp"
#include "sql/query/column_buffer.hpp"
#include "sql/query/source_types.hpp"
#include "sql/records/view_header.hpp"
#include "sql/serve/copy/key_selection.hpp"
#include "sql/serve/copy/narrow_cells.hpp"
#include "sql/views/dataflow.hpp"

namespace moldau::serve {
namespace {

bool append_converted_part(std::string& to, sql::column type, const result_field& field, std::string_view text) {
  // A declared column takes text for any scalar.
  type.is_declared = true;
  sql::column_buffer buffer(type);
  const bool is_json = field.kind == result_kind::json || field.kind >= result_kind::list;
  // PostgreSQL's text has no minutes in this offset.
  const std::string completed =
      std::string(text) + (field.kind == result_kind::instant && text.ends_with("+00") ? ":00" : "");
  const result<connect::value> given = is_json ? values::parse_json(text) : connect::value(completed);
  if (!given || !buffer.append({}, *given)) return false;
  sql::row_batch row;
  views::encode_rows({&buffer, 1}, row);
  std::string_view cells = row.row(0);
  append_json_cell(to, field, sql::take_cell(cells));
  return true;
}

}  // namespace

table_shape::table_shape(std::string_view topic_id, sql::topic_layout from, std::int64_t begin_sum)
    : layout(std::move(from)) {
  using enum sql::column_source;
  for (std::size_t i = 0; i < layout.columns.size(); ++i) {
    const sql::column_source source = layout.sources[i];
    if (source != field && source != key && (source != value || !layout.fields().empty())) continue;
    chosen.push_back(i);
    fields.push_back(to_field(columns.emplace_back(layout.columns[i])));
    postgres_fields.push_back(to_postgres_field(columns.back()));
    has_source_types |= !sql::source_type_of(columns.back()).empty();
  }
  if (is_view()) {
    const connect::schema type = records::read_view_header(layout.view_header).value().key;
    has_key = static_cast<bool>(type);
    if (!has_key) key_parts = {{.name = "_offset", .kind = sql::type_kind::integer}};
    for (std::size_t i = 0; has_key && i < type.field_count(); ++i) {
      const auto found = std::ranges::find(columns, type.field_name(i), &sql::column::field);
      if (found != columns.end()) key_columns.push_back(static_cast<std::size_t>(found - columns.begin()));
      key_parts.push_back(found != columns.end() ? *found : sql::column{.name = std::string(type.field_name(i))});
    }
    if (key_columns.size() != key_parts.size()) key_columns.clear();
  } else if (columns.at(0).kind == sql::type_kind::structure) {
    key_parts = columns[0].children;
    for (sql::column& part : key_parts) {
      const auto found = std::ranges::find(columns, part.field, &sql::column::field);
      if (found != columns.end()) sql::set_source_type(part, sql::source_type_of(*found));
    }
  } else {
    key_parts = {columns[0]};
    key_columns = {0};
  }
  MOLDAU_ASSERT(!key_parts.empty());
  for (const sql::column& part : key_parts) key_fields.push_back(to_field(part));
  has_bytes_key = std::ranges::contains(key_fields, result_kind::bytes, &result_field::kind);
  std::string described = std::to_string(begin_sum);
  append_json_columns(described, fields);
  epoch = fmt::format("{}.{:08x}.", topic_id, hash_key(described).low >> 32U);
}

std::string table_shape::describe_key() const {
  std::string out;
  for (const sql::column& column : key_parts) {
    const result_field part = to_postgres_field(column);
    out += fmt::format("{}{} ({})", out.empty() ? "" : ", ", part.name,
                       part.kind == result_kind::bytes ? "bytes in base64" : type_name(part));
  }
  return out;
}

bool table_shape::append_key(std::string& to, std::span<const std::string_view> parts, bool has_base64) const {
  if (parts.empty() || parts.size() > key_parts.size()) return false;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    const std::string_view text = parts[i];
    values::append_json_string(to += i == 0 ? '{' : ',', key_fields[i].name);
    to += ':';
    if (key_fields[i].kind == result_kind::text) {
      if (!connect::is_utf8(text)) return false;
      const std::string_view source_type = sql::source_type_of(key_parts[i]);
      const auto normal = source_type.empty() ? std::nullopt : normalize_text(source_type, text);
      if (!source_type.empty() && !normal) return false;
      values::append_json_string(to, normal ? *normal : text);
    } else if (key_fields[i].kind == result_kind::int64) {
      std::int64_t number = 0;
      const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), number);
      if (failure != std::errc() || end != text.data() + text.size()) return false;
      append_integer(to, number);
    } else if (key_fields[i].kind == result_kind::bytes) {
      const std::optional<std::string> bytes = has_base64 ? values::from_base64(text) : std::string(text);
      if (!bytes) return false;
      append_json_cell(to, key_fields[i], *bytes);
    } else if (!append_converted_part(to, key_parts[i], key_fields[i], text)) {
      return false;
    }
  }
  to += parts.size() == key_parts.size() ? '}' : ',';
  return true;
}

}  // namespace moldau::serve
