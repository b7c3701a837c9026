#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "core/real_world/unique_fd.hpp"
#include "core/rt/cache_hints.hpp"
#include "core/rt/direct_writes.hpp"
#include "core/rt/failure_latch.hpp"
#include "core/rt/file.hpp"
#include "core/rt/file_system_sync.hpp"

namespace moldau::real_world {

class file_call_tracker;

/// `rt::file` over a descriptor. Holds no position, so workers may share it as `rt::file` says.
class posix_file final : public rt::file,
                         public rt::cache_hints,
                         public rt::direct_writes,
                         public rt::file_system_sync {
 public:
  posix_file(unique_fd fd, std::string path, std::shared_ptr<file_call_tracker> tracker = nullptr);

  result<std::size_t> read_at(std::uint64_t position, mutable_bytes into) override;
  using rt::file::write_at;
  result<void> write_at(std::uint64_t position, std::span<const bytes_view> parts) override;
  result<void> sync_data() override;
  result<void> sync() override;
  result<void> truncate(std::uint64_t size) override;
  result<void> reserve(std::uint64_t position, std::uint64_t size) override;
  result<std::uint64_t> size() override;
  result<std::size_t> read_resident(std::uint64_t position, mutable_bytes into) override;
  bool is_resident(std::uint64_t position, std::uint64_t size) override;
  void make_resident(std::uint64_t position, std::uint64_t size) override;
  void start_writeback(std::uint64_t position, std::uint64_t size) override;
  void evict(std::uint64_t position, std::uint64_t size) override;
  bool is_in_memory() override;
  void bypass_cache() override;
  result<void> write_durably(std::uint64_t position, bytes_view bytes) override;
  bool is_file_system_sync_useful(std::size_t folder_count) override;
  bool shares_file_system(const std::string& path) override;
  result<void> sync_file_system() override;
  result<void> check_earlier_writes() override;

  /// For sendfile, as long as this object lives.
  [[nodiscard]] int descriptor() const { return fd_.get(); }
  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] rt::failure_latch& failures() { return failures_; }

 private:
  /// What this file's file system does with a read that must not wait.
  enum class nowait : unsigned char { supported, in_memory, unsupported };

  [[nodiscard]] nowait learn_nowait();
  /// Whether `sync_file_system` makes everything durable here, and reports every error.
  [[nodiscard]] bool is_file_system_sync_reliable();
  [[nodiscard]] result<void> sync_by(int (*call)(int));
  /// Call it after a successful sync.
  [[nodiscard]] result<void> check_ext4_journal();
  /// Whether the error number means that the system lacks or forbids a call, as a seccomp filter may.
  [[nodiscard]] static bool is_refusal(int number);
  /// Goes back to the page cache, for a disk that refuses direct writes. False if the file wasn't direct.
  [[nodiscard]] bool end_direct_writes();

  unique_fd fd_;
  std::string path_;
  std::shared_ptr<file_call_tracker> tracker_;
  std::atomic<nowait> nowait_{nowait::supported};
  /// Unknown until the first sync. Syncs take turns, so it needs no lock.
  std::optional<bool> is_on_ext4_;
  rt::failure_latch failures_;
};

}  // namespace moldau::real_world
