#include "sql/views/runner/definition.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "sql/query/enum_lists.hpp"
#include "sql/query/source_types.hpp"
#include "sql/query/topic_catalog.hpp"
#include "sql/query/topic_table.hpp"
#include "sql/query/view_table.hpp"
#include "sql/views/runner/capture_follower.hpp"
#include "sql/views/runner/input_windows.hpp"
#include "sql/views/runner/wider_types.hpp"

namespace moldau::views {
namespace {

const sql::topic_table::definition& source_of(const sql::table& table) {
  return static_cast<const sql::topic_table&>(table).source();
}

bool lacks_columns(const sql::topic_table::definition& topic) {
  return topic.layout->fields().empty() &&
         std::ranges::all_of(topic.ranges, [](const sql::offset_range& range) { return range.size() == 0; });
}

std::string explain_missing_columns(const sql::topic_table::definition& topic) {
  return fmt::format(
      "'{0}' has neither records nor a schema yet, so its columns are unknown; write a record first, or "
      "declare them, as in topic('{0}', columns = {{'id': 'BIGINT'}})",
      topic.ranges.front().partition.topic);
}

/// Whether the sample of a captured table has rows, but no key.
bool lacks_primary_key(const sql::topic_table::definition& topic) {
  const sql::topic_layout& layout = *topic.layout;
  const auto key = std::ranges::find(layout.columns, "_key", &sql::column::name);
  return topic.request.is_plain_name && topic.request.view == sql::table_view::latest && layout.view_header.empty() &&
         !layout.fields().empty() && !layout.decodes_keys && key != layout.columns.end() &&
         key->kind == sql::type_kind::text && key->content == sql::text_content::unknown;
}

/// Notes an empty topic, which may be the reason why a query can't be planned.
struct observed_catalog final : sql::catalog {
  observed_catalog(sql::read_options options, const definition* before, bool keeps)
      : topics(std::move(options)), earlier(before), keeps_columns(keeps) {}

  result<std::vector<std::string>> list_tables() override { return topics.list_tables(); }
  /// The planner refuses other names as files.
  bool is_table_name(const std::string& name) const override { return topics.is_table_name(name); }
  result<std::shared_ptr<const sql::table>> open(const sql::table_request& request) override {
    auto table = open_topic(request);
    if (table && is_captured(*source_of(**table).layout)) has_captured_table = true;
    if (table && lacks_columns(source_of(**table))) empty_topic_note = explain_missing_columns(source_of(**table));
    return table ? show_key_fields(*table) : table;
  }

  result<std::shared_ptr<const sql::table>> open_topic(sql::table_request request) {
    const auto find_earlier = [&]() -> std::optional<std::size_t> {
      for (std::size_t i = 0; earlier != nullptr && i < earlier->inputs.size(); ++i) {
        const sql::table_request& known = earlier->plan.inputs[i].request;
        if (known.name == request.name && known.is_plain_name == request.is_plain_name &&
            known.key_type == request.key_type && known.value_type == request.value_type)
          return i;
      }
      return std::nullopt;
    };
    const std::optional<std::size_t> index = find_earlier();
    if (index && !earlier->inputs[*index].is_view && earlier->plan.inputs[*index].mode == input_mode::records)
      request.is_plain_name = false;
    MOLDAU_TRY_ASSIGN(const auto table, topics.open(request));
    if (!index || !request.columns.empty()) return table;
    sql::topic_table::definition topic = source_of(*table);
    const sql::topic_layout& before = *earlier->inputs[*index].layout;
    sql::topic_layout sampled = keep_numbers(before, *topic.layout);
    topic.layout = std::make_shared<sql::topic_layout>(
        keeps_columns || lacks_columns(topic) ? widen_layout(before, sampled) : std::move(sampled));
    return std::make_shared<sql::topic_table>(std::move(topic));
  }

