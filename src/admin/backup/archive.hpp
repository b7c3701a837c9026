#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "admin/backup/catalog.hpp"
#include "admin/copy/timing.hpp"
#include "core/object_store/store.hpp"

namespace moldau::backup {

using copy::timing;

/// The backups under one URL: `backups/ID.json` and `records/ID/TOPIC/PARTITION/OFFSET.log`, and `unfinished/ID.json`
/// while one is being made. For one thread at a time. Transient failures of the store are retried for five minutes.
class archive {
 public:
  /// A store that has never responded may have a wrong address, so it gets only seconds unless `is_known_to_work`.
  archive(std::unique_ptr<object_store::client> store, timing time, std::function<void(const std::string&)> note,
          bool is_known_to_work = false)
      : store_(std::move(store)), time_(std::move(time)), note_(std::move(note)), has_responded_(is_known_to_work) {}

  /// The oldest first.
  [[nodiscard]] result<std::vector<std::string>> list_backups();
  /// Without an id, the newest. Errors: `not_found`, `corrupt_message`.
  [[nodiscard]] result<catalog> read_catalog(std::string id);
  /// Both read the object back, and compare it.
  [[nodiscard]] result<void> write_catalog(const catalog& backup);
  [[nodiscard]] result<piece> write_piece(const std::string& backup_id, const topic_partition& of, unsigned generation,
                                          shared_bytes batches);
  /// Errors: `corrupt_message` unless the object has the catalog's checksum.
  [[nodiscard]] result<shared_bytes> read_piece(const piece& which);
  [[nodiscard]] result<std::set<std::string>> list_pieces();

  /// A checkpoint is the catalog of an unfinished backup. The oldest comes first.
  [[nodiscard]] result<std::vector<std::string>> list_checkpoints();
  [[nodiscard]] result<catalog> read_checkpoint(const std::string& id);
  /// These two don't wait for a store that is down.
  [[nodiscard]] result<void> write_checkpoint(const catalog& progress);
  [[nodiscard]] result<void> remove_checkpoint(const std::string& id);

  struct pruned {
    std::vector<std::string> backups;
    std::size_t pieces = 0;
  };
  /// Removes the backups before the newest `keep` usable ones of each choice of topics, and the pieces that only they
  /// need. A backup that lacks a piece doesn't count, and is named. With `verifies`, it first reads the newest one of
  /// each choice in full.
  [[nodiscard]] result<pruned> prune(std::size_t keep, bool verifies = true);

 private:
  result<std::set<std::string>> list(const std::string& folder);
  result<std::vector<std::string>> list_ids(std::string_view folder);
  /// Empty if the backup is usable. With `reads`, it removes the first damaged piece from `intact`.
  result<std::string> find_damage(const catalog& backup, bool reads, std::set<std::string>& intact);
  /// Returns the backups to remove, the oldest first. It removes the pieces that stay from `unneeded`.
  result<std::vector<std::string>> plan_prune(const std::vector<std::string>& all, std::size_t keep, bool verifies,
                                              std::set<std::string>& unneeded);
  result<object_store::response> send(const object_store::request& what);
  result<void> write_verified(const std::string& key, const shared_bytes& content);

  std::unique_ptr<object_store::client> store_;
  timing time_;
  std::function<void(const std::string&)> note_;
  bool has_responded_;
};

/// Whether a failed read says that the store is down, rather than that one object is missing or damaged.
[[nodiscard]] inline bool is_store_outage(const error& why) {
  return why.retriable() && why.code != errc::corrupt_message;
}

/// "20261229T111500.000Z": ids sort by time.
[[nodiscard]] std::string backup_id_at(std::int64_t wall_ms);
/// The id of the backup that wrote a piece.
[[nodiscard]] std::string backup_id_of(const std::string& piece_key);

}  // namespace moldau::backup
