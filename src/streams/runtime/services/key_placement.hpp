#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "moldau/client/producer.hpp"

namespace moldau::streams {

/// How a topic's keys are partitioned, as far as samples show. Commits record `bits`, so their meaning must not change.
struct key_placement {
  /// Each is set once a key lay in another partition than this hash of the key serde's bytes chooses.
  static constexpr std::uint32_t not_murmur2 = 1;
  static constexpr std::uint32_t not_crc32 = 2;
  static constexpr std::uint32_t not_fnv1a = 4;
  static constexpr std::uint32_t no_known_hash = not_murmur2 | not_crc32 | not_fnv1a;
  /// A key was partitioned by other bytes than the key serde writes.
  static constexpr std::uint32_t other_bytes = 8;
  /// There are too many samples for a hash to fit them by chance.
  static constexpr std::uint32_t enough_samples = 16;

  std::uint32_t bits = 0;

  /// Of one key, which the serde writes as `written`.
  [[nodiscard]] static key_placement of_key(bytes_view key, bytes_view written, partition_id found_in,
                                            std::int32_t partitions);
  [[nodiscard]] bool has(std::uint32_t all) const { return (bits & all) == all; }
  /// False also for a partitioner that ignores keys.
  [[nodiscard]] bool rules_out(client::partitioner how) const;
  /// Whether this topic is known to have a hash that the other one doesn't.
  [[nodiscard]] bool conflicts_with(key_placement other) const {
    return has(enough_samples) && !has(no_known_hash) && key_placement{bits | other.bits}.has(no_known_hash);
  }
  /// A hash that has fitted every sample so far.
  [[nodiscard]] std::optional<client::partitioner> fitting_partitioner() const;
  /// By librdkafka's names.
  [[nodiscard]] std::string_view partitioner_name() const;
};

/// Finds out whether a known hash has placed some keys of one partition, but not all. Unlike a comparison of keys, that
/// works when the other partitions' tasks run on other instances.
class placement_changes {
 public:
  /// Takes a sample. Returns whether the partition is now known to have keys of two placements.
  [[nodiscard]] bool add(key_placement found, bytes_view key, std::int32_t partitions);

 private:
  /// For each hash: the distinct keys since the last one that it didn't fit, until they are too many for chance.
  std::array<std::set<std::uint32_t>, 3> fitting_keys_;
  /// By the bits of `key_placement`.
  std::uint32_t proven_ = 0;
  std::uint32_t ruled_out_ = 0;
};

/// The placements of an instance's input topics. Any thread.
class key_placements {
 public:
  /// Adds a sample or the result of a commit, and returns all that is known of the topic.
  key_placement add(const std::string& topic, key_placement found, std::optional<bytes_view> sample,
                    std::int32_t partitions);
  [[nodiscard]] key_placement of(const std::string& topic) const;
  /// True only once for each text.
  [[nodiscard]] bool is_new_warning(const std::string& text);

 private:
  struct samples {
    key_placement placement;
    /// Hashes of the keys, until there are enough.
    std::set<std::uint32_t> keys;
  };

  mutable std::mutex mutex_;
  std::map<std::string, samples> topics_;
  std::set<std::string> warnings_;
};

}  // namespace moldau::streams
