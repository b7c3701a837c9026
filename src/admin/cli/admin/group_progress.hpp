#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "admin/cli/context.hpp"
#include "moldau/client/admin.hpp"

/// Reads how far groups are behind.
namespace moldau::cli {

/// A partition of a topic in which the group has a commit or an assignment.
struct progress_row {
  topic_partition partition = {};
  std::optional<offset> committed = {};
  std::optional<offset> start = {};
  std::optional<offset> end = {};
  const client::group_member_info* member = nullptr;
  /// The offset has outlived its partition.
  bool is_deleted = false;
  /// See `operations::count_lag`.
  std::optional<std::int64_t> lag = {};
};

/// The rows point into `group`. Prints a note for each offset that can't be read.
[[nodiscard]] result<std::vector<progress_row>> progress_of(const context& in, client::admin& admin,
                                                            const client::described_group& group);
/// Nothing if any partition's lag is unknown.
[[nodiscard]] std::optional<std::int64_t> total_lag(const std::vector<progress_row>& rows);

/// Each group's total lag, or nothing if it is unknown. Groups that read no topic have no entry.
[[nodiscard]] std::map<std::string, std::optional<std::int64_t>> read_group_lags(
    const context& in, client::admin& admin, const std::map<std::string, client::listed_group>& groups);

}  // namespace moldau::cli
