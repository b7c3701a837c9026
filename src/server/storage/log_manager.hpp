#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "core/rt/event.hpp"
#include "core/rt/host_disks.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"
#include "server/storage/checkpoint_file.hpp"
#include "server/storage/directory_checkpoints.hpp"
#include "server/storage/log.hpp"
#include "server/storage/log_options.hpp"
#include "server/storage/sync_group.hpp"
#include "server/storage/tail_cache.hpp"

namespace moldau::storage {

/// Which core a partition lives on, of `cores`.
[[nodiscard]] unsigned core_of(const topic_id& topic, partition_id partition, unsigned cores);

/// A log's values in the checkpoint files.
struct checkpoint_row {
  offset recovery_point;
  offset log_start;
  offset high_watermark;
  /// Otherwise the first segment's name says where the log starts.
  bool starts_inside_segment = false;

  friend bool operator==(const checkpoint_row&, const checkpoint_row&) = default;
};

/// What one core's logs share. Made by the manager for each core, used and destroyed on that core.
struct core_storage {
  explicit core_storage(rt::world& on, const storage_options& options)
      : world(on), storage(options), tail(options.tail_cache_bytes, options.tail_cache_bytes_per_log) {}

  rt::world& world;
  storage_options storage;
  tail_budget tail;
  /// One for each log directory, by its index: `world` with the directory's own workers, and its sync group.
  std::vector<std::unique_ptr<rt::world>> directory_worlds;
  std::vector<std::unique_ptr<sync_group>> sync;
  std::unordered_map<topic_id_partition, std::unique_ptr<log>> logs;
  /// Found by nobody any more, but still used by those who had found them. The logs of a hung directory stay here.
  std::vector<std::unique_ptr<log>> leaving;
  /// As the manager has last collected them.
  std::unordered_map<topic_id_partition, checkpoint_row> checkpointed;
};

struct manager_options {
  /// `log.dirs`.
  std::vector<std::string> directories;
  storage_options storage;
  /// The broker's defaults.
  log_options defaults;
  /// What a topic's own configuration makes of the defaults; called at load and creation, on the manager's core.
  std::function<log_options(const std::string& topic, const log_options& defaults)> options_of;
  /// Whether a log found on disk belongs to no partition of this broker: it is renamed to `-stray` and not opened.
  /// Called on the manager's core.
  std::function<bool(const std::string& topic, partition_id partition, const topic_id& id)> is_stray;
  /// The directory that the metadata has this broker's replica in; it decides between two folders of one partition. May
  /// be null. Called on the manager's core.
  std::function<directory_id(const topic_id& id, partition_id partition)> directory_of;
  /// Whether other brokers have replicas of the partition; null: of none. Called on the manager's core.
  std::function<bool(const topic_id& id, partition_id partition)> is_replicated;
  /// `log.flush.ack`: the next start may trust these logs after a crash.
  bool acks_synced = false;
  /// The directories are copies from before the broker's last run, so their replicated logs count as incomplete.
  bool is_stale_copy = false;
  /// By directory: the disk's error in a replay of its journal before `load`. Such a directory counts as failed.
  std::map<std::string, error> replay_failures = {};
  /// Whether a directory gets new logs only if there is no other; null: none. Called on the manager's core.
  std::function<bool(const directory_id& directory)> is_cordoned;
  /// Whether the broker can go on without that directory while it has another; null: never.
  std::function<bool(const std::string& directory)> is_dispensable;
  /// Whether a directory's disk is slow to respond at present; null: none. Called on the manager's core.
  std::function<bool(const std::string& directory)> is_stalled;
  /// A directory has failed: nothing of it is answered any more. Called once a directory, on the manager's core.
  std::function<void(const std::string& directory, const error& why)> on_directory_failed;
};

/// One directory of `log.dirs` as the broker registers and describes it.
struct directory_status {
  std::string path;
  /// From meta.properties.
  moldau::directory_id id;
  /// From the clean shutdown marker; -1: not there.
  std::int64_t broker_epoch = -1;
  std::uint64_t total_bytes = 0;
  std::uint64_t usable_bytes = 0;
  bool has_failed = false;
};

/// All logs of a broker, over all its log directories and cores.
///
/// Lives on one core (the broker's main one), where all its calls are made; a log is used on its own core
/// (`core_of`), through `find` there. `__cluster_metadata` is not among them: raft opens that itself.
class log_manager {
 public:
  log_manager(rt::world& world, manager_options options);
  log_manager(const log_manager&) = delete;
  log_manager& operator=(const log_manager&) = delete;
  ~log_manager();

