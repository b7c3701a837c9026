#include "streams/runtime/services/key_placement.hpp"

#include <algorithm>
#include <array>
#include <cmath>

#include "core/bytes/murmur2.hpp"

namespace moldau::streams {
namespace {

struct known_hash {
  std::uint32_t ruled_out;
  client::partitioner how;
  /// The variant that differs only for missing keys.
  client::partitioner random_variant;
  std::string_view name;
};

constexpr std::array<known_hash, 3> known_hashes{{
    {key_placement::not_murmur2, client::partitioner::murmur2, client::partitioner::murmur2_random, "murmur2"},
    {key_placement::not_crc32, client::partitioner::consistent, client::partitioner::consistent_random,
     "consistent_random"},
    {key_placement::not_fnv1a, client::partitioner::fnv1a, client::partitioner::fnv1a_random, "fnv1a"},
}};

/// A hash fits the samples by chance once in this many topics, at most.
constexpr double chance_odds_min = 1'000;
/// Every sample of a long run may begin a series of keys that fit by chance.
constexpr double series_odds_min = 1e12;

}  // namespace

key_placement key_placement::of_key(bytes_view key, bytes_view written, partition_id found_in,
                                    std::int32_t partitions) {
  key_placement out;
  for (const known_hash& hash : known_hashes) {
    if (client::partition_of_key(hash.how, written, partitions) == found_in) continue;
    out.bits |= hash.ruled_out;
    if (client::partition_of_key(hash.how, key, partitions) == found_in) out.bits |= other_bytes;
  }
  return out;
}

bool key_placement::rules_out(client::partitioner how) const {
  if (how == client::partitioner::java) return has(not_murmur2);
  return std::ranges::any_of(known_hashes, [&](const known_hash& hash) {
    return (how == hash.how || how == hash.random_variant) && has(hash.ruled_out);
  });
}

std::string_view key_placement::partitioner_name() const {
  for (const known_hash& hash : known_hashes) {
    if (!has(hash.ruled_out)) return hash.name;
  }
  return "an unknown partitioner";
}

std::optional<client::partitioner> key_placement::fitting_partitioner() const {
  for (const known_hash& hash : known_hashes) {
    if (!has(hash.ruled_out)) return hash.how;
  }
  return std::nullopt;
}

bool placement_changes::add(key_placement found, bytes_view key, std::int32_t partitions) {
  ruled_out_ |= found.bits;
  for (std::size_t i = 0; i < known_hashes.size(); ++i) {
    const std::uint32_t bit = known_hashes.at(i).ruled_out;
    std::set<std::uint32_t>& keys = fitting_keys_.at(i);
    if (found.has(bit)) {
      keys.clear();
    } else if ((proven_ & bit) == 0) {
      keys.insert(static_cast<std::uint32_t>(bytes::murmur2(key)));
      if (std::pow(partitions, static_cast<double>(keys.size())) >= series_odds_min) proven_ |= bit;
    }
  }
  return (proven_ & ruled_out_) != 0;
}

key_placement key_placements::add(const std::string& topic, key_placement found, std::optional<bytes_view> sample,
                                  std::int32_t partitions) {
  const std::lock_guard held(mutex_);
  samples& known = topics_[topic];
  known.placement.bits |= found.bits;
  if (sample && !known.placement.has(key_placement::enough_samples)) {
    known.keys.insert(static_cast<std::uint32_t>(bytes::murmur2(*sample)));
    if (std::pow(partitions, static_cast<double>(known.keys.size())) >= chance_odds_min) {
      known.placement.bits |= key_placement::enough_samples;
    }
  }
  return known.placement;
}

key_placement key_placements::of(const std::string& topic) const {
  const std::lock_guard held(mutex_);
  const auto found = topics_.find(topic);
  return found == topics_.end() ? key_placement() : found->second.placement;
}

bool key_placements::is_new_warning(const std::string& text) {
  const std::lock_guard held(mutex_);
  return warnings_.insert(text).second;
}

}  // namespace moldau::streams
