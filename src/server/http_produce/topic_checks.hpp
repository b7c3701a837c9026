#pragma once

#include <optional>
#include <span>
#include <string>

#include "core/http/message.hpp"
#include "core/rt/task.hpp"
#include "server/broker/control_plane.hpp"
#include "server/http_produce/cluster_users.hpp"
#include "server/http_produce/records.hpp"

// The brokers repeat these checks. But all users share one producer, which would get no reason for a refused topic, and
// whose refused batch would fail other users' records too. Call these functions on core 0.
namespace moldau::http_produce {

/// Creates a missing topic in the user's name, so that the user's quota is charged and the audit log names the user.
[[nodiscard]] rt::task<std::optional<refusal>> create_for_user(broker::control_plane& of, const std::string& topic,
                                                               const http::request& request, const user_rights& rights);

/// Fails the records that don't pass the topic's schema validation.
[[nodiscard]] rt::task<void> validate_schema_ids(broker::control_plane& of, const std::string& topic,
                                                 std::span<record> records);

}  // namespace moldau::http_produce
