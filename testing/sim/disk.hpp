#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/rt/host_disks.hpp"
#include "moldau/core/result.hpp"
#include "testing/sim/disk_image.hpp"
#include "testing/sim/options.hpp"
#include "testing/sim/scheduler.hpp"

namespace moldau::testing::sim {

/// How a process ended.
enum class ending : unsigned char {
  exited,     ///< By itself.
  killed,     ///< As by SIGKILL: the machine goes on, so the page cache stays and peers see closed connections.
  power_cut,  ///< The machine went: what wasn't synced is lost, kept or torn, and peers hear nothing.
};

enum class disk_op : unsigned char { read, write, sync, truncate, create, rename, remove, sync_directory };

/// Bytes that aren't in the page cache, and whose reads fail or hang. Writes and syncs still work.
struct unreadable_range {
  /// The range is in each file whose path has this prefix and suffix.
  std::string path_prefix;
  std::string path_suffix = {};
  std::uint64_t from = 0;
  std::uint64_t to = std::numeric_limits<std::uint64_t>::max();
  /// A read hangs as in `disk::set_hung_directory`, instead of failing.
  bool hangs = false;

  [[nodiscard]] bool is_in(std::string_view path) const {
    return path.starts_with(path_prefix) && path.ends_with(path_suffix);
  }
};

/// A sync that waits for a disk's queue.
struct queued_sync {
  std::string path;
  disk_image::node file;
};

/// One host's disk, which outlives its processes. What rules what survives is told at `disk_image`, `power_cut` and
/// `disk_options`; this class adds the controls for tests and checkers, which take no time and are never faulty.
///
/// A crash point ends the host's process inside a file call that changes something, by throwing `host_crashed`: the
/// change was made, and is unsynced; if it was a sync, chance says whether that still happened. The exception also
/// leaves calls that a destructor makes, so programs shouldn't change files in destructors. In a call that the test
/// makes itself, it reaches the test.
class disk {
 public:
  disk(scheduler& queue, random_source random, disk_options faults)
      : queue_(queue), random_(random), faults_(std::move(faults)) {}

  /// Latencies, probabilities and capacity; may be changed at any time.
  [[nodiscard]] disk_options& faults() { return faults_; }
  /// Everything that changes something fails.
  void set_read_only(bool on) { read_only_ = on; }
  /// Every operation on this absolute path and below it fails, as on a second disk that has died. Empty: none does.
  void set_dead_directory(std::string path) { dead_directory_ = std::move(path); }
  /// Every operation on this absolute path and below it hangs, until this is called again. Empty: none does. A worker's
  /// job can't be interrupted, so all its changes are made; it then keeps its worker, and doesn't complete.
  void set_hung_directory(std::string path) { hung_directory_ = std::move(path); }
  /// Replaces the previous range. With none, reads work again and the hung ones complete.
  void set_unreadable(std::optional<unreadable_range> range) { unreadable_ = std::move(range); }
  [[nodiscard]] bool is_unreadable(std::string_view path, std::uint64_t position, std::uint64_t size) const;
  /// How many reads have met an unreadable range.
  [[nodiscard]] std::uint64_t bad_reads() const { return bad_reads_; }
  /// The last file whose hanging range was read on a core instead of a worker; empty if there is none.
  [[nodiscard]] const std::string& path_blocking_core() const { return path_blocking_core_; }
  /// The next writeback of a file with this prefix discards its unsynced writes. Only that call sees the error, as with
  /// ext4 on Linux 6.1: the disk lets the next sync succeed.
  void fail_next_writeback(std::string path_prefix = {}) { failing_writeback_ = std::move(path_prefix); }
  [[nodiscard]] bool is_hung(const rt::pending_file_call& call) const;
  /// The first operation that has hung since the last call.
  [[nodiscard]] std::optional<rt::pending_file_call> take_hung_call() { return std::exchange(hung_call_, {}); }
  /// The bytes that have passed the queue of a disk with a bandwidth, and those that were written and haven't.
  [[nodiscard]] std::uint64_t completed_bytes();
  [[nodiscard]] std::uint64_t backlog_bytes();
  /// The syncs that have begun to wait for the queue since the last call.
  [[nodiscard]] std::vector<queued_sync> take_queued_syncs() { return std::exchange(queued_syncs_, {}); }
  /// How long the sync has yet to wait, if nothing changes.
  [[nodiscard]] rt::duration time_left(const queued_sync& sync);
  /// The `n`th operation of that kind from now on (1: the next) fails with `code`.
  void fail_nth(disk_op op, std::uint64_t n, errc code = errc::io_error);
  /// How many of those failures haven't come yet; and takes them back.
  [[nodiscard]] std::size_t failures_to_come() const;
  void forget_failures() {
    planned_.clear();
    failing_writeback_.reset();
  }

