#pragma once

#include <set>
#include <string>
#include <vector>

#include "moldau/client/admin.hpp"

namespace moldau::operations {

/// Gives `topics`, which have three or more replicas, the `min.insync.replicas=2` that they would have got as new
/// topics. It keeps a minimum that somebody has chosen, and changes nothing on Apache Kafka. `broker` is a running one,
/// whose properties stand for the cluster's. Returns the changed topics. Blocks.
[[nodiscard]] result<std::vector<std::string>> raise_default_min_in_sync(client::admin& admin, broker_id broker,
                                                                         const std::set<std::string>& topics);
/// The reverse, for `topics` that had three or more replicas and now have fewer: removes their own minimum of 2.
[[nodiscard]] result<std::vector<std::string>> lower_default_min_in_sync(client::admin& admin, broker_id broker,
                                                                         const std::set<std::string>& topics);

}  // namespace moldau::operations
