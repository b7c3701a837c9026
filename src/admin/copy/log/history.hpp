#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "admin/copy/log/last_batch.hpp"
#include "admin/copy/log/log_reader.hpp"

namespace moldau::copy {

/// The meaning of a record that only one of two logs has.
enum class gaps : std::uint8_t {
  /// Neither log is compacted, so it is a difference.
  forbidden,
  ignored,
  /// Each value that the source has lost must have a successor there. Only the keys of those are held in memory.
  in_source,
  /// Each key must end with the same value, unless the source has a later one. All keys are held in memory, as hashes.
  in_both,
};

struct history_query {
  /// It is raised to the later of the logs' starts.
  offset from{0};
  /// Both logs have reached it.
  offset end{0};
  gaps allowed = gaps::forbidden;
  /// For `common_records`: it reads on behind a difference, as far as both logs are committed.
  bool is_count = false;
  /// Set it if the copy grows during the check. It waits until the copy has reached an offset.
  std::function<rt::task<result<void>>(offset)> await_copy = {};
};

struct history_report {
  history verdict = history::same;
  /// The record that shows a divergence.
  offset at = no_offset;
  std::int64_t common_records = 0;
  /// The first offset behind the common records that has a record in only one log, or that wasn't compared.
  std::optional<offset> unconfirmed_from = {};
};

/// Decides whether `source` is still the log that `copy` was made from. It reads the range from both in step.
/// Errors: `offset_not_available` if a log's committed records don't reach the end; those of the readers.
[[nodiscard]] rt::task<result<history_report>> check_history(log_reader& source, log_reader& copy, history_query query);

}  // namespace moldau::copy
