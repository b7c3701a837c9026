// The rounds of a `sync_group` that sync the whole file system. Under heavy load they replace the journal's second
// write, and one flush of the disk for each log.
#include <algorithm>
#include <chrono>
#include <utility>

#include "storage/shared_sync.hpp"
#include "storage/sync_group.hpp"

namespace moldau::storage {
namespace {

/// Fewer logs sync their own files, which doesn't concern other programs.
constexpr std::size_t bulk_round_logs_min = 3;
/// A log with less than this share of `bulk_round_bytes_` stays with the journal. Its own disk write would cost more.
constexpr std::uint64_t bulk_round_log_share = 128;
constexpr auto bulk_round_retry_time = std::chrono::seconds(5);

}  // namespace

void sync_group::use_bulk_rounds(shared_sync& calls, std::uint64_t bytes_min) {
  shared_sync_ = &calls;
  bulk_round_bytes_ = bytes_min;
}

bool sync_group::can_sync_in_bulk() const {
  return shared_sync_ != nullptr && shared_sync_->is_enabled() && world_.now() >= bulk_retry_at_;
}

bool sync_group::suits_bulk_round(const member& log) const {
  return log.queued_bytes_ >= bulk_round_bytes_ / bulk_round_log_share;
}

void sync_group::bypass_journal_if_behind() {
  if (is_journal_bypassed_ || to_journal_.size() < bulk_round_logs_min) return;
  std::uint64_t bytes = 0;
  for (const member* log : to_journal_) {
    if (log->rounds_.is_committed() && suits_bulk_round(*log)) bytes += log->queued_bytes_;
  }
  is_journal_bypassed_ = bytes >= bulk_round_bytes_ && can_sync_in_bulk();
}

bool sync_group::choose_bulk_sync(std::size_t log_count) {
  const std::uint64_t bytes = std::exchange(unsynced_bytes_, 0);
  const bool is_bulk =
      log_count >= bulk_round_logs_min && (is_journal_bypassed_ || bytes >= bulk_round_bytes_) && can_sync_in_bulk();
  // Half of the limit, so that a load near it doesn't switch with every round.
  if (!is_bulk || bytes < bulk_round_bytes_ / 2) is_journal_bypassed_ = false;
  return is_bulk;
}

rt::task<bool> sync_group::sync_in_bulk(const std::vector<member*>& logs) {
  const auto synced = co_await world_.offload([&]() -> result<bool> {
    const bulk_sync* const covering = shared_sync_->sync(world_.log());
    if (covering == nullptr) return false;
    for (member* log : logs) MOLDAU_TRY(log->sync(covering));
    return true;
  });
  if (!synced) {
    fail(synced.error());
  } else if (*synced) {
    ++stats_.bulk_rounds;
    if (journal_metrics_ != nullptr) journal_metrics_->bulk_rounds->add();
  } else {
    is_journal_bypassed_ = false;
    bulk_retry_at_ = world_.now() + bulk_round_retry_time;
  }
  co_return synced.value_or(false);
}

}  // namespace moldau::storage
