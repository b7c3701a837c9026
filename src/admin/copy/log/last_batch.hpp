#pragma once

#include <cstdint>
#include <optional>

#include "admin/copy/log/batches.hpp"
#include "core/wire/record_batch.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"

/// The quick stage of the check of a log's history. It compares the end of a copy with the source, without I/O. Each
/// kind of copy has its own stored form of that end. history.hpp has the stage that reads the records.
namespace moldau::copy {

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

/// Shows whether the source still has the records that were read, or others at their offsets.
struct source_evidence {
  /// At least that of the last batch.
  leader_epoch epoch = no_leader_epoch;
  /// Of the last record.
  offset at = no_offset;
  std::int64_t timestamp_ms = -1;
};

/// The verdict of both stages.
enum class history : std::uint8_t {
  same,
  /// Nothing differs, but compaction or retention has removed the evidence.
  unknown,
  /// The logs have different records at one offset.
  different,
  /// The copy lacks the newest value of a key.
  missed_value,
  /// The copy has a key that the source has deleted, and the tombstone is gone.
  missed_deletion,
};

[[nodiscard]] constexpr bool has_diverged(history verdict) {
  return verdict != history::same && verdict != history::unknown;
}

/// In these three, `source` is the first batch that the source returns for the copy's last offset. This one is for
/// mirrors that keep offsets.
[[nodiscard]] history compare_batches(const fingerprint& copy, const fingerprint& source);
/// For backups. `epoch` is that of the marked batch.
[[nodiscard]] history compare_batches(const batch_mark& copy, leader_epoch epoch, const wire::batch_view& source);
/// For plain mirrors. Errors: `corrupt_message`.
[[nodiscard]] result<history> compare_batches(const source_evidence& copy, const wire::batch_view& source);

/// Compares a copy's last batch with that of a log whose leader epochs are unknown.
[[nodiscard]] history compare_tails(const log_tail& copy, const log_tail& original);

}  // namespace moldau::copy
