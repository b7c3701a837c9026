// Moves of logs between the log directories of one broker (KIP-113).
//
// The log is copied into a `-future` folder. Then it is closed, and the folders are switched in three durable steps:
//  1. The complete copy gets the marker `names::unused_copy`, and its rows in its directory's checkpoints.
//  2. The copy gets the partition's name.
//  3. The source is renamed to `-delete`.
// Opening the copy removes the marker. So at least one folder with the partition's name is complete at any time, and a
// start that finds two keeps the one without the marker.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "server/storage/file_names.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/log_manager.hpp"
#include "server/storage/log_recovery.hpp"
#include "server/storage/manager_internal.hpp"

namespace moldau::storage {

struct log_manager::closed_log {
  checkpoint_row row;
  offset end;
  offset rewritten_from;
  log_options options;
};

std::vector<log_manager::future_log> log_manager::futures() const {
  std::vector<future_log> out;
  out.reserve(moves_.size());
  for (const auto& [key, move] : moves_) out.push_back(move->status);
  return out;
}

const log_manager::future_log* log_manager::find_future(const topic_id_partition& key) const {
  const auto found = moves_.find(key);
  return found == moves_.end() ? nullptr : &found->second->status;
}

void log_manager::add_move(const topic_id_partition& key, std::size_t directory, std::string path) {
  const known_log& source = known_.at(key);
  auto move =
      std::make_shared<move_state>(world_, log_copy(folder_of(source.directory, source.partition), std::move(path)));
  move->status = {.key = key, .directory = directory};
  moves_.insert_or_assign(key, std::move(move));
}

rt::task<result<void>> log_manager::begin_move(topic_id_partition key, std::size_t directory) {
  if (const future_log* future = find_future(key); future != nullptr && future->directory == directory) {
    co_return result<void>{};
  }
  co_await cancel_move(key);
  const known_log source = known_.at(key);
  if (source.directory == directory) co_return result<void>{};
  const std::string path = unique_folder_of(directory, source.partition, names::future_dir);
  const auto made = co_await run_on_disk(directory, [=, this]() -> result<void> {
    // If the disk was unmounted, the copy would land below its mount point and be hidden when the disk returns.
    const directory_state& to = *directories_[directory];
    const std::string meta = rt::join_path(to.path, names::meta_properties);
    if (to.meta.directory_id && !world_.files().exists(meta)) {
      return fail(errc::io_error, fmt::format("{} is gone (is its disk mounted?)", meta));
    }
    MOLDAU_TRY(make_directory_durably(world_.files(), path));
    return world_.files().write_file_atomically(rt::join_path(path, names::partition_metadata),
                                                as_bytes(encode_partition_metadata(key.topic)));
  });
  if (!made) {
    if (made.error().code == errc::io_error) fail_directory(directory, made.error());
    background_.spawn(remove_later(path, 0));
    co_return fail(errc::kafka_storage_error, made.error().message);
  }
  add_move(key, directory, path);
  co_return result<void>{};
}

rt::task<void> log_manager::cancel_move(topic_id_partition key) {
  const auto found = moves_.find(key);
  if (found == moves_.end()) co_return;
  const std::shared_ptr<move_state> move = found->second;
  moves_.erase(found);
  topic_partition name = known_.at(key).partition;
  const auto idle = co_await move->busy.lock();
  co_await discard_copy(*move, std::move(name));
}

rt::task<void> log_manager::discard_copy(move_state& move, topic_partition name) {
  const std::size_t directory = move.status.directory;
  if (has_failed(directory)) co_return;
  // Renamed first, or the next start could resume a move that was cancelled.
  const std::string doomed = unique_folder_of(directory, name, names::delete_dir);
  if (const auto renamed = co_await rename_folder(directory, move.copy.target(), doomed); !renamed) {
    co_return fail_directory(directory, renamed.error());
  }
  if (!stopping_) background_.spawn(remove_later(doomed, 0));
}

rt::task<result<void>> log_manager::run_copy_job(std::shared_ptr<move_state> move, std::size_t source, disk_job job) {
  const std::size_t target = move->status.directory;
  rt::worker_group*& workers = move_workers_[{source, target}];
  if (workers == nullptr) workers = &rt::host_disks::of(world_).add_worker_group();
  auto done = co_await unless_hung(
      source, [this, workers, owned = std::move(job)]() mutable { return run_on_workers(*workers, std::move(owned)); },
      target);
  // A target without room stays online: only the copy has failed there.
  if (!done && done.error().code == errc::io_error)
    fail_directory(move->copy.has_source_failed() ? source : target, done.error());
  co_return done;
}

rt::task<result<std::uint64_t>> log_manager::continue_move(topic_id_partition key, std::uint64_t max_bytes) {
  const auto found = moves_.find(key);
  if (found == moves_.end()) co_return 0;
  const std::shared_ptr<move_state> move = found->second;
  const known_log source = known_.at(key);
  const auto busy = co_await move->busy.lock();
  const std::array disks{&directories_[source.directory]->scheduler, &directories_[move->status.directory]->scheduler};
  for (disk_scheduler* disk : disks) co_await disk->await_turn(world_);
  if (has_failed(source.directory) || has_failed(move->status.directory)) {
    co_return fail(errc::kafka_storage_error, "a log directory has failed");
  }
  std::vector<segment_extent> segments;
  offset end{0};
  co_await world_.call_on(source.core, [&]() -> rt::task<void> {
    if (log* one = find(source.core, key)) {
      move->copy.invalidate_from(one->take_rewritten_from());
      segments = one->segment_extents();
      end = one->log_end();
    }
    co_return;
  });
  if (segments.empty()) co_return 0;
  move->status.is_caught_up = false;
  const auto done = std::make_shared<log_copy::progress>();
  const rt::time_point begun = world_.now();
  const auto copied =
      co_await run_copy_job(move, source.directory, [this, move, segments, max_bytes, done]() -> result<void> {
        MOLDAU_TRY_ASSIGN(*done, move->copy.advance(world_.files(), segments, max_bytes));
        return {};
      });
  if (!copied && copied.error().code == errc::corrupt_message) {
    co_await world_.call_on(source.core, [&]() -> rt::task<void> {
      if (log* one = find(source.core, key)) one->report_unreadable(one->log_start(), copied.error());
      co_return;
    });
  }
  MOLDAU_CO_TRY(copied);
  for (disk_scheduler* disk : disks) disk->note_job(begun, world_.now());
  move->status.size_bytes = done->size_bytes;
  move->status.is_caught_up = done->incomplete_from == no_offset;
  move->status.copied_to = move->status.is_caught_up ? end : done->incomplete_from;
  co_return done->copied_bytes;
}

rt::task<result<std::uint64_t>> log_manager::complete_copy(std::shared_ptr<move_state> move, const known_log& source,
                                                           const closed_log& closed) {
  move->copy.invalidate_from(closed.rewritten_from);
  const log_open_options open{.directory = move->copy.target(),
                              .partition = source.partition,
                              .topic_id = source.topic_id,
                              .options = closed.options,
                              .clean_shutdown = true,
                              .log_start = closed.row.log_start};
  const storage_options storage = options_.storage;
  const std::int64_t now_ms = world_.wall_ms();
  const auto bytes = std::make_shared<std::uint64_t>();
  MOLDAU_CO_TRY(co_await run_copy_job(move, source.directory, [=, this]() -> result<void> {
    MOLDAU_TRY_ASSIGN(*bytes, move->copy.complete(world_.files()));
    MOLDAU_TRY_ASSIGN(const loaded_log copy, load_log(world_.files(), open, storage, now_ms, world_.log()));
    if (copy.log_end != closed.end) {
      return fail(errc::corrupt_message,
                  fmt::format("the copy ends at offset {} instead of {}", copy.log_end.value(), closed.end.value()));
    }
    return world_.files().write_file_atomically(rt::join_path(open.directory, names::unused_copy), {});
  }));
  co_return *bytes;
}

rt::task<result<void>> log_manager::promote_copy(move_state& move, const known_log& source, const closed_log& closed) {
  directory_state& to = *directories_[move.status.directory];
  if (to.failed) co_return fail(errc::kafka_storage_error, fmt::format("{} has failed", to.path));
  directory_checkpoints now = to.checkpoints;
  set_checkpoint_row(now, source.partition, closed.row);
  now.cleaner_offsets.erase(source.partition);
  const offset_checkpoint& cleaned = directories_[source.directory]->checkpoints.cleaner_offsets;
  if (const auto row = cleaned.find(source.partition); row != cleaned.end()) now.cleaner_offsets.insert(*row);
  to.must_rebuild_checkpoints = true;
  auto done = co_await replace_checkpoints(to, std::move(now));
  if (done) done = co_await rename_folder(to.index, move.copy.target(), folder_of(to.index, source.partition));
  if (!done) fail_directory(to.index, done.error());
  co_return done;
}

rt::task<result<void>> log_manager::reopen(topic_id_partition key, const closed_log& closed) {
  const known_log at = known_.at(key);
  const log_open_options open{.directory = folder_of(at.directory, at.partition),
                              .partition = at.partition,
                              .topic_id = key.topic,
                              .options = options_of(at.partition.topic),
                              .clean_shutdown = true,
                              .log_start = closed.row.log_start,
                              .replicated = is_replicated(key.topic, key.partition),
                              .recorded_end = closed.end,
                              .checks_segments = true};
  auto done = co_await open_on_core(at.directory, open, closed.row.high_watermark);
  if (!done) fail_directory(at.directory, done.error());
  co_return done;
}

rt::task<result<std::uint64_t>> log_manager::finish_move(topic_id_partition key) {
  const std::shared_ptr<move_state> move = moves_.at(key);
  const auto busy = co_await move->busy.lock();
  const known_log source = known_.at(key);
  // The closed log stays in its place until it is replaced, so that the checkpoints keep its rows.
  const auto closed = std::make_shared<closed_log>();
  const auto has_closed =
      co_await unless_hung(source.directory, [this, key, core = source.core, closed]() -> rt::task<result<void>> {
        co_return co_await world_.call_on(core, [&]() -> rt::task<result<void>> {
          log& one = *find(core, key);
          MOLDAU_CO_TRY(co_await one.close());
          *closed = {.row = checkpoint_row_of(one),
                     .end = one.log_end(),
                     .rewritten_from = one.take_rewritten_from(),
                     .options = one.options()};
          co_return result<void>{};
        });
      });
  if (!has_closed) {
    fail_directory(source.directory, has_closed.error());
    co_return std::unexpected<error>(has_closed.error());
  }
  auto copied = co_await complete_copy(move, source, *closed);
  const std::size_t target = move->status.directory;
  const auto first_held = co_await directories_[std::min(source.directory, target)]->checkpointing.lock();
  const auto second_held = co_await directories_[std::max(source.directory, target)]->checkpointing.lock();
  if (copied) {
    if (const auto promoted = co_await promote_copy(*move, source, *closed); !promoted) {
      copied = std::unexpected<error>(promoted.error());
    }
  }
  moves_.erase(key);
  if (!copied) {
    co_await discard_copy(*move, source.partition);
    if (!has_failed(source.directory)) MOLDAU_CO_TRY(co_await reopen(key, *closed));
    co_return copied;
  }
  const std::string doomed = unique_folder_of(source.directory, source.partition, names::delete_dir);
  const auto renamed = co_await rename_folder(source.directory, folder_of(source.directory, source.partition), doomed);
  // The copy is used all the same: the source may be gone.
  if (!renamed) fail_directory(source.directory, renamed.error());
  known_log moved = source;
  moved.directory = move->status.directory;
  forget_log(key);
  remember_log(std::move(moved));
  MOLDAU_CO_TRY(co_await reopen(key, *closed));
  if (renamed && !stopping_) background_.spawn(remove_later(doomed, closed->options.file_delete_delay_ms));
  co_return copied;
}

rt::task<result<void>> log_manager::resume_moves(std::vector<found_log> futures) {
  for (const found_log& one : futures) {
    if (has_failed(one.directory)) continue;
    const topic_id_partition key{one.topic_id.value_or(topic_id{}), one.partition.partition};
    const auto source = known_.find(key);
    if (source != known_.end() && source->second.directory != one.directory && !moves_.contains(key)) {
      add_move(key, one.directory, one.path);
    } else if (source != known_.end() || !one.topic_id) {
      background_.spawn(remove_later(one.path, 0));
    } else {
      // It may hold all that is left of the partition.
      MOLDAU_CO_TRY(co_await put_aside(one, "is the unfinished copy of a log that isn't here"));
    }
  }
  co_return result<void>{};
}

}  // namespace moldau::storage