  /// Reads checkpoints, loads all logs in parallel on workers, and hands each to its core. Whoever calls this has
  /// locked the directories. A dispensable directory that fails is left out, and its logs may be unknown then.
  /// Errors: `io_error`, `kafka_storage_error`, each with a sentence.
  [[nodiscard]] rt::task<result<void>> load();
  /// Starts the periodic work: checkpoints, retention, compaction. After `load`.
  void start();
  /// A clean stop: closes all logs, writes checkpoints and the clean shutdown markers.
  [[nodiscard]] rt::task<result<void>> stop(std::int64_t broker_epoch);
  /// Ends without a trace, as a crash would, but with all jobs awaited: for a failed directory.
  [[nodiscard]] rt::task<void> abandon();

  /// Makes the partition's log, in `directory` or in the directory with the fewest logs that isn't cordoned; what is
  /// there already is fine. Returns the core it lives on. `incomplete`: the partition may have committed records
  /// already. Errors: `inconsistent_topic_id`, `log_dir_not_found`, `kafka_storage_error`; `would_block` if
  /// descriptors are short, or with `may_postpone` inodes, and the log isn't known to have had records: call it again
  /// later.
  [[nodiscard]] rt::task<result<unsigned>> create(std::string topic, partition_id partition, topic_id id,
                                                  std::optional<directory_id> directory = std::nullopt,
                                                  log_integrity integrity = log_integrity::intact,
                                                  bool may_postpone = false);
  /// The log of that partition if it lives on this core and is open. Call it on the core `on`, by that core's index.
  [[nodiscard]] log* find(unsigned on, const topic_id_partition& partition) const;
  /// The storage of that core, to be used there only.
  [[nodiscard]] core_storage& core(unsigned index) const { return *cores_[index]; }

  /// Closes the log, renames its folder to `-delete` and removes it after `file.delete.delay.ms`. The caller has made
  /// sure that nobody uses the log any more.
  [[nodiscard]] rt::task<result<void>> remove(topic_id_partition partition);
  /// A topic's or the broker's properties have changed: gives each log its options anew. Of the storage's, what can
  /// change at run time counts from its next use on: the cleaner's bounds and the intervals.
  [[nodiscard]] rt::task<void> refresh_options(manager_options changed);

  /// Writes the checkpoint files of all directories, but doesn't wait for stalled ones. `flush` also syncs all indexes,
  /// which moves the recovery points.
  [[nodiscard]] rt::task<result<void>> checkpoint(bool flush);
  /// Returns once the checkpoints of these logs' directories are durable, or those directories have failed.
  [[nodiscard]] rt::task<result<void>> checkpoint_logs(std::vector<topic_id_partition> keys);

  struct known_log {
    topic_partition partition;
    moldau::topic_id topic_id;
    std::size_t directory = 0;
    unsigned core = 0;
    /// This process has made it empty, for a partition that may have had records.
    bool began_incomplete = false;
  };
  /// Those of failed directories too.
  [[nodiscard]] const std::unordered_map<topic_id_partition, known_log>& logs() const { return known_; }
  /// Asks the file system for its space as well, unless the directory has failed or is stalled.
  [[nodiscard]] rt::task<std::vector<directory_status>> directories();
  [[nodiscard]] const std::vector<directory_id>& directory_ids() const { return directory_ids_; }

