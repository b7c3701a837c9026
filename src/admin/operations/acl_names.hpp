#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

/// The parts of an ACL as Kafka's tools spell them, in the order of their numbers.
namespace moldau::operations {

inline constexpr auto acl_operation_names = std::to_array<std::string_view>(
    {"Unknown", "Any", "All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction",
     "DescribeConfigs", "AlterConfigs", "IdempotentWrite", "CreateTokens", "DescribeTokens", "TwoPhaseCommit"});
inline constexpr auto acl_resource_names = std::to_array<std::string_view>(
    {"Unknown", "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User"});
inline constexpr auto acl_pattern_names =
    std::to_array<std::string_view>({"Unknown", "Any", "Match", "Literal", "Prefixed"});
inline constexpr auto acl_permission_names = std::to_array<std::string_view>({"Unknown", "Any", "Deny", "Allow"});

template <typename Enum, std::size_t Count>
[[nodiscard]] std::string acl_word(const std::array<std::string_view, Count>& names, Enum value) {
  const auto index = static_cast<std::uint8_t>(value);
  return std::string(names[index < Count ? index : 0]);
}

}  // namespace moldau::operations
