#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "mirror/groups.hpp"

namespace moldau::mirror {

/// Gives the destination's groups the settings that they have at the source, such as a queue's dead-letter topic. It
/// removes none. A group that has no offsets yet gets only the settings that it lacks.
class group_settings_copier {
 public:
  /// `note` gets a line for a setting that either site refuses.
  group_settings_copier(site& source, site& destination, topic_filter chosen_groups, note_sink note)
      : source_(source), destination_(destination), chosen_(std::move(chosen_groups)), note_(std::move(note)) {}

  /// Leaves out the groups in `kept`. Errors: those that a retry may cure.
  [[nodiscard]] rt::task<result<void>> copy(const group_snapshot& groups, const std::set<std::string>& kept);

 private:
  rt::task<result<std::vector<client::config_resource>>> list_unstarted_groups(const group_snapshot& groups);

  site& source_;
  site& destination_;
  topic_filter chosen_;
  note_sink note_;
  /// A source logs each request that it denies.
  bool may_list_ = true;
};

}  // namespace moldau::mirror