  /// Nothing of the directory is read or written any more, until the next start.
  void fail_directory(std::size_t index, const error& why);
  [[nodiscard]] bool has_failed(std::size_t index) const;
  /// Whether the broker could go on if that directory failed, or goes on though it has.
  [[nodiscard]] bool can_spare(std::size_t index) const;
  /// Closes the logs of a failed directory, and cancels the moves from and to it. The caller has made sure that nobody
  /// uses those logs any more.
  [[nodiscard]] rt::task<void> close_failed(std::size_t index);

  // Hung disks (manager_hangs.cpp). A blocked file call can't be cancelled, so its callers stop waiting for it instead.
  /// These own everything that they use, because they may outlive their callers. `stop` and `abandon` wait for them.
  using disk_task = std::move_only_function<rt::task<result<void>>()>;
  using disk_job = std::move_only_function<result<void>()>;
  /// Fails a directory that can be spared, and ends all waits for it.
  void mark_hung(std::size_t index, const error& why);
  [[nodiscard]] bool is_hung(std::size_t index) const;
  /// When the oldest round began that acknowledgements wait for in this directory, on any core.
  [[nodiscard]] std::optional<rt::time_point> oldest_sync_start(std::size_t index) const;
  [[nodiscard]] const directory_load& load_of(std::size_t index) const;
  [[nodiscard]] bool is_stalled(std::size_t index) const;
  /// Starts `work`, and returns its result, or `kafka_storage_error` as soon as one of the directories is hung.
  [[nodiscard]] rt::task<result<void>> unless_hung(std::size_t directory, disk_task work,
                                                   std::optional<std::size_t> other = std::nullopt);
  /// As `unless_hung`, but the wait also ends with `would_block` when the directory is stalled. `work` then goes on by
  /// itself, so it must handle its own failure.
  [[nodiscard]] rt::task<result<void>> unless_stalled(std::size_t directory, disk_task work);
  /// Ends the waits that a hung or stalled directory blocks. Call it when `manager_options::is_stalled` may have
  /// changed.
  void end_blocked_waits();
  /// As `unless_hung` for a blocking job, which runs on the directory's workers. It doesn't start if the directory is
  /// hung.
  [[nodiscard]] rt::task<result<void>> run_on_disk(std::size_t directory, disk_job job);

  // Moves between directories (manager_moves.cpp). For one log, only `continue_move` may overlap with the others, or
  // with `remove`. `close_failed` must not overlap with a `finish_move` from or to its directory.
  /// The copy that a move is making.
  struct future_log {
    topic_id_partition key;
    std::size_t directory = 0;
    std::uint64_t size_bytes = 0;
    /// The copy has at least the records below.
    offset copied_to{0};
    /// The last step has copied everything that was written when it began.
    bool is_caught_up = false;
  };
  /// After `load`: the moves that the last process has left unfinished. They start again from the beginning.
  [[nodiscard]] std::vector<future_log> futures() const;
  /// Null if the log isn't being moved. Valid until the next suspension.
  [[nodiscard]] const future_log* find_future(const topic_id_partition& key) const;
  /// Durably begins to move a known log, in place of any other move of it; to its own directory, it only cancels. The
  /// log isn't compacted while it moves. Errors: `kafka_storage_error`.
  [[nodiscard]] rt::task<result<void>> begin_move(topic_id_partition key, std::size_t directory);
  /// Copies about `max_bytes` more, and returns how many it were. After an error it may be called again.
  [[nodiscard]] rt::task<result<std::uint64_t>> continue_move(topic_id_partition key, std::uint64_t max_bytes);
  /// Closes the log, copies the rest and opens the copy in its place. Returns how many bytes the rest had. The caller
  /// has made sure that nobody uses the log. After an error the move is cancelled, and the log is open in its old
  /// place unless a directory has failed.
  [[nodiscard]] rt::task<result<std::uint64_t>> finish_move(topic_id_partition key);