  /// How many operations that change something were begun, by all processes so far.
  [[nodiscard]] std::uint64_t changes() const { return changes_; }
  /// Ends the process inside the `n`th of them from now on (1: the next). Run a scenario once, count, and go through
  /// all.
  void crash_at_change(std::uint64_t n, ending how = ending::power_cut);
  /// Takes back a crash point that wasn't reached.
  void disarm() { crash_at_.reset(); }

  /// The whole file as programs see it; nothing if there is none.
  [[nodiscard]] std::optional<std::string> content_of(std::string_view path) const;
  /// The whole file as it would be if the power went now and nothing unsynced survived.
  [[nodiscard]] std::optional<std::string> durable_content_of(std::string_view path) const;
  /// Makes a file with its directories, all durable.
  void put(std::string_view path, bytes_view bytes);
  /// Flips bits of one byte at rest. False if the file has no such byte.
  bool corrupt(std::string_view path, std::uint64_t position, std::byte flipped = std::byte{1});
  /// Every file's path, sorted, from the root and without a leading slash.
  [[nodiscard]] std::vector<std::string> files() const;
  [[nodiscard]] disk_image& image() { return image_; }

  /// For the world's file system: accounts for an operation that begins. Fails as faults say; otherwise tells whether
  /// this is the crash point, in which case the caller makes its change, calls `crash` and returns its result.
  [[nodiscard]] result<bool> begin(disk_op op, std::string_view path, const actor& who);
  /// `begin` for a read of a file's bytes.
  [[nodiscard]] result<void> begin_read(std::string_view path, std::uint64_t position, std::uint64_t size,
                                        const actor& who);
  [[nodiscard]] result<void> write_back(std::string_view path, inode& file);
  void note_written(inode& file, std::uint64_t bytes) const;
  void queue_writes(inode& file);
  void queue_sync(std::string_view path, const disk_image::node& file);
  /// Whether a worker's job makes the following calls.
  void set_on_worker(bool is_on_worker) { is_on_worker_ = is_on_worker; }
  /// What is written counts in the trace.
  void trace(bytes_view written);
  /// Ends the process, and throws (unless an exception is on its way already: then fails).
  [[nodiscard]] std::unexpected<error> crash();
  void when_crashed(std::function<void(ending)> end_process) { end_process_ = std::move(end_process); }
  [[nodiscard]] random_source& random() { return random_; }
  [[nodiscard]] std::uint64_t free_bytes() const;
  void cut_power(const power_cut& how) { image_.cut_power(random_, how); }

 private:
  struct planned_failure {
    std::uint64_t after;
    errc code;
  };

  [[nodiscard]] std::optional<std::string> read_all(std::string_view path, bool durable) const;
  [[nodiscard]] bool is_in_hung_directory(std::string_view path) const;

  scheduler& queue_;
  random_source random_;
  disk_options faults_;
  disk_image image_;
  bool read_only_ = false;
  std::string dead_directory_;
  std::string hung_directory_;
  std::optional<rt::pending_file_call> hung_call_;
  std::optional<unreadable_range> unreadable_;
  std::uint64_t bad_reads_ = 0;
  bool is_on_worker_ = false;
  std::string path_blocking_core_;
  std::optional<std::string> failing_writeback_;
  /// All bytes that have entered the queue, and those that had left it at `completed_at_`.
  std::uint64_t queued_bytes_ = 0;
  double completed_bytes_ = 0;
  rt::duration completed_at_{};
  std::vector<queued_sync> queued_syncs_;
  std::uint64_t changes_ = 0;
  std::optional<std::uint64_t> crash_at_;
  ending crash_as_ = ending::power_cut;
  std::map<disk_op, std::vector<planned_failure>> planned_;
  std::function<void(ending)> end_process_;
};

}  // namespace moldau::testing::sim
