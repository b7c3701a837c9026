#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "sql/query/read_options.hpp"
#include "sql/query/topic_layout.hpp"
#include "sql/views/plan.hpp"
#include "sql/views/runner/offsets.hpp"

namespace moldau::views {

/// The settings that decide a view's rows. A change of any of them rebuilds the view.
struct view_query {
  std::string text;
  std::string time_zone = "UTC";
  std::string key_type = "auto";
  std::string value_type = "auto";
  bool samples_all = false;

  friend bool operator==(const view_query&, const view_query&) = default;
};

struct input_topic {
  std::string name;
  topic_id id = {};
  std::shared_ptr<const sql::topic_layout> layout = {};
  bool is_view = false;
  /// See `find_input_windows_ms`.
  std::int64_t window_ms = 0;
  /// If the view has moved on to a restored copy: the original's id, and the offsets up to which the two are equal.
  topic_id original_id = {};
  positions original_ends = {};
};

/// Everything that is fixed when a view is created.
struct definition {
  view_query query;
  /// A higher one rebuilds the view with the same query.
  std::int64_t revision = 0;
  views::plan plan = {};
  /// One for each of the plan's inputs.
  std::vector<input_topic> inputs = {};
  /// The inputs' offsets. The ends were listed after `created_ms`.
  positions begins = {};
  positions ends = {};
  std::int64_t created_ms = 0;
};

/// The part of a view's state that each commit writes.
struct progress {
  /// It counts the view's definitions, and begins the keys of their state.
  std::uint32_t generation = 1;
  /// The highest generation so far, which may be that of an abandoned rebuild.
  std::uint32_t last_generation = 1;
  topic_id result_topic = {};
  /// The first offset of the result's topic when the view was built, and the end that its own records give it.
  offset result_begin{0};
  offset result_end{0};
  /// The result's topic has been searched for other producers' records up to here.
  offset result_checked{0};
  /// For a view without a key: the end of the last such record.
  offset foreign_end{0};
  /// For a view without a key: the records before this offset are those of an earlier query, and are deleted.
  offset rows_begin{0};
  /// The next offset of each partition.
  positions read = {};
  /// For each topic: the number of its records that the view has read. A topic is missing if that is unknown.
  std::map<std::string, std::int64_t> record_counts = {};
  /// The value of `now()`.
  std::int64_t clock_us = 0;
  /// The view has read all records that its own inputs had at this time.
  std::int64_t caught_up_ms = 0;
  /// Whether it has reached the definition's ends.
  bool is_loaded = false;
  /// Whether the positions lie between two cuts of the inputs. The result's topic is then still at the earlier one.
  bool is_partial = false;
  /// Whether it has yet to take over the previous definition's state, which is that of `read`.
  bool needs_import = false;
  std::uint64_t skipped_records = 0;
  std::uint64_t state_bytes = 0;
  /// The run of a task that has started the view last.
  std::string owner = {};
  /// For inputs with a window: the records before `expired` have left it. Those before `expiring` existed at
  /// `expiring_ms`, so they leave it one window later.
  positions expired = {};
  positions expiring = {};
  std::int64_t expiring_ms = 0;
  /// The retention that a view without a key has given its topic; 0 if it has given none.
  std::int64_t retention_ms = 0;
  /// The last time at which the view has had its state compacted.
  std::int64_t compacted_ms = 0;
  /// The time of the result's last tombstone, until a later record has closed that segment. Otherwise 0.
  std::int64_t deleted_ms = 0;
};

/// Infers the inputs' columns, and plans the query. The types and the sampling of `options` are those of `query`.
/// `earlier` is a definition of the same query: a name that it reads as all of its records keeps that meaning. With
/// `keeps_columns`, the inputs also keep their columns, and their types only get wider.
///
/// Errors: those of `plan_view`; `unknown_topic_or_partition` also if an input has no columns because it is empty, and
/// `invalid_request` if the query names a column that a captured table has lost.
[[nodiscard]] result<definition> define_view(sql::read_options options, client::admin& admin, const view_query& query,
                                             std::int64_t now_ms, const std::stop_token& stop,
                                             const definition* earlier = nullptr, bool keeps_columns = false);
[[nodiscard]] progress initial_progress(const definition& of);

/// Whether the view reads the events of a captured table by its plain name, which in a new view gives its rows.
[[nodiscard]] bool reads_events_by_name(const definition& of);

/// The records' fields that the query reads from the input with this index.
[[nodiscard]] std::vector<std::string> list_used_fields(const definition& of, std::size_t input);

/// The message and the remedy for a column that a captured table no longer has.
[[nodiscard]] std::string explain_lost_column(std::string_view topic, std::string_view column);
/// Whether the text has the name as a whole word, in any case.
[[nodiscard]] bool mentions_name(std::string_view text, std::string_view name);

/// Whether the new definition of a view without a key can go on where the old one has stopped, and keep its rows.
[[nodiscard]] bool can_resume(const definition& before, const definition& after);
/// Whether the new rows can replace the old ones in the same topic. Errors: `invalid_request`, with the remedy.
[[nodiscard]] result<void> check_replacement(const std::string& view, const definition& before,
                                             const definition& after);

}  // namespace moldau::views
