#pragma once

#include <optional>

#include "server/coord/group_api.hpp"
#include "server/coord/streams/streams_reconcile.hpp"

namespace moldau::wire::protocol {
struct streams_group_heartbeat_request;
}

namespace moldau::coord {

/// A StreamsGroupHeartbeat request whose fields have been checked. `message` and `from` must outlive it.
struct streams_request {
  const wire::protocol::streams_group_heartbeat_request& message;
  const caller& from;
  reported_tasks reported = {};
  /// Set if the member joins.
  std::optional<streams_topology> topology = {};

  /// Errors: `invalid_request`, `streams_invalid_topology`.
  [[nodiscard]] static result<streams_request> parse(const wire::protocol::streams_group_heartbeat_request& message,
                                                     const caller& from);

  /// In the request's own order, because Kafka compares topologies with their order.
  [[nodiscard]] record topology_record() const;
  /// A heartbeat leaves out the fields that haven't changed.
  [[nodiscard]] streams_member_metadata updated(streams_member_metadata metadata) const;
  /// Errors: `fenced_member_epoch`.
  [[nodiscard]] result<void> check_epoch(const streams_assignment& current) const;
  /// Errors: `invalid_request` for a reported task that is neither in the plan nor the member's.
  [[nodiscard]] result<void> check_tasks(const topology_plan& plan, const streams_assignment& current) const;
};

}  // namespace moldau::coord
