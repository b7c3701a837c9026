#include "sql/sink/sink_dry_run.hpp"

#include <algorithm>
#include <vector>

#include "common/sink_inspection.hpp"
#include "core/values/json.hpp"
#include "sql/dialects/value_text.hpp"

namespace moldau::connectors::sql {

result<void> sink_dry_run::put(std::span<const connect::record> records) {
  for (const connect::record& one : records) {
    const result<void> shown = show_row(one);
    if (!shown) MOLDAU_TRY(shown.error().code == row_refused ? context_->report(one, shown.error()) : shown);
  }
  return {};
}

result<void> sink_dry_run::show_row(const connect::record& one) {
  using connect::value;
  const sink_inspection inspection(*context_);
  const sink_options& options = modes_.for_record(one);
  const std::string name = options.table_for(one.topic);
  const auto show_change = [inspection](const std::string& change) { inspection.show(change + ";"); };
  target_table& table = tables_.try_emplace(name, database_->table_from(name), show_change).first->second;
  MOLDAU_TRY_ASSIGN(const auto opened, table.open_event(*database_, one, options));
  if (opened) return show_row(*opened);
  MOLDAU_TRY_ASSIGN(const record_layout layout, record_layout::of(one, options));
  MOLDAU_TRY_ASSIGN(const row_statement statement,
                    table.statement_for(*database_, layout, options, written_columns_[name]));
  warnings_.check_columns(layout, statement);
  if (statement.text.empty()) return {};
  warnings_.check_times(layout, one, options);
  row values;
  MOLDAU_TRY(statement.convert(*database_, layout, one, options, values));
  std::vector<value::entry> cells;
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (values[i].kind() >= connect::value_kind::date && values[i].kind() <= connect::value_kind::timestamp) {
      std::string text;
      append_value_text(text, values[i], database_->zone());
      values[i] = text;
    }
    // A statement may compare a key twice.
    const value column_name(statement.columns[i].name);
    if (std::ranges::count(cells, column_name, &value::entry::first) == 0) cells.emplace_back(column_name, values[i]);
  }
  const char* verb = options.mode == insert_mode::insert ? "insert into " : "upsert into ";
  if (options.mode == insert_mode::update || layout.is_partial()) verb = "update ";
  if (layout.is_delete()) verb = "delete from ";
  inspection.show(verb + table.name().full() + ": " + values::to_json(value::map(cells)));
  return {};
}

}  // namespace moldau::connectors::sql
