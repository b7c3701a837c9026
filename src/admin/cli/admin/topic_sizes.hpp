#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "admin/cli/context.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::cli {

/// The size of a partition on its leader, or the sum for a topic.
struct stored_size {
  /// Nothing if it is unknown.
  std::optional<std::int64_t> local_bytes = {};
  /// In the object store; nothing unless it is tiered.
  std::optional<std::int64_t> remote_bytes = {};

  void add(const stored_size& other);
  [[nodiscard]] std::string to_text() const;
};

/// Omits the partitions whose size can't be read within a few seconds, or within `--timeout` if that is given.
[[nodiscard]] std::map<topic_partition, stored_size> read_partition_sizes(
    const context& in, client::admin& admin, const client::outcomes<std::string, client::described_topic>& topics);

}  // namespace moldau::cli
