#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "server/storage/file_names.hpp"
#include "server/storage/journal/replay.hpp"
#include "server/storage/log_manager.hpp"
#include "server/storage/manager_internal.hpp"

namespace moldau::storage {
namespace {

/// Which of a directory's checkpoint files differ from what is in memory.
struct outdated_checkpoints {
  bool recovery_points = false;
  bool log_starts = false;
  bool high_watermarks = false;

  void update(directory_checkpoints& in, const topic_partition& name, const checkpoint_row& row) {
    const auto differs = [&](const offset_checkpoint& rows, offset now) {
      const auto found = rows.find(name);
      return (found == rows.end() ? no_offset : found->second) != now;
    };
    recovery_points |= differs(in.recovery_points, row.recovery_point);
    log_starts |= differs(in.log_starts, row.starts_inside_segment ? row.log_start : no_offset);
    high_watermarks |= differs(in.high_watermarks, row.high_watermark);
    set_checkpoint_row(in, name, row);
  }
  [[nodiscard]] bool any() const { return recovery_points || log_starts || high_watermarks; }
  /// Blocks.
  [[nodiscard]] result<void> write(rt::file_system& files, const std::string& directory,
                                   const directory_checkpoints& now) const {
    const auto path = [&](std::string_view name) { return rt::join_path(directory, name); };
    if (recovery_points) MOLDAU_TRY(write_offset_checkpoint(files, path(names::recovery_points), now.recovery_points));
    if (log_starts) MOLDAU_TRY(write_offset_checkpoint(files, path(names::log_starts), now.log_starts));
    if (high_watermarks) MOLDAU_TRY(write_offset_checkpoint(files, path(names::high_watermarks), now.high_watermarks));
    return {};
  }
};

using checkpoint_rows = std::vector<std::pair<topic_id_partition, checkpoint_row>>;

/// The rows of a core's logs in one directory: all, or those that have changed since the last call.
template <typename Directory>
checkpoint_rows collect_checkpoint_rows(core_storage& on, const Directory& in, bool all) {
  checkpoint_rows out;
  for (const auto& [key, one] : on.logs) {
    if (!in.holds_folder(one->directory())) continue;
    const checkpoint_row now = checkpoint_row_of(*one);
    const auto [before, is_new] = on.checkpointed.try_emplace(key, now);
    if (std::exchange(before->second, now) != now || is_new || all) out.emplace_back(key, now);
  }
  return out;
}

}  // namespace

checkpoint_row checkpoint_row_of(const log& of) {
  return {.recovery_point = of.recovery_point(),
          .log_start = of.log_start(),
          .high_watermark = of.high_watermark(),
          .starts_inside_segment = of.log_start() > of.first_segment_base()};
}

void set_checkpoint_row(directory_checkpoints& in, const topic_partition& name, const checkpoint_row& row) {
  in.recovery_points[name] = row.recovery_point;
  in.high_watermarks[name] = row.high_watermark;
  // As Kafka: otherwise the first segment's name says it.
  if (row.starts_inside_segment) {
    in.log_starts[name] = row.log_start;
  } else {
    in.log_starts.erase(name);
  }
}

rt::task<result<void>> log_manager::for_each_log(std::function<rt::task<result<void>>(log&)> work, unsigned at_once,
                                                 std::function<bool(const log&)> which) {
  result<void> first_failure;
  rt::gate all;
  for (const auto& in : directories_) {
    if (in->hung) continue;
    all.spawn([](log_manager& self, std::size_t index, disk_task of_directory, result<void>& failed) -> rt::task<void> {
      auto done = co_await self.unless_hung(index, std::move(of_directory));
      if (!done && failed && !self.is_hung(index)) failed = std::move(done);
    }(*this, in->index, [=, this, &one = *in] { return for_each_log_in(one, work, at_once, which); }, first_failure));
  }
  co_await all.drained();
  co_return first_failure;
}

rt::task<result<void>> log_manager::for_each_log_in(const directory_state& in,
                                                    std::function<rt::task<result<void>>(log&)> work, unsigned at_once,
                                                    std::function<bool(const log&)> which) {
  result<void> first_failure;
  for (unsigned i = 0; i < cores_.size(); ++i) {
    auto done = co_await world_.call_on(i, [&, i]() -> rt::task<result<void>> {
      core_storage& on = *cores_[i];
      std::vector<topic_id_partition> left;
      for (const auto& one : on.logs) {
        if (in.holds_folder(one.second->directory()) && (!which || which(*one.second))) left.push_back(one.first);
      }
      // In an order that doesn't depend on where things lie in memory.
      std::ranges::sort(left);
      result<void> failure;
      rt::gate lanes;
      for (unsigned lane = 0; lane < at_once; ++lane) {
        lanes.spawn([](core_storage& core, const directory_state& of, std::vector<topic_id_partition>& rest,
                       std::function<rt::task<result<void>>(log&)>& each, result<void>& failed) -> rt::task<void> {
          while (!rest.empty()) {
            const topic_id_partition next = rest.back();
            rest.pop_back();
            // It may have been deleted or moved while others were worked on.
            const auto it = core.logs.find(next);
            if (it == core.logs.end() || !of.holds_folder(it->second->directory())) continue;
            auto one = co_await each(*it->second);
            if (!one && failed) failed = std::move(one);
          }
        }(on, in, left, work, failure));
      }
      co_await lanes.drained();
      co_return failure;
    });
    if (!done && first_failure) first_failure = std::move(done);
  }
  co_return first_failure;
}

rt::task<result<void>> log_manager::write_checkpoints(stalled_disks stalled) {
  result<void> out;
  rt::gate all;
  for (const auto& directory : directories_) {
    if (stalled == stalled_disks::skipped && is_stalled(directory->index)) continue;
    all.spawn([](log_manager& self, directory_state& in, stalled_disks how, result<void>& failed) -> rt::task<void> {
      const auto write = [&self, &in] { return self.write_checkpoints_in(in); };
      auto done = co_await (how == stalled_disks::skipped ? self.unless_stalled(in.index, write) : write());
      if (!done && done.error().code != errc::would_block && !self.is_hung(in.index)) failed = std::move(done);
    }(*this, *directory, stalled, out));
  }
  co_await all.drained();
  co_return out;
}

rt::task<result<void>> log_manager::write_checkpoints_in(directory_state& in) {
  const auto held = co_await in.checkpointing.lock();
  co_return co_await write_checkpoints_held(in);
}

rt::task<result<void>> log_manager::checkpoint_logs(std::vector<topic_id_partition> keys) {
  std::set<std::size_t> directories;
  for (const topic_id_partition& key : keys) {
    if (const auto known = known_.find(key); known != known_.end()) directories.insert(known->second.directory);
  }
  for (const std::size_t directory : directories)
    MOLDAU_CO_TRY(co_await write_checkpoints_in(*directories_[directory]));
  co_return result<void>{};
}

rt::task<result<void>> log_manager::forget_older(std::size_t directory, topic_partition name) {
  directory_state& in = *directories_[directory];
  const auto held = co_await in.checkpointing.lock();
  if (!in.checkpoints.mention(name)) co_return result<void>{};
  // Its rows go with those of all logs that have gone, so a topic's partitions do this once.
  in.must_rebuild_checkpoints = true;
  co_return co_await write_checkpoints_held(in);
}

rt::task<result<void>> log_manager::replace_checkpoints(directory_state& in, directory_checkpoints now) {
  const auto shared = std::make_shared<directory_checkpoints>(std::move(now));
  auto done = co_await run_on_disk(in.index, [this, &in, shared] {
    return storage::write_checkpoints(world_.files(), in.path, *shared, in.checkpoints);
  });
  if (done) in.checkpoints = std::move(*shared);
  co_return done;
}

rt::task<result<void>> log_manager::write_checkpoints_held(directory_state& in) {
  const bool rebuilds = std::exchange(in.must_rebuild_checkpoints, false);
  directory_checkpoints rebuilt;
  outdated_checkpoints outdated;
  for (unsigned i = 0; i < cores_.size(); ++i) {
    const auto rows = co_await world_.call_on(
        i, [&, i]() -> rt::task<checkpoint_rows> { co_return collect_checkpoint_rows(*cores_[i], in, rebuilds); });
    if (in.failed) co_return result<void>{};
    for (const auto& [key, row] : rows) {
      const auto known = known_.find(key);
      // It is being removed.
      if (known == known_.end()) continue;
      const topic_partition& name = known->second.partition;
      if (!rebuilds) {
        outdated.update(in.checkpoints, name, row);
        continue;
      }
      set_checkpoint_row(rebuilt, name, row);
      const offset_checkpoint& cleaned = in.checkpoints.cleaner_offsets;
      if (const auto to = cleaned.find(name); to != cleaned.end()) rebuilt.cleaner_offsets.insert(*to);
    }
  }
  if (!rebuilds && !outdated.any()) co_return result<void>{};
  const auto write_outdated = [this, &in, outdated] { return outdated.write(world_.files(), in.path, in.checkpoints); };
  auto writing = rebuilds ? replace_checkpoints(in, std::move(rebuilt)) : run_on_disk(in.index, write_outdated);
  const auto done = co_await std::move(writing);
  if (done) co_return done;
  fail_directory(in.index, done.error());
  if (can_spare(in.index)) co_return result<void>{};
  co_return fail(errc::kafka_storage_error, done.error().message);
}

rt::task<result<void>> log_manager::checkpoint(bool flush) {
  constexpr unsigned flushes_at_once = 4;
  result<void> flushed;
  // A full flush takes seven syncs and two new files, which is far more than a log's few small writes have cost.
  constexpr std::size_t eagerly_flushed_logs_max = 100;
  const std::int64_t idle_ms = known_.size() > eagerly_flushed_logs_max ? options_.storage.checkpoint_interval_ms : 0;
  if (flush)
    flushed = co_await for_each_log([idle_ms](log& one) { return one.flush_lazily(idle_ms); }, flushes_at_once);
  // One directory's failure doesn't keep the others from their checkpoints.
  const auto written = co_await write_checkpoints(stalled_disks::skipped);
  co_return flushed ? written : flushed;
}

std::uint64_t log_manager::bytes_taken() const {
  std::uint64_t taken = 0;
  for (const auto& core : cores_) {
    for (const auto& group : core->sync) taken += group->bytes_taken();
  }
  return taken;
}

rt::task<void> log_manager::whenever_much_was_written(std::function<rt::task<result<void>>()> work) {
  constexpr std::int64_t least_interval_ms = 1000;
  std::uint64_t seen = bytes_taken();
  while (!stopping_) {
    co_await pause(least_interval_ms);
    const std::uint64_t taken = bytes_taken();
    if (stopping_ || taken - seen < options_.storage.checkpoint_bytes) continue;
    seen = taken;
    // A failure has been told by the directory's own callback.
    [[maybe_unused]] const auto done = co_await work();
  }
}

rt::task<void> log_manager::periodic(std::function<std::int64_t()> interval_ms, std::function<rt::task<void>()> work) {
  while (!stopping_) {
    co_await pause(interval_ms());
    if (!stopping_) co_await work();
  }
}

rt::task<void> log_manager::pause(std::int64_t time_ms) {
  rt::event tick;
  ticks_.push_back(&tick);
  const auto timer = world_.post_at(world_.now() + std::chrono::milliseconds(time_ms), [&tick] { tick.notify_all(); });
  co_await tick.wait();
  std::erase(ticks_, &tick);
}

void log_manager::start() {
  missing_.clear();
  background_.spawn(periodic([this] { return options_.storage.checkpoint_interval_ms; },
                             [this]() -> rt::task<void> {
                               // A failure has been told by the directory's own callback.
                               [[maybe_unused]] const auto done = co_await checkpoint(true);
                             }));
  // Apart, for writing out many logs takes a while.
  background_.spawn(whenever_much_was_written([this] { return write_checkpoints(stalled_disks::skipped); }));
  background_.spawn(whenever_much_was_written([this] {
    return for_each_log([](log& one) { return one.write_out(); }, 1,
                        [](const log& one) { return one.has_much_unsaved(); });
  }));
  background_.spawn(periodic([this] { return options_.storage.retention_check_interval_ms; },
                             [this]() -> rt::task<void> {
                               [[maybe_unused]] const auto done = co_await for_each_log(
                                   [](log& one) -> rt::task<result<void>> {
                                     MOLDAU_CO_TRY(co_await one.apply_retention());
                                     co_return result<void>{};
                                   },
                                   1);
                             }));
  background_.spawn(periodic([this] { return options_.storage.producer_id_expiration_check_interval_ms; },
                             [this]() -> rt::task<void> {
                               [[maybe_unused]] const auto done =
                                   co_await for_each_log([](log& one) { return one.expire_producers(); }, 1,
                                                         [](const log& one) { return !one.producers().empty(); });
                             }));
  if (options_.storage.cleaner_enable) {
    background_.spawn(
        periodic([this] { return options_.storage.cleaner_backoff_ms; }, [this] { return compact_all(); }));
  }
}

rt::task<void> log_manager::end_background() {
  stopping_ = true;
  [[maybe_unused]] const auto told = co_await for_each_log(
      [](log& one) -> rt::task<result<void>> {
        one.end_compacting();
        co_return result<void>{};
      },
      1);
  for (rt::event* tick : std::vector<rt::event*>(ticks_)) tick->notify_all();
  co_await background_.drained();
}

rt::task<void> log_manager::close_in_bulk(const directory_state& in) {
  if (in.failed || in.bulk == nullptr) co_return;
  // A failure makes `log::close` fail too.
  [[maybe_unused]] const auto done = co_await unless_hung(in.index, [this, &in]() -> rt::task<result<void>> {
    for (unsigned i = 0; i < cores_.size(); ++i) {
      co_await world_.call_on(i, [&, i]() -> rt::task<void> {
        std::vector<log*> logs;
        for (const auto& [key, one] : cores_[i]->logs) {
          if (in.holds_folder(one->directory())) logs.push_back(one.get());
        }
        // In an order that doesn't depend on where things lie in memory.
        std::ranges::sort(logs, {}, &log::directory);
        co_await log::close_together(std::move(logs), *in.bulk);
      });
    }
    co_return result<void>{};
  });
}

rt::task<result<void>> log_manager::stop(std::int64_t broker_epoch) {
  constexpr unsigned closes_at_once = 16;
  co_await end_background();
  for (const auto& directory : directories_) {
    if (directory->failed && can_spare(directory->index)) co_await close_failed(directory->index);
  }
  rt::gate in_bulk;
  for (const auto& directory : directories_) in_bulk.spawn(close_in_bulk(*directory));
  co_await in_bulk.drained();
  auto closed = co_await for_each_log([](log& one) { return one.close(); }, closes_at_once,
                                      [](const log& one) { return !one.is_closed(); });
  // A lane that is being created would outlast the removal of the journal.
  for (const auto& directory : directories_) {
    [[maybe_unused]] const auto drained =
        co_await unless_hung(directory->index, [this, index = directory->index]() -> rt::task<result<void>> {
          for (unsigned i = 0; i < cores_.size(); ++i)
            co_await world_.call_on(i, [&] { return cores_[i]->sync[index]->drained(); });
          co_return result<void>{};
        });
  }
  auto written = co_await write_checkpoints();
  for (const auto& directory : directories_) {
    if (!closed || !written || directory->failed) continue;
    auto marked = co_await run_on_disk(directory->index, [this, &in = *directory, broker_epoch]() -> result<void> {
      MOLDAU_TRY(remove_journal(world_.files(), in.path));
      MOLDAU_TRY(world_.files().write_file_atomically(rt::join_path(in.path, names::clean_shutdown),
                                                      as_bytes(encode_clean_shutdown(broker_epoch))));
      // The next process may be another program, which wouldn't keep this marker true.
      if (!in.synced_acks) return {};
      MOLDAU_TRY(world_.files().remove(rt::join_path(in.path, names::synced_acks)));
      return world_.files().sync_directory(in.path);
    });
    if (!directory->hung) closed = std::move(marked);
  }
  co_await destroy_cores();
  co_return closed ? written : closed;
}

rt::task<void> log_manager::abandon() {
  constexpr unsigned closes_at_once = 16;
  co_await end_background();
  [[maybe_unused]] const auto done = co_await for_each_log(
      [](log& one) -> rt::task<result<void>> {
        co_await one.abandon();
        co_return result<void>{};
      },
      closes_at_once);
  co_await destroy_cores();
}

rt::task<void> log_manager::destroy_cores() {
  is_destroying_cores_ = true;
  for (const auto& directory : directories_) {
    if (directory->hung) co_await close_failed(directory->index);
  }
  // A directory may have failed during the stop.
  co_await background_.drained();
  co_await disk_tasks_.drained();
  for (unsigned i = 0; i < cores_.size(); ++i) {
    co_await world_.call_on(i, [&, i]() -> rt::task<void> {
      core_storage& on = *cores_[i];
      on.logs.clear();
      for (const auto& group : on.sync) co_await group->drained();
      cores_[i].reset();
    });
  }
  known_.clear();
  moves_.clear();
}

rt::task<void> log_manager::refresh_options(manager_options changed) {
  options_.defaults = changed.defaults;
  options_.options_of = std::move(changed.options_of);
  options_.storage = changed.storage;
  std::vector<std::vector<std::pair<topic_id_partition, log_options>>> by_core(cores_.size());
  // Once a topic: working its options out takes a while, and this core serves clients too.
  std::map<topic_id, log_options> by_topic;
  for (const auto& [key, one] : known_) {
    auto found = by_topic.find(key.topic);
    if (found == by_topic.end()) found = by_topic.emplace(key.topic, options_of(one.partition.topic)).first;
    by_core[one.core].emplace_back(key, found->second);
  }
  for (unsigned i = 0; i < cores_.size(); ++i) {
    co_await world_.call_on(i, [&, i]() -> rt::task<void> {
      cores_[i]->storage = options_.storage;
      for (const auto& [key, options] : by_core[i]) {
        if (log* one = find(i, key); one != nullptr && one->options() != options) one->set_options(options);
      }
      co_return;
    });
  }
}

}  // namespace moldau::storage
