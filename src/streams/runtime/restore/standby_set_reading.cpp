#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "streams/runtime/commit/task_commit.hpp"
#include "streams/runtime/restore/standby_set.hpp"

/// From the changelogs to the standbys' stores.
namespace moldau::streams {
namespace {

/// No records are applied during a refresh, so one unreachable broker must not hold it up for long.
constexpr std::chrono::seconds standby_refresh_timeout{2};

bool is_batch_of(const client::record_batch& batch, const topic_partition& partition) {
  return batch.partition() == partition.partition && batch.topic() == partition.topic;
}

}  // namespace

std::vector<topic_partition> standby_set::open_changelogs() const {
  std::set<topic_partition> out;
  for (const auto& [id, entry] : standbys_) {
    if (entry.task) add_changelogs(with_.plan, id, out);
  }
  return {out.begin(), out.end()};
}

rt::task<result<void>> standby_set::assign_consumer() {
  const std::uint64_t version = version_;
  std::map<topic_partition, offset> positions;
  for (auto& [id, entry] : standbys_) {
    if (!entry.task) continue;
    for (const auto& [name, store] : entry.task->logged_stores()) {
      const offset position(store.checkpoint.position);
      offset& lowest = positions.try_emplace(store.changelog, position).first->second;
      lowest = std::min(lowest, position);
      entry.stores.at(name).is_paused = false;
    }
  }
  if (std::exchange(is_assigned_, false)) MOLDAU_CO_TRY(co_await consumer_->unsubscribe());
  if (!positions.empty()) {
    MOLDAU_CO_TRY(co_await consumer_->assign(std::move(positions)).stopped_by(stopping_.get_token()));
    is_assigned_ = true;
  }
  assigned_version_ = version;
  co_return result<void>();
}

void standby_set::apply_commits(standby& entry, const committed_map& committed) const {
  for (const topic_partition& partition : entry.assigned.inputs) {
    const auto commit = committed.find(partition);
    if (commit == committed.end()) continue;
    const task_commit read = read_commit(with_.plan.parts(), partition.topic, commit->second.metadata);
    entry.task->follow_commit(partition.topic, read);
    for (auto& [name, store] : entry.task->logged_stores()) {
      if (!store.is_input || store.changelog != partition) continue;
      store.restore_end = std::max(store.restore_end, commit->second.offset.value());
      // The timestamp extractor sees the partition's time, as in a restore.
      entry.task->core().set_partition_time(with_.plan.inputs.at(partition.topic).topic, read.restore_time_ms);
    }
  }
}

rt::task<result<void>> standby_set::refresh() {
  const std::stop_token stop = stopping_.get_token();
  const std::int64_t asked_ms = with_.home.wall_ms();
  const std::vector<topic_partition> changelogs = open_changelogs();
  std::vector<topic_partition> inputs;
  for (const auto& [id, entry] : standbys_) {
    if (entry.task) inputs.insert(inputs.end(), entry.assigned.inputs.begin(), entry.assigned.inputs.end());
  }
  auto commits_call = admin_.group_offsets(with_.options.application_id, std::move(inputs))
                          .within(standby_refresh_timeout)
                          .stopped_by(stop);
  const auto ends = co_await consumer_->end_offsets(changelogs).within(standby_refresh_timeout).stopped_by(stop);
  const auto committed = co_await std::move(commits_call);
  if (!ends || !committed) {
    const error why = ends ? committed.error() : ends.error();
    if (!why.retriable()) co_return std::unexpected(why);
    warn_of_delay(why);
    // Let the records have their turn, though the requests have used up the interval.
    refresh_at_ = with_.home.now() + standby_refresh_timeout;
    co_return result<void>();
  }
  // Transaction markers and compacted offsets move the consumer without a record.
  std::map<topic_partition, offset> positions;
  for (const topic_partition& each : changelogs) {
    const auto position = co_await consumer_->position(each).within(standby_refresh_timeout).stopped_by(stop);
    if (position) positions[each] = *position;
  }
  std::vector<topic_partition> overshot;
  MOLDAU_CO_TRY(advance(std::vector<client::record_batch>(), positions, overshot));

  std::vector<topic_partition> to_resume;
  for (auto& [id, entry] : standbys_) {
    if (!entry.task) continue;
    apply_commits(entry, *committed);
    entry.refreshed_at = with_.home.now();
    for (auto& [name, store] : entry.task->logged_stores()) {
      const auto end = ends->find(store.changelog);
      if (!store.is_input && end != ends->end()) store.restore_end = std::max(store.restore_end, end->second.value());
      followed_store& followed = entry.stores.at(name);
      if (followed.is_paused && !store.is_restored()) {
        followed.is_paused = false;
        to_resume.push_back(store.changelog);
      }
      if (store.checkpoint.position < followed.sampled_end) continue;
      store.checkpoint.in_sync_ms = store.is_restored() ? asked_ms : followed.sampled_ms;
      followed.sampled_end = store.restore_end;
      followed.sampled_ms = asked_ms;
    }
  }
  if (!to_resume.empty()) MOLDAU_CO_TRY(co_await consumer_->resume(std::move(to_resume)));
  co_return result<void>();
}

result<void> standby_set::advance(const std::vector<client::record_batch>& batches,
                                  const std::map<topic_partition, offset>& positions,
                                  std::vector<topic_partition>& overshot) {
  const bool reads_committed = with_.clients.restore_consumer.isolation == client::isolation::read_committed;
  for (auto& [id, entry] : standbys_) {
    if (!entry.task) continue;
    std::optional<std::string> stale;
    for (auto& [name, store] : entry.task->logged_stores()) {
      followed_store& followed = entry.stores.at(name);
      const store_checkpoint before = store.checkpoint;
      for (const client::record_batch& batch : batches) {
        if (!is_batch_of(batch, store.changelog)) continue;
        if (!store.is_input) {
          const offset end = reads_committed ? batch.last_stable_offset() : batch.high_watermark();
          store.restore_end = std::max({store.restore_end, end.value(), batch.next_offset().value()});
        } else if (batch.next_offset().value() > store.restore_end && !std::exchange(followed.is_paused, true)) {
          overshot.push_back(store.changelog);
        }
        entry.task->restore(name, batch);
      }
      if (const auto position = positions.find(store.changelog); position != positions.end()) {
        if (!store.is_input) store.restore_end = std::max(store.restore_end, position->second.value());
        store.checkpoint.position =
            std::max(store.checkpoint.position, std::min(position->second.value(), store.restore_end));
      }
      if (store.checkpoint.position == before.position) continue;
      // After a long freeze or outage, compaction may have removed deletions from the part that was just read.
      const changelog_facts endless{.end = std::numeric_limits<std::int64_t>::max(),
                                    .tombstone_retention_ms = followed.tombstone_retention_ms};
      if (const auto why = why_stale(before, endless, with_.home.wall_ms()))
        stale = fmt::format("store {} {}", name, *why);
    }
    if (stale) MOLDAU_TRY(rebuild(id, entry, *stale));
  }
  return check_failures();
}

rt::task<result<void>> standby_set::poll(std::chrono::milliseconds timeout) {
  const result<client::polled> polled = co_await consumer_->poll(timeout);
  if (!polled) {
    const errc code = polled.error().code;
    if (code != errc::offset_out_of_range && code != errc::log_truncated) co_return std::unexpected(polled.error());
    co_return co_await rebuild_cut_off(polled.error());
  }
  std::map<topic_partition, offset> positions;
  for (const topic_partition& each : polled->ends) {
    const auto position =
        co_await consumer_->position(each).within(standby_refresh_timeout).stopped_by(stopping_.get_token());
    if (position) positions[each] = *position;
  }
  std::vector<topic_partition> overshot;
  MOLDAU_CO_TRY(advance(polled->batches, positions, overshot));
  if (overshot.empty()) co_return result<void>();
  // The records behind the committed offset are fetched again when the active task has committed them.
  std::map<topic_partition, offset> rewound;
  for (const auto& [id, entry] : standbys_) {
    if (!entry.task) continue;
    for (const auto& [name, store] : entry.task->logged_stores()) {
      if (std::ranges::find(overshot, store.changelog) != overshot.end())
        rewound[store.changelog] = offset(store.checkpoint.position);
    }
  }
  MOLDAU_CO_TRY(co_await consumer_->pause(std::move(overshot)));
  for (const auto& entry : rewound) MOLDAU_CO_TRY(co_await consumer_->seek(entry.first, entry.second));
  co_return result<void>();
}

rt::task<result<void>> standby_set::rebuild_cut_off(error why) {
  // The standby that is hit may have been closed or promoted meanwhile. If not, the next poll fails again.
  if (assigned_version_ != version_ && why.code != errc::log_truncated) co_return result<void>();
  const auto begins = co_await consumer_->beginning_offsets(open_changelogs())
                          .within(standby_refresh_timeout)
                          .stopped_by(stopping_.get_token());
  if (stopping_.stop_requested()) co_return result<void>();
  std::set<task_id> trimmed;
  for (const auto& [id, entry] : standbys_) {
    if (!entry.task || !begins) continue;
    for (const auto& [name, store] : entry.task->logged_stores()) {
      const auto begin = begins->find(store.changelog);
      if (begin != begins->end() && store.checkpoint.position < begin->second.value()) trimmed.insert(id);
    }
  }
  // The records that are gone may have deleted rows. After a truncation at the end, it isn't known which task is hit.
  for (auto& [id, entry] : standbys_) {
    if (!entry.task || (!trimmed.empty() && !trimmed.contains(id))) continue;
    MOLDAU_CO_TRY(rebuild(id, entry, "a changelog was cut: " + why.message));
  }
  // A new assignment also clears the consumer's error.
  ++version_;
  co_return result<void>();
}

}  // namespace moldau::streams
