#include "sql/query/expired_rows.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>

namespace moldau::sql {
namespace {

/// Also true if the user may not read the topic's configuration.
bool has_retention(read_context& context, client::admin& admin, const std::string& topic) {
  const client::config_resource resource{.name = topic};
  const auto described = context.wait(admin.describe_configs({resource}));
  if (!described || !described->at(resource)) return true;
  std::map<std::string, std::string> configs;
  for (const client::config_entry& one : *described->at(resource)) configs[one.name] = one.value.value_or("");
  return configs["cleanup.policy"].contains("delete") &&
         (configs["retention.ms"] != "-1" || configs["retention.bytes"] != "-1");
}

}  // namespace

void warn_of_expired_rows(read_context& context, client::admin& admin, const topic_layout& layout,
                          std::span<const offset_range> ranges) {
  if (std::ranges::none_of(ranges, [](const offset_range& one) { return one.begin > offset(0); })) return;
  // Without any record, nothing shows whether the topic is a captured table.
  const bool is_empty = std::ranges::all_of(ranges, [](const offset_range& one) { return one.size() == 0; });
  if (!is_empty && std::ranges::count(layout.sources, column_source::operation) == 0) return;
  const std::string& topic = ranges.front().partition.topic;
  if (!has_retention(context, admin, topic)) return;
  context.warn_once(
      fmt::format("latest('{0}') may lack rows, because retention has removed the topic's oldest records; run 'moldau "
                  "topic alter {0} -c cleanup.policy=compact', and let the source send all rows again",
                  topic));
}

}  // namespace moldau::sql
