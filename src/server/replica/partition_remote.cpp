// A replica's view of the partition's remote log. The remote log wins wherever the two disagree.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "server/metadata/remote_log.hpp"
#include "server/replica/partition.hpp"

namespace moldau::replica {

void partition::set_remote(std::shared_ptr<const metadata::remote_log> now) {
  if (now == nullptr || now == remote_) return;
  const bool has_new_start = remote_ == nullptr || now->start != remote_->start;
  remote_ = std::move(now);
  if (log_.uploaded_end() > remote_->end()) log_.set_uploaded_end(remote_->end());
  if (has_new_start) wake_fetches();
  notify_remote_readers();
}

bool partition::has_remote_segments() const {
  return remote_ != nullptr && !remote_->segments.empty();
}

offset partition::start_with_remote(offset local) const {
  return has_remote_segments() ? remote_->start : std::max(remote_->start, local);
}

offset partition::stable_offset_with_remote() const {
  // The oldest undecided transaction may begin below the local log.
  const auto unstable = log_.producers().first_unstable_offset();
  if (!unstable || *unstable >= high_watermark()) return high_watermark();
  return std::min(std::max(*unstable, log_start()), high_watermark());
}

bool partition::is_remote(offset at) const {
  return remote_ != nullptr && at < log_.log_start() && at >= remote_->start && at < remote_->end();
}

bool partition::continues_remote_log() const {
  if (remote_ == nullptr) return true;
  const offset end = remote_->end();
  if (log_.log_end() < end) return false;
  if (log_.log_start() >= end || remote_->epochs.empty()) return true;
  return log_.epochs().epoch_for(end - 1) == remote_->epochs.back().epoch;
}

storage::epoch_cache partition::all_epochs() const {
  storage::epoch_cache out;
  for (const metadata::remote_epoch& one : remote_->epochs) out.assign(one.epoch, one.start);
  for (const storage::epoch_entry& one : log_.epochs().entries()) out.assign(one.epoch, one.start_offset);
  return out;
}

storage::epoch_end partition::end_offset_for_epoch(leader_epoch epoch) const {
  const auto& local = log_.epochs().entries();
  if (!has_remote_segments() || (!local.empty() && epoch >= local.front().epoch)) {
    return log_.end_offset_for_epoch(epoch);
  }
  return all_epochs().end_offset_for(epoch, log_.log_end());
}

leader_epoch partition::epoch_at(offset at) const {
  return has_remote_segments() && at < log_.log_start() ? all_epochs().epoch_for(at) : log_.epochs().epoch_for(at);
}

bool partition::should_skip_remote_records(const follower_fetch& what) const {
  if (!has_remote_segments() || what.position >= remote_->end()) return false;
  const bool is_new = what.log_start == what.position && !state().is_in_sync(what.follower);
  return is_new || what.position < std::max(log_.log_start(), remote_->start);
}

result<void> partition::request_restart(const follower_position& asked) {
  if (!is_current(asked)) return {};
  if (!has_remote_segments() || remote_->end() <= log_.log_end()) {
    return fail(errc::offset_moved_to_tiered_storage, "this broker's metadata doesn't list the remote records yet");
  }
  restart_in_ = epoch();
  return {};
}

rt::task<result<void>> partition::restart_after_remote(offset end, std::vector<std::byte> producers) {
  const use held(*this);
  const auto alone = co_await changing_.lock();
  if (closed_ || !awaits_restart()) co_return result<void>{};
  const leader_epoch began_in = epoch();
  const bool will_lead = state().leader == around_.self;
  // A leader needs the very end. It can have moved only if the leadership has changed meanwhile.
  if (will_lead && end != remote_->end()) co_return result<void>{};
  if (will_lead ? !continues_remote_log() : end > log_.log_end()) {
    MOLDAU_CO_TRY(co_await shorten(log_.truncate_fully_and_start_at(end, std::move(producers)),
                                   "the records up to there are in the object store"));
  }
  if (closed_ || epoch() != began_in) co_return result<void>{};
  restart_in_ = no_leader_epoch;
  if (!will_lead) co_return result<void>{};
  begin_leading(log_.log_end());
  log_.begin_epoch(epoch());
  find_high_watermark();
  wake_all();
  co_return result<void>{};
}

void partition::notify_remote_readers() {
  ++remote_news_;
  const use held(*this);
  readers_.call_all();
}

}  // namespace moldau::replica