  /// The planner finds a captured table's primary key in the children of `_key`, also if that is JSON in text.
  static std::shared_ptr<const sql::table> show_key_fields(const std::shared_ptr<const sql::table>& table) {
    sql::topic_table::definition topic = source_of(*table);
    if (topic.layout->key_fields.empty()) return table;
    sql::topic_layout layout = *topic.layout;
    std::ranges::find(layout.columns, "_key", &sql::column::name)->children = layout.key_fields;
    topic.layout = std::make_shared<sql::topic_layout>(std::move(layout));
    return std::make_shared<sql::topic_table>(std::move(topic));
  }

  sql::topic_catalog topics;
  const definition* earlier;
  bool keeps_columns;
  std::string empty_topic_note;
  bool has_captured_table = false;
};

/// Lines to append to an error of the planning.
std::string suggest_remedy(const std::string& message, const observed_catalog& tables) {
  const std::string_view first_line = std::string_view(message).substr(0, message.find('\n'));
  if (std::string remedy = sql::explain_missing_operation(message, tables.topics.seen_columns()); !remedy.empty())
    return remedy;
  // That is the wording for a name with a dot.
  if (first_line.contains("there is no topic or file")) {
    return "\n  a captured table gets its topic and its columns with its first row; if it is still empty, insert a row "
           "and delete it again"
           "\n  a partitioned table of PostgreSQL has one topic only if its connector has "
           "publish.via.partition.root=true";
  }
  if (first_line.contains("must appear in the GROUP BY")) {
    return "\n  unlike in PostgreSQL, that also holds beside a primary key. There, any_value(name) AS name is exact, "
           "and keeps the view's key";
  }
  if (tables.has_captured_table &&
      (first_line.contains("Referenced column") || first_line.contains("does not have a column"))) {
    return "\n  if a migration has just added it: a captured column is known from the table's next event, so change "
           "one row, as in UPDATE t SET id = id WHERE id = 1, and try again";
  }
  return {};
}

std::string describe_key(const plan& of) {
  if (of.key == key_kind::none) return "none";
  if (of.key == key_kind::row_id) return "a row id";
  std::vector<std::string> parts;
  for (const std::size_t index : of.key_columns) {
    const auto& [name, type] = of.columns[index];
    parts.push_back(fmt::format(
        "{} {}", name, sql::is_enum_type(type) ? sql::enum_storage_type(type) : sql::without_source_comment(type)));
  }
  return fmt::format("({})", fmt::join(parts, ", "));
}

/// A new label builds a view again. That is needless unless the view ranks an enum, or passes one on.
std::shared_ptr<const sql::topic_layout> drop_unused_labels(const plan& of, sql::topic_layout layout) {
  if (!of.operators.contains(sql::unknown_label_text) &&
      std::ranges::none_of(of.columns, sql::is_enum_type, &view_column::type)) {
    for (sql::column& one : layout.columns) sql::set_enum_type(sql::item_or_self(one), "");
  }
  return std::make_shared<sql::topic_layout>(std::move(layout));
}

bool is_in_coalesce(const std::string& query, std::string_view name) {
  const std::string text = sql::fold_case(query);
  for (std::size_t at = text.find("coalesce"); at != std::string::npos; at = text.find("coalesce", at + 1)) {
    std::size_t end = std::min(text.find('(', at), text.size());
    for (int depth = 1; depth > 0 && ++end < text.size();) depth += text[end] == '(' ? 1 : text[end] == ')' ? -1 : 0;
    if (mentions_name(std::string_view(text).substr(at, end - at), name)) return true;
  }
  return false;
}

/// Refuses a column that a captured table has lost, and gives an ad-hoc query's warnings about its migrations.
result<void> check_migrations(const sql::table& table, const view_input& input, const std::string& query,
                              const warning_handler& warn) {
  const sql::topic_layout& layout = *source_of(table).layout;
  std::vector<std::size_t> migrated;
  for (const std::size_t index : input.columns) {
    const sql::column& one = layout.columns[index];
    if (layout.sources[index] != sql::column_source::field) continue;
    const bool is_dropped = one.history.presence == sql::column_presence::lost;
    const bool may_lack_values = one.history.was_dropped || (one.history.is_partial && one.may_be_backfilled);
    if (!one.history.possible_names.empty() || (may_lack_values && input.mode != input_mode::records))
      migrated.push_back(index);
    if (!is_dropped || !mentions_name(query, one.name) || is_in_coalesce(query, one.name)) continue;
    std::string message = explain_lost_column(source_of(table).ranges.front().partition.topic, one.name);
    // The events before the migration still have their values.
    if (input.mode != input_mode::records) return fail(errc::invalid_request, std::move(message));
    warn(message);
  }
  if (migrated.empty()) return {};
  // Only the rows show whether a new snapshot has filled the column. The view reports its own errors later.
  const auto scan = table.scan(std::move(migrated), {});
  if (!scan) return {};
  constexpr std::size_t batch_rows = 2048;
  for (const auto reader = (*scan)->add_reader();;) {
    if (const auto rows = reader->read(batch_rows); !rows || rows->front().size() == 0) return {};
  }
}

}  // namespace

std::string explain_lost_column(std::string_view topic, std::string_view column) {
  return fmt::format(
      "the table of '{0}' no longer has the column {1}\n  if it was renamed, use coalesce(new_name, {1}) in the view's "
      "query; if it was dropped, leave it out",
      topic, sql::quote_name(column));
}

bool mentions_name(std::string_view text, std::string_view name) {
  // Each part of a name with dots may have its own quotes.
  std::string folded = sql::fold_case(text);
  for (const std::string_view quoted : {"\".", ".\""}) {
    for (std::size_t at = 0; (at = folded.find(quoted, at)) != std::string::npos;) folded.replace(at, 2, ".");
  }
  const std::string wanted = sql::fold_case(name);
  const auto is_letter = [&](std::size_t at) {
    return at < folded.size() && (std::isalnum(static_cast<unsigned char>(folded[at])) != 0 || folded[at] == '_');
  };
  for (std::size_t at = folded.find(wanted); at != std::string::npos; at = folded.find(wanted, at + 1)) {
    if ((at == 0 || !is_letter(at - 1)) && !is_letter(at + wanted.size())) return true;
  }
  return false;
}

result<definition> define_view(sql::read_options options, client::admin& admin, const view_query& query,
                               std::int64_t now_ms, const std::stop_token& stop, const definition* earlier,
                               bool keeps_columns) {
  options.key_type = query.key_type;
  options.value_type = query.value_type;
  options.samples_all = query.samples_all;
  options.skips_bad_records = true;
  const warning_handler warn = options.on_warning;
  observed_catalog tables(std::move(options), earlier, keeps_columns);
  tables.topics.begin_statement({.stop = stop, .only_samples = true});
  auto planned = plan_view(tables, query.text, query.time_zone, warn);
  if (!planned && planned.error().code == errc::invalid_request && !tables.empty_topic_note.empty())
    return fail(errc::unknown_topic_or_partition, planned.error().message + "\n  " + tables.empty_topic_note);
  if (!planned) planned.error().message += suggest_remedy(planned.error().message, tables);
  definition out{.query = query, .created_ms = now_ms};
  MOLDAU_TRY_ASSIGN(out.plan, std::move(planned));
  for (const view_input& input : out.plan.inputs) {
    MOLDAU_TRY_ASSIGN(const auto table, tables.open_topic(input.request));
    const sql::topic_table::definition& topic = source_of(*table);
    // `SELECT *` would never get the fields.
    if (lacks_columns(topic) && input.columns.size() == topic.layout->columns.size())
      return fail(errc::unknown_topic_or_partition, explain_missing_columns(topic));
    const std::string& name = topic.ranges.front().partition.topic;
    if (lacks_primary_key(topic)) {
      return fail(
          errc::invalid_request,
          fmt::format("the events of '{0}' have no key, so they don't tell the table's current rows\n  if the table "
                      "only gets inserts, read topic('{0}'). Otherwise give it a primary key, or name its unique "
                      "columns in the connector's message.key.columns, and capture it into a new topic",
                      name));
    }
    MOLDAU_TRY_ASSIGN(const auto described, describe_topic(admin, name));
    out.inputs.push_back({name, described ? described->id : topic_id(), drop_unused_labels(out.plan, *topic.layout),
                          !topic.layout->view_header.empty()});
    for (const sql::offset_range& range : topic.ranges) {
      out.begins[range.partition] = range.begin;
      out.ends[range.partition] = range.end;
    }
  }
  MOLDAU_TRY(tables.topics.finish_statement());
  const std::vector<std::int64_t> windows_ms = find_input_windows_ms(out);
  for (std::size_t i = 0; i < out.inputs.size(); ++i) out.inputs[i].window_ms = windows_ms[i];
  for (const view_input& input : out.plan.inputs) {
    MOLDAU_TRY_ASSIGN(const auto table, tables.open_topic(input.request));
    MOLDAU_TRY(check_migrations(*table, input, query.text, warn));
  }
  return out;
}

progress initial_progress(const definition& of) {
  // The input views may not have reached the time of the creation, so their first cut sets the clock.
  const bool has_own_clock = std::ranges::none_of(of.inputs, &input_topic::is_view);
  progress out{.read = of.begins, .clock_us = has_own_clock ? of.created_ms * 1000 : 0, .caught_up_ms = of.created_ms};
  for (const input_topic& input : of.inputs) out.record_counts[input.name] = 0;
  return out;
}

bool reads_events_by_name(const definition& of) {
  for (std::size_t i = 0; i < of.inputs.size(); ++i) {
    if (of.plan.inputs[i].request.is_plain_name &&
        std::ranges::contains(of.inputs[i].layout->sources, sql::column_source::operation))
      return true;
  }
  return false;
}

std::vector<std::string> list_used_fields(const definition& of, std::size_t input) {
  const sql::topic_layout& layout = *of.inputs.at(input).layout;
  const std::vector<std::size_t>& used = of.plan.inputs.at(input).columns;
  // A query that needs no column, such as a count, still gets the first one.
  if (const std::string& first = layout.columns.front().name;
      used.size() == 1 && used.front() == 0 && !sql::fold_case(of.query.text).contains(sql::fold_case(first)) &&
      std::ranges::count(of.plan.columns, first, &view_column::name) == 0) {
    return {};
  }
  std::vector<std::string> out;
  for (const std::size_t index : used) {
    if (layout.sources.at(index) == sql::column_source::field) out.push_back(layout.columns[index].field);
  }
  return out;
}

bool can_resume(const definition& before, const definition& after) {
  view_query query = after.query;
  query.samples_all = before.query.samples_all;
  return query == before.query && before.plan.is_stateless && after.plan.is_stateless &&
         // A star may have got new fields.
         std::ranges::all_of(before.plan.columns, [&](const view_column& one) {
           return std::ranges::count(after.plan.columns, one.name, &view_column::name) > 0;
         });
}

result<void> check_replacement(const std::string& view, const definition& before, const definition& after) {
  const std::string remedy = fmt::format(
      "give the new view another name, or first run DROP MATERIALIZED VIEW {} DELETE TOPIC", sql::quote_name(view));
  if (describe_key(before.plan) == describe_key(after.plan)) return {};
  return fail(errc::invalid_request, fmt::format("the key of the view '{}' is {}, but the new query's is {}; {}", view,
                                                 describe_key(before.plan), describe_key(after.plan), remedy));
}

}  // namespace moldau::views
