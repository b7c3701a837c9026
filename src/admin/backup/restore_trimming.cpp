#include "admin/backup/restore_trimming.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace moldau::backup {
namespace {

/// The leaders learn of the new policy a little after the broker that has changed it.
result<void> delete_once_allowed(const surroundings& with, const std::map<topic_partition, offset>& starts) {
  constexpr int attempts_max = 40;
  constexpr std::int64_t retry_delay_ms = 250;
  for (int attempt = 1;; ++attempt) {
    const auto done = with.wait_for_all(with.admin.delete_records(starts));
    if (done) return {};
    if (done.error().code != errc::policy_violation || attempt == attempts_max) return std::unexpected(done.error());
    with.time.sleep_ms(retry_delay_ms);
  }
}

}  // namespace

result<void> trim_compacted_topic(const surroundings& with, const std::string& topic,
                                  const std::map<topic_partition, offset>& starts) {
  const client::config_resource resource{.name = topic};
  const std::vector<client::config_change> temporary{{.name = "cleanup.policy", .value = "compact,delete"},
                                                     {.name = "retention.ms", .value = "-1"},
                                                     {.name = "retention.bytes", .value = "-1"}};
  MOLDAU_TRY_ASSIGN(const auto described, with.wait_for_all(with.admin.describe_configs({resource})));
  std::vector<client::config_change> original;
  for (const client::config_entry& one : *described.at(resource)) {
    if (std::ranges::count(temporary, one.name, &client::config_change::name) == 0) continue;
    if (one.source == client::config_source::topic) {
      original.push_back({.name = one.name, .value = one.value.value_or("")});
    } else {
      original.push_back({one.name, client::config_change::operation::remove});
    }
  }
  MOLDAU_TRY(with.wait_for_all(with.admin.alter_configs({{resource, temporary}})));
  auto done = delete_once_allowed(with, starts);
  MOLDAU_TRY(with.wait_for_all(with.admin.alter_configs({{resource, std::move(original)}})));
  return done;
}

}  // namespace moldau::backup
