#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "common/name_collisions.hpp"
#include "config.hpp"
#include "progress.hpp"

namespace moldau::connectors::iceberg {

/// Chooses the tables of each record.
///
/// A tombstone usually lacks the route field, and may lack a key. It may be dropped only if it follows a delete event
/// with the same key, so a partition is never read again from between the two.
class table_router {
 public:
  struct delete_event {
    std::int64_t offset = 0;
    value key;
    /// Whether the partition ended with it, once that was asked.
    std::optional<bool> was_last = {};
  };
  /// Of the partitions whose last record is a delete event.
  using delete_events = std::map<source_partition, delete_event>;

  /// Both must outlive this object.
  table_router(const sink_options& options, const connect::sink_context& context)
      : options_(options), context_(context) {}

  /// The result is valid until the next call. Errors: `bad_data`.
  [[nodiscard]] result<std::span<const std::string>> tables_of(const connect::record& one);

  /// The offset from which to read again, in order to repeat the record at `offset`.
  [[nodiscard]] std::int64_t restart_offset(const source_partition& partition, std::int64_t offset) const;
  /// The same for the group, whose offset may pass a delete event that ends its partition.
  [[nodiscard]] std::int64_t safe_offset(const source_partition& partition, std::int64_t offset);
  void forget(const source_partition& partition) { last_deletes_.erase(partition); }
  /// For a `put` that will be repeated.
  [[nodiscard]] const delete_events& last_deletes() const { return last_deletes_; }
  void restore_last_deletes(delete_events earlier) { last_deletes_ = std::move(earlier); }

 private:
  /// Notes the record, and returns whether it follows a delete event with the same key.
  bool follows_its_delete(const connect::record& one, bool is_delete_event);
  /// The same for the changes of a source table without a key, whose tombstones name no row.
  bool is_keyless_tombstone_of_delete(const connect::record& one);
  result<std::span<const std::string>> tables_for(std::string_view route);

  const sink_options& options_;
  const connect::sink_context& context_;
  delete_events last_deletes_;
  /// Neighbouring records mostly have the same route.
  std::optional<std::string> last_route_;
  std::vector<std::string> last_tables_;
  name_collisions table_names_;
  bool has_warned_ = false;
};

}  // namespace moldau::connectors::iceberg
