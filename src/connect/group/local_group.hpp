#pragma once

#include <string>
#include <string_view>

#include "moldau/client/options.hpp"
#include "moldau/core/result.hpp"

/// Keeps a worker that listens only on loopback out of a group with workers on other machines.
namespace moldau::connect {

/// The client id of a worker in its group: "connect-HOST:PORT", as in Kafka Connect. A loopback address is the same on
/// every machine, so "@MACHINE" follows unless `machine` is empty.
[[nodiscard]] std::string worker_client_id(std::string_view address, std::string_view machine);

/// Whether the worker with this client id is known to run on `machine`, or says that it is on loopback.
[[nodiscard]] bool is_worker_on(std::string_view machine, std::string_view client_id);

/// Blocks while the brokers answer. Errors: `invalid_config` if a member of the group runs on another machine.
[[nodiscard]] result<void> check_group_is_local(client::client_options to_cluster, const std::string& group,
                                                std::string_view machine);

}  // namespace moldau::connect
