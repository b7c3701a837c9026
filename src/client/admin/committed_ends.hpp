#pragma once

#include <map>
#include <vector>

#include "moldau/client/admin.hpp"

namespace moldau::client {

/// The offsets up to which a `read_committed` reader must read to get every record that was committed before this call.
///
/// Each is a last stable offset. If committed records lie behind an open transaction, the call waits for its end, for
/// up to a third of `api_timeout_ms`. An open transaction that hides no committed record causes no wait. Needs the
/// right Read on the topics. Errors: `concurrent_transactions`, whose message names the transaction and the remedies.
[[nodiscard]] async<std::map<topic_partition, offset>> committed_ends(admin& with,
                                                                      std::vector<topic_partition> partitions);

}  // namespace moldau::client