 private:
  struct closed_log;
  struct directory_state;
  struct disk_wait;
  struct found_log;
  struct move_state;

  rt::task<result<void>> read_directory(directory_state& in, std::vector<found_log>& found);
  /// Restores what the segments of the directory's logs lack after a crash. A loss that remains is noted for
  /// the other replicas to repair, or stops the start until the operator accepts it.
  rt::task<result<void>> recover_from_journal(const directory_state& in, const std::vector<found_log>& found);
  /// Leaves in `found` the one folder of each partition of this broker, and puts unfinished copies into `futures`.
  rt::task<result<void>> sort_found(std::vector<found_log>& found, std::vector<found_log>& futures);
  /// Of two folders of one partition, leaves the current one in `kept` and renames the other.
  rt::task<result<void>> choose_folder(found_log& kept, found_log other, std::vector<found_log>& futures);
  /// Renames a folder to `-stray`.
  rt::task<result<void>> put_aside(const found_log& folder, std::string_view why);
  /// Updates the directory's markers for this process. Blocks.
  [[nodiscard]] result<void> update_markers(directory_state& in) const;
  /// Fails the directory if the error is its disk's and it can be spared; otherwise returns the error.
  [[nodiscard]] result<void> spare_directory(std::size_t index, const error& why);
  void remember_log(known_log log);
  void forget_log(const topic_id_partition& key);
  /// Takes the log from its core and abandons it. Returns its `file.delete.delay.ms`; nothing if it wasn't open, or
  /// if its directory is hung.
  rt::task<std::optional<std::int64_t>> drop_log(known_log which);
  [[nodiscard]] std::string folder_of(std::size_t directory, const topic_partition& name) const;
  /// A new name that ends in `-delete`, `-stray` or `-future`.
  [[nodiscard]] std::string unique_folder_of(std::size_t directory, const topic_partition& name,
                                             std::string_view suffix);
  rt::task<result<void>> rename_folder(std::size_t directory, std::string from, std::string to);
  rt::task<result<void>> create_in(std::size_t directory, topic_id_partition key, topic_partition name,
                                   log_integrity integrity);
  /// Errors: `io_error` if the disk is unmounted, `would_block` if it is short of inodes.
  rt::task<result<void>> check_room_for_log(std::size_t directory, bool checks_inodes);
  /// Opens a log and hands it to its core.
  rt::task<result<void>> open_on_core(std::size_t directory, log_open_options options, offset high_watermark);
  rt::task<result<void>> await_disk(std::shared_ptr<disk_wait> wait, disk_task work);
  /// An error if the wait must end.
  [[nodiscard]] result<void> check_wait(const disk_wait& wait) const;
  rt::task<result<void>> run_on_workers(rt::worker_group& workers, disk_job job);
  /// Writes the directory's changed checkpoints, and keeps them. The caller holds its `checkpointing`.
  rt::task<result<void>> replace_checkpoints(directory_state& in, directory_checkpoints now);

  rt::task<result<void>> resume_moves(std::vector<found_log> futures);
  void add_move(const topic_id_partition& key, std::size_t directory, std::string path);
  rt::task<void> cancel_move(topic_id_partition key);
  rt::task<void> discard_copy(move_state& move, topic_partition name);
  /// Runs a blocking step of a move, and fails the directory that it finds broken.
  rt::task<result<void>> run_copy_job(std::shared_ptr<move_state> move, std::size_t source, disk_job job);
  rt::task<result<std::uint64_t>> complete_copy(std::shared_ptr<move_state> move, const known_log& source,
                                                const closed_log& closed);
  /// The caller holds `checkpointing` of both directories.
  rt::task<result<void>> promote_copy(move_state& move, const known_log& source, const closed_log& closed);
  rt::task<result<void>> reopen(topic_id_partition key, const closed_log& closed);

