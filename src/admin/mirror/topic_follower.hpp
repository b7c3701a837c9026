#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "admin/mirror/records/copier.hpp"
#include "admin/mirror/state_log.hpp"
#include "admin/mirror/topics.hpp"

namespace moldau::mirror {

/// Decides which of the destination's topics the mirror owns, applies their plans under its markers, and tells the
/// copier.
class topic_follower {
 public:
  struct options {
    name_filter chosen;
    /// These must exist.
    std::vector<std::string> named;
    /// 0: as many as the source's topic has, if there are enough brokers.
    std::int16_t replication_factor = 0;
  };
  struct outcome {
    /// By topic.
    std::map<std::string, std::string> problems;
    /// A topic was created, and the next round will start its copying.
    bool has_new_topics = false;
  };

  topic_follower(site& source, site& destination, state_log& log, copier& records, options chosen, note_sink note)
      : source_(source),
        destination_(destination),
        log_(log),
        copier_(records),
        options_(std::move(chosen)),
        note_(std::move(note)) {}

  [[nodiscard]] const name_filter& chosen() const { return options_.chosen; }
  /// One round, for the source's chosen topics. Errors: those of the log's guard, and a cluster that can't be
  /// described.
  [[nodiscard]] rt::task<result<outcome>> follow(topic_table sources, bool may_add_topics);

 private:
  rt::task<result<void>> follow_topic(const std::string& name, const topic_facts& source, const topic_facts* copy);
  rt::task<result<bool>> is_promoted(const std::string& name, const topic_facts& source, const topic_facts* copy);
  /// Reads the settings that are about to change again, since their broker may be cut off from its cluster.
  rt::task<void> confirm_changed_settings(topic_table& sources, const topic_table& copies);
  rt::task<result<void>> record_origin(const std::string& name, const topic_facts& source, const topic_facts& copy);
  void note_once(const std::string& line);
  rt::task<result<void>> create_copy(const std::string& name, const topic_facts& source);
  rt::task<result<void>> check_copy(const std::string& name, const topic_facts& source, const topic_facts& copy);
  rt::task<result<void>> update_copy(const std::string& name, const topic_facts& source, const topic_facts& copy);
  /// Writes the marker with the changes, and returns the errors of those that the rules for topics refuse, by setting.
  rt::task<result<std::map<std::string, error>>> apply_changes(const std::string& name, config::mirror_marker marker,
                                                               std::vector<client::config_change> changes);
  /// Also notes the plan's reports.
  [[nodiscard]] copy::topic_changes plan_changes(const std::string& name, const topic_facts& source,
                                                 const topic_facts* copy);

  site& source_;
  site& destination_;
  state_log& log_;
  copier& copier_;
  options options_;
  note_sink note_;
  std::set<std::string> noted_;
  /// Of the current round.
  std::optional<topic_planner> planner_;
  /// By topic: why its changed settings wait for a later round.
  std::map<std::string, error> unconfirmed_;
  bool may_add_topics_ = true;
  bool has_new_topics_ = false;
};

}  // namespace moldau::mirror
