#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/cluster/leader_calls.hpp"
#include "config/mirror_marker.hpp"
#include "config/topic_origin.hpp"
#include "data/java_pattern.hpp"
#include "mirror/site.hpp"
#include "mirror/state.hpp"

namespace moldau::mirror {

/// The topics of a scope, or its groups. The default takes all.
class topic_filter {
 public:
  /// Errors: `invalid_argument` for a bad pattern, or for one that excludes a named topic.
  [[nodiscard]] static result<topic_filter> make(const scope& of);
  /// The same, but a named topic is taken although a pattern excludes it.
  [[nodiscard]] static result<topic_filter> make_preferring_names(const scope& of);
  [[nodiscard]] static result<topic_filter> of_groups(const scope& of) {
    return make({.patterns = of.groups, .excluded = of.excluded_groups});
  }
  /// Leaves out the topics that begin with this, unless they are named.
  void exclude_prefix(std::string prefix) { excluded_prefix_ = std::move(prefix); }
  /// Errors: `invalid_argument` if a match exceeds its limits.
  [[nodiscard]] result<bool> includes(const std::string& topic) const;

 private:
  std::vector<std::string> names_;
  std::vector<data::java_pattern> patterns_;
  std::vector<data::java_pattern> excluded_;
  std::string excluded_prefix_;
};

struct topic_setting {
  std::string value;
  /// Set on the topic, and not inherited from its brokers.
  bool is_own = false;
};

struct topic_facts {
  topic_id id;
  std::size_t partitions = 0;
  std::size_t replicas = 0;
  std::map<std::string, topic_setting> settings = {};
  std::optional<config::mirror_marker> marker = {};
  /// Set if the settings and the marker couldn't be read.
  std::optional<error> failure = {};
  std::optional<config::topic_origin> origin = {};

  [[nodiscard]] bool mirrors(const std::string& cluster) const { return marker && marker->source_cluster == cluster; }
  [[nodiscard]] std::string setting(const std::string& name) const;
  [[nodiscard]] bool is_compacted() const { return setting("cleanup.policy").contains("compact"); }
};
using topic_table = std::map<std::string, topic_facts>;

/// Whether a topic is internal although brokers don't mark it so: the mirror's state, and Kafka's for tiered storage.
[[nodiscard]] bool is_never_mirrored(std::string_view topic);

/// The chosen topics, without internal ones and without settings.
[[nodiscard]] rt::task<result<topic_table>> list_topics(site& at, const topic_filter& chosen);
/// The same with their settings.
[[nodiscard]] rt::task<result<topic_table>> describe_topics(site& at, const topic_filter& chosen);

/// Fails if the cluster has chosen topics that this user may not describe. An incomplete search gives a note.
[[nodiscard]] rt::task<result<void>> check_hidden_topics(site& at, const topic_filter& chosen, note_sink note);

/// A broker that is cut off from its cluster still responds, with old topics, leaders, end offsets and settings. The
/// next five functions ask every broker, and fail if one doesn't respond.
///
/// Fails if a broker has a chosen topic or a partition that `known` lacks.
[[nodiscard]] rt::task<result<void>> confirm_topics(site& at, const topic_filter& chosen, const topic_table& known);
/// `list_topics`, repeated until `confirm_topics` accepts its result or the client's timeout has passed.
[[nodiscard]] rt::task<result<topic_table>> list_confirmed_topics(site& at, const topic_filter& chosen);
/// The same with their settings.
[[nodiscard]] rt::task<result<topic_table>> describe_confirmed_topics(site& at, const topic_filter& chosen);
/// Directs the site's requests for these topics to the leaders with the highest epochs. Also after a failure, the other
/// brokers' responses count.
[[nodiscard]] rt::task<result<void>> find_newest_leaders(site& at, std::set<std::string> topics);
/// Replaces the topics' settings with those that the unfenced brokers agree on.
[[nodiscard]] rt::task<result<void>> confirm_settings(site& at, topic_table& topics, client::persistence how);

/// Whether two ids prove that a topic was created again. Clusters before Kafka 2.8 have none.
[[nodiscard]] inline bool are_different_topics(topic_id one, topic_id other) {
  return !one.is_zero() && !other.is_zero() && one != other;
}

struct settings_plan {
  std::vector<client::config_change> changes;
  /// The source's settings that the copy doesn't get, each with its reason.
  std::vector<std::string> left_out;
};
/// The changes that give `copy` the source's settings. `earlier` may be null.
[[nodiscard]] settings_plan plan_settings(const topic_facts& source, const topic_facts& copy,
                                          const topic_layout* earlier = nullptr);
[[nodiscard]] topic_layout layout_of(const topic_facts& topic, std::string source_cluster);

/// Records where a copy comes from. A destination of an older release refuses that, and `note` then gets a line.
[[nodiscard]] rt::task<result<void>> write_origin(site& at, std::string topic, config::topic_origin origin,
                                                  note_sink note);

/// Sets the marker, or removes it, together with `changes`. Errors: `invalid_config`, also if its generation doesn't
/// follow the present one.
[[nodiscard]] rt::task<result<void>> write_marker(site& at, std::string topic,
                                                  std::optional<config::mirror_marker> marker,
                                                  std::vector<client::config_change> changes = {});

}  // namespace moldau::mirror
