#pragma once

#include <string>

#include "core/base/log.hpp"
#include "moldau/client/options.hpp"

namespace moldau::connect {

/// Takes the member out of a group that a killed process has left there. Others would wait for it until its session is
/// over, which is 45 s for a consumer. `to_cluster.client_id` tells it: nobody else has that name while this worker has
/// the task, or the port, that it stands for. Should the other live after all, it joins again.
///
/// Blocks while the brokers answer. A group that can't be asked stays as it is: then there is that wait.
void remove_former_member(client::client_options to_cluster, const std::string& group, const base::logger& log);

}  // namespace moldau::connect
