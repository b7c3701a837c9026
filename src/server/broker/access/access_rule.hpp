#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <initializer_list>
#include <optional>
#include <span>

#include "server/metadata/acls.hpp"

namespace moldau::broker {

/// An operation on a type of resource: the unit that ACLs grant.
struct privilege {
  metadata::acl_operation operation{};
  metadata::acl_resource resource{};

  friend bool operator==(const privilege&, const privilege&) = default;
};

/// The privileges that handlers check.
namespace privileges {

using operation = metadata::acl_operation;
using resource = metadata::acl_resource;

inline constexpr privilege read_topic{operation::read, resource::topic};
inline constexpr privilege write_topic{operation::write, resource::topic};
inline constexpr privilege create_topic{operation::create, resource::topic};
inline constexpr privilege delete_topic{operation::remove, resource::topic};
inline constexpr privilege alter_topic{operation::alter, resource::topic};
inline constexpr privilege describe_topic{operation::describe, resource::topic};
inline constexpr privilege describe_topic_configs{operation::describe_configs, resource::topic};
inline constexpr privilege alter_topic_configs{operation::alter_configs, resource::topic};
inline constexpr privilege read_group{operation::read, resource::group};
inline constexpr privilege delete_group{operation::remove, resource::group};
inline constexpr privilege describe_group{operation::describe, resource::group};
inline constexpr privilege describe_group_configs{operation::describe_configs, resource::group};
inline constexpr privilege alter_group_configs{operation::alter_configs, resource::group};
inline constexpr privilege write_transaction{operation::write, resource::transactional_id};
inline constexpr privilege describe_transaction{operation::describe, resource::transactional_id};
inline constexpr privilege create_in_cluster{operation::create, resource::cluster};
inline constexpr privilege delete_in_cluster{operation::remove, resource::cluster};
inline constexpr privilege alter_cluster{operation::alter, resource::cluster};
inline constexpr privilege inspect_cluster{operation::describe, resource::cluster};
inline constexpr privilege cluster_action{operation::cluster_action, resource::cluster};
inline constexpr privilege describe_cluster_configs{operation::describe_configs, resource::cluster};
inline constexpr privilege alter_cluster_configs{operation::alter_configs, resource::cluster};
inline constexpr privilege idempotent_write{operation::idempotent_write, resource::cluster};

}  // namespace privileges

/// The privileges that an API needs. There is no default: every API states its rule.
class access_rule {
 public:
  /// Needs none, as the APIs that precede authentication.
  [[nodiscard]] static constexpr access_rule open_to_all() { return {{}, std::nullopt}; }
  /// `dispatch` refuses the whole request unless the client has this privilege on the cluster.
  [[nodiscard]] static constexpr access_rule on_cluster(privilege needed) { return {{needed}, needed}; }
  /// The handler calls `authorize` for each resource, with these privileges and no others.
  [[nodiscard]] static constexpr access_rule per_resource(std::initializer_list<privilege> checked) {
    return {checked, std::nullopt};
  }

  [[nodiscard]] constexpr bool is_open() const { return count_ == 0; }
  [[nodiscard]] constexpr const std::optional<privilege>& for_whole_request() const { return whole_; }
  [[nodiscard]] constexpr bool declares(privilege wanted) const {
    const auto declared = std::span(declared_).first(count_);
    return std::ranges::find(declared, wanted) != declared.end();
  }

 private:
  constexpr access_rule(std::initializer_list<privilege> declared, std::optional<privilege> whole)
      : count_(declared.size()), whole_(whole) {
    std::ranges::copy(declared, declared_.begin());
  }

  std::array<privilege, 5> declared_{};
  std::size_t count_;
  std::optional<privilege> whole_;
};

}  // namespace moldau::broker
