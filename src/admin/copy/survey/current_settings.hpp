#pragma once

#include <string>
#include <vector>

#include "client/cluster/leader_calls.hpp"
#include "moldau/client/admin.hpp"

/// A broker that is cut off from its cluster still describes its old ACLs and settings. These functions ask every
/// broker that the others still list, and return a result only if all of those respond, and agree. With
/// `persistence::once` they retry only as long as a change takes to reach all brokers.
namespace moldau::copy {

using described_settings = client::outcomes<std::string, std::vector<client::config_entry>>;

/// Sorted.
[[nodiscard]] rt::task<result<std::vector<client::acl_binding>>> describe_current_acls(client::cluster& of,
                                                                                       client::persistence how);
/// The entries have only their names, values and sources. The inherited ones are those of one broker. `type` is
/// that of topics or of groups.
[[nodiscard]] rt::task<result<described_settings>> describe_current_settings(
    client::cluster& of, std::vector<std::string> topics, client::persistence how,
    client::resource_type type = client::resource_type::topic);

}  // namespace moldau::copy
