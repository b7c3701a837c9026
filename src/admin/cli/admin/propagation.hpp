#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "admin/cli/context.hpp"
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
void wait_for_new_user(const context& in, client::admin& admin, const std::string& user, std::size_t mechanisms);
/// The ACLs are one principal's.
void wait_for_acls(const context& in, client::admin& admin, const std::set<client::acl_binding>& added);

}  // namespace moldau::cli
