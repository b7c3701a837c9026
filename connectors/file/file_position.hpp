#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/values/moved_lists.hpp"
#include "log_file.hpp"
#include "moldau/connect/value.hpp"

namespace moldau::connectors::file {

/// How far a file has been read, with a fingerprint that recognises the file after a rename, a copy or compression,
/// and that notices other content in its place. Kafka's connector stores `bytes` alone.
struct file_position {
  static constexpr std::size_t tail_bytes = 1024;

  std::int64_t bytes = 0;
  std::optional<std::int64_t> inode = {};
  /// A hash of the first bytes that were read, `log_file::head_bytes` at most.
  std::optional<std::int64_t> start = {};
  /// A hash of the last bytes that were read, `tail_bytes` at most.
  std::optional<std::int64_t> end = {};
  /// The file's modification time when it was last read.
  std::int64_t modified_ms = 0;
  /// Tells the file from a later one that was given the same inode. 0 if unknown.
  std::int64_t created_ms = 0;
  /// The CRC-32 of all bytes that were read, if known. `content_check` compares it.
  std::optional<std::uint32_t> checksum = {};
  /// The size of the last CSV row, if it was sent without its line end. The file may still continue that row.
  std::int64_t open_row_bytes = 0;

  /// Moves to `to_bytes`. `head` is the start of the file, and `before` ends with the bytes that precede `to_bytes`.
  void move_to(std::int64_t to_bytes, std::string_view head, std::string_view before);
  /// The same, reading the fingerprint from `file`.
  [[nodiscard]] result<void> move_to(std::int64_t to_bytes, log_file& file);

  [[nodiscard]] bool has_head(std::string_view head) const;
  /// `before` holds the `tail_size()` bytes that precede `bytes`.
  [[nodiscard]] bool has_tail(std::string_view before) const;
  [[nodiscard]] std::size_t tail_size() const;
  /// Whether `file` holds the bytes that were read, as far as the fingerprint can tell.
  [[nodiscard]] result<bool> is_in(log_file& file) const;
};

[[nodiscard]] std::uint32_t extend_checksum(std::uint32_t checksum, std::string_view bytes);

/// The positions of a log's other files, as two texts of an offset.
struct other_positions {
  connect::value positions;
  /// Their checksums and open rows, which older versions don't accept among the positions.
  connect::value details;

  [[nodiscard]] static other_positions of(std::span<const file_position> others);
};

/// Makes a log's stored offsets: one file's position in fields of its own, and the other files' in texts.
/// Offsets must be flat, or a Java worker refuses them.
///
/// Keep one for many lines. Each line has an offset, and all of them share the fields' names.
class offset_maker {
 public:
  explicit offset_maker(other_positions others);

  [[nodiscard]] connect::value make(const file_position& current) const;

 private:
  other_positions others_;
  values::names_handle names_;
};

struct stored_log {
  /// The first one is the offset's own position.
  std::vector<file_position> files;
  /// False for offsets of Kafka's connector, of older versions and of users, which know one file only.
  bool lists_all_files = false;
};

/// Errors: the offset is malformed.
[[nodiscard]] result<stored_log> read_offset(const connect::value& offset);

}  // namespace moldau::connectors::file
