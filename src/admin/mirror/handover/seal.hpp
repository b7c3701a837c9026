#pragma once

#include <map>
#include <string>

#include "admin/mirror/log_calls.hpp"
#include "admin/mirror/topics.hpp"

namespace moldau::mirror {

/// Topics that a promotion or a rejoin holds, so that neither producers nor a mirror can write to them.
class sealed_topics {
 public:
  explicit sealed_topics(site& destination) : site_(destination) {}

  /// Takes the topic from its mirror. Without a marker it gets `fresh`; if that is empty too, it fails.
  [[nodiscard]] rt::task<result<void>> seal(std::string name, std::size_t partitions,
                                            std::optional<config::mirror_marker> fresh = {});
  /// The logs' final tails. Each leader has seen the seal, and has committed all that it took before.
  [[nodiscard]] rt::task<partition_outcomes<log_tail>> read_final_tails();
  /// Changes the settings of a sealed topic.
  [[nodiscard]] rt::task<result<void>> alter(std::string name, std::vector<client::config_change> changes);
  /// Leaves the topics to the next mirror.
  [[nodiscard]] rt::task<result<void>> hand_to_mirror();
  /// Removes the markers, and waits until the leaders take producers.
  [[nodiscard]] rt::task<result<void>> open();
  void forget(const std::string& name) { topics_.erase(name); }

 private:
  struct held {
    config::mirror_marker marker;
    std::size_t partitions = 0;
  };
  [[nodiscard]] std::vector<topic_partition> partitions() const;

  site& site_;
  std::map<std::string, held> topics_;
};

}  // namespace moldau::mirror
