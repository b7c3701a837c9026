#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/rt/file.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/journal/format.hpp"

namespace moldau::storage {

/// One core's part of a log directory's journal: a ring of records in a file that is filled in advance, so
/// that a durable write changes no metadata.
///
/// It is used on its core. `write` and `grow` run on workers, each one at a time; they may overlap with each other.
class journal_lane {
 public:
  /// Creates no file yet. `size_bytes_max` is at least 64 KiB. The lane's id is made from `random`.
  journal_lane(rt::file_system& files, std::string path, std::uint64_t size_bytes_max, std::uint64_t random);

  /// Tells this lane from those of other directories and processes.
  [[nodiscard]] std::uint64_t id() const { return id_; }
  [[nodiscard]] const std::string& path() const { return path_; }
  /// 0 until it has grown for the first time.
  [[nodiscard]] std::uint64_t size_bytes() const { return size_bytes_; }

  /// Counts syncs that the journal would have saved. Growing costs disk writes, so the first step and a retry wait for
  /// enough of them.
  void count_missed_syncs(std::uint64_t count);
  /// The size that it should grow to now, or 0.
  [[nodiscard]] std::uint64_t wanted_size() const;
  enum class growth : std::uint8_t {
    done,
    /// A piece of the filler was written, and more are needed.
    unfinished,
    /// Too little disk space, or no file descriptor.
    postponed,
    /// The disk became full meanwhile, and the new space was given back.
    disk_full,
    /// The file system lies in memory.
    useless,
  };
  /// Writes the next piece of filler. Blocks. Errors: `io_error`.
  [[nodiscard]] result<growth> grow(std::uint64_t to_bytes);
  void end_growth(std::uint64_t to_bytes, growth outcome);
  void pause_growth(rt::time_point until) { next_growth_ = until; }
  [[nodiscard]] bool may_grow(rt::time_point now) const { return now >= next_growth_; }

  /// The bytes of entries that the next record can take, `journal_entry_bytes` for each included.
  [[nodiscard]] std::uint64_t room_bytes() const;
  /// The same in an empty lane.
  [[nodiscard]] std::uint64_t room_bytes_max() const { return record_bytes_max() - journal_header_bytes; }
  /// Whether a release has ended that no record has announced. A record without entries fits then, and makes room.
  [[nodiscard]] bool has_unannounced_release() const { return released_.sequence > announced_.sequence; }
  /// Takes the space for a record. It must be durable before the next call of `begin_record`.
  [[nodiscard]] journal_record_header begin_record(std::span<const journal_write> writes);
  /// Returns when the record is durable. Blocks. Errors: `io_error`, `disk_full`.
  [[nodiscard]] result<void> write(const journal_record_header& header, std::span<const journal_write> writes);

  /// The place behind a record.
  struct cursor {
    std::uint64_t sequence = 0;
    std::uint64_t position = 0;
    /// The sizes of all records so far.
    std::uint64_t total_bytes = 0;
  };
  [[nodiscard]] cursor head() const { return head_; }
  /// Whether the segments should be synced now, to free the lane.
  [[nodiscard]] bool wants_release() const;
  /// The segments have synced all entries below `end`.
  void release(const cursor& end);

 private:
  [[nodiscard]] std::uint64_t record_bytes_max() const;
  /// The free bytes behind the head, and those at the file's start if a record may go there instead.
  [[nodiscard]] std::uint64_t free_at_head() const;
  [[nodiscard]] std::uint64_t free_at_start() const;
  [[nodiscard]] result<growth> append_filler(std::uint64_t to_bytes);

  rt::file_system& files_;
  const std::string path_;
  const std::uint64_t size_bytes_max_;
  const std::uint64_t id_;
  std::unique_ptr<rt::file> file_;
  std::vector<std::byte> buffer_;
  /// For each block: whether a record has left zeros at its start. Only `write` uses it.
  std::vector<bool> starts_with_zeros_;
  std::uint64_t size_bytes_ = 0;
  /// Beyond `size_bytes_` while a growth is unfinished.
  std::uint64_t filled_bytes_ = 0;
  rt::time_point next_growth_{};
  bool is_useless_ = false;
  std::uint64_t syncs_until_growth_;
  /// For the record that was begun last.
  journal_seal seal_;
  cursor head_;
  cursor released_;
  /// The release that the newest record tells of. Only space below it is reused, so a record that a replay asks for is
  /// never overwritten, and a missing one means damage.
  cursor announced_;
};

}  // namespace moldau::storage
