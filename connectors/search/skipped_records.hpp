#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "documents.hpp"

namespace moldau::connectors::search {

/// The records that the index has refused because their document's version is a later offset.
///
/// Such a record is obsolete only if its partition has a record for the same document at that offset, as in a replay.
/// Otherwise the version is from another partition, an earlier topic or records that a restore has lost. Until that
/// offset is reached, the skipped record's own offset must not be committed.
class skipped_records {
 public:
  /// Errors: fatal if the version can't be from this partition.
  [[nodiscard]] result<void> add(const bulk_item& item, std::int64_t version, const connect::sink_context& context);
  /// Call it for each record that becomes a bulk item, in the order of its partition.
  void confirm(const bulk_item& item);
  /// The offset that may be committed, given that all records before `next.offset` were written or added.
  /// Errors: fatal if the partition has passed a version without a record for its document.
  [[nodiscard]] result<std::int64_t> safe_offset(const connect::topic_offset& next) const;
  /// Only the error of `safe_offset`, in constant time.
  [[nodiscard]] result<void> check(const connect::topic_offset& next) const;
  void forget(const connect::topic_offset& partition) { partitions_.erase({partition.topic, partition.partition}); }

 private:
  struct skip {
    std::int64_t offset = 0;
    std::size_t document_hash = 0;
  };
  struct partition_skips {
    std::map<std::int64_t, skip> by_version;
    /// As of the last lookup.
    std::int64_t end_offset = 0;
  };

  std::map<std::pair<std::string, std::int32_t>, partition_skips> partitions_;
};

}  // namespace moldau::connectors::search
