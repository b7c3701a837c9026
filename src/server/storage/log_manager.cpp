#include "server/storage/log_manager.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "core/base/assert.hpp"
#include "core/base/topic_name.hpp"
#include "server/storage/failed_sync.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/inode_reserve.hpp"
#include "server/storage/journal/replay.hpp"
#include "server/storage/journal/restore.hpp"
#include "server/storage/locate.hpp"
#include "server/storage/log_recovery.hpp"
#include "server/storage/manager_internal.hpp"
#include "server/storage/parallel_jobs.hpp"
#include "server/storage/recovery/unreadable.hpp"

namespace moldau::storage {

namespace {

/// The partition in a name as `doomed_directory_name` makes them, and Kafka too. A folder whose name only ends like
/// that is somebody's own.
std::optional<topic_partition> parse_unique_folder_name(std::string_view name, std::string_view suffix) {
  constexpr std::size_t unique_digits = 32;
  if (!name.ends_with(suffix)) return std::nullopt;
  name.remove_suffix(suffix.size());
  const auto dot = name.rfind('.');
  if (dot == std::string_view::npos || name.size() - dot - 1 != unique_digits) return std::nullopt;
  if (name.find_first_not_of("0123456789abcdef", dot + 1) != std::string_view::npos) return std::nullopt;
  return parse_partition_directory_name(name.substr(0, dot));
}

/// Blocks.
result<bool> folder_has_records(rt::file_system& files, const std::string& path) {
  MOLDAU_TRY_ASSIGN(const auto entries, files.list(path));
  return std::ranges::any_of(entries,
                             [](const auto& one) { return one.name.ends_with(names::log) && one.size_bytes > 0; });
}

/// Loads a log. A replicated one with damage below its recovery point is checked in full and cut there, instead of
/// keeping the broker from starting: the other replicas fill it again. Blocks.
result<loaded_log> load_or_cut(rt::world& world, log_open_options options, const storage_options& storage,
                               std::int64_t now_ms, const bulk_sync* bulk) {
  auto loaded = load_log(world.files(), options, storage, now_ms, world.log(), bulk);
  if (loaded || !options.replicated || loaded.error().code != errc::corrupt_message) return loaded;
  world.log().warn("{} is damaged ({}): the whole log is checked", options.directory, loaded.error().message);
  options.clean_shutdown = false;
  options.recovery_point = offset(0);
  return load_log(world.files(), options, storage, now_ms, world.log());
}

struct found_on_disk {
  result<loaded_log> log;
  /// The error is that of a bad sector in a log without other replicas. Its directory goes on.
  bool stays_offline = false;
};

/// As `load_or_cut`, but a bad sector costs only this log, unless the directory has too many such logs. Blocks.
found_on_disk load_readable(rt::world& world, log_open_options options, const storage_options& storage,
                            std::int64_t now_ms, const bulk_sync* bulk, const std::function<std::size_t()>& count_log) {
  rt::file_system& files = world.files();
  const auto failed = [](const error& why) { return found_on_disk{.log = std::unexpected<error>(why)}; };
  const auto was_postponed = recovery::read_postponed_recovery(files, options);
  if (!was_postponed) return failed(was_postponed.error());
  auto loaded = load_or_cut(world, options, storage, now_ms, *was_postponed ? nullptr : bulk);
  std::set<std::string> replaced;
  while (!loaded) {
    const auto name = recovery::find_unreadable_file(files, options.directory, loaded.error());
    if (!name || count_log() > unreadable_logs::count_max) return failed(loaded.error());
    // A new file that can't be read either means more than a bad sector.
    if (!replaced.insert(*name).second) return failed(loaded.error());
    const std::string path = rt::join_path(options.directory, *name);
    result<void> done;
    if (!name->ends_with(names::log)) {
      world.log().error("{}. Check the disk. The file is removed and rebuilt", loaded.error().message);
      done = files.remove(path);
    } else if (options.replicated) {
      world.log().error("{}. Check the disk. This segment and later ones are fetched again", loaded.error().message);
      done = recovery::set_unreadable_aside(files, options.directory, *name);
    } else {
      if (done = recovery::note_postponed_recovery(files, options); !done) return failed(done.error());
      return {.log = fail(errc::corrupt_message,
                          fmt::format("{}. The partition has no other replica, so it stays offline. Stop the broker, "
                                      "and replace {} with a backup or with a copy made by ddrescue",
                                      loaded.error().message, path)),
              .stays_offline = true};
    }
    if (!done) return failed(done.error());
    loaded = load_or_cut(world, options, storage, now_ms, nullptr);
  }
  if (*was_postponed) {
    auto removed = files.remove(rt::join_path(options.directory, names::postponed_recovery));
    if (removed) removed = files.sync_directory(options.directory);
    if (!removed) return failed(removed.error());
  }
  return {.log = std::move(loaded)};
}

}  // namespace

unsigned core_of(const topic_id& topic, partition_id partition, unsigned cores) {
  if (topic == metadata_topic_id) return 0;
  const std::uint64_t hash = std::hash<uuid>{}(topic);
  // Neighbouring partitions of a topic go to neighbouring cores, so that few partitions still use all of them.
  return static_cast<unsigned>(((hash >> 32U) + static_cast<std::uint64_t>(partition.value())) % cores);
}

log_manager::log_manager(rt::world& world, manager_options options)
    : world_(world), options_(std::move(options)), deleting_(world) {
  for (std::string& path : options_.directories) {
    auto state = std::make_unique<directory_state>(world, path, rt::host_disks::of(world).add_worker_group(),
                                                   options_.storage.cold_read_jobs);
    state->prefix = rt::join_path(path, "");
    state->index = directories_.size();
    directories_.push_back(std::move(state));
  }
}

log_manager::~log_manager() = default;

log_options log_manager::options_of(const std::string& topic) const {
  return options_.options_of ? options_.options_of(topic, options_.defaults) : options_.defaults;
}

log_context log_manager::context_of(core_storage& on, std::size_t directory) {
  return {.world = on.directory_worlds[directory].get(),
          .sync = on.sync[directory].get(),
          .tail = &on.tail,
          .storage = &on.storage,
          .scheduler = &directories_[directory]->scheduler,
          .unreadable = &directories_[directory]->unreadable,
          .checkpoint = [this, &on, directory]() -> rt::task<result<void>> {
            return on.world.task_on(world_.core(),
                                    [this, directory] { return write_checkpoints_in(*directories_[directory]); });
          }};
}

rt::task<void> log_manager::make_cores() {
  cores_.resize(world_.core_count());
  for (unsigned i = 0; i < world_.core_count(); ++i) {
    co_await world_.call_on(i, [this, i]() -> rt::task<void> {
      rt::world& on = world_.on_core(i);
      auto core = std::make_unique<core_storage>(on, options_.storage);
      for (const auto& directory : directories_) {
        const std::size_t index = directory->index;
        rt::world& view =
            *core->directory_worlds.emplace_back(std::make_unique<rt::worker_group_world>(on, directory->workers));
        core->sync.push_back(std::make_unique<sync_group>(view, options_.storage, [this, &on, index](const error& why) {
          on.on_core(world_.core()).post([this, index, why] { fail_directory(index, why); });
        }));
        core->sync.back()->limit().share_directory(directory->load);
        // Without `log.flush.ack`, no acknowledgement waits for a sync.
        if (!options_.storage.write_while_syncing) core->sync.back()->report_syncs_to(directory->scheduler);
        if (const auto size = options_.storage.journal_bytes) core->sync.back()->use_journal(directory->path, size);
      }
      cores_[i] = std::move(core);
      co_return;
    });
  }
}

bool log_manager::has_failed(std::size_t index) const {
  return directories_[index]->failed;
}

bool log_manager::can_spare(std::size_t index) const {
  if (!options_.is_dispensable || !options_.is_dispensable(directories_[index]->path)) return false;
  return std::ranges::any_of(directories_, [&](const auto& one) { return one->index != index && !one->failed; });
}

result<void> log_manager::spare_directory(std::size_t index, const error& why) {
  const bool is_of_disk = why.code == errc::io_error || why.code == errc::disk_full;
  if (!is_of_disk || !can_spare(index)) return std::unexpected<error>(why);
  fail_directory(index, why);
  return {};
}

void log_manager::fail_directory(std::size_t index, const error& why) {
  if (std::exchange(directories_[index]->failed, true)) return;
  for (unsigned i = 0; i < cores_.size(); ++i) {
    // The manager may have given that core up by the time this comes there.
    world_.on_core(i).post([this, i, index, why] {
      if (cores_[i] != nullptr) cores_[i]->sync[index]->fail(why);
    });
  }
  background_.spawn([](log_manager& self, std::size_t failed) -> rt::task<void> {
    [[maybe_unused]] const auto noted = co_await self.run_on_disk(failed, [&self, failed]() -> result<void> {
      distrust_page_cache(self.world_.files(), self.directories_[failed]->path);
      return {};
    });
  }(*this, index));
  if (options_.on_directory_failed) options_.on_directory_failed(directories_[index]->path, why);
}

rt::task<result<void>> log_manager::read_directory(directory_state& in, std::vector<found_log>& found) {
  rt::file_system& files = world_.files();
  std::vector<std::string> doomed;
  std::vector<found_log> here;
  const auto read = co_await world_.offload([&]() -> result<void> {
    const auto path = [&](std::string_view name) { return rt::join_path(in.path, name); };
    MOLDAU_TRY(make_directory_durably(files, in.path));
    if (files.exists(path(names::meta_properties))) {
      MOLDAU_TRY_ASSIGN(const shared_bytes content, files.read_file(path(names::meta_properties)));
      auto meta = meta_properties::parse(as_text(content));
      if (!meta) return fail(meta.error().code, fmt::format("{}: {}", in.path, meta.error().message));
      in.meta = *std::move(meta);
      MOLDAU_TRY_ASSIGN(in.bulk, bulk_sync::open(files, in.path));
    }
    if (const auto failed = options_.replay_failures.find(in.path); failed != options_.replay_failures.end()) {
      return std::unexpected<error>(failed->second);
    }
    in.distrusted = files.exists(path(names::distrusted));
    in.synced_acks = files.exists(path(names::synced_acks));
    if (files.exists(path(names::clean_shutdown))) {
      in.clean = true;
      MOLDAU_TRY_ASSIGN(const shared_bytes content, files.read_file(path(names::clean_shutdown)));
      in.broker_epoch = parse_clean_shutdown(as_text(content));
    }
    MOLDAU_TRY_ASSIGN(in.checkpoints, read_checkpoints(files, in.path, world_.log()));
    MOLDAU_TRY_ASSIGN(const auto entries, files.list(in.path));
    for (const auto& entry : entries) {
      if (!entry.is_directory) continue;
      if (parse_unique_folder_name(entry.name, names::delete_dir)) {
        doomed.push_back(path(entry.name));
        continue;
      }
      const auto future = parse_unique_folder_name(entry.name, names::future_dir);
      auto partition = future ? future : parse_partition_directory_name(entry.name);
      // Kafka doesn't start with most of these.
      if (!partition && !entry.name.ends_with(names::stray_dir)) {
        world_.log().warn("{} isn't a partition's folder and is ignored", path(entry.name));
      }
      if (!partition || partition->topic == base::metadata_topic) continue;
      here.push_back({.directory = in.index,
                      .path = path(entry.name),
                      .partition = *std::move(partition),
                      .topic_id = std::nullopt,
                      .is_future = future.has_value()});
    }
    return {};
  });
  for (std::string& path : doomed) background_.spawn(remove_later(std::move(path), 0));
  if (!read) co_return read;
  const auto identify = [&](std::size_t i) -> result<void> {
    MOLDAU_TRY_ASSIGN(here[i].topic_id, read_topic_id(files, here[i].path));
    here[i].is_unused_copy = files.exists(rt::join_path(here[i].path, names::unused_copy));
    return {};
  };
  const auto identified = co_await run_in_parallel(world_, here.size(), identify);
  found.insert(found.end(), std::make_move_iterator(here.begin()), std::make_move_iterator(here.end()));
  if (!identified) co_return identified;
  MOLDAU_CO_TRY(co_await recover_from_journal(in, found));
  in.is_replayed = true;
  co_return result<void>{};
}

rt::task<result<void>> log_manager::recover_from_journal(const directory_state& in,
                                                         const std::vector<found_log>& found) {
  rt::file_system& files = world_.files();
  std::vector<std::string> folders;
  for (const found_log& one : found) {
    // A clean stop leaves no marker, but a folder that was moved here since may have one.
    const bool was_closed = in.clean && in.checkpoints.recovery_points.contains(one.partition);
    if (one.directory == in.index && !one.is_future && !was_closed) folders.push_back(one.path);
  }
  if (folders.empty()) co_return result<void>{};
  MOLDAU_CO_TRY_ASSIGN(const restored_journal restored,
                       co_await restore_in_parallel(world_, in.path, std::move(folders)));
  if (restored.restored_bytes > 0) {
    world_.log().info("{} bytes were restored from the journal of {}", restored.restored_bytes, in.path);
  }
  std::vector<replayed_folder> need_acceptance;
  std::vector<replayed_folder> replicated;
  for (const replayed_folder& one : restored.unresolved) {
    const found_log& folder = *std::ranges::find(found, one.path, &found_log::path);
    const topic_id id = folder.topic_id.value_or(topic_id{});
    const bool has_replicas = is_replicated(id, folder.partition.partition);
    if (has_replicas) replicated.push_back(one);
    if (!one.may_lack_acknowledged_records()) continue;
    world_.log().warn("{} may lack acknowledged records: its last segment or the journal of {} is missing or damaged",
                      one.path, in.path);
    if (options_.is_stray && options_.is_stray(folder.partition.topic, folder.partition.partition, id)) continue;
    // Other replicas make up for damage. A missing journal is a mistake that may have been made on all of them.
    if (one.is_journal_missing || !has_replicas) need_acceptance.push_back(one);
  }
  if (restored.unresolved.empty()) co_return result<void>{};
  MOLDAU_CO_TRY(co_await world_.offload([&]() -> result<void> {
    MOLDAU_TRY(check_loss_is_accepted(files, in.path, need_acceptance));
    // Before loading the log removes its marker, which is the evidence.
    for (const replayed_folder& one : replicated) MOLDAU_TRY(lower_integrity(files, one.path, one.integrity));
    return {};
  }));
  co_return result<void>{};
}

std::string log_manager::folder_of(std::size_t directory, const topic_partition& name) const {
  return rt::join_path(directories_[directory]->path, partition_directory_name(name.topic, name.partition));
}

std::string log_manager::unique_folder_of(std::size_t directory, const topic_partition& name, std::string_view suffix) {
  const std::uint64_t first = world_.random();
  return rt::join_path(directories_[directory]->path,
                       doomed_directory_name(name.topic, name.partition, first, world_.random(), suffix));
}

rt::task<result<void>> log_manager::rename_folder(std::size_t directory, std::string from, std::string to) {
  co_return co_await run_on_disk(directory, [=, this]() -> result<void> {
    MOLDAU_TRY(world_.files().rename(from, to));
    return world_.files().sync_directory(directories_[directory]->path);
  });
}

rt::task<result<void>> log_manager::put_aside(const found_log& folder, std::string_view why) {
  const std::string to = unique_folder_of(folder.directory, folder.partition, names::stray_dir);
  world_.log().warn("{} {} and is renamed to {}. Delete that folder once you are sure that its records aren't needed",
                    folder.path, why, to);
  const auto renamed = co_await rename_folder(folder.directory, folder.path, to);
  co_return renamed ? renamed : spare_directory(folder.directory, renamed.error());
}

rt::task<result<void>> log_manager::choose_folder(found_log& kept, found_log other, std::vector<found_log>& futures) {
  if (kept.is_unused_copy) std::swap(kept, other);
  if (other.is_unused_copy) {
    const std::string future = unique_folder_of(other.directory, other.partition, names::future_dir);
    const auto renamed = co_await rename_folder(other.directory, other.path, future);
    if (!renamed) co_return spare_directory(other.directory, renamed.error());
    other.path = future;
    futures.push_back(std::move(other));
    co_return result<void>{};
  }
  const topic_id id = kept.topic_id.value_or(topic_id{});
  const auto is_recorded = [&](const found_log& one) {
    return options_.directory_of && options_.directory_of(id, one.partition.partition) == directory_ids_[one.directory];
  };
  if (is_recorded(other)) std::swap(kept, other);
  const auto has_records = co_await world_.offload([&] { return folder_has_records(world_.files(), other.path); });
  if (!has_records) co_return spare_directory(other.directory, has_records.error());
  // The metadata may be late, or name neither: a partition can leave a broker and return while one of its directories
  // is offline. Other replicas can make up for a wrong choice; without them the operator has to choose.
  const bool may_be_wrong = !is_recorded(kept) || *has_records;
  if (may_be_wrong && !is_replicated(id, kept.partition.partition)) {
    co_return fail(
        errc::kafka_storage_error,
        fmt::format("{} and {} hold the same partition: remove the one that is out of date", kept.path, other.path));
  }
  // The note must be durable before the evidence goes.
  if (may_be_wrong) {
    const auto noted =
        co_await world_.offload([&] { return write_integrity(world_.files(), kept.path, log_integrity::incomplete); });
    if (!noted) co_return spare_directory(kept.directory, noted.error());
  }
  co_return co_await put_aside(other, fmt::format("has been replaced by {}", kept.path));
}

rt::task<result<void>> log_manager::sort_found(std::vector<found_log>& found, std::vector<found_log>& futures) {
  std::map<topic_partition, found_log> wanted;
  for (found_log& one : std::exchange(found, {})) {
    if (has_failed(one.directory)) continue;
    const topic_id id = one.topic_id.value_or(topic_id{});
    if (one.is_future) {
      futures.push_back(std::move(one));
    } else if (options_.is_stray && options_.is_stray(one.partition.topic, one.partition.partition, id)) {
      // Never deleted, even if the partition lives on at other brokers: with controllers that were restored from an
      // older backup, this may be its only copy.
      MOLDAU_CO_TRY(co_await put_aside(one, "doesn't belong to a partition of this broker"));
    } else if (const auto [first, is_first] = wanted.try_emplace(one.partition, one); !is_first) {
      MOLDAU_CO_TRY(co_await choose_folder(first->second, std::move(one), futures));
    }
  }
  for (auto& [name, one] : wanted) {
    if (!has_failed(one.directory)) found.push_back(std::move(one));
  }
  co_return result<void>{};
}

result<void> log_manager::update_markers(directory_state& in) const {
  rt::file_system& files = world_.files();
  const auto remove_marker = [&](std::string_view name) -> result<void> {
    MOLDAU_TRY(files.remove(rt::join_path(in.path, name)));
    return files.sync_directory(in.path);
  };
  MOLDAU_TRY(remove_journal(files, in.path));
  if (files.exists(rt::join_path(in.path, names::accept_journal_loss))) {
    MOLDAU_TRY(remove_marker(names::accept_journal_loss));
  }
  if (std::exchange(in.distrusted, false)) MOLDAU_TRY(remove_marker(names::distrusted));
  if (std::exchange(in.synced_acks, options_.acks_synced) != options_.acks_synced) {
    MOLDAU_TRY(in.synced_acks ? files.write_file_atomically(rt::join_path(in.path, names::synced_acks), {})
                              : remove_marker(names::synced_acks));
  }
  // From the first append on the directory isn't clean any more.
  return in.clean ? remove_marker(names::clean_shutdown) : result<void>();
}

rt::task<result<void>> log_manager::load() {
  co_await make_cores();
  std::vector<found_log> found;
  for (const auto& directory : directories_) {
    const auto read = co_await read_directory(*directory, found);
    if (!read) MOLDAU_CO_TRY(spare_directory(directory->index, read.error()));
  }
  for (const auto& directory : directories_) {
    directory_ids_.push_back(directory->meta.directory_id.value_or(moldau::directory_id{}));
    for (const auto& [name, end] : directory->checkpoints.recovery_points) {
      if (end > offset(0)) missing_.insert_or_assign(name, end);
    }
  }
  for (const found_log& one : found) {
    if (!one.is_future) missing_.erase(one.partition);
  }
  std::vector<found_log> futures;
  MOLDAU_CO_TRY(co_await sort_found(found, futures));
  MOLDAU_CO_TRY_ASSIGN(const bool ends_earlier, co_await open_found(std::move(found)));
  std::erase_if(futures, [this](const found_log& one) { return unreadable_.contains(one.partition); });
  MOLDAU_CO_TRY(co_await resume_moves(std::move(futures)));
  // What is appended next must not hide below what a checkpoint says.
  if (ends_earlier || (!known_.empty() && !std::ranges::all_of(directories_, &directory_state::clean))) {
    MOLDAU_CO_TRY(co_await write_checkpoints());
  }
  // Only now: the logs have noted what the markers said of the last process.
  for (const auto& directory : directories_) {
    if (directory->failed) continue;
    // Journal rule 8: the lanes are removed last.
    MOLDAU_ASSERT(directory->is_replayed);
    const auto updated = co_await world_.offload([&] { return update_markers(*directory); });
    if (!updated) MOLDAU_CO_TRY(spare_directory(directory->index, updated.error()));
  }
  co_return result<void>{};
}

rt::task<result<bool>> log_manager::open_found(std::vector<found_log> found) {
  const auto value_of = [](const offset_checkpoint& in, const topic_partition& of) {
    const auto it = in.find(of);
    return it == in.end() ? offset(0) : it->second;
  };
  struct opening {
    log_open_options options;
    std::size_t directory = 0;
    std::optional<result<loaded_log>> loaded;
    bool stays_offline = false;
  };
  const rt::time_point begun = world_.now();
  const std::int64_t now_ms = world_.wall_ms();
  // By directory; null where each log syncs its own files.
  std::vector<const bulk_sync*> bulk(directories_.size());
  for (const auto& in : directories_) {
    if (in->clean || in->distrusted || in->failed || in->bulk == nullptr) continue;
    std::vector<std::string> folders;
    for (const found_log& one : found) {
      if (one.directory == in->index) folders.push_back(one.path);
    }
    if (!co_await world_.offload([&] { return in->bulk->suits(folders); })) continue;
    const auto synced = co_await world_.offload([&] { return in->bulk->sync(); });
    if (synced) {
      bulk[in->index] = in->bulk.get();
      continue;
    }
    co_await world_.offload([&] { distrust_page_cache(world_.files(), in->path); });
    MOLDAU_CO_TRY(spare_directory(in->index, synced.error()));
  }
  std::erase_if(found, [this](const found_log& one) { return has_failed(one.directory); });
  std::vector<opening> all(found.size());
  for (std::size_t i = 0; i < found.size(); ++i) {
    const directory_state& in = *directories_[found[i].directory];
    // Journal rule 8: loading a log removes its marker, so the replay comes first.
    MOLDAU_ASSERT(in.is_replayed);
    all[i].directory = in.index;
    // Working out a topic's options takes a while, and its partitions follow each other.
    const bool is_same_topic = i > 0 && found[i - 1].partition.topic == found[i].partition.topic;
    all[i].options = {.directory = found[i].path,
                      .partition = found[i].partition,
                      .topic_id = found[i].topic_id.value_or(topic_id{}),
                      .options = is_same_topic ? all[i - 1].options.options : options_of(found[i].partition.topic),
                      .clean_shutdown = in.clean && !in.distrusted,
                      .rewrite = in.distrusted,
                      .recovery_point = value_of(in.checkpoints.recovery_points, found[i].partition),
                      .log_start = value_of(in.checkpoints.log_starts, found[i].partition)};
    log_open_options& chosen = all[i].options;
    chosen.replicated = is_replicated(chosen.topic_id, chosen.partition.partition);
    chosen.integrity = in.clean || in.synced_acks ? log_integrity::intact : log_integrity::unsynced;
    if (options_.is_stale_copy) chosen.integrity = log_integrity::incomplete;
    chosen.recorded_end = chosen.recovery_point;
    chosen.checks_segments = true;
  }
  const auto load_one = [&](std::size_t i) -> result<void> {
    opening& one = all[i];
    const auto count_log = [&] { return directories_[one.directory]->unreadable.add(one.options.directory, begun); };
    found_on_disk got = load_readable(world_, one.options, options_.storage, now_ms, bulk[one.directory], count_log);
    one.loaded = std::move(got.log);
    one.stays_offline = got.stays_offline;
    return {};
  };
  MOLDAU_CO_TRY(co_await run_in_parallel(world_, all.size(), load_one));
  for (const opening& one : all) {
    if (!one.stays_offline) continue;
    world_.log().error("{}", one.loaded->error().message);
    unreadable_.insert_or_assign(one.options.partition, one.loaded->error());
  }
  std::erase_if(all, [](const opening& one) { return one.stays_offline; });
  std::vector<result<void>> synced(bulk.size());
  for (std::size_t i = 0; i < bulk.size(); ++i) {
    if (bulk[i] != nullptr) synced[i] = co_await world_.offload([&] { return bulk[i]->sync(); });
    const bool has_lost_writes = !synced[i] || std::ranges::any_of(all, [i](const opening& one) {
      return one.directory == i && !*one.loaded && one.loaded->error().code == errc::io_error;
    });
    if (!has_lost_writes) continue;
    // A failed write is reported only once, so the next start has to be told, also if this one ends here.
    co_await world_.offload([&] { distrust_page_cache(world_.files(), directories_[i]->path); });
  }
  for (std::size_t i = 0; i < synced.size(); ++i) {
    if (!synced[i]) MOLDAU_CO_TRY(spare_directory(i, synced[i].error()));
  }
  std::uint64_t recovered = 0;
  bool ends_earlier = false;
  std::vector<std::vector<opening*>> by_core(cores_.size());
  for (const opening& one : all) {
    if (*one.loaded || has_failed(one.directory)) continue;
    const error& why = one.loaded->error();
    MOLDAU_CO_TRY(spare_directory(
        one.directory, {why.code, fmt::format("{} can't be opened: {}", one.options.directory, why.message)}));
  }
  for (opening& one : all) {
    if (has_failed(one.directory)) continue;
    recovered += (**one.loaded).recovered_bytes;
    ends_earlier |= (**one.loaded).log_end < one.options.recovery_point;
    const topic_id id = (**one.loaded).topic_id;
    const unsigned core = core_of(id, one.options.partition.partition, world_.core_count());
    by_core[core].push_back(&one);
    remember_log({.partition = one.options.partition, .topic_id = id, .directory = one.directory, .core = core});
  }
  for (unsigned i = 0; i < by_core.size(); ++i) {
    if (by_core[i].empty()) continue;
    co_await world_.call_on(i, [&, i]() -> rt::task<void> {
      core_storage& on = *cores_[i];
      for (opening* one : by_core[i]) {
        const topic_id_partition key{.topic = (**one->loaded).topic_id, .partition = one->options.partition.partition};
        auto opened = std::make_unique<log>(context_of(on, one->directory), *std::move(*one->loaded));
        opened->set_high_watermark(
            value_of(directories_[one->directory]->checkpoints.high_watermarks, one->options.partition));
        on.logs[key] = std::move(opened);
      }
      co_return;
    });
  }
  if (!all.empty()) {
    world_.log().info("{} logs opened in {} ms, {} bytes checked", all.size(),
                      std::chrono::duration_cast<std::chrono::milliseconds>(world_.now() - begun).count(), recovered);
  }
  co_return ends_earlier;
}

void log_manager::remember_log(known_log log) {
  ++directories_[log.directory]->log_count;
  const topic_id_partition key{.topic = log.topic_id, .partition = log.partition.partition};
  known_.insert_or_assign(key, std::move(log));
}

void log_manager::forget_log(const topic_id_partition& key) {
  directory_state& in = *directories_[known_.at(key).directory];
  --in.log_count;
  in.must_rebuild_checkpoints = true;
  known_.erase(key);
}

rt::task<result<unsigned>> log_manager::create(std::string topic, partition_id partition, topic_id id,
                                               std::optional<directory_id> directory, log_integrity integrity,
                                               bool may_postpone) {
  const topic_id_partition key{.topic = id, .partition = partition};
  if (const auto it = known_.find(key); it != known_.end()) co_return it->second.core;
  const auto rank = [&](std::size_t i) {
    const bool is_cordoned = options_.is_cordoned && options_.is_cordoned(directory_ids_[i]);
    const bool is_wanted = directory == directory_ids_[i];
    return std::tuple(is_cordoned && !is_wanted, is_stalled(i), !is_wanted, directories_[i]->log_count);
  };
  const topic_partition name{.topic = std::move(topic), .partition = partition};
  if (const auto it = unreadable_.find(name); it != unreadable_.end()) co_return std::unexpected<error>(it->second);
  const unsigned core = core_of(id, partition, world_.core_count());
  std::set<std::size_t> without_inodes;
  std::optional<error> shortage;
  // The failure of an idle disk shows here first; the next directory gets the log then.
  while (!directory || std::ranges::find(directory_ids_, *directory) != directory_ids_.end()) {
    std::optional<std::size_t> chosen;
    for (std::size_t i = 0; i < directories_.size(); ++i) {
      if (!has_failed(i) && !without_inodes.contains(i) && (!chosen || rank(i) < rank(*chosen))) chosen = i;
    }
    if (!chosen) break;
    remember_log({.partition = name,
                  .topic_id = id,
                  .directory = *chosen,
                  .core = core,
                  .began_incomplete = integrity == log_integrity::incomplete});
    ++directories_[*chosen]->new_log_count;
    // A lost log is replaced at once: the evidence of its loss ends with the start.
    auto made = co_await check_room_for_log(*chosen, may_postpone && !missing_.contains(name));
    const bool lacks_inodes = !made && made.error().code == errc::would_block;
    if (made) made = co_await create_in(*chosen, key, name, integrity);
    --directories_[*chosen]->new_log_count;
    if (made) co_return core;
    // The log may have reached its core just before the hang was noticed.
    if (is_hung(*chosen)) co_await drop_log(known_.at(key));
    forget_log(key);
    if (lacks_inodes) {
      without_inodes.insert(*chosen);
      shortage = made.error();
      continue;
    }
    if (made.error().code == errc::would_block && missing_.contains(name))
      made.error().code = errc::kafka_storage_error;
    if (!has_failed(*chosen) || !can_spare(*chosen)) MOLDAU_CO_TRY(spare_directory(*chosen, made.error()));
  }
  if (shortage) co_return std::unexpected<error>(*shortage);
  co_return fail(errc::log_dir_not_found,
                 fmt::format("there is no log directory for {}-{}", name.topic, partition.value()));
}

rt::task<result<void>> log_manager::check_room_for_log(std::size_t directory, bool checks_inodes) {
  const directory_state& in = *directories_[directory];
  co_return co_await run_on_disk(
      directory, [this, &in, checks_inodes, logs = in.log_count, new_logs = in.new_log_count]() -> result<void> {
        // If the disk was unmounted, the new folder would land below its mount point and be hidden when the disk
        // returns.
        const std::string meta = rt::join_path(in.path, names::meta_properties);
        if (in.meta.directory_id && !world_.files().exists(meta)) {
          return fail(errc::io_error, fmt::format("{} is gone (is its disk mounted?)", meta));
        }
        if (checks_inodes) MOLDAU_TRY(check_descriptors(world_.files().open_files(), new_logs));
        const auto inodes = checks_inodes ? rt::host_disks::of(world_).inodes_of(in.path) : std::nullopt;
        if (!inodes || inodes->free >= inodes_for_new_logs(inodes->total, logs, new_logs)) return {};
        return fail(errc::would_block, fmt::format("{} has only {} free inodes", in.path, inodes->free));
      });
}

rt::task<result<void>> log_manager::create_in(std::size_t directory, topic_id_partition key, topic_partition name,
                                              log_integrity integrity) {
  MOLDAU_CO_TRY(co_await forget_older(directory, name));
  if (has_failed(directory)) co_return fail(errc::kafka_storage_error, "its log directory has failed");
  const std::string path = folder_of(directory, name);
  const bool replicated = is_replicated(key.topic, key.partition);
  if (const auto lost = missing_.find(name); lost != missing_.end() && replicated) {
    integrity = log_integrity::incomplete;
    world_.log().warn("{} is gone: an empty log takes its place, and is filled from the other replicas", path);
  } else if (lost != missing_.end()) {
    integrity = log_integrity::incomplete;
    world_.log().error(
        "{} is gone, and with it all records up to offset {}: an empty log takes its place. If there is a copy, stop "
        "the broker and restore it",
        path, lost->second.value());
  }
  const log_open_options open{.directory = path,
                              .partition = name,
                              .topic_id = key.topic,
                              .options = options_of(name.topic),
                              .replicated = replicated,
                              .integrity = integrity,
                              .checks_segments = true};
  co_return co_await open_on_core(directory, open, offset(0));
}

rt::task<result<void>> log_manager::open_on_core(std::size_t directory, log_open_options options,
                                                 offset high_watermark) {
  co_return co_await unless_hung(directory, [=, this]() -> rt::task<result<void>> {
    const topic_id_partition key{.topic = options.topic_id, .partition = options.partition.partition};
    const unsigned core = core_of(key.topic, key.partition, world_.core_count());
    co_return co_await world_.call_on(core, [&]() -> rt::task<result<void>> {
      core_storage& on = *cores_[core];
      MOLDAU_CO_TRY_ASSIGN(auto opened, co_await log::open(context_of(on, directory), options));
      if (is_hung(directory)) {
        // Another directory may have the partition by now.
        co_await on.leaving.emplace_back(std::move(opened))->abandon();
        co_return fail(errc::kafka_storage_error, "its log directory has failed");
      }
      opened->set_high_watermark(high_watermark);
      on.logs[key] = std::move(opened);
      co_return result<void>{};
    });
  });
}

log* log_manager::find(unsigned on, const topic_id_partition& partition) const {
  const auto& logs = cores_[on]->logs;
  const auto it = logs.find(partition);
  return it == logs.end() ? nullptr : it->second.get();
}

rt::task<std::optional<std::int64_t>> log_manager::drop_log(known_log which) {
  const auto delay_ms = std::make_shared<std::optional<std::int64_t>>();
  const auto dropped = co_await unless_hung(which.directory, [this, which, delay_ms]() -> rt::task<result<void>> {
    co_await world_.call_on(which.core, [&]() -> rt::task<void> {
      core_storage& on = *cores_[which.core];
      const topic_id_partition key{.topic = which.topic_id, .partition = which.partition.partition};
      on.checkpointed.erase(key);
      auto node = on.logs.extract(key);
      if (node.empty()) co_return;
      log* const leaving = on.leaving.emplace_back(std::move(node.mapped())).get();
      *delay_ms = leaving->options().file_delete_delay_ms;
      co_await leaving->abandon();
      // Blocked readers may still use it, and closing its files could block this core.
      if (is_hung(which.directory)) co_return;
      std::erase_if(on.leaving, [&](const auto& one) { return one.get() == leaving; });
    });
    co_return result<void>{};
  });
  co_return dropped ? *delay_ms : std::nullopt;
}

rt::task<result<void>> log_manager::remove(topic_id_partition partition) {
  if (!known_.contains(partition)) co_return fail(errc::unknown_topic_or_partition, "there is no such log");
  co_await cancel_move(partition);
  const known_log gone = known_.at(partition);
  forget_log(partition);
  const auto delay_ms = co_await drop_log(gone);
  // In a failed directory the folder stays, and a later start puts it aside.
  if (!delay_ms || has_failed(gone.directory)) co_return result<void>{};
  const std::string to = unique_folder_of(gone.directory, gone.partition, names::delete_dir);
  const auto renamed = co_await rename_folder(gone.directory, folder_of(gone.directory, gone.partition), to);
  if (!renamed) {
    fail_directory(gone.directory, renamed.error());
    if (!can_spare(gone.directory)) co_return fail(errc::kafka_storage_error, renamed.error().message);
  } else if (!stopping_) {
    background_.spawn(remove_later(to, *delay_ms));
  }
  co_return result<void>{};
}

rt::task<void> log_manager::close_failed(std::size_t index) {
  MOLDAU_ASSERT(has_failed(index));
  for (const future_log& future : futures()) {
    // Other logs may be moved or removed meanwhile.
    const future_log* present = find_future(future.key);
    if (present != nullptr && (present->directory == index || known_.at(future.key).directory == index)) {
      co_await cancel_move(future.key);
    }
  }
  std::map<topic_id_partition, known_log> offline;
  for (const auto& [key, one] : known_) {
    if (one.directory == index) offline.emplace(key, one);
  }
  for (const auto& [key, one] : offline) {
    const auto present = known_.find(key);
    if (present != known_.end() && present->second.directory == index) co_await drop_log(one);
  }
}

rt::task<void> log_manager::remove_later(std::string path, std::int64_t delay_ms) {
  co_await pause(delay_ms);
  // One after another, as in Kafka: a large topic's partitions would keep all workers from writing for as long.
  const auto alone = co_await deleting_.lock();
  if (stopping_) co_return;
  const auto in = std::ranges::find_if(directories_, [&](const auto& one) { return one->holds_folder(path); });
  MOLDAU_ASSERT(in != directories_.end());
  const auto gone = co_await run_on_disk((*in)->index, [this, path] { return world_.files().remove_all(path); });
  // It is out of use; the next start tries again.
  if (!gone && !(*in)->hung) world_.log().warn("{}", gone.error().message);
}

rt::task<std::vector<directory_status>> log_manager::directories() {
  std::vector<directory_status> out;
  for (const auto& one : directories_) {
    out.push_back({.path = one->path,
                   .id = one->meta.directory_id.value_or(moldau::directory_id{}),
                   .broker_epoch = one->broker_epoch,
                   .has_failed = one->failed});
  }
  for (std::size_t i = 0; i < out.size(); ++i) {
    if (out[i].has_failed || is_stalled(i)) continue;
    const auto space = std::make_shared<rt::file_system::space>();
    const auto read = co_await run_on_disk(i, [this, i, space]() -> result<void> {
      MOLDAU_TRY_ASSIGN(*space, world_.files().space_of(directories_[i]->path));
      return {};
    });
    out[i].has_failed = has_failed(i);
    if (!read) continue;
    out[i].total_bytes = space->total_bytes;
    out[i].usable_bytes = space->usable_bytes;
  }
  co_return out;
}

}  // namespace moldau::storage
