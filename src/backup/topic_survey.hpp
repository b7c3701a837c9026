#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "moldau/client/admin.hpp"

namespace moldau::backup {

/// The topics as each broker describes them. A broker that is cut off from its cluster still responds, with old topics
/// and old end offsets. A survey that is taken before such a response shows that the response is outdated.
struct topic_survey {
  struct description {
    broker_id broker;
    topic_id id;
    bool is_internal = false;
    std::map<partition_id, leader_epoch> epochs = {};
  };

  /// Fails with `unknown_topic_or_partition` if a broker has a chosen topic or a partition that `listed` lacks.
  [[nodiscard]] result<void> confirm_topics(const std::vector<client::listed_topic>& listed,
                                            const std::function<result<bool>(const std::string&)>& is_chosen) const;
  /// Fails in the same way if a broker knows of a newer leader than the one that has reported a partition's end.
  [[nodiscard]] result<void> confirm_ends(const client::outcomes<topic_partition, client::listed_offset>& ends) const;

  std::map<std::string, std::vector<description>> topics;
  /// The brokers that haven't responded.
  std::vector<broker_id> silent;
};

}  // namespace moldau::backup
