#pragma once

#include <memory>

#include "core/config/broker_config.hpp"
#include "moldau/core/topic_partition.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {

class authorizer;
class quota_table;

/// What all cores of a broker see the same: replaced as a whole when metadata changes, never edited.
struct cluster_view {
  std::shared_ptr<const metadata::image> image;
  std::shared_ptr<const config::broker_config> config;
  /// The image's ACLs; null if the node has no authorizer.
  std::shared_ptr<const authorizer> access;
  /// The image's quotas; null if it has none.
  std::shared_ptr<const quota_table> quotas;
};

/// Null if the image has no such partition.
[[nodiscard]] inline const metadata::partition* find_partition_in(const metadata::image& image,
                                                                  const topic_id_partition& key) {
  const metadata::topic* topic = image.find_topic(key.topic);
  return topic == nullptr ? nullptr : topic->find(key.partition);
}

}  // namespace moldau::broker
