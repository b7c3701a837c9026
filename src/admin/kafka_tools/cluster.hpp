#pragma once

#include <map>
#include <string>
#include <vector>

#include "admin/cli/context.hpp"
#include "admin/kafka_tools/arguments.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::kafka_tools {

/// The client's settings: `--bootstrap-server`, `--command-config`, `--command-property` and their older names.
[[nodiscard]] result<cli::context> client_settings(const arguments& given);
[[nodiscard]] result<client::admin> connect_admin(const cli::context& settings);
[[nodiscard]] result<client::admin> connect_admin(const arguments& given);

/// The sorted names of the topics that match `pattern`, a Java regular expression in which commas separate
/// alternatives. All topics match an empty one.
[[nodiscard]] result<std::vector<std::string>> matching_topics(client::admin& admin, std::string pattern,
                                                               bool excludes_internal);
[[nodiscard]] result<std::vector<topic_partition>> partitions_of(client::admin& admin, std::vector<std::string> topics);
[[nodiscard]] result<client::outcomes<topic_partition, client::listed_offset>> list_offsets(
    client::admin& admin, const std::vector<topic_partition>& partitions, client::offset_spec spec);

/// The values of an admin call that named several things, or the first error.
template <typename Key, typename Value>
[[nodiscard]] result<std::map<Key, Value>> all_values(result<client::outcomes<Key, Value>> response) {
  if (!response) return std::unexpected(response.error());
  std::map<Key, Value> out;
  for (auto& [key, outcome] : *response) {
    if (!outcome) return std::unexpected(outcome.error());
    out.emplace(key, *std::move(outcome));
  }
  return out;
}

/// The first error of such a call, other than `ignored`.
template <typename Key, typename Value>
[[nodiscard]] result<void> first_error(const result<client::outcomes<Key, Value>>& response,
                                       errc ignored = errc::none) {
  if (!response) return std::unexpected(response.error());
  for (const auto& [key, outcome] : *response) {
    if (!outcome && outcome.error().code != ignored) return std::unexpected(outcome.error());
  }
  return {};
}

}  // namespace moldau::kafka_tools
