#include "admin/operations/largest_topics.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

#include "server/balance/plan.hpp"

namespace moldau::operations {

std::string name_largest_topics(const client::described_log_dir& directory) {
  constexpr std::size_t named_max = 3;
  std::map<std::string, std::int64_t> sizes;
  for (const client::log_dir_replica& replica : directory.replicas) {
    if (replica.size_bytes > 0) sizes[replica.partition.topic] += replica.size_bytes;
  }
  const std::int64_t used = directory.total_bytes > 0 ? directory.total_bytes - directory.usable_bytes : 0;
  std::int64_t held = 0;
  for (const auto& [name, size] : sizes) held += size;
  std::string rest;
  if (held < used / 2) {
    rest = fmt::format(
        ". Its topics hold only {} of the {} in use. The rest is other files, or deleted segments, which are freed "
        "after a minute by default",
        balance::format_bytes(held), balance::format_bytes(used));
    // Deleting such a topic would free next to nothing.
    std::erase_if(sizes, [&](const auto& one) { return one.second < used / 100; });
  }
  if (sizes.empty()) return rest;
  std::vector<std::pair<std::string, std::int64_t>> topics(sizes.begin(), sizes.end());
  std::ranges::sort(
      topics, [](const auto& a, const auto& b) { return std::tie(b.second, a.first) < std::tie(a.second, b.first); });
  topics.resize(std::min(topics.size(), named_max));
  std::vector<std::string> parts;
  parts.reserve(topics.size());
  for (const auto& [name, size] : topics) parts.push_back(fmt::format("{} ({})", name, balance::format_bytes(size)));
  return fmt::format(". Its largest {} {}; see 'moldau topic list --sort size'{}",
                     parts.size() == 1 ? "topic is" : "topics are", fmt::join(parts, ", "), rest);
}

}  // namespace moldau::operations
