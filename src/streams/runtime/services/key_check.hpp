#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "streams/runtime/commit/task_commit.hpp"
#include "streams/runtime/task/task.hpp"

/// Stores hold equal keys in one form. That doesn't help if a producer's other bytes have put the key into another
/// partition, or if there is no common form, as for JSON's `1` and `true`. Such a key would get two rows.
/// So would a key with the same bytes in two partitions.
namespace moldau::streams {

/// The steps that give the right results when a topic has the records of one key in several partitions.
[[nodiscard]] std::string split_keys_remedy(std::string_view application_id);

/// The first keys that have reached each store of an instance. Any thread.
class known_keys {
 public:
  struct sighting {
    std::int32_t partition = 0;
    /// Hashes of the key's bytes in its topic, and in the store.
    std::size_t read_hash = 0;
    std::size_t stored_hash = 0;
    std::int64_t time_ms = 0;
  };

  /// Returns the key's earlier sighting, if that has another row, and is within `reach_ms`.
  [[nodiscard]] std::optional<sighting> add(const std::string& store, std::size_t identity, sighting now,
                                            std::int64_t reach_ms);

 private:
  std::mutex mutex_;
  std::map<std::string, std::unordered_map<std::size_t, sighting>> stores_;
};

struct split_key {
  std::string store;
  /// An aggregate would go wrong. A table's row, on the other hand, may be deleted and written again in the new form.
  bool is_refused = false;
  /// The key has one form in the store, but is in two partitions.
  bool is_misplaced = false;
  std::string message;
};

/// Checks the first distinct keys of one input partition, and samples of the rest.
class key_check {
 public:
  /// The references must outlive this object.
  key_check(const topology_parts& parts, const task& of, const task::input& from, bool has_sibling_tasks,
            known_keys& known, std::string_view application_id = "APPLICATION_ID");

  /// Before the record is processed.
  [[nodiscard]] std::optional<split_key> find_split(const record_view& record) {
    return users_.empty() || !record.key ? std::nullopt : check(record);
  }
  /// The next run doesn't read the key's first record again, so a commit has to keep the refusal.
  [[nodiscard]] std::optional<split_key> find_refusal(const input_facts& committed) const;

 private:
  /// A store that holds rows by the input's keys, or a join of streams.
  struct key_user {
    std::string name;
    bool is_aggregate = false;
    /// A table that is read through a repartition topic, which gives each key one row.
    bool is_copied_table = false;
    /// Records that are further apart have no window in common.
    std::int64_t reach_ms = INT64_MAX;
  };

  void find_users(const node_spec& source);
  [[nodiscard]] std::optional<split_key> check(const record_view& record);
  [[nodiscard]] std::string describe_moved_key(const key_user& user) const;
  [[nodiscard]] split_key describe_split(const key_user& user, bool is_misplaced) const;

  const topology_parts& parts_;
  const task& task_;
  const task::input& from_;
  known_keys& known_;
  std::string_view application_id_;
  /// Equal keys may have different bytes.
  bool compares_forms_ = false;
  /// Other programs have chosen the partitions.
  bool compares_partitions_ = false;
  /// Empty if there is nothing to check.
  std::vector<key_user> users_;
  std::unordered_set<std::size_t> checked_;
  std::uint64_t records_ = 0;
};

}  // namespace moldau::streams
