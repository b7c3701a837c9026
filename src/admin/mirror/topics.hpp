#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "admin/copy/planner.hpp"
#include "admin/mirror/site.hpp"
#include "admin/mirror/state.hpp"
#include "client/cluster/leader_calls.hpp"
#include "core/config/mirror_marker.hpp"
#include "core/config/topic_origin.hpp"

namespace moldau::mirror {

using copy::are_different_topics;
using copy::topic_facts;
using copy::topic_table;

/// Whether a topic is internal although brokers don't mark it so: the mirror's state, and Kafka's for tiered storage.
[[nodiscard]] bool is_never_mirrored(std::string_view topic);

/// The chosen topics, without internal ones and without settings.
[[nodiscard]] rt::task<result<topic_table>> list_topics(site& at, const name_filter& chosen);
/// The same with their settings.
[[nodiscard]] rt::task<result<topic_table>> describe_topics(site& at, const name_filter& chosen);

/// Fails if the cluster has chosen topics that this user may not describe. An incomplete search gives a note.
[[nodiscard]] rt::task<result<void>> check_hidden_topics(site& at, const name_filter& chosen, note_sink note);

/// A broker that is cut off from its cluster still responds, with old topics, leaders, end offsets and settings. The
/// next five functions ask every broker, and fail if one doesn't respond.
///
/// Fails if a broker has a chosen topic or a partition that `known` lacks.
[[nodiscard]] rt::task<result<void>> confirm_topics(site& at, const name_filter& chosen, const topic_table& known);
/// `list_topics`, repeated until `confirm_topics` accepts its result or the client's timeout has passed.
[[nodiscard]] rt::task<result<topic_table>> list_confirmed_topics(site& at, const name_filter& chosen);
/// The same with their settings.
[[nodiscard]] rt::task<result<topic_table>> describe_confirmed_topics(site& at, const name_filter& chosen);
/// Directs the site's requests for these topics to the leaders with the highest epochs. Also after a failure, the other
/// brokers' responses count.
[[nodiscard]] rt::task<result<void>> find_newest_leaders(site& at, std::set<std::string> topics);
/// Replaces the topics' settings with those that the unfenced brokers agree on.
[[nodiscard]] rt::task<result<void>> confirm_settings(site& at, topic_table& topics, client::persistence how);

/// Gives both descriptions all their topics, and the ledger its copies and leftovers. Call it after reading the things
/// to plan: an earlier list may still have a topic whose ACLs were removed after it.
[[nodiscard]] rt::task<result<void>> read_copies(site& source, site& destination, const stored_state& state,
                                                 copy::description& from, copy::description& to, copy::ledger& before);

/// Plans the copies one by one, since each is fenced by its own marker.
class topic_planner {
 public:
  struct planned_copy {
    /// Without any if the copy is up to date.
    copy::topic_changes changes;
    std::vector<std::string> reports;
  };

  /// `replicas` is as in `copy::plan_request`.
  topic_planner(const site& source, const site& destination, const stored_state& state, std::size_t replicas = 0);
  /// `copy` is null if the destination lacks the topic.
  [[nodiscard]] planned_copy plan(const std::string& name, const topic_facts& source, const topic_facts* copy) const;

 private:
  std::size_t source_brokers_;
  std::size_t destination_brokers_;
  std::size_t replicas_;
  copy::ledger before_;
};

/// Sets the marker, or removes it, together with `changes`. Errors: `invalid_config`, also if its generation doesn't
/// follow the present one.
[[nodiscard]] rt::task<result<void>> write_marker(site& at, std::string topic,
                                                  std::optional<config::mirror_marker> marker,
                                                  std::vector<client::config_change> changes = {});

}  // namespace moldau::mirror
