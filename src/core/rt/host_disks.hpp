#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/rt/world.hpp"
#include "core/rt/world_view.hpp"

namespace moldau::rt {

/// Worker threads that serve one disk, so that a hung disk occupies no others. Any core may use it.
class worker_group {
 public:
  /// Runs `what` on a worker of this group, and `then` on `home`.
  virtual void run(work what, world& home, work then) = 0;

 protected:
  ~worker_group() = default;
};

/// A view of a world whose blocking calls run on a worker group.
class worker_group_world final : public world_view {
 public:
  worker_group_world(world& base, worker_group& workers) : world_view(base), workers_(workers) {}

  void run_on_worker(work what, work then) override { workers_.run(std::move(what), base_, std::move(then)); }

 private:
  worker_group& workers_;
};

/// A call of a `file` or a `file_system` that hasn't returned yet.
struct pending_file_call {
  /// No other call of this host has the same one.
  std::uint64_t id = 0;
  /// A static string, such as "sync".
  std::string_view operation;
  std::string path;
};

struct file_system_info {
  /// Equal for paths of one host that share their free space. Empty if it is unknown.
  std::string id;
  /// Why synced data may not survive a power cut, such as "ext4 without a journal". Empty if no reason is known.
  std::string weakness;
  /// Such as "user 1000 has a disk quota of 64 MiB". The space and inodes of the path include it. Empty without one.
  std::string quota = {};
};

struct inode_count {
  std::uint64_t total = 0;
  std::uint64_t free = 0;
};

/// The calls that a server needs to keep its disks apart and to monitor them. The worlds of a host implement it; views
/// of them don't.
class host_disks {
 public:
  [[nodiscard]] static host_disks& of(world& core) { return dynamic_cast<host_disks&>(core); }

  /// The group lives as long as the host. It may have as many threads as the shared pool, and starts them on demand.
  [[nodiscard]] virtual worker_group& add_worker_group() = 0;
  /// Of all threads of the host. Never waits for a disk.
  [[nodiscard]] virtual std::vector<pending_file_call> pending_file_calls() = 0;
  /// A number that changes whenever the device of that `file_system_info::id` completes a write, of any program.
  /// Nothing if the system doesn't tell. Never waits for a disk.
  [[nodiscard]] virtual std::optional<std::uint64_t> count_device_writes(const std::string& file_system_id) = 0;
  /// Blocks.
  [[nodiscard]] virtual file_system_info file_system_of(const std::string& path) = 0;
  /// Nothing if the file system has no fixed number of inodes, or can't be read. Blocks.
  [[nodiscard]] virtual std::optional<inode_count> inodes_of(const std::string& path) = 0;

 protected:
  ~host_disks() = default;
};

}  // namespace moldau::rt
