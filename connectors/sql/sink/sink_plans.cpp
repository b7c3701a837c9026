// The SQL sink's plans: the table and the statement for each kind of record, and the rows that they make of records.

#include "sql/sink/sink.hpp"

#include <utility>

#include "common/task_note.hpp"
#include "core/values/change_event.hpp"
#include "sql/sink/record_place.hpp"
#include "sql/sink/target_check.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

constexpr std::size_t remembered_warnings_max = 10'000;

}  // namespace

void sql_sink_task::check_table_name(std::string_view topic) {
  const auto canonical = [&](const std::string& name) {
    return database_->canonical_name(modes_.keyed.folds_names ? database_->folded(name) : name);
  };
  const table_name given = database_->table_from(modes_.keyed.table_for(topic));
  const std::string table = table_name{.schema = canonical(given.schema), .name = canonical(given.name)}.full();
  const std::string requested = modes_.keyed.requested_table(topic);
  const auto other = table_names_.add(requested, table);
  if (!other) return;
  context_->log(severity::warning,
                "The names " + *other + " and " + requested + " both become the table " + table +
                    ", so their rows mix, and those with equal keys replace each other. Choose the tables with "
                    "topics.to.tables.mapping");
}

void sql_sink_task::check_column_names(const topic_plan& how) {
  for (std::size_t i = 0; i < how.statement.parameters.size(); ++i) {
    if (how.statement.parameters[i] == row_statement::null_parameter) continue;
    const layout_field& field = how.layout.fields()[how.statement.parameters[i]];
    // A key and a value may spell the same field differently.
    if (field.is_key) continue;
    const std::string target = how.table + "." + how.statement.columns[i].name;
    if (const auto other = column_names_.add(field.name, target)) {
      context_->log(severity::warning, "The fields " + *other + " and " + field.name + " both go into the column " +
                                           target + ". If they differ in meaning, rename one with ReplaceField");
    }
  }
}

void sql_sink_task::check_field_types(const record& one, const topic_plan& how) {
  for (std::size_t i = 0; i < how.statement.parameters.size(); ++i) {
    if (how.statement.parameters[i] == row_statement::null_parameter) continue;
    const layout_field& field = how.layout.fields()[how.statement.parameters[i]];
    // Without a schema, each value has a type of its own.
    const bool is_of_key = field.from == layout_field::origin::key_field;
    if (!is_of_key && field.from != layout_field::origin::value_field) continue;
    if (!field.type || (is_of_key ? one.key : one.value).kind() != value_kind::structure) continue;
    const std::string line = field_types_.check(*database_, one.topic, how.table, field, how.statement.columns[i]);
    if (!line.empty()) warn_once(line);
  }
}

void sql_sink_task::warn_once(const std::string& line) {
  if (warnings_.size() >= remembered_warnings_max) warnings_.clear();
  if (warnings_.insert(line).second) context_->log(severity::warning, line);
}

void sql_sink_task::forget_tables() {
  plans_.clear();
  tables_.clear();
  bulk_inserts_.clear();
  tables_since_ = std::chrono::steady_clock::now();
}

void sql_sink_task::add_written_columns(written_position& to) const {
  for (const auto& [table, columns] : written_columns_) {
    if (table == to.table || to.table == written_position::several_tables) to.columns.add(columns);
  }
}

result<bool> sql_sink_task::may_truncate(const record& one, const std::string& table, bool exists) {
  if (!exists && one.original_offset == 0) return false;
  std::set<std::string> topics = written_topics_[table];
  if (offsets_) {
    MOLDAU_TRY_ASSIGN(const std::vector<std::string> stored, offsets_->topics_of(*database_, table));
    topics.insert(stored.begin(), stored.end());
  }
  topics.erase(one.original_topic);
  const bool has_other_tables =
      !exists || partitions_[partition_of(one)].stored_table == written_position::several_tables;
  if (topics.empty() && !has_other_tables) return true;
  task_note(*context_).warn("truncation of " + one.original_topic,
                            "The table of the topic " + one.original_topic + " was truncated at offset " +
                                std::to_string(one.original_offset) +
                                ", but the target keeps its earlier rows, because " +
                                (topics.empty() ? "they may be in other tables than " + table
                                                : table + " also has the rows of " + *topics.begin()) +
                                ". Delete them yourself");
  return false;
}

