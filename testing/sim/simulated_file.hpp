#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/rt/cache_hints.hpp"
#include "core/rt/failure_latch.hpp"
#include "core/rt/file.hpp"
#include "core/rt/file_system_sync.hpp"
#include "testing/sim/disk.hpp"

namespace moldau::testing::sim {

/// An open file of one process.
class simulated_file final : public rt::file, public rt::cache_hints, public rt::file_system_sync {
 public:
  simulated_file(disk& storage, actor& who, std::function<std::int64_t()> wall_ms, disk_image::node node,
                 std::string path, bool writable)
      : storage_(storage),
        who_(who),
        wall_ms_(std::move(wall_ms)),
        node_(std::move(node)),
        path_(std::move(path)),
        writable_(writable) {}

  using rt::file::write_at;
  [[nodiscard]] result<std::size_t> read_at(std::uint64_t position, mutable_bytes into) override;
  [[nodiscard]] result<void> write_at(std::uint64_t position, std::span<const bytes_view> parts) override;
  [[nodiscard]] result<void> sync_data() override;
  [[nodiscard]] result<void> sync() override;
  [[nodiscard]] result<void> truncate(std::uint64_t size) override;
  [[nodiscard]] result<void> reserve(std::uint64_t position, std::uint64_t size) override;
  [[nodiscard]] result<std::uint64_t> size() override;
  [[nodiscard]] result<std::size_t> read_resident(std::uint64_t position, mutable_bytes into) override;
  [[nodiscard]] bool is_resident(std::uint64_t position, std::uint64_t size) override;
  void make_resident(std::uint64_t position, std::uint64_t size) override;
  /// A power cut may keep any unsynced write already, so unless it fails, this only fills the disk's queue.
  void start_writeback(std::uint64_t position, std::uint64_t size) override;
  void evict(std::uint64_t position, std::uint64_t size) override;
  /// Always from 64 folders on, and by chance from 4 on, so that scenarios take both paths.
  [[nodiscard]] bool is_file_system_sync_useful(std::size_t folder_count) override;
  /// The file's folder stands for its file system.
  [[nodiscard]] bool shares_file_system(const std::string& path) override;
  [[nodiscard]] result<void> sync_file_system() override;
  [[nodiscard]] result<void> check_earlier_writes() override;

  /// For a socket. The range was resident when it was queued, and stays so: no `unreadable_range` affects it.
  [[nodiscard]] result<std::size_t> read_for_sending(std::uint64_t position, mutable_bytes into);

 private:
  [[nodiscard]] result<void> begin_read(std::uint64_t position, std::uint64_t size);
  [[nodiscard]] result<void> sync_file();
  [[nodiscard]] result<void> sync_folder_tree();
  [[nodiscard]] result<void> must_be_writable() const;
  [[nodiscard]] result<void> write_whole(std::uint64_t position, bytes_view bytes);

  disk& storage_;
  actor& who_;
  std::function<std::int64_t()> wall_ms_;
  disk_image::node node_;
  std::string path_;
  bool writable_;
  rt::failure_latch failures_;
  /// Starts and ends of the ranges that aren't resident until `make_resident` touches them.
  std::vector<std::pair<std::uint64_t, std::uint64_t>> evicted_;
};

}  // namespace moldau::testing::sim
