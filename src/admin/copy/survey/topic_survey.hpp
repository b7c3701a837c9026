#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "core/rt/transport.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::client {
class cluster;
}

namespace moldau::copy {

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
  /// Fails, with that broker's error, if one hasn't responded.
  [[nodiscard]] result<void> require_all_brokers() const;

  std::map<std::string, std::vector<description>> topics;
  std::map<broker_id, error> silent;
  /// The brokers that every response lists. The others are fenced, so their metadata may be outdated.
  std::map<broker_id, rt::endpoint> unfenced = {};
};

/// Requests the metadata of all topics from every broker. Fails only if the brokers can't be listed.
[[nodiscard]] rt::task<result<topic_survey>> survey_topics(client::cluster& of);
/// The same for these topics, which may be none. It also directs the client's requests for them to the leaders with the
/// highest epochs.
[[nodiscard]] rt::task<result<topic_survey>> survey_leaders(client::cluster& of, std::set<std::string> topics);

}  // namespace moldau::copy
