#pragma once

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "backup/catalog.hpp"
#include "object_store/store.hpp"

namespace moldau::backup {

/// The backups under one URL: `backups/ID.json` and `records/ID/TOPIC/PARTITION/OFFSET.log`. For one thread at a time.
class archive {
 public:
  explicit archive(std::unique_ptr<object_store::client> store) : store_(std::move(store)) {}

  /// The oldest first.
  [[nodiscard]] result<std::vector<std::string>> list_backups();
  /// Without an id, the newest. Errors: `not_found`, `corrupt_message`.
  [[nodiscard]] result<catalog> read_catalog(std::string id);
  /// Both read the object back, and compare it.
  [[nodiscard]] result<void> write_catalog(const catalog& backup);
  [[nodiscard]] result<piece> write_piece(const std::string& backup_id, const topic_partition& of,
                                          shared_bytes batches);
  /// Errors: `corrupt_message` unless the object has the catalog's checksum.
  [[nodiscard]] result<shared_bytes> read_piece(const piece& which);
  [[nodiscard]] result<std::set<std::string>> list_pieces();

  struct pruned {
    std::vector<std::string> backups;
    std::size_t pieces = 0;
  };
  /// Removes all but the newest `keep` backups, and the pieces that none of those needs.
  [[nodiscard]] result<pruned> prune(std::size_t keep);

 private:
  result<std::set<std::string>> list(const std::string& folder);
  result<void> write_verified(const std::string& key, const shared_bytes& content);

  std::unique_ptr<object_store::client> store_;
};

/// "20261229T111500.000Z": ids sort by time.
[[nodiscard]] std::string backup_id_at(std::int64_t wall_ms);

}  // namespace moldau::backup
