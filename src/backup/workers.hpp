#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "backup/archive.hpp"
#include "backup/batch_client.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::backup {

/// One thread's connections.
struct worker {
  archive& store;
  batch_client& cluster;
};

/// The things that the command gives to a backup or a restore.
struct surroundings {
  client::admin& admin;
  archive& store;
  /// Calls `job` for each index below `count`, on several threads, and stops at the first error.
  std::function<result<void>(std::size_t count, const std::function<result<void>(worker&, std::size_t)>& job)> run_each;
  /// Any thread may call these three.
  std::function<std::int64_t()> wall_ms;
  std::function<void(const std::string&)> note;
  std::function<void(std::uint64_t bytes)> count_copied;
};

/// The first error of a call with several outcomes.
template <typename Outcomes>
[[nodiscard]] result<Outcomes> all_outcomes(result<Outcomes> call) {
  if (!call) return call;
  for (const auto& [key, outcome] : *call) {
    if (!outcome) return std::unexpected(outcome.error());
  }
  return call;
}

/// The first or the last offsets of partitions.
[[nodiscard]] inline result<client::outcomes<topic_partition, client::listed_offset>> list_offsets(
    client::admin& admin, const std::vector<topic_partition>& of, client::offset_spec which, client::isolation level) {
  std::map<topic_partition, client::offset_spec> asked;
  for (const topic_partition& one : of) asked.emplace(one, which);
  return all_outcomes(admin.list_offsets(std::move(asked), level).get());
}

}  // namespace moldau::backup
