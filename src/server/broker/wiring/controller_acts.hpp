#pragma once

#include <concepts>
#include <cstdint>

#include "core/wire/arena.hpp"
#include "server/metadata/controller.hpp"

namespace moldau::broker {

/// Runs the controller's function for this request: what the controller listener and `controller_channel` share. A new
/// API of the controller gets a line here. `version` is the request's.
template <typename Request>
auto act_on(metadata::controller& controller, const Request& request, [[maybe_unused]] std::int16_t version,
            std::int64_t now_ms, [[maybe_unused]] wire::arena& arena,
            [[maybe_unused]] const metadata::mutation_charge& charge = {}) {
  using namespace wire::protocol;
  if constexpr (std::same_as<Request, create_topics_request>) {
    return controller.create_topics(request, now_ms, arena, charge);
  } else if constexpr (std::same_as<Request, delete_topics_request>) {
    return controller.delete_topics(request, now_ms, arena, charge);
  } else if constexpr (std::same_as<Request, create_partitions_request>) {
    return controller.create_partitions(request, now_ms, arena, charge);
  } else if constexpr (std::same_as<Request, incremental_alter_configs_request>) {
    return controller.incremental_alter_configs(request, now_ms, arena);
  } else if constexpr (std::same_as<Request, alter_configs_request>) {
    return controller.alter_configs(request, now_ms, arena);
  } else if constexpr (std::same_as<Request, create_acls_request>) {
    return controller.create_acls(request, now_ms, arena);
  } else if constexpr (std::same_as<Request, delete_acls_request>) {
    return controller.delete_acls(request, now_ms, arena);
  } else if constexpr (std::same_as<Request, alter_client_quotas_request>) {
    return controller.alter_client_quotas(request, now_ms, arena);
  } else if constexpr (std::same_as<Request, alter_user_scram_credentials_request>) {
    return controller.alter_user_scram_credentials(request, now_ms, arena);
  } else if constexpr (std::same_as<Request, update_features_request>) {
    return controller.update_features(request, version, now_ms, arena);
  } else if constexpr (std::same_as<Request, broker_registration_request>) {
    return controller.register_broker(request, now_ms);
  } else if constexpr (std::same_as<Request, broker_heartbeat_request>) {
    return controller.heartbeat(request, now_ms, arena);
  } else if constexpr (std::same_as<Request, assign_replicas_to_dirs_request>) {
    return controller.assign_replicas_to_dirs(request, now_ms);
  } else if constexpr (std::same_as<Request, alter_partition_request>) {
    return controller.alter_partition(request, now_ms);
  } else if constexpr (std::same_as<Request, elect_leaders_request>) {
    return controller.elect_leaders(request, now_ms, arena);
  } else if constexpr (std::same_as<Request, alter_partition_reassignments_request>) {
    return controller.alter_reassignments(request, now_ms, arena);
  } else if constexpr (std::same_as<Request, list_partition_reassignments_request>) {
    return controller.list_reassignments(request, now_ms, arena);
  } else if constexpr (std::same_as<Request, controller_registration_request>) {
    return controller.register_controller(request, now_ms, arena);
  } else if constexpr (std::same_as<Request, unregister_controller_request>) {
    return controller.unregister_controller(request, now_ms, arena);
  } else if constexpr (std::same_as<Request, allocate_producer_ids_request>) {
    return controller.allocate_producer_ids(request, now_ms);
  } else {
    static_assert(std::same_as<Request, unregister_broker_request>, "the controller has no function for this request");
    return controller.unregister_broker(request, now_ms, arena);
  }
}

/// What is answered before it is committed: while a large change is applied over a slow disk, the broker lives.
template <typename Request>
inline constexpr bool answered_at_once = std::same_as<Request, wire::protocol::broker_heartbeat_request> ||
                                         std::same_as<Request, wire::protocol::assign_replicas_to_dirs_request>;

}  // namespace moldau::broker
