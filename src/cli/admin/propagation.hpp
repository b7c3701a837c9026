#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "cli/context.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::cli {

/// An admin client for each live broker. A client keeps using the connection to its only bootstrap server.
[[nodiscard]] std::map<broker_id, client::admin> connect_to_each(client::client_options options,
                                                                 const std::vector<client::cluster_node>& nodes);

/// Whether a broker's description of a topic shows the change. The description is null if the broker has no such topic.
using change_check = std::function<bool(const std::string& name, const client::described_topic* topic)>;

/// The controller confirms a change before the brokers have applied it, and the next command may ask any of them.
/// Waits a few seconds at most until each broker shows the change, and prints a note for each one that doesn't.
void wait_for_brokers(const context& in, client::admin& admin, const std::vector<std::string>& topics,
                      const change_check& is_changed);

}  // namespace moldau::cli
