#pragma once

#include <string>

#include "admin/cli/context.hpp"

namespace moldau::client {
class admin;
struct described_cluster;
}  // namespace moldau::client

namespace moldau::cli {

/// Asks the cluster again, to tell a stopped broker from one that advertises an unreachable address. May be empty.
[[nodiscard]] std::string advice_on_connecting(const context& in);
/// For a broker that the cluster doesn't have: `why` with those that it has. Anything else stays as it is.
[[nodiscard]] error with_known_brokers(client::admin& admin, error why);

/// Asks those brokers about their cluster, for at most two seconds.
[[nodiscard]] result<client::described_cluster> describe_through(client::properties through,
                                                                 const std::string& servers);

}  // namespace moldau::cli
