#pragma once

#include <vector>

#include "core/base/traffic_observer.hpp"
#include "moldau/client/options.hpp"

/// The connections and bytes of the Kafka clients that workers of this process have made. Any thread may call these.
namespace moldau::connect {

/// Makes each client with these options report its traffic, every few seconds until it is destroyed.
void observe_traffic(client::client_options& options);
/// The sums over the open clients of each kind and id.
[[nodiscard]] std::vector<base::client_traffic> observed_traffic();

}  // namespace moldau::connect
