#include "row_buffer.hpp"

#include <algorithm>
#include <cstdint>

#include "scalar.hpp"

namespace moldau::connectors::iceberg {
namespace {

constexpr std::size_t row_header_bytes = 1 + sizeof(std::uint32_t);
constexpr std::size_t chunk_bytes_min = 256;
constexpr std::size_t chunk_bytes_max = 64U << 10U;
/// A hash table's node and bucket.
constexpr std::size_t entry_overhead_bytes = 96;

}  // namespace

char* row_buffer::add_row(const std::string& partition, std::string_view row) {
  std::vector<std::string>& chunks = partitions_[partition];
  const std::size_t size = row_header_bytes + row.size();
  if (chunks.empty()) held_bytes_ += partition.size() + entry_overhead_bytes + file_overhead_bytes_;
  if (chunks.empty() || chunks.back().capacity() - chunks.back().size() < size) {
    const std::size_t doubled = chunks.empty() ? chunk_bytes_min : 2 * chunks.back().capacity();
    chunks.emplace_back().reserve(std::max(size, std::min(doubled, chunk_bytes_max)));
    held_bytes_ += chunks.back().capacity();
  }
  // `files` needs a pointer for each row.
  held_bytes_ += sizeof(char*);
  std::string& chunk = chunks.back();
  char* const is_current = chunk.data() + chunk.size();
  chunk.push_back('\1');
  append_number(chunk, static_cast<std::uint32_t>(row.size()));
  chunk += row;
  return is_current;
}

char*& row_buffer::retire(const std::string& key, const std::string& key_partition) {
  const auto [entry, is_new] = keys_.try_emplace(key, nullptr);
  if (is_new) {
    std::vector<const char*>& group = keys_by_partition_[key_partition];
    if (group.empty()) held_bytes_ += key_partition.size() + entry_overhead_bytes + file_overhead_bytes_;
    group.push_back(entry->first.data());
    held_bytes_ += key.size() + entry_overhead_bytes + sizeof(char*);
  }
  if (entry->second != nullptr) *entry->second = '\0';
  return entry->second;
}

void row_buffer::upsert(const std::string& key, const std::string& key_partition, const std::string& partition,
                        std::string_view row) {
  char*& is_current = retire(key, key_partition);
  is_current = add_row(partition, row);
}

std::vector<row_buffer::file_rows> row_buffer::files(std::size_t file_bytes_max) const {
  std::vector<file_rows> out;
  for (const auto& [partition, chunks] : partitions_) {
    std::size_t file_bytes = file_bytes_max;
    for (const std::string& chunk : chunks) {
      for (const char* at = chunk.data(); at < chunk.data() + chunk.size();) {
        const bool is_current = *at++ != '\0';
        const auto size = take_number<std::uint32_t>(at);
        if (is_current && file_bytes >= file_bytes_max) {
          out.push_back({partition, {}});
          file_bytes = 0;
        }
        if (is_current) {
          out.back().rows.push_back(at);
          file_bytes += size;
        }
        at += size;
      }
    }
  }
  return out;
}

}  // namespace moldau::connectors::iceberg
