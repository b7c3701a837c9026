#include "sql/sink/offset_table.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

constexpr int table_name_length = 255;

/// The WHERE that finds a partition; its parameters begin with the number `first`.
std::string partition_condition(const database& in, std::size_t first) {
  return " WHERE connector = " + in.parameter(first) + " AND topic = " + in.parameter(first + 1) +
         " AND topic_partition = " + in.parameter(first + 2);
}

value last_record_text(const written_position& of) {
  constexpr std::size_t column_length = 48;
  if (!of.last_timestamp_ms) return {};
  const std::string plain = std::to_string(of.next) + " " + std::to_string(*of.last_timestamp_ms);
  return of.topic_id.empty() || plain.size() + 1 + of.topic_id.size() > column_length ? plain
                                                                                      : plain + " " + of.topic_id;
}

/// From the columns `next_offset`, `last_record`, `target_table` and `written_columns`.
written_position position_in(const row& one) {
  written_position out{.next = one[0].integer(),
                       .table = std::string(as_text(one[2].bytes())),
                       .columns = written_columns(as_text(one[3].bytes()))};
  if (const std::string prefix = std::to_string(out.next) + " "; one[1].text().starts_with(prefix)) {
    const std::string_view rest = one[1].text().substr(prefix.size());
    const std::size_t space = rest.find(' ');
    out.last_timestamp_ms = connect::detail::parse<std::int64_t>(rest.substr(0, space));
    if (space != std::string_view::npos) out.topic_id = rest.substr(space + 1);
  }
  return out;
}

}  // namespace

void written_position::add_table(const std::string& name) {
  if (table == name) return;
  const bool is_first = (table.empty() || table == lost_table) && std::ssize(name) <= table_name_length;
  table = is_first && name != lost_table ? std::string_view(name) : several_tables;
}

result<void> offset_table::prepare(database& in) {
  const std::string last_record = "last_record VARCHAR(48)";
  const std::string target_table = "target_table " + in.exact_text_type(table_name_length);
  const std::string written = "written_columns TEXT";
  const auto read_columns = [&]() -> result<bool> {
    MOLDAU_TRY_ASSIGN(const auto columns, in.columns(name_));
    has_last_record_ = find_column(columns, "last_record") != nullptr;
    has_target_table_ = find_column(columns, "target_table") != nullptr;
    has_written_columns_ = find_column(columns, "written_columns") != nullptr;
    return !columns.empty();
  };
  MOLDAU_TRY_ASSIGN(bool exists, read_columns());
  if (has_last_record_ && has_target_table_ && has_written_columns_) return {};
  result<void> made;
  if (!exists) {
    made = in.run("CREATE TABLE " + in.quoted(name_) + " (connector " + in.exact_text_type(255) + " NOT NULL, topic " +
                  in.exact_text_type(249) +
                  " NOT NULL, topic_partition INTEGER NOT NULL, next_offset BIGINT NOT NULL, " + last_record + ", " +
                  target_table + ", " + written + ", PRIMARY KEY (connector, topic, topic_partition))");
  }
  if (exists && !has_last_record_) made = in.run("ALTER TABLE " + in.quoted(name_) + " ADD " + last_record);
  if (exists && !has_target_table_) made = in.run("ALTER TABLE " + in.quoted(name_) + " ADD " + target_table);
  if (exists && !has_written_columns_) made = in.run("ALTER TABLE " + in.quoted(name_) + " ADD " + written);
  // Another task may have been quicker.
  MOLDAU_TRY_ASSIGN(exists, read_columns());
  return exists ? result<void>() : made;
}

std::string offset_table::selected_columns() const {
  return std::string("SELECT next_offset, ") + (has_last_record_ ? "last_record, " : "'', ") +
         (has_target_table_ ? "target_table, " : "'', ") + (has_written_columns_ ? "written_columns" : "''");
}

