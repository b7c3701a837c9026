#include "sql/serve/query/served_catalog.hpp"

#include <algorithm>

#include "sql/serve/copy/narrow_cells.hpp"
#include "sql/serve/earlier_writes.hpp"
#include "sql/serve/follower.hpp"
#include "sql/serve/postgres/types.hpp"
#include "sql/serve/query/copy_table.hpp"
#include "sql/serve/query/pg_catalog.hpp"

namespace moldau::serve {
namespace {

sql::read_options with_warnings(sql::read_options of, std::vector<std::string>& to) {
  of.on_warning = [&to](std::string_view sentence) { to.emplace_back(sentence); };
  return of;
}

/// A small table of numbers and texts.
class catalog_rows {
 public:
  explicit catalog_rows(block_store& blocks) : rows_(blocks) {}

  result<void> add(std::initializer_list<std::int64_t> numbers, std::string_view name) {
    std::string cells;
    for (const std::int64_t number : numbers) sql::append_fixed_cell(cells, number);
    sql::append_cell(cells, name);
    return rows_.stage({.key = cells, .cells = cells});
  }

  result<std::shared_ptr<const sql::table>> finish(std::initializer_list<const char*> numbers) {
    std::vector<sql::column> columns;
    for (const char* const name : numbers) columns.push_back({.name = name, .kind = sql::type_kind::integer});
    columns.push_back({.name = "name", .content = sql::text_content::words});
    MOLDAU_TRY(rows_.publish({}));
    return make_copy_table(std::move(columns), rows_.take_snapshot());
  }

 private:
  row_store rows_;
};

}  // namespace

served_catalog::served_catalog(std::shared_ptr<account> user, const options& with, table_registry& tables)
    : user_(std::move(user)), options_(with), tables_(tables), topics_(with_warnings(user_->reading(), warnings_)) {}

void served_catalog::begin_statement(statement_options statement) {
  statement_ = std::move(statement);
  topics_.begin_statement({.stop = statement_.stop, .needs_all_fields = statement_.needs_all_fields});
  opened_.clear();
  exact_names_.clear();
  awaited_.clear();
  warnings_.clear();
}

result<std::vector<std::string>> served_catalog::finish_statement() {
  const result<void> finished = topics_.finish_statement();
  std::vector<std::string> warnings = std::move(warnings_);
  begin_statement({});
  MOLDAU_TRY(finished);
  return warnings;
}

result<std::vector<std::string>> served_catalog::list_tables() {
  return statement_.hides_topics ? std::vector<std::string>() : user_->list_readable(statement_.stop);
}

result<topic_ends> served_catalog::await_writes(const std::string& topic) {
  if (statement_.waits_for_writes && !awaited_.contains(topic)) {
    MOLDAU_TRY_ASSIGN(auto ends, await_earlier_writes(options_, tables_.admin(), topic, statement_.stop));
    awaited_[topic] = std::move(ends);
  }
  return awaited_[topic];
}

result<std::shared_ptr<const sql::table>> served_catalog::open(const sql::table_request& request) {
  if (request.name == relations_table_name || request.name == columns_table_name) {
    std::shared_ptr<const sql::table>& known = opened_[request.name];
    if (!known) {
      MOLDAU_TRY_ASSIGN(known, request.name == relations_table_name ? open_relations() : open_columns());
    }
    return known;
  }
  if (!exact_names_.contains(request.name)) {
    // Without logins, a copy also answers while the brokers don't.
    const bool is_served = user_->is_anonymous() && tables_.find(request.name) != nullptr;
    MOLDAU_TRY_ASSIGN(std::string exact, is_served ? request.name : user_->authorize(request.name, statement_.stop));
    exact_names_[request.name] = std::move(exact);
  }
  sql::table_request exact = request;
  exact.name = exact_names_[request.name];
  MOLDAU_TRY_ASSIGN(const topic_ends ends, await_writes(exact.name));
  if (!request.is_plain_name || !request.columns.empty()) return topics_.open(exact);
  if (!opened_.contains(exact.name)) {
    MOLDAU_TRY_ASSIGN(const auto table, tables_.open(exact.name));
    MOLDAU_TRY_ASSIGN(const table_state state, table->await_state(ends, statement_.stop));
    if (state.copy && state.warning) warnings_.push_back(*state.warning);
    std::shared_ptr<const sql::table> opened;
    if (state.copy) {
      row_snapshot rows = state.copy->rows.take_snapshot();
      if (const auto readable = rows.mark.check_keys({}); !readable)
        return fail(errc::invalid_record, "in '" + exact.name + "', " + readable.error().message);
      opened = make_copy_table(state.copy->shape.columns, std::move(rows));
    }
    opened_[exact.name] = std::move(opened);
  }
  return opened_[exact.name] ? opened_[exact.name] : topics_.open(exact);
}

result<std::map<std::int64_t, std::string>> served_catalog::list_relations() {
  // The ids stay the same over restarts, and are above those of PostgreSQL's own objects.
  constexpr std::int64_t first_id = 16'384;
  MOLDAU_TRY_ASSIGN(const std::vector<std::string> names, list_tables());
  std::map<std::int64_t, std::string> out;
  for (const std::string& name : names) {
    std::int64_t id = first_id + static_cast<std::int64_t>(hash_key(name).low % 2'000'000'000U);
    while (!out.emplace(id, name).second) ++id;
  }
  return out;
}

result<std::shared_ptr<const sql::table>> served_catalog::open_relations() {
  MOLDAU_TRY_ASSIGN(const auto relations, list_relations());
  catalog_rows rows(tables_.blocks());
  for (const auto& [id, name] : relations) MOLDAU_TRY(rows.add({id}, name));
  return rows.finish({"id"});
}

result<std::vector<sql::column>> served_catalog::describe_topic(const std::string& name) {
  const std::shared_ptr<served_table> table = tables_.find(name);
  const auto state = table ? table->state() : std::nullopt;
  if (state && *state && (*state)->copy) return (*state)->copy->shape.columns;
  return describe_table(options_, tables_.admin(), name, statement_.stop);
}

result<std::shared_ptr<const sql::table>> served_catalog::open_columns() {
  MOLDAU_TRY_ASSIGN(auto relations, list_relations());
  const auto is_other = [&](const auto& one) {
    return !statement_.described.contains(one.second) && !statement_.described.contains(std::to_string(one.first));
  };
  if (!std::ranges::all_of(relations, is_other)) std::erase_if(relations, is_other);
  catalog_rows rows(tables_.blocks());
  for (const auto& [id, name] : relations) {
    const auto columns = describe_topic(name);
    if (!columns && (columns.error().code == errc::cancelled || relations.size() == 1))
      return std::unexpected(columns.error());
    // One unreadable topic must not hide all the others.
    if (!columns) warnings_.push_back("the columns of '" + name + "' are unknown: " + columns.error().message);
    std::int64_t number = 0;
    for (const sql::column& one : columns.value_or(std::vector<sql::column>())) {
      const postgres::column_type type = postgres::to_column_type(to_postgres_field(one));
      MOLDAU_TRY(rows.add({id, ++number, type.oid, type.modifier}, one.name));
    }
  }
  return rows.finish({"relation", "number", "type", "modifier"});
}

}  // namespace moldau::serve
