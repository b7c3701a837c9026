#pragma once

#include <cstdint>
#include <functional>
#include <stop_token>
#include <string>
#include <vector>

#include "sql/views/dataflow.hpp"
#include "sql/views/runner/cut.hpp"
#include "sql/views/runner/definition.hpp"

namespace moldau::views {

struct bad_record {
  topic_partition partition;
  const record_view& record;
  /// The cause, and the record's place.
  std::string message;
  /// The record can be decoded, but a value doesn't fit its column's type.
  bool is_misfit = false;
  /// The misfit only needs wider types, so the record must not be skipped.
  bool is_valid = false;
};

/// Takes a view's output. Nothing that it was given may be visible before the next `commit`.
class destination {
 public:
  virtual ~destination() = default;
  [[nodiscard]] virtual result<void> write(std::vector<result_change> changes) = 0;
  /// As `write`, but these and all later changes must wait for a commit that isn't partial. Only the destination of a
  /// view with a name and a key gets this call, and partial commits after its load.
  [[nodiscard]] virtual result<void> hold(std::vector<result_change> changes) { return write(std::move(changes)); }
  /// An error stops the view before this record.
  [[nodiscard]] virtual result<void> check_skipping(const bad_record& bad) const = 0;
  [[nodiscard]] virtual result<void> skip(const bad_record& bad) = 0;
  /// The dataflow's state is that of `reached`. Changes with keys must be held back until it `is_loaded`.
  [[nodiscard]] virtual result<void> commit(const progress& reached) = 0;
  /// The last commit has the query's result at this cut. An idle view gets a newer cut at least every second.
  virtual void announce(const cut&) {}
  /// The view has waited long for this cause, which is a sentence. It is empty once the wait has ended.
  virtual void note_wait(const std::string&) {}
  /// Whether uncommitted data takes so much memory that the commit can't wait.
  [[nodiscard]] virtual bool is_full() const { return false; }
  /// Called at least every second while the loop works or is idle.
  [[nodiscard]] virtual result<void> observe(const progress& reached, std::uint64_t records_read) = 0;
};

struct loop_options {
  client::consumer_options consumer = {};
  std::function<std::int64_t()> steady_ms = {};
  std::function<std::int64_t()> wall_ms = {};
  std::stop_token stop = {};
  warning_handler warn = [](std::string_view) {};
  /// An inference from all records before these offsets has found no wider types, so a misfit among them isn't valid.
  positions inferred_ends = {};
  /// As that of `sql::read_options`: such a record stops the loop, and can't be skipped.
  bool (*holds_secrets)(const record_view&) = nullptr;
  /// The view's name. A query that is only followed has none.
  std::string name = {};
};

/// Feeds the dataflow from `start` on, and commits every 100 ms, or after its input views have. Returns after a stop
/// request, or with an error; the dataflow's state may then be ahead of the last commit.
[[nodiscard]] result<void> run_view_loop(const definition& view, progress start, dataflow& operators,
                                         destination& output, client::admin& admin, const loop_options& options);

}  // namespace moldau::views
