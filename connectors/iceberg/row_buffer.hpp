#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace moldau::connectors::iceberg {

/// A table's rows that aren't in files yet, by partition. With keys, only the last change of each key counts.
class row_buffer {
 public:
  struct file_rows {
    std::string_view partition;
    std::vector<const char*> rows;
  };

  /// Each partition is charged `file_overhead_bytes` for the description of its file.
  explicit row_buffer(std::size_t file_overhead_bytes = 0) : file_overhead_bytes_(file_overhead_bytes) {}

  void append(const std::string& partition, std::string_view row) { add_row(partition, row); }
  /// `key_partition` is the partition of the key's delete, which is the same each time.
  void upsert(const std::string& key, const std::string& key_partition, const std::string& partition,
              std::string_view row);
  void remove(const std::string& key, const std::string& key_partition) { retire(key, key_partition); }

  /// The current rows, cut after `file_bytes_max`. The result points into this buffer.
  [[nodiscard]] std::vector<file_rows> files(std::size_t file_bytes_max) const;
  /// Every key that was written or removed, by the partition of its delete.
  [[nodiscard]] const auto& keys() const { return keys_by_partition_; }
  [[nodiscard]] bool is_empty() const { return partitions_.empty() && keys_.empty(); }
  [[nodiscard]] std::size_t held_bytes() const { return held_bytes_; }

 private:
  /// Returns the byte that says whether the row is current.
  char* add_row(const std::string& partition, std::string_view row);
  /// Marks the key's row as replaced, and returns the key's entry.
  char*& retire(const std::string& key, const std::string& key_partition);

  std::size_t file_overhead_bytes_;
  /// Chunks never grow, so pointers into them stay valid. Each row follows that byte and its own size.
  std::unordered_map<std::string, std::vector<std::string>> partitions_;
  std::unordered_map<std::string, char*> keys_;
  /// These point into `keys_`.
  std::unordered_map<std::string, std::vector<const char*>> keys_by_partition_;
  std::size_t held_bytes_ = 0;
};

}  // namespace moldau::connectors::iceberg