  /// Whether one ends below its recovery point.
  rt::task<result<bool>> open_found(std::vector<found_log> found);
  [[nodiscard]] bool is_replicated(const topic_id& id, partition_id partition) const {
    return options_.is_replicated && options_.is_replicated(id, partition);
  }
  rt::task<void> make_cores();
  [[nodiscard]] log_context context_of(core_storage& on, std::size_t directory);
  [[nodiscard]] log_options options_of(const std::string& topic) const;
  enum class stalled_disks : std::uint8_t { awaited, skipped };
  /// Of all directories, side by side.
  rt::task<result<void>> write_checkpoints(stalled_disks stalled = stalled_disks::awaited);
  rt::task<result<void>> write_checkpoints_in(directory_state& in);
  /// The caller holds the directory's `checkpointing`.
  rt::task<result<void>> write_checkpoints_held(directory_state& in);
  /// Before a log is made: takes out of the directory's checkpoints what they say of a removed one of its name.
  rt::task<result<void>> forget_older(std::size_t directory, topic_partition name);
  /// Runs `work` for each log (that `which` picks), each on its core, `at_once` of a core and directory at a
  /// time. Returns the first error. Hung directories are left out, so both functions own what they use.
  rt::task<result<void>> for_each_log(std::function<rt::task<result<void>>(log&)> work, unsigned at_once,
                                      std::function<bool(const log&)> which = nullptr);
  rt::task<result<void>> for_each_log_in(const directory_state& in, std::function<rt::task<result<void>>(log&)> work,
                                         unsigned at_once, std::function<bool(const log&)> which);
  /// At a clean stop: closes most logs of a directory that has many, faster than `log::close` would.
  rt::task<void> close_in_bulk(const directory_state& in);
  rt::task<void> compact_all();
  /// False once none is due. Those that it couldn't compact join `left_out`.
  rt::task<bool> compact_dirtiest(std::size_t directory, std::set<topic_id_partition>& left_out);
  rt::task<void> periodic(std::function<std::int64_t()> interval_ms, std::function<rt::task<void>()> work);
  /// By `checkpoint_bytes`.
  rt::task<void> whenever_much_was_written(std::function<rt::task<result<void>>()> work);
  [[nodiscard]] std::uint64_t bytes_taken() const;
  rt::task<void> end_background();
  rt::task<void> destroy_cores();
  /// Comes back early when the manager ends.
  rt::task<void> pause(std::int64_t time_ms);
  rt::task<void> remove_later(std::string path, std::int64_t delay_ms);

  rt::world& world_;
  manager_options options_;
  std::vector<std::unique_ptr<directory_state>> directories_;
  std::vector<directory_id> directory_ids_;
  /// By source and target. A move waits for two disks, so it takes the workers of neither, nor those of other moves.
  std::map<std::pair<std::size_t, std::size_t>, rt::worker_group*> move_workers_;
  std::vector<std::unique_ptr<core_storage>> cores_;
  std::unordered_map<topic_id_partition, known_log> known_;
  std::map<topic_id_partition, std::shared_ptr<move_state>> moves_;
  /// Until `start`: where logs ended of which the checkpoints tell, but no folder is there.
  offset_checkpoint missing_;
  /// The logs without other replicas that the start couldn't read, and the error that `create` gives for each.
  std::map<topic_partition, error> unreadable_;
  std::vector<rt::event*> ticks_;
  bool stopping_ = false;
  bool is_destroying_cores_ = false;
  rt::gate background_;
  /// The work of `unless_hung`, and its waits in the order of their start.
  rt::gate disk_tasks_;
  std::map<std::uint64_t, std::shared_ptr<disk_wait>> disk_waits_;
  std::uint64_t next_disk_wait_ = 0;
  async_mutex deleting_;
};

}  // namespace moldau::storage
