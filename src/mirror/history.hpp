#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "wire/record_batch.hpp"

namespace moldau::mirror {

/// The parts of a batch that its copy shares with it.
struct fingerprint {
  offset base{0};
  offset end{0};
  /// At the source; `no_leader_epoch` if unknown.
  leader_epoch epoch = no_leader_epoch;
  std::int64_t max_timestamp_ms = -1;
  /// Of the records as they are stored.
  std::uint32_t crc = 0;
  bool has_records = false;
  bool is_marker = false;
  /// Compaction hasn't rewritten it.
  bool is_whole = false;

  [[nodiscard]] static fingerprint of_source(const wire::batch_view& batch);
  [[nodiscard]] static fingerprint of_copy(const wire::batch_view& batch);
  friend bool operator==(const fingerprint&, const fingerprint&) = default;
};

/// The range of a log, and its last batch if it has any.
struct log_tail {
  offset start{0};
  offset end{0};
  std::optional<fingerprint> last = {};

  [[nodiscard]] bool is_empty() const { return start >= end; }
};

enum class history : std::uint8_t {
  same,
  different,
  /// Compaction has removed the evidence, so the leader epochs and the records must decide.
  unknown,
};

/// Compares a copy's last batch with the first batch that the source returns for that batch's last offset.
[[nodiscard]] history compare_batches(const fingerprint& copy, const fingerprint& source);

/// The message for a source with another history.
[[nodiscard]] std::string describe_changed_history(std::string_view evidence);

/// A batch without records that stands for a marker or an aborted batch, so that the copy ends where the source does.
[[nodiscard]] shared_bytes make_placeholder(const wire::batch_view& dropped);

}  // namespace moldau::mirror