result<std::shared_ptr<const sql_sink_task::topic_plan>> sql_sink_task::plan(const record& one,
                                                                             const sink_options& options) {
  std::shared_ptr<const topic_plan>& known = plans_[{one.topic, one.value.is_null()}];
  if (known != nullptr && known->options == &options && !known->statement.text.empty() &&
      known->layout.fits(one, options))
    return known;

  MOLDAU_TRY_ASSIGN(record_layout layout, record_layout::of(one, options));
  check_table_name(one.topic);
  std::string name = modes_.keyed.table_for(one.topic);
  target_table& table = tables_.try_emplace(name, database_->table_from(name)).first->second;
  MOLDAU_TRY_ASSIGN(const bool exists, table.exists(*database_, options));
  if (!exists && offsets_ && options.creates && !layout.is_delete()) {
    const target_check check{*database_, *offsets_, modes_.keyed};
    MOLDAU_TRY(check.mark_if_lost(name, name, false));
  }
  MOLDAU_TRY_ASSIGN(const bool is_allowed,
                    layout.is_truncation() ? may_truncate(one, name, exists) : result<bool>(true));
  written_columns& written = written_columns_[name];
  written.add(written_columns_[std::string(written_position::several_tables)]);
  result<row_statement> statement =
      is_allowed ? table.statement_for(*database_, layout, options, written) : result<row_statement>(row_statement());
  for (const std::string& line : table.take_warnings()) warn_once(line);
  if (table.take_is_created() && partitions_[partition_of(one)].known_next > 0) {
    task_note(*context_).warn("creation of " + name,
                              "The table " + name + " was created at " + place_of(one) +
                                  ". If it has existed before, it lacks the earlier records: to write them "
                                  "again, stop the connector and reset its offsets with 'moldau connect offsets'");
  }
  MOLDAU_TRY(statement);
  known = std::make_shared<topic_plan>(topic_plan{std::move(name), std::move(layout), *std::move(statement), &options});
  check_column_names(*known);
  check_field_types(one, *known);
  copy_warnings_->check_columns(known->layout, known->statement);
  return known;
}

result<sql_sink_task::pending_row> sql_sink_task::make_row(const record& one, conversion when, current_plan& how) {
  const sink_options& options = modes_.for_record(one);
  if (!how.plan || how.plan->options != &options || how.plan->statement.text.empty() ||
      !how.plan->layout.fits(one, options)) {
    if (one.value.type() && values::is_change_event(one.value)) {
      const std::string name = modes_.keyed.table_for(one.topic);
      target_table& table = tables_.try_emplace(name, database_->table_from(name)).first->second;
      MOLDAU_TRY_ASSIGN(auto opened, table.open_event(*database_, one, options));
      if (opened) return make_row(opened_events_.emplace_back(*std::move(opened)), when, how);
    }
    how = {};
    MOLDAU_TRY_ASSIGN(how.plan, plan(one, options));
    const auto known = bulk_inserts_.find(how.plan->statement.text);
    how.is_streamed = when == conversion::streamed && known != bulk_inserts_.end() && known->second;
  }
  copy_warnings_->check_times(how.plan->layout, one, options);
  pending_row out{.from = &one, .plan = how.plan, .is_converted = !how.is_streamed};
  if (out.is_converted) MOLDAU_TRY(convert(out, out.values));
  return out;
}

result<void> sql_sink_task::convert(const pending_row& one, row& out) const {
  return one.plan->statement.convert(*database_, one.plan->layout, *one.from, *one.plan->options, out);
}

bool sql_sink_task::convert_remaining(std::span<pending_row> rows) const {
  for (pending_row& one : rows) {
    if (!one.is_converted && !convert(one, one.values)) return false;
    one.is_converted = true;
  }
  return true;
}

}  // namespace moldau::connectors::sql
