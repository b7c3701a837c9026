#include "cdc/core/chunk_query.hpp"

#include "cdc/core/signals.hpp"
#include "common/assert.hpp"
#include "core/values/json.hpp"

namespace moldau::connectors::cdc {

namespace {

result<std::vector<std::size_t>> choose_order(const captured_table& table, const std::string& surrogate_key) {
  const std::vector<table_column>& columns = table.columns();
  std::vector<std::size_t> out;
  for (const std::string& name : surrogate_key.empty() ? table.unique_key() : std::vector{surrogate_key}) {
    auto found = std::ranges::find(columns, name, &table_column::name);
    if (found == columns.end()) found = std::ranges::find(columns, without_quotes(name), &table_column::name);
    if (found == columns.end()) {
      found = std::ranges::find_if(columns, [&](const auto& one) { return equals_without_case(one.name, name); });
    }
    if (found == columns.end()) return fatal("It has no column " + name);
    out.push_back(static_cast<std::size_t>(found - columns.begin()));
  }
  if (out.empty()) out = table.key_columns();
  if (out.empty()) return fatal("It has no key. Send an execute-snapshot signal with a surrogate-key");
  return out;
}

/// The queries of one chunk.
class chunk_queries {
 public:
  chunk_queries(chunk_source& source, chunk_table table) : source_(source), table_(std::move(table)) {}

  result<queried_chunk> run(const snapshot_request& request, chunk_position from, std::int64_t size) {
    MOLDAU_TRY_ASSIGN(const std::string order, prepare(request));
    queried_chunk out{.table = table_.captured,
                      .is_last = true,
                      .has_unique_order = request.surrogate_key.empty() && !table_.captured->unique_key().empty()};
    const std::size_t width = columns_.size();
    if (from.order != order || from.last.size() != width || from.after.size() != width) {
      MOLDAU_TRY(refuse_null_keys());
      MOLDAU_TRY_ASSIGN(const text_rows last, select(join(expressions_), join(names_, " DESC, ") + " DESC LIMIT 1"));
      if (last.empty()) return out;
      from = {.order = order, .after = {}, .last = key_texts(last[0], width)};
    }
    if (!from.after.empty()) conditions_.push_back(compare(">", ">", from.after));
    conditions_.push_back(compare("<", "<=", from.last));
    // The chunk ends at a key, not at a count, so that rows with equal keys aren't separated.
    MOLDAU_TRY_ASSIGN(const text_rows end,
                      select(join(expressions_), join(names_) + " LIMIT 1 OFFSET " + std::to_string(size - 1)));
    out.end = {.order = order, .after = end.empty() ? from.last : key_texts(end[0], width), .last = from.last};
    out.is_last = out.end.after == from.last;
    if (!out.is_last && out.end.after == from.after) {
      return fatal("The server doesn't compare its key as it sorts it. Choose a surrogate-key");
    }
    conditions_.back() = compare("<", "<=", out.end.after);
    MOLDAU_TRY_ASSIGN(out.rows, select(table_.select_list + ", " + join(expressions_), join(names_)));
    return out;
  }

 private:
  /// Returns `chunk_position::order`.
  result<std::string> prepare(const snapshot_request& request) {
    MOLDAU_TRY_ASSIGN(columns_, choose_order(*table_.captured, request.surrogate_key));
    std::vector<std::string> order;
    for (const std::size_t column : columns_) {
      MOLDAU_TRY_ASSIGN(const order_column one, source_.order_by(column));
      names_.push_back(one.name);
      expressions_.push_back(one.expression);
      order.push_back(table_.captured->columns()[column].name + " " + one.type);
    }
    // The line break ends a comment in the filter.
    for (const std::string& one : {table_.condition, request.filter}) {
      if (!one.empty()) conditions_.push_back("(" + one + "\n)");
    }
    return join(order);
  }

  /// No range of keys has a row whose key is NULL.
  result<void> refuse_null_keys() {
    for (std::size_t i = 0; i < columns_.size(); ++i) {
      const table_column& column = table_.captured->columns()[columns_[i]];
      if (!column.is_nullable) continue;
      conditions_.push_back(names_[i] + " IS NULL");
      MOLDAU_TRY_ASSIGN(const text_rows found, select("1", "1 LIMIT 1"));
      conditions_.pop_back();
      if (!found.empty()) return fatal("Its column " + column.name + " holds NULL. Choose a surrogate-key without");
    }
    return {};
  }

  [[nodiscard]] std::string compare(const std::string& strict, const std::string& final,
                                    const std::vector<std::string>& key) const {
    MOLDAU_CONNECTOR_ASSERT(key.size() == columns_.size());
    std::vector<std::string> literals;
    literals.reserve(key.size());
    for (std::size_t i = 0; i < key.size(); ++i) literals.push_back(source_.literal(columns_[i], key[i]));
    if (table_.compares_rows) return "(" + join(names_) + ") " + final + " (" + join(literals) + ")";
    std::string out = join({names_.back(), final, literals.back()}, " ");
    for (std::size_t i = key.size() - 1; i-- > 0;) {
      out = join({"(", names_[i], strict, literals[i], "OR", names_[i], "=", literals[i], "AND", out, ")"}, " ");
    }
    return out;
  }

  result<text_rows> select(const std::string& list, const std::string& order) {
    return source_.query("SELECT " + list + " FROM " + table_.from +
                         (conditions_.empty() ? "" : " WHERE " + join(conditions_, " AND ")) + " ORDER BY " + order +
                         table_.locking_clause);
  }

  chunk_source& source_;
  chunk_table table_;
  /// These three have an entry for each ordering column.
  std::vector<std::size_t> columns_;
  std::vector<std::string> names_;
  std::vector<std::string> expressions_;
  std::vector<std::string> conditions_;
};

}  // namespace

chunk_position chunk_position::from_json(std::string_view text) {
  const value parsed = values::parse_json(text).value_or(value());
  chunk_position out;
  out.order = parsed["order"].text();
  for (const value& one : parsed["after"].items()) out.after.emplace_back(one.text());
  for (const value& one : parsed["last"].items()) out.last.emplace_back(one.text());
  return out;
}

std::string chunk_position::to_json() const {
  const auto array = [](const std::vector<std::string>& key) {
    return value::array(std::vector<value>(key.begin(), key.end()));
  };
  return values::to_json(value::map({{"order", order}, {"after", array(after)}, {"last", array(last)}}));
}

std::vector<std::string> key_texts(const text_row& row, std::size_t count) {
  MOLDAU_CONNECTOR_ASSERT(count <= row.size());
  std::vector<std::string> out;
  for (const auto& cell : std::span(row).last(count)) out.push_back(cell.value_or(""));
  return out;
}

result<queried_chunk> query_chunk(chunk_source& source, const table_id& id, const snapshot_request& request,
                                  chunk_position from, std::int64_t size) {
  result<chunk_table> table = source.begin_chunk(id);
  result<queried_chunk> out = table ? chunk_queries(source, *std::move(table)).run(request, std::move(from), size)
                                    : std::unexpected(table.error());
  if (out || out.error().code != sql::connection_lost) MOLDAU_TRY(source.end_chunk());
  return out;
}

}  // namespace moldau::connectors::cdc
