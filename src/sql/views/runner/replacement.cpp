#include "sql/views/runner/replacement.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <ranges>

#include "sql/query/enum_lists.hpp"
#include "sql/query/partition_reader.hpp"
#include "sql/query/topic_table.hpp"
#include "sql/query/view_status.hpp"
#include "sql/views/lineage.hpp"
#include "sql/views/runner/capture_follower.hpp"
#include "sql/views/runner/cut.hpp"
#include "sql/views/runner/input_windows.hpp"
#include "sql/views/runner/query_spelling.hpp"
#include "sql/views/runner/wider_types.hpp"

namespace moldau::views {
namespace {

/// The age beyond which no record of the topic matters to the view; 0 if there is no such age.
std::int64_t find_topic_window_ms(const definition& of, const std::string& topic) {
  std::int64_t out = 0;
  for (const input_topic& input : of.inputs) {
    if (input.name != topic) continue;
    if (input.window_ms == 0) return 0;
    out = std::max(out, input.window_ms);
  }
  return out;
}

/// A transaction's marker leaves the same gap as compaction.
result<bool> has_gap(sql::read_context& context, const sql::offset_range& range) {
  sql::partition_reader reader(context, range);
  for (offset next = range.begin; next < range.end; next = next + 1) {
    MOLDAU_TRY_ASSIGN(const record_view* const record, reader.next());
    if (record == nullptr || record->offset != next) return true;
  }
  return false;
}

/// Whether the topic still has as many records as the view has read from it. A view of moldau 0.8 has no count.
result<bool> has_all_records(sql::read_context& context, const stored_view& view, const positions& begins) {
  const auto known = view.progress.record_counts.find(begins.begin()->first.topic);
  if (known == view.progress.record_counts.end()) return false;
  std::int64_t count = 0;
  for (const auto& [partition, begin] : begins) {
    const sql::offset_range range{partition, std::max(begin, position_in(view.definition.begins, partition)),
                                  position_in(view.progress.read, partition)};
    MOLDAU_TRY(sql::for_each_record(context, range, [&](const record_view&) -> result<void> {
      ++count;
      return {};
    }));
  }
  return count == known->second;
}

/// Whether the table has a row whose last update lacks a large value that the view reads, and no record with it.
result<bool> lacks_large_values(sql::read_context& context, client::admin& admin, const definition& of,
                                std::size_t index, const positions& begins) {
  const sql::topic_layout& layout = *of.inputs[index].layout;
  std::vector<std::size_t> columns = of.plan.inputs[index].columns;
  std::erase_if(columns, [&](std::size_t one) {
    using enum sql::type_kind;
    return layout.sources[one] != sql::column_source::field ||
           !std::ranges::contains(std::array{text, json, bytes, list, map, structure}, layout.columns[one].kind);
  });
  if (columns.empty()) return false;
  const std::vector<topic_partition> partitions(std::from_range, std::views::keys(begins));
  MOLDAU_TRY_ASSIGN(const positions ends,
                    list_offsets(admin, partitions, client::offset_spec::latest(), client::isolation::read_committed));
  // The scan ends before the context does.
  sql::topic_table::definition table{.context = {std::shared_ptr<void>(), &context},
                                     .layout = of.inputs[index].layout,
                                     .request = {.name = of.inputs[index].name, .view = sql::table_view::latest}};
  for (const auto& [partition, begin] : begins) table.ranges.push_back({partition, begin, ends.at(partition)});
  // The rebuild reports the faults of other records itself.
  const auto ignore_fault = [](const error& why) -> result<bool> {
    if (why.code == errc::invalid_record || why.code == errc::invalid_request) return false;
    return std::unexpected(why);
  };
  const auto scan = sql::topic_table(std::move(table)).scan(std::move(columns), {});
  if (!scan) return ignore_fault(scan.error());
  constexpr std::size_t batch_rows = 2048;
  for (const auto reader = (*scan)->add_reader();;) {
    const auto rows = reader->read(batch_rows);
    if (rows && rows->front().size() == 0) return false;
    if (rows) continue;
    if (rows.error().message.starts_with(sql::missing_large_value_text)) return true;
    if (rows.error().code != errc::invalid_record) return ignore_fault(rows.error());
  }
}

/// The offset from which the partition's records may still matter to the view. Timestamps needn't rise with offsets,
/// so the remaining records say nothing about removed ones. Only the view's own progress does.
offset find_needed_begin(const stored_view& view, const topic_partition& partition, std::int64_t now_ms) {
  const offset begin = position_in(view.definition.begins, partition);
  if (find_topic_window_ms(view.definition, partition.topic) == 0) return begin;
  const progress& last = view.progress;
  const std::int64_t period_ms = find_expiry_period_ms(view.definition);
  const std::int64_t age_ms = now_ms - last.expiring_ms;
  // An idle view doesn't commit. Its last commit was at most one period after `expiring_ms`.
  const positions& expired = age_ms > 2 * period_ms ? last.read : age_ms > period_ms ? last.expiring : last.expired;
  return std::max({begin, position_in(last.expired, partition), position_in(expired, partition)});
}

/// Whether a table of `lookup` may have had other rows for some of the view's records than it has now.
result<bool> has_lookup_changed(client::admin& admin, const definition& of, const input_topic& table) {
  MOLDAU_TRY_ASSIGN(const auto topic, describe_topic(admin, table.name));
  // A topic that is also another input isn't read ahead.
  if (!topic || std::ranges::count(of.inputs, table.name, &input_topic::name) > 1) return true;
  MOLDAU_TRY_ASSIGN(const positions ends, list_offsets(admin, list_partitions(*topic), client::offset_spec::latest(),
                                                       client::isolation::read_committed));
  return count_lag(of.ends, ends) > 0;
}

result<std::string> find_input_loss(sql::read_context& context, client::admin& admin, const stored_view& before,
                                    std::int64_t now_ms, std::size_t index) {
  const input_topic& input = before.definition.inputs[index];
  MOLDAU_TRY_ASSIGN(const auto topic, describe_topic(admin, input.name));
  if (!topic || topic->id != input.id)
    return fmt::format("'{}' was deleted{}", input.name, topic ? " and created again" : "");
  MOLDAU_TRY_ASSIGN(
      const positions begins,
      list_offsets(admin, list_partitions(*topic), client::offset_spec::earliest(), client::isolation::read_committed));
  MOLDAU_TRY_ASSIGN(const auto configs, read_topic_configs(admin, input.name));
  const bool is_table = before.definition.plan.inputs[index].mode != input_mode::records;
  // Compaction keeps all that `latest` and `lookup` need, except for PostgreSQL's large values.
  const bool may_have_gaps = tombstone_retention_ms(configs) && (!is_table || is_captured(*input.layout));
  bool has_gaps = false;
  for (const auto& [partition, begin] : begins) {
    const sql::offset_range counted{partition, find_needed_begin(before, partition, now_ms),
                                    position_in(before.progress.read, partition)};
    if (counted.size() == 0) continue;
    if (begin > counted.begin) return fmt::format("retention has removed records of '{}' that it has read", input.name);
    if (!may_have_gaps || has_gaps) continue;
    MOLDAU_TRY_ASSIGN(has_gaps, has_gap(context, counted));
  }
  if (!has_gaps) return "";
  if (is_table) {
    MOLDAU_TRY_ASSIGN(const bool is_lacking, lacks_large_values(context, admin, before.definition, index, begins));
    return is_lacking ? fmt::format("compaction has removed large values of '{}' that it has read", input.name) : "";
  }
  MOLDAU_TRY_ASSIGN(const bool is_complete, has_all_records(context, before, begins));
  return is_complete ? "" : fmt::format("compaction may have removed records of '{}' that it has read", input.name);
}

result<void> check_cycle(sql::read_context& context, client::admin& admin, const std::string& view,
                         const definition& planned) {
  std::vector<std::string> names;
  for (const input_topic& input : planned.inputs) {
    if (input.is_view) names.push_back(input.name);
  }
  for (std::size_t i = 0; i < names.size(); ++i) {
    // The user may lack the right to read its state topic. The worker checks again.
    const sql::view_status status = sql::read_view_status(context, admin, names[i]).value_or(sql::view_status());
    for (const std::string& input : status.input_views) {
      if (input == view) {
        return fail(errc::invalid_request,
                    fmt::format("the view '{0}' can't depend on '{1}', because '{1}' reads '{0}'", view, names[i]));
      }
      if (std::ranges::count(names, input) == 0) names.push_back(input);
    }
  }
  return {};
}

named_plan name_input_columns(const definition& of) {
  named_plan out{of.plan, {}};
  for (std::size_t i = 0; i < of.inputs.size(); ++i) {
    std::vector<std::string>& names = out.input_columns.emplace_back();
    for (const std::size_t index : of.plan.inputs[i].columns) names.push_back(of.inputs[i].layout->columns[index].name);
  }
  return out;
}

/// Whether both read the same topic in the same way, and the new types hold the earlier values.
bool is_same_input(const definition& before, const definition& after, std::size_t index) {
  if (before.inputs[index].id != after.inputs[index].id ||
      before.plan.inputs[index].mode != after.plan.inputs[index].mode) {
    return false;
  }
  const std::vector<sql::column>& columns = after.inputs[index].layout->columns;
  return std::ranges::all_of(before.plan.inputs[index].columns, [&](std::size_t used) {
    const sql::column& was = before.inputs[index].layout->columns[used];
    const auto now = std::ranges::find(columns, was.name, &sql::column::name);
    return now == columns.end() || sql::type_text(widen_column(was, *now)) == sql::type_text(*now);
  });
}

std::vector<std::string> list_labels(const sql::column& of) {
  return sql::read_enum_labels(sql::enum_type_of(sql::item_or_self(of)));
}

/// Whether a state of the earlier definition may hold ranks of an enum's labels that are wrong for the later one.
bool has_other_ranks(const definition& before, const definition& after) {
  const bool ranks = after.plan.operators.contains(sql::unknown_label_text);
  // A view of tables computes all of its state again from their rows.
  if (!ranks || !std::ranges::contains(after.plan.inputs, input_mode::records, &view_input::mode)) return false;
  for (std::size_t i = 0; i < before.inputs.size(); ++i) {
    const std::vector<sql::column>& columns = after.inputs[i].layout->columns;
    for (const std::size_t used : before.plan.inputs[i].columns) {
      const sql::column& was = before.inputs[i].layout->columns[used];
      const auto now = std::ranges::find(columns, was.name, &sql::column::name);
      if (now == columns.end()) continue;
      const std::vector<std::string> known = list_labels(was);
      // A label at the end moves no other.
      if (std::ranges::mismatch(known, list_labels(*now)).in1 != known.end()) return true;
    }
  }
  return false;
}

std::optional<state_transfer> match_definitions(const definition& before, const definition& after) {
  view_query settings = after.query;
  settings.text = before.query.text;
  settings.samples_all = before.query.samples_all;
  if (settings != before.query || before.plan.key == key_kind::none || after.plan.key == key_kind::none ||
      before.inputs.size() != after.inputs.size()) {
    return std::nullopt;
  }
  for (std::size_t i = 0; i < before.inputs.size(); ++i) {
    if (!is_same_input(before, after, i)) return std::nullopt;
  }
  if (has_other_ranks(before, after)) return std::nullopt;
  const named_plan earlier = name_input_columns(before);
  const named_plan later = name_input_columns(after);
  // A star may have got new fields.
  return plan_transfer(earlier, later,
                       before.query.text == after.query.text && earlier.input_columns == later.input_columns);
}

/// Whether the earlier query couldn't get all of its values back from the later one's state.
bool drops_values(const definition& before, const definition& after) {
  if (before.query.text == after.query.text) return false;
  const auto back = plan_transfer(name_input_columns(after), name_input_columns(before), false);
  return !back || back->has_unknown_values || back->has_unknown_cells;
}

bool adds_columns(const plan& before, const plan& after) {
  return std::ranges::any_of(after.columns, [&](const view_column& one) {
    return !std::ranges::contains(before.columns, one.name, &view_column::name);
  });
}

/// Refuses a change that costs some columns their history, unless the request accepts that.
result<void> check_column_loss(const stored_view& stored, const view_request& request, std::string_view effect,
                               const std::string& loss) {
  if (request.widens_types || request.discarded_columns_ms == stored.definition.created_ms ||
      request.discarded_columns_ms == stored.published().definition.created_ms) {
    return {};
  }
  return fail(errc::invalid_request,
              fmt::format("a rebuild of the view '{0}' would {1}, because {2}\n  To accept that and keep all other "
                          "history, run CREATE OR REPLACE MATERIALIZED VIEW ... WITH ('{3}' = 'true') AS ..., or set "
                          "{3}={4} in its connector's configuration\n  {5}",
                          request.name, effect, loss, discard_columns_property, stored.definition.created_ms,
                          explain_discarding(stored)));
}

/// Whether two filters differ only in the columns that they have. A new column is then null in the earlier rows.
bool has_same_rows(const definition& before, const definition& after) {
  if (!before.plan.is_stateless || !after.plan.is_stateless || before.inputs.size() != 1 || after.inputs.size() != 1 ||
      before.inputs[0].id != after.inputs[0].id || before.query.time_zone != after.query.time_zone) {
    return false;
  }
  const auto trace_result = [](const definition& of) {
    const std::vector<node> nodes = read_nodes(of.plan.operators);
    return trace_lineage(nodes, nodes.size() - 1, name_input_columns(of).input_columns);
  };
  const auto known = trace_result(before);
  const auto wanted = trace_result(after);
  if (!known || !wanted || known->rows != wanted->rows) return false;
  for (std::size_t i = 0; i < after.plan.columns.size(); ++i) {
    const auto& columns = before.plan.columns;
    const auto old = std::ranges::find(columns, after.plan.columns[i].name, &view_column::name);
    if (old != columns.end() && known->cells.at(static_cast<std::size_t>(old - columns.begin())) != wanted->cells.at(i))
      return false;
  }
  return true;
}

}  // namespace

std::optional<state_transfer> find_transfer(const stored_view& before, const definition& after) {
  if (!before.progress.is_loaded || is_ahead(after.begins, before.progress.read)) return std::nullopt;
  return match_definitions(before.definition, after);
}

result<start_kind> choose_start(client::admin& admin, const std::optional<stored_view>& stored,
                                const view_request& request) {
  if (!stored || request.revision > stored->definition.revision ||
      request.discarded_ms == stored->definition.created_ms) {
    return start_kind::build;
  }
  MOLDAU_TRY_ASSIGN(const bool is_same, is_same_query(admin, stored->definition, request.query));
  if (is_same) return start_kind::keep;
  if (!stored->previous) return start_kind::build;
  MOLDAU_TRY_ASSIGN(const bool is_previous, is_same_query(admin, stored->previous->definition, request.query));
  return is_previous ? start_kind::go_back : start_kind::build;
}

result<definition> define_replacement(sql::read_options options, client::admin& admin, const view_query& query,
                                      std::int64_t now_ms, const std::stop_token& stop, const definition& before) {
  // Another query gives a captured table's name today's meaning.
  const bool changes_meaning = query.text != before.query.text && reads_events_by_name(before);
  return define_view(std::move(options), admin, query, now_ms, stop, changes_meaning ? nullptr : &before);
}

result<void> keep_stored_spelling(client::admin& admin, const std::optional<stored_view>& stored, view_query& query) {
  if (!stored) return {};
  view_query compared = query;
  compared.samples_all = stored->definition.query.samples_all;
  MOLDAU_TRY_ASSIGN(const bool is_same, is_same_query(admin, stored->definition, compared));
  if (is_same) query.text = stored->definition.query.text;
  return {};
}

result<std::string> find_loss(sql::read_context& context, client::admin& admin, const stored_view& before,
                              std::int64_t now_ms, const std::set<std::string>& ignored) {
  const plan& old_plan = before.definition.plan;
  // A first load has published no row with a key.
  if (old_plan.key != key_kind::none && !before.progress.is_loaded) return "";
  for (std::size_t i = 0; i < old_plan.inputs.size(); ++i) {
    if (ignored.contains(before.definition.inputs[i].name)) continue;
    if (old_plan.inputs[i].mode == input_mode::lookup) {
      MOLDAU_TRY_ASSIGN(const bool has_changed,
                        has_lookup_changed(admin, before.definition, before.definition.inputs[i]));
      if (has_changed) return "it would join its old records with today's rows of lookup()";
    }
    MOLDAU_TRY_ASSIGN(std::string loss, find_input_loss(context, admin, before, now_ms, i));
    if (!loss.empty()) return loss;
  }
  return "";
}

bool accepts_loss(const stored_view& stored, const view_request& request) {
  return request.discarded_ms == stored.definition.created_ms ||
         request.discarded_ms == stored.published().definition.created_ms;
}

std::string explain_discarding(const stored_view& of) {
  return fmt::format(
      "To build it from the records that exist now, run CREATE OR REPLACE MATERIALIZED VIEW ... WITH ('{0}' = 'true') "
      "AS ..., or set {0}={1} in its connector's configuration",
      discard_property, of.definition.created_ms);
}

result<checked_build> check_build(sql::read_context& context, client::admin& admin,
                                  const std::optional<stored_view>& stored, const view_request& request,
                                  const definition& planned) {
  MOLDAU_TRY_ASSIGN(const bool has_records, check_result_topic(admin, request.name, stored));
  MOLDAU_TRY(check_cycle(context, admin, request.name, planned));
  if (!stored) return checked_build{has_records};
  const stored_view& before = stored->published();
  if (has_records) MOLDAU_TRY(check_replacement(request.name, before.definition, planned));
  const bool has_key = before.definition.plan.key != key_kind::none;
  const bool has_new_input = !request.replaced_inputs.empty();
  const bool is_resumable = !has_key && has_records && !has_new_input && can_resume(before.definition, planned);
  const bool has_new_columns = adds_columns(before.definition.plan, planned.plan);
  if (is_resumable && (!has_new_columns || request.widens_types))
    return checked_build{.has_records = true, .resumes = true};
  if (accepts_loss(*stored, request) || (!has_key && !has_records)) return checked_build{has_records};
  MOLDAU_TRY_ASSIGN(const std::string loss,
                    find_loss(context, admin, before, planned.created_ms, request.replaced_inputs));
  if (loss.empty()) return checked_build{has_records};
  // A reader's sum would take such a null for no value.
  constexpr std::string_view leaves_nulls =
      "leave an added column null in all rows that exist already, even where the input has its value";
  if (is_resumable || (!has_key && !has_new_input && has_same_rows(before.definition, planned))) {
    if (has_new_columns) MOLDAU_TRY(check_column_loss(*stored, request, leaves_nulls, loss));
    return checked_build{.has_records = true, .resumes = true};
  }
  // Otherwise the same query is built again only to be rid of its state.
  const bool wants_state =
      request.widens_types || !has_records || planned.query.text != before.definition.query.text || has_new_columns;
  if (auto transfer = wants_state && !has_new_input ? find_transfer(before, planned) : std::nullopt) {
    if (drops_values(before.definition, planned))
      MOLDAU_TRY(check_column_loss(*stored, request, "lose the history of the values that the new query lacks", loss));
    if (transfer->has_unknown_values || transfer->has_unknown_cells)
      MOLDAU_TRY(check_column_loss(*stored, request, leaves_nulls, loss));
    return checked_build{has_records, std::move(transfer)};
  }
  const bool may_add_aggregate = has_key && has_new_columns;
  return fail(
      errc::invalid_request,
      fmt::format("a rebuild of the view '{}' would lose its history, because {}\n  {}It keeps its state with its "
                  "earlier query, and a new view can have another name. {}",
                  request.name, loss,
                  may_add_aggregate ? "An added value may be null for the earlier rows, but not as part of a coalesce, "
                                      "a condition or an order.\n  "
                                    : "",
                  explain_discarding(*stored)));
}

result<void> check_dead_letter_topic(client::admin& admin, const std::string& topic) {
  if (topic.empty()) return {};
  // Most logins may not see another view's state topic.
  const auto state = describe_topic(admin, sql::view_state_topic(topic));
  if (!state || !*state) return {};
  return fail(errc::invalid_request, fmt::format("'{}' is a view's topic, so it can't take dead letters", topic));
}

}  // namespace moldau::views