result<written_position> offset_table::load(database& in, const partition_name& of) const {
  MOLDAU_TRY_ASSIGN(const auto found,
                    in.query(selected_columns() + " FROM " + in.quoted(name_) + partition_condition(in, 1),
                             {value(connector_), value(of.first), value(of.second)}, 0));
  MOLDAU_TRY_ASSIGN(const row one, found->next());
  return one.empty() ? written_position() : position_in(one);
}

result<std::map<partition_name, written_position>> offset_table::load_all(database& in) const {
  MOLDAU_TRY_ASSIGN(const auto found, in.query(selected_columns() + ", topic, topic_partition FROM " +
                                                   in.quoted(name_) + " WHERE connector = " + in.parameter(1),
                                               {value(connector_)}, 0));
  std::map<partition_name, written_position> out;
  while (true) {
    MOLDAU_TRY_ASSIGN(const row one, found->next());
    if (one.empty()) return out;
    out[{std::string(as_text(one[4].bytes())), static_cast<std::int32_t>(one[5].integer())}] = position_in(one);
  }
}

result<bool> offset_table::advance(database& in, const partition_name& of, std::int64_t from,
                                   const written_position& to) const {
  std::vector<std::string> names = {"next_offset"};
  row values = {value(to.next)};
  if (has_last_record_) {
    names.emplace_back("last_record");
    values.push_back(last_record_text(to));
  }
  if (has_target_table_) {
    names.emplace_back("target_table");
    values.emplace_back(to.table);
  }
  if (has_written_columns_) {
    names.emplace_back("written_columns");
    values.emplace_back(to.columns.text());
  }
  const std::size_t changed = names.size();
  values.insert(values.end(), {value(connector_), value(of.first), value(of.second)});
  if (from < 0) {
    names.insert(names.end(), {"connector", "topic", "topic_partition"});
    const auto made = in.run_each(in.insert(name_, names), {&values, 1});
    // Somebody else was the first.
    if (!made && made.error().code == row_refused) return false;
    if (!made) return std::unexpected(made.error());
    return true;
  }
  values.emplace_back(from);
  std::string assignments;
  for (std::size_t i = 0; i < changed; ++i)
    assignments += (i == 0 ? "" : ", ") + names[i] + " = " + in.parameter(i + 1);
  MOLDAU_TRY_ASSIGN(const std::int64_t count, in.run_each("UPDATE " + in.quoted(name_) + " SET " + assignments +
                                                              partition_condition(in, changed + 1) +
                                                              " AND next_offset = " + in.parameter(changed + 4),
                                                          {&values, 1}));
  return count == 1;
}

result<void> offset_table::set(database& in, const partition_name& of, std::int64_t to) const {
  const row which = {value(connector_), value(of.first), value(of.second)};
  MOLDAU_TRY(in.run_each("DELETE FROM " + in.quoted(name_) + partition_condition(in, 1), {&which, 1}));
  if (to < 0) return {};
  MOLDAU_TRY(advance(in, of, -1, {.next = to}));
  return {};
}

result<std::vector<std::string>> offset_table::topics_of(database& in, const std::string& table) const {
  std::vector<std::string> out;
  if (!has_target_table_) return out;
  MOLDAU_TRY_ASSIGN(const auto found,
                    in.query("SELECT topic FROM " + in.quoted(name_) + " WHERE target_table = " + in.parameter(1),
                             {value(table)}, 0));
  while (true) {
    MOLDAU_TRY_ASSIGN(const row one, found->next());
    if (one.empty()) return out;
    out.emplace_back(as_text(one[0].bytes()));
  }
}

result<void> offset_table::mark_lost(database& in, const partition_name& of) const {
  const row values = {value(written_position::lost_table), value(connector_), value(of.first), value(of.second)};
  MOLDAU_TRY(
      in.run_each("UPDATE " + in.quoted(name_) + " SET target_table = " + in.parameter(1) + partition_condition(in, 2),
                  {&values, 1}));
  return {};
}

}  // namespace moldau::connectors::sql
