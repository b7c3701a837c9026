#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/metrics.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"

namespace moldau::broker {

/// Keeps a node's disks from filling up, since a failed write takes its directory offline.
///
/// It reads the free space and inodes once a second, and sooner when much is written. In between it counts the admitted
/// bytes and segments. Each directory also holds a file with allocated space, which a start on a full disk releases.
///
/// Lives on core 0; `admit` and `admit_segment` may be called on any core.
class disk_monitor {
 public:
  static constexpr std::string_view spare_file_name = ".moldau-spare-space";

  enum class writer : std::uint8_t {
    producer,     ///< Refused below the reserve.
    follower,     ///< Below half of it, so that followers with equal disks stay in sync.
    coordinator,  ///< Below an eighth, so that consumers can still commit. Also the followers of their topics.
  };

  /// Counts an admitted write as pending. Keep it until the bytes are in their file.
  class pending_write {
   public:
    pending_write() = default;
    pending_write(std::atomic<std::int64_t>& written, std::int64_t bytes) : written_(&written, {bytes}) {}

   private:
    struct add_bytes {
      std::int64_t bytes;
      void operator()(std::atomic<std::int64_t>* to) const { to->fetch_add(bytes, std::memory_order_relaxed); }
    };
    std::unique_ptr<std::atomic<std::int64_t>, add_bytes> written_{nullptr, add_bytes{0}};
  };

  struct options {
    std::vector<std::string> directories;
    /// `moldau.log.reserve.bytes` as it is now.
    std::function<std::int64_t()> reserve_bytes;
    /// Called every few seconds while a directory is full or has no room for new replicas.
    std::function<void()> on_low_space;
  };

  disk_monitor(rt::world& world, base::metrics& registry, options chosen);
  ~disk_monitor();

  /// Call it before anything else is written.
  [[nodiscard]] rt::task<void> start();
  [[nodiscard]] rt::task<void> stop();
  /// Waits for the readings in progress, which a hung disk may block. Call it after `stop`.
  [[nodiscard]] rt::task<void> drained() { return refreshing_.drained(); }

  /// Asks for room for a write to the log in `folder`. Errors: `kafka_storage_error`, which clients retry.
  [[nodiscard]] result<pending_write> admit(std::string_view folder, writer who, std::size_t bytes);

  /// As `storage::storage_options::admit_segment`.
  [[nodiscard]] std::shared_ptr<void> admit_segment(std::string_view folder);

  /// Whether producers are refused. Directories go by their index in `options::directories`.
  [[nodiscard]] bool is_full(std::size_t directory) const;
  /// How many more bytes of new replicas the directory takes; may be negative.
  [[nodiscard]] std::int64_t room_for_copies(std::size_t directory) const;
  [[nodiscard]] bool is_half_empty(std::size_t directory) const;
  /// As `rt::file_system_info::id`.
  [[nodiscard]] const std::string& file_system_id(std::size_t directory) const;
  /// Sentences; empty if the file system is safe, and if it has enough inodes.
  [[nodiscard]] std::string describe_weakness(std::size_t directory) const;
  [[nodiscard]] std::string describe_inode_shortage(std::size_t directory) const;
  /// A sentence while a directory with a user or group quota is full; else empty.
  [[nodiscard]] std::string describe_quota(std::size_t directory) const;
  /// A sentence for each directory that has little space, or will be full within a day.
  [[nodiscard]] std::vector<std::string> describe_low_space() const;

 private:
  struct traffic;
  struct directory_state;

  /// Null for a folder outside the directories.
  [[nodiscard]] directory_state* find_directory(std::string_view folder) const;
  rt::task<void> run();
  /// Reads one directory and keeps its spare file. Each has its own, so that a hung disk delays no other.
  rt::task<void> refresh(directory_state& one);
  rt::task<void> measure(directory_state& one);
  void update_full(directory_state& of);
  rt::task<void> keep_spare_file(directory_state& one);

  rt::world& world_;
  options options_;
  std::vector<std::unique_ptr<directory_state>> directories_;
  std::atomic<bool> is_reading_due_ = false;
  rt::event wake_;
  rt::time_point low_space_due_{};
  rt::gate running_;
  rt::gate refreshing_;
  bool stopping_ = false;
};

}  // namespace moldau::broker
