#include "connect/transforms/sql_transform.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "connect/transforms/unavailable.hpp"
#include "core/values/common_settings.hpp"
#include "core/values/json.hpp"
#include "sql/query/inference.hpp"

namespace moldau::connect {
namespace {

value to_sql_text(const schema& type, const value& from) {
  const value readable = values::to_readable(type, from);
  const bool is_kept = from.is_null() || readable.kind() == value_kind::string || readable.kind() == value_kind::bytes;
  return is_kept ? readable : values::to_json(readable);
}

result<typed_value> read_sql_part(const record& from, sql::record_part part) {
  static const schema number = schema::int64();
  static const schema instant = schema::timestamp();
  static const schema texts = schema::map(schema::string(), schema::string());
  switch (part) {
    case sql::record_part::value:
      if (sql::has_fields(from.value)) return typed_value{{}, to_sql_text(from.value_schema, from.value)};
      [[fallthrough]];
    case sql::record_part::row:
      return typed_value{from.value_schema, from.value};
    case sql::record_part::key:
      return typed_value{from.key_schema, from.key};
    case sql::record_part::topic:
      return typed_value{{}, from.topic};
    case sql::record_part::partition:
      return typed_value{number, from.partition ? value(*from.partition) : value()};
    case sql::record_part::offset:
      return typed_value{number, from.offset >= 0 ? value(from.offset) : value()};
    case sql::record_part::timestamp:
      return typed_value{instant, from.timestamp_ms ? value::timestamp(*from.timestamp_ms) : value()};
    case sql::record_part::headers: {
      std::vector<value::entry> entries;
      for (const header& one : from.headers) {
        std::erase_if(entries, [&](const auto& entry) { return entry.first.text() == one.name; });
        entries.emplace_back(one.name, to_sql_text(one.schema, one.value));
      }
      return typed_value{texts, value::map(entries)};
    }
    case sql::record_part::operation:
      break;
  }
  return fail(errc::invalid_config, "a transform has no column _operation; use the change event's field op");
}

/// Errors: an expression of the query uses a field that holds the placeholder.
result<void> check_available(std::span<const sql::used_field> fields, const sql::field_view& parent,
                             const values::value_placeholder& placeholder) {
  for (const sql::used_field& used : fields) {
    for (std::size_t i = 0; used.part == sql::record_part::value && i < sql::count_fields(parent); ++i) {
      const sql::field_view field = sql::field_at(parent, i);
      if (placeholder.matches(field.value)) return refuse_placeholder(field.name);
    }
    const auto found = used.part == sql::record_part::row ? sql::find_field(parent, used.name) : std::nullopt;
    if (!found) continue;
    if (placeholder.matches(found->value)) return refuse_placeholder(used.path);
    MOLDAU_TRY(check_available(used.children, *found, placeholder));
  }
  return {};
}

std::string check_sql_query(std::string_view text) {
  const auto made = sql::record_query::make(std::string(text), false);
  return made ? "" : made.error().message;
}

}  // namespace

config_definition sql_transform::definition() {
  return {{.name = "query",
           .is_required = true,
           .importance = importance::high,
           .doc = "One SELECT in DuckDB's dialect, such as SELECT id, total FROM record WHERE total > 100.",
           .check = check_sql_query},
          {.name = "allow.missing.fields",
           .type = config_type::boolean,
           .default_value = "false",
           .doc = "Whether a field that a record's schema lacks is null. Otherwise the record is a bad one."}};
}

result<void> sql_transform::configure(const settings& with) {
  MOLDAU_TRY_ASSIGN(auto query,
                    sql::record_query::make(std::string(with.text("query")), !with.flag("allow.missing.fields")));
  builder_.emplace(query_.emplace(std::move(query)), values::common::is_on(with, values::common::typed_values));
  placeholder_ = read_placeholder(with);
  return {};
}

/// A condition on fields would drop every tombstone, and the target would keep the deleted rows.
result<bool> sql_transform::pass_tombstone() const {
  const auto sets = [&](sql::record_part part) {
    return std::ranges::count(query_->plan().items, part, &sql::selected_item::target) > 0;
  };
  if (!sets(sql::record_part::key) && !sets(sql::record_part::topic)) return true;
  const std::string cause = sets(sql::record_part::key)
                                ? "the query sets _key, so this tombstone would delete another key"
                                : "the query sets _topic, so this tombstone would miss its row";
  return fail(errc::invalid_record, cause + "; pass or drop tombstones with the predicate RecordIsTombstone");
}

result<std::vector<result<bool>>> sql_transform::apply_all(std::span<record* const> records) {
  std::vector<record*> filled;
  filled.reserve(records.size());
  std::ranges::copy_if(records, std::back_inserter(filled), [](const record* one) { return !one->value.is_null(); });
  const auto read = [&](std::size_t index, sql::record_part part) -> result<typed_value> {
    const record& one = *filled[index];
    if (part == sql::record_part::row || part == sql::record_part::value) {
      MOLDAU_TRY(check_available(query_->plan().fields, {{}, one.value_schema, one.value}, placeholder_));
    }
    return read_sql_part(one, part);
  };
  MOLDAU_TRY_ASSIGN(const auto rows, query_->run(filled.size(), read));
  const auto finish = [&](record& one, const result<sql::computed_row>& row) -> result<bool> {
    if (!row) return std::unexpected(row.error());
    if (row->is_kept) MOLDAU_TRY(builder_->reshape(one, *row));
    return row->is_kept;
  };
  std::vector<result<bool>> out;
  out.reserve(records.size());
  auto next = rows.begin();
  for (record* const one : records) out.push_back(one->value.is_null() ? pass_tombstone() : finish(*one, *next++));
  return out;
}

}  // namespace moldau::connect
