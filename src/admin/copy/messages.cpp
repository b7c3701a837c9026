#include "admin/copy/messages.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace moldau::copy {
namespace {

template <typename Enum, std::size_t Count>
std::string_view name_in(const std::array<std::string_view, Count>& names, Enum value) {
  const auto index = static_cast<std::size_t>(std::to_underlying(value));
  return index < Count ? names.at(index) : names.front();
}

}  // namespace

std::string join_some(const std::vector<std::string>& items, std::string_view separator) {
  constexpr std::size_t shown_max = 50;
  const std::size_t shown = std::min(items.size(), shown_max);
  std::string out;
  for (std::size_t i = 0; i < shown; ++i) out += fmt::format("{}{}", i == 0 ? "" : separator, items[i]);
  return shown == items.size() ? out : fmt::format("{} and {} more", out, items.size() - shown);
}

std::string name_of(const topic_partition& of) {
  return fmt::format("{}-{}", of.topic, of.partition.value());
}

std::string describe_acl(const client::acl_binding& acl) {
  constexpr std::array<std::string_view, 8> resources{"resource", "resource",         "topic", "group",
                                                      "cluster",  "transactional id", "token", "user"};
  constexpr std::array<std::string_view, 16> operations{"Unknown",
                                                        "Any",
                                                        "All",
                                                        "Read",
                                                        "Write",
                                                        "Create",
                                                        "Delete",
                                                        "Alter",
                                                        "Describe",
                                                        "ClusterAction",
                                                        "DescribeConfigs",
                                                        "AlterConfigs",
                                                        "IdempotentWrite",
                                                        "CreateTokens",
                                                        "DescribeTokens",
                                                        "TwoPhaseCommit"};
  return fmt::format("{} {} {} from {} on the {} {}'{}'",
                     acl.permission == client::acl_permission::deny ? "Deny" : "Allow", acl.principal,
                     name_in(operations, acl.operation), acl.host, name_in(resources, acl.resource),
                     acl.pattern == client::acl_pattern::prefixed ? "prefix " : "", acl.name);
}

std::string describe_entity(const client::quota_entity& of) {
  std::vector<std::string> parts;
  for (const auto& [type, name] : of)
    parts.push_back(name ? fmt::format("{} '{}'", type, *name) : fmt::format("the default {}", type));
  return join_some(parts, " with ");
}

}  // namespace moldau::copy
