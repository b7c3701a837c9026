#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "server/coord/consumer_api.hpp"
#include "server/coord/share/share_state.hpp"

// Arguments and results of the group coordinator's part of share groups.

namespace moldau::coord {

/// Requests to the share coordinators that a group has recorded as begun. The receiver sends the removals, then the
/// initializations, and calls `finish_share_work`. A group has one such job at a time.
struct share_work {
  std::string group;
  std::set<topic_id> removed_topics = {};
  std::vector<share_state_request> removals = {};
  std::vector<share_state_request> initializations = {};
};

/// The first error of each topic whose requests didn't all succeed.
using topic_errors = std::map<topic_id, errc>;

struct share_heartbeat_result {
  consumer_heartbeat_result response;
  std::optional<share_work> work = {};
};

}  // namespace moldau::coord
