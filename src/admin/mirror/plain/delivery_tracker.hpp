#pragma once

#include <cstdint>
#include <deque>
#include <mutex>
#include <unordered_map>

#include "admin/copy/log/last_batch.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/record.hpp"

namespace moldau::mirror {

using copy::source_evidence;

/// The position of a plain copy: the source's records below `source_next` are in the copy below `target_end`.
struct resume_point {
  offset source_next;
  offset target_end;
  topic_id source_id;
  /// Zero for points of release 0.5, and for brokers without topic ids.
  topic_id target_id = {};
  /// Empty for points of release 0.5.
  source_evidence last_read = {};
  /// A side has lost records below this point. These stay set until `--restart`, because later writes hide the loss.
  bool has_lost_source = false;
  bool has_lost_copy = false;
  /// The source's records from `source_next` on were written after this time. -1 for points of releases up to 0.6.
  std::int64_t caught_up_ms = -1;
};

/// The records that a killed mirror wrote behind its resume point. They are skipped when the source returns them again.
///
/// A missing record is copied again with all later ones. Otherwise it would follow newer records.
class copied_tail {
 public:
  /// A compacted copy may have lost records, so there the rule applies to each key separately.
  explicit copied_tail(bool is_compacted = false) : is_compacted_(is_compacted) {}

  void add(const record_view& record);
  /// Removes one equal record, and returns whether there was one.
  [[nodiscard]] bool take(const record_view& record);
  [[nodiscard]] bool empty() const { return left_ == 0; }
  void clear();

 private:
  [[nodiscard]] bool take_in_order(const record_view& record);

  bool is_compacted_;
  std::unordered_map<std::uint64_t, std::uint32_t> counts_;
  /// For a compacted copy: each key's records, in order.
  std::unordered_map<std::uint64_t, std::deque<std::uint64_t>> by_key_;
  std::uint64_t left_ = 0;
};

/// Moves one partition's resume point as its records are acknowledged. The producer's thread calls `delivered` and
/// `failed`, and the mirror's core calls the rest.
class delivery_tracker {
 public:
  struct amount {
    std::uint64_t records = 0;
    std::uint64_t bytes = 0;
  };

  explicit delivery_tracker(resume_point begin) : position_(begin.source_next), reached_(begin) {}

  /// The next offset to read.
  [[nodiscard]] offset position() const { return position_; }
  /// The copy's records from the resume point up to `target_end`. They came from the source's offsets below `until`.
  void set_tail(copied_tail tail, offset target_end, offset until);
  /// Whether the copy has the record already.
  [[nodiscard]] bool is_copied(const record_view& record) { return !tail_.empty() && tail_.take(record); }

  void sent(std::size_t bytes);
  void skipped() { ++skipped_; }
  /// All records below `next` were sent or skipped, or are gone from the source.
  void finished_batch(offset next, const source_evidence& last_read = {});
  /// A record was written at this offset of the copy, or at an unknown one if it is -1.
  /// Returns false, and counts it as failed, if that is below the resume point: the copy has then lost records.
  bool delivered(offset at);
  /// A record wasn't written. The resume point stays before it.
  void failed();

  [[nodiscard]] resume_point reached();
  /// The records that were sent. After a failure, only those below the resume point.
  [[nodiscard]] amount copied();
  [[nodiscard]] std::uint64_t already_there() const { return skipped_; }

 private:
  struct mark {
    amount sent;
    offset next;
    source_evidence last_read;
  };
  void settle();

  offset position_;
  copied_tail tail_;
  offset tail_end_{0};
  offset tail_until_{0};
  amount sent_;
  std::uint64_t skipped_ = 0;

  std::mutex mutex_;
  std::uint64_t delivered_ = 0;
  bool has_failed_ = false;
  offset last_target_end_{0};
  std::deque<mark> marks_;
  amount settled_;
  resume_point reached_;
};

}  // namespace moldau::mirror
