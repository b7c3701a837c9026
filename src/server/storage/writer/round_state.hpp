#pragma once

#include <cstdint>
#include <utility>

#include "core/base/assert.hpp"

namespace moldau::storage {

/// One log's place in the rounds of its `sync_group`. Every transition asserts the state that it starts from.
///
/// A log's bytes become durable either by a write round and a sync, or by a journal round. Write rounds may overlap
/// with each other and with one sync; a journal round overlaps with neither. A release may overlap with anything.
class round_state {
 public:
  /// The kind of round that the log's queued bytes wait for.
  enum class queue : std::uint8_t { none, write, journal };

  [[nodiscard]] queue queued_for() const { return queue_; }
  [[nodiscard]] bool is_journaling() const { return commit_ == commit::journaling; }
  /// Whether every byte that a round has taken is durable.
  [[nodiscard]] bool is_committed() const { return write_rounds_ == 0 && !is_sync_due_ && commit_ == commit::none; }
  /// Whether a worker may be using the log.
  [[nodiscard]] bool is_running() const { return write_rounds_ > 0 || commit_ != commit::none || is_releasing_; }
  /// Whether a round that hasn't begun will take the log.
  [[nodiscard]] bool is_waiting() const { return queue_ != queue::none || is_sync_due_; }

  /// Returns the queue that the log was in.
  queue move_to(queue next) { return std::exchange(queue_, next); }

  void begin_write_round() {
    MOLDAU_ASSERT(queue_ == queue::none && commit_ != commit::journaling);
    ++write_rounds_;
  }
  void end_write_round() {
    MOLDAU_ASSERT(write_rounds_ > 0);
    --write_rounds_;
  }

  /// Returns false if a sync was due already.
  bool request_sync() { return !std::exchange(is_sync_due_, true); }
  void begin_sync() {
    change_commit(commit::none, commit::syncing);
    is_sync_due_ = false;
  }
  void end_sync() { change_commit(commit::syncing, commit::none); }

  void begin_journal_round() {
    // Journal rule 3: a log's earlier bytes are durable before an entry follows them.
    MOLDAU_ASSERT(queue_ == queue::none && is_committed());
    commit_ = commit::journaling;
  }
  /// The next release has to sync the log's segment.
  void note_journal_entries() { has_unreleased_entries_ = true; }
  void end_journal_round() { change_commit(commit::journaling, commit::none); }

  /// Whether the log has entries that no release has taken yet.
  bool take_unreleased_entries() { return std::exchange(has_unreleased_entries_, false); }
  void begin_release() {
    MOLDAU_ASSERT(!is_releasing_);
    is_releasing_ = true;
  }
  void end_release() {
    MOLDAU_ASSERT(is_releasing_);
    is_releasing_ = false;
  }

 private:
  /// How written bytes are being made durable.
  enum class commit : std::uint8_t { none, syncing, journaling };

  void change_commit(commit from, commit to) {
    MOLDAU_ASSERT(commit_ == from);
    commit_ = to;
  }

  queue queue_ = queue::none;
  commit commit_ = commit::none;
  /// A round has written bytes without syncing them.
  bool is_sync_due_ = false;
  bool has_unreleased_entries_ = false;
  bool is_releasing_ = false;
  unsigned write_rounds_ = 0;
};

}  // namespace moldau::storage
