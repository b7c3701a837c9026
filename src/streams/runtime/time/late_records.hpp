#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/rt/world.hpp"
#include "streams/operators/operator_time.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {

/// "step NAME", or "store NAME" for a store and for a step that has no name but its store's.
[[nodiscard]] std::string name_in_reports(const topology_parts& parts, std::string_view name);

/// The record that has last moved a task's time.
struct newest_record {
  /// Empty if there is none.
  std::string topic = {};
  std::int32_t partition = 0;
  std::int64_t offset = 0;
  /// Only its first bytes.
  std::string key = {};
  std::int64_t time_ms = -1;
  /// Of the wall clock, when it was processed.
  std::int64_t ahead_ms = 0;

  /// Clocks that are set by the network differ by less.
  [[nodiscard]] bool is_from_future() const { return ahead_ms >= 2'000; }
};

/// Counts a thread's records that came too late for the right result, and reports them for as long as they come.
class late_records {
 public:
  /// `lateness_ms` is 0 if it isn't known.
  void count(std::string_view node, late_kind kind, std::int64_t lateness_ms);
  /// `cause` is the newest record of the step's task.
  void count_dropped(std::string_view node, const newest_record& cause);
  /// One for each step with new records, at most once a minute. With `is_last`, it leaves none out.
  [[nodiscard]] std::vector<std::string> take_warnings(rt::time_point now, bool has_watermarks, bool is_last);

 private:
  struct counts {
    std::uint64_t total = 0;
    /// Since the last warning.
    std::uint64_t recent = 0;
    std::int64_t lateness_max_ms = 0;
    rt::time_point next_warning = {};
    newest_record cause = {};
  };

  std::map<std::string, std::map<late_kind, counts>, std::less<>> steps_;
};

}  // namespace moldau::streams
