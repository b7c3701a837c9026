#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "server/coord/consumer_group.hpp"

namespace moldau::coord {

/// Tombstones for a whole group, in the order that Kafka's replay insists on.
[[nodiscard]] std::vector<record> tombstones_of(const consumer_group& group);

/// One atomic change of a consumer group. Each call makes Kafka's record and applies it at once, so that the next step
/// sees it. A value that is stored already makes no record. The destructor undoes everything, unless `keep` was called.
///
/// Pointers and views into a part of the group are invalid once that part has been removed.
class consumer_edit {
 public:
  explicit consumer_edit(consumer_group& group) : group_(group) {}
  consumer_edit(const consumer_edit&) = delete;
  consumer_edit& operator=(const consumer_edit&) = delete;
  ~consumer_edit();

  [[nodiscard]] consumer_group& group() const { return group_; }

  void set_epoch(std::int32_t epoch, std::int64_t metadata_hash);
  void set_assignment_epoch(std::int32_t epoch, std::int64_t wall_ms);
  void set_subscription(std::string_view member, const consumer_subscription& subscription);
  void set_target(std::string_view member, const partition_set& target);
  /// Asserts that no other member owns a partition that this one gains.
  void set_current(std::string_view member, const consumer_assignment& current);
  void set_regex(std::string_view regex, const name_set& topics, std::int64_t image_offset, std::int64_t wall_ms);
  void remove_member(std::string_view member);
  void remove_unused_regexes();
  /// The record that Kafka 4.0 had in place of the metadata hash.
  void remove_legacy_metadata();

  /// Adds a record that isn't applied to the group.
  void add(record other) { records_.push_back(std::move(other)); }
  [[nodiscard]] const std::vector<record>& records() const { return records_; }
  /// The records are in the log.
  void keep() { undo_.clear(); }

 private:
  void put(record next);

  consumer_group& group_;
  std::vector<record> records_;
  std::vector<record> undo_;
};

}  // namespace moldau::coord
