#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "moldau/client/options.hpp"

/// The connections and bytes of the Kafka clients that workers of this process have made. Any thread may call these.
namespace moldau::connect {

struct client_traffic {
  /// As in `client::statistics`.
  std::string kind;
  std::string client_id;
  std::int64_t connections = 0;
  std::int64_t sent_bytes = 0;
  std::int64_t received_bytes = 0;
};

/// Makes each client with these options report its traffic, every few seconds until it is destroyed.
void observe_traffic(client::client_options& options);
/// The sums over the open clients of each kind and id.
[[nodiscard]] std::vector<client_traffic> observed_traffic();

}  // namespace moldau::connect
