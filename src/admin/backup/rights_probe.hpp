#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::client {
class cluster;
}

namespace moldau::backup {

/// The user's rights on topics and groups that may not exist yet. `client::admin` reports them only for existing ones.
struct probed_rights {
  [[nodiscard]] bool allows(const std::string& topic, client::acl_operation operation) const;

  /// A bit for each operation, as in a Metadata response.
  std::map<std::string, std::uint32_t> topics;
  std::set<std::string> unreadable_groups;
};

/// Changes nothing. Retries within `api_timeout_ms`.
[[nodiscard]] rt::task<result<probed_rights>> probe_rights(client::cluster& of, std::vector<std::string> topics,
                                                           std::vector<std::string> groups);

}  // namespace moldau::backup
