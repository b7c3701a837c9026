#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "admin/mirror/groups.hpp"

namespace moldau::mirror {

/// Gives the destination's groups the settings that they have at the source, such as a queue's dead-letter topic, and
/// removes those that it has copied and the source no longer has. The destination's own settings stay.
///
/// A group without offsets at the source may have moved already. So it follows only while the destination doesn't use
/// it, and keeps the destination's own values.
class group_settings_copier {
 public:
  /// `note` gets a line for a setting that either site refuses.
  group_settings_copier(site& source, site& destination, state_log& log, name_filter chosen_groups, note_sink note)
      : source_(source),
        destination_(destination),
        log_(log),
        source_log_(source),
        chosen_(std::move(chosen_groups)),
        note_(std::move(note)) {}

  /// Leaves out the groups in `kept`. Errors: those that a retry may cure, and the state topic's.
  [[nodiscard]] rt::task<result<void>> copy(const group_snapshot& groups, const std::set<std::string>& kept);

 private:
  using names_by_group = std::map<std::string, std::set<std::string>>;

  rt::task<result<std::set<std::string>>> list_groups_with_settings();
  rt::task<result<std::set<std::string>>> choose_groups(const group_snapshot& groups,
                                                        const std::set<std::string>& kept);
  rt::task<result<void>> add_reverse_copies(const group_snapshot& groups, names_by_group& to);
  /// `present` are the settings before the changes.
  rt::task<result<void>> apply(const copy::plan& plan, const copy::description& present);
  rt::task<result<void>> store_copied(const names_by_group& copied);

  site& source_;
  site& destination_;
  state_log& log_;
  state_log source_log_;
  name_filter chosen_;
  note_sink note_;
  /// The number of promoted topics that the present changes were planned with.
  std::size_t promotions_ = 0;
  /// A source logs each request that it denies.
  bool may_list_ = true;
};

/// For a promotion of these topics, or of all: their groups' settings become the destination's own.
void hand_over_group_settings(const stored_state& state, const std::string& source_cluster,
                              const std::optional<std::set<std::string>>& topics, state_changes& into);

/// For a rejoin: the settings that a promotion has handed over, in either direction, follow the source again.
void claim_group_settings(const stored_state& at_source, const std::string& source_cluster,
                          const stored_state& at_destination, const std::string& destination_cluster,
                          state_changes& into);

}  // namespace moldau::mirror
