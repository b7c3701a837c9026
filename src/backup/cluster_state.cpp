#include "backup/cluster_state.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "backup/group_listing.hpp"
#include "config/mirror_marker.hpp"
#include "config/topic_origin.hpp"

namespace moldau::backup {
namespace {

constexpr std::chrono::seconds controller_timeout(5);
constexpr int transaction_polls_max = 25;
constexpr std::int64_t transaction_poll_ms = 200;

class state_reader {
 public:
  explicit state_reader(const surroundings& with) : with_(with) {}

  result<cluster_state> run(const topic_choice& chosen) {
    MOLDAU_TRY_ASSIGN(const auto listed, list_all_topics(chosen));
    MOLDAU_TRY(describe_topics(listed, chosen));
    MOLDAU_TRY_ASSIGN(const auto groups, list_all_groups(with_, listed, survey_, out_.notes));
    for (const client::listed_group& one : groups) MOLDAU_TRY(read_offsets(one));
    MOLDAU_TRY(add_assigned_topics(groups));
    out_.read_ms = with_.time.wall_ms();
    MOLDAU_TRY(find_ranges());
    for (auto& [name, group] : out_.groups) MOLDAU_TRY(fit_offsets(name, group));
    return std::move(out_);
  }

 private:
  saved_partition& range_of(const topic_partition& of) {
    return out_.topics.at(of.topic).partitions.at(static_cast<std::size_t>(of.partition.value()));
  }

  /// A broker that is cut off from the controllers still responds, without the newer topics.
  result<std::vector<client::listed_topic>> list_all_topics(const topic_choice& chosen) {
    MOLDAU_TRY(with_.run_each(1, [&](worker& by, std::size_t) -> result<void> {
      MOLDAU_TRY_ASSIGN(survey_, by.cluster.survey_topics());
      return {};
    }));
    MOLDAU_TRY_ASSIGN(auto listed, with_.time.wait(with_.admin.list_topics()));
    MOLDAU_TRY(survey_.confirm_topics(listed, [&](const std::string& name) { return chosen.includes(name); }));
    return listed;
  }

  result<void> describe_topics(const std::vector<client::listed_topic>& listed, const topic_choice& chosen) {
    std::vector<std::string> names;
    for (const client::listed_topic& one : listed) {
      MOLDAU_TRY_ASSIGN(const bool is_chosen, chosen.includes(one.name));
      if (one.is_internal || one.name == config::mirror_state_topic || !is_chosen) continue;
      out_.topics[one.name] = {.id = one.id,
                               .replication_factor = static_cast<std::int16_t>(one.replication_factor),
                               .partitions = std::vector<saved_partition>(one.partitions)};
      names.push_back(one.name);
    }
    if (names.empty()) return {};
    client::outcomes<std::string, std::vector<client::config_entry>> described;
    MOLDAU_TRY(with_.run_each(1, [&](worker& by, std::size_t) -> result<void> {
      MOLDAU_TRY_ASSIGN(described, by.cluster.describe_settings(names));
      return {};
    }));
    for (const auto& [name, entries] : described) {
      MOLDAU_TRY(entries);
      saved_topic& topic = out_.topics.at(name);
      for (const client::config_entry& one : *entries) {
        // A throttle names the brokers of this cluster.
        if (!one.value || one.name.ends_with(".throttled.replicas")) continue;
        // A restored topic is no mirror.
        if (one.name == config::mirror_property) continue;
        if (one.name == config::origin_property)
          topic.ancestors = config::topic_origin::parse(*one.value).value_or(config::topic_origin()).ancestors;
        if (one.source == client::config_source::topic) topic.settings[one.name] = *one.value;
        if (is_inherited_by_copies(one.name)) {
          topic.retention[one.name] = *one.value;
        } else if (one.source != client::config_source::topic && one.name != config::origin_property) {
          out_.topic_defaults[one.name] = *one.value;
        }
      }
    }
    return subtract_moving_replicas();
  }

  /// While a partition moves, its list of replicas has both the old and the new ones.
  result<void> subtract_moving_replicas() {
    const auto moves = with_.time.wait(with_.admin.list_reassignments().within(controller_timeout));
    // A backup needs neither the controller nor the right to ask it.
    if (!moves) return {};
    for (const auto& [at, move] : *moves) {
      const auto topic = out_.topics.find(at.topic);
      if (topic == out_.topics.end() || at.partition != partition_id(0)) continue;
      topic->second.replication_factor = static_cast<std::int16_t>(move.replicas.size() - move.removing.size());
    }
    return {};
  }

  result<std::map<topic_partition, client::committed_offset>> fetch_offsets(const std::string& id, bool is_share) {
    if (!is_share) return with_.time.wait(with_.admin.group_offsets(id));
    MOLDAU_TRY_ASSIGN(const auto starts, with_.wait_for_all(with_.admin.share_group_offsets(id)));
    std::map<topic_partition, client::committed_offset> out;
    for (const auto& [at, position] : starts) out[at] = {.offset = position->start.value_or(no_offset)};
    return out;
  }

  result<void> read_offsets(const client::listed_group& of) {
    const bool is_share = of.protocol_type == "share";
    const auto offsets = fetch_offsets(of.id, is_share);
    if (!offsets && offsets.error().code == errc::group_id_not_found) return {};
    MOLDAU_TRY(offsets);
    for (const auto& [at, position] : *offsets) {
      const auto topic = out_.topics.find(at.topic);
      if (topic == out_.topics.end()) continue;
      saved_group& group = out_.groups[of.id];
      group.is_share_group = is_share;
      group.topics.insert(at.topic);
      if (position.offset >= offset(0) && std::cmp_less(at.partition.value(), topic->second.partitions.size()))
        group.offsets[at] = position;
    }
    return {};
  }

  /// A member may be reading a topic in which its group hasn't committed yet.
  result<void> add_assigned_topics(const std::vector<client::listed_group>& groups) {
    std::vector<std::string> ids;
    for (const client::listed_group& one : groups) {
      const bool has_assignments = one.protocol_type == "consumer" || one.protocol_type == "streams";
      if (has_assignments && one.state != "Empty") ids.push_back(one.id);
    }
    MOLDAU_TRY_ASSIGN(const auto described, with_.time.wait(with_.admin.describe_groups(std::move(ids))));
    for (const auto& [id, group] : described) {
      if (!group && group.error().code == errc::group_id_not_found) continue;
      MOLDAU_TRY(group);
      for (const client::group_member_info& member : group->members) {
        for (const topic_partition& at : member.assignment) {
          if (out_.topics.contains(at.topic)) out_.groups[id].topics.insert(at.topic);
        }
      }
    }
    return {};
  }

  result<void> find_ranges() {
    using client::offset_spec;
    std::vector<topic_partition> unstable = partitions_of(out_.topics);
    MOLDAU_TRY_ASSIGN(const auto starts, list_offsets(with_, unstable, offset_spec::earliest()));
    MOLDAU_TRY_ASSIGN(const auto written, list_offsets(with_, unstable, offset_spec::latest()));
    MOLDAU_TRY(survey_.confirm_ends(written));
    for (const auto& [at, end] : written) high_watermarks_[at] = end->offset;
    // An open transaction hides later records, which may be the results of input that a group has committed.
    for (int poll = 0; poll < transaction_polls_max && !unstable.empty(); ++poll) {
      if (poll > 0) with_.time.sleep_ms(transaction_poll_ms);
      MOLDAU_TRY_ASSIGN(const auto ends,
                        list_offsets(with_, unstable, offset_spec::latest(), client::isolation::read_committed));
      for (const auto& [at, end] : ends) {
        range_of(at) = {.start = starts.at(at)->offset, .end = std::max(starts.at(at)->offset, end->offset)};
        out_.epochs[at] = end->leader_epoch;
      }
      std::erase_if(unstable, [&](const topic_partition& at) { return range_of(at).end >= high_watermarks_.at(at); });
    }
    if (unstable.empty()) return {};
    std::vector<std::string> cut;
    for (const topic_partition& at : unstable) {
      cut.push_back(
          fmt::format("{} at offset {} of {}", name_of(at), range_of(at).end.value(), high_watermarks_.at(at).value()));
    }
    out_.notes.push_back(
        fmt::format("the backup of {} partition(s) ends before an open transaction: {}", cut.size(), join_some(cut)));
    return {};
  }

  /// The restored log has other leader epochs, so a consumer can no longer notice there that the log was truncated
  /// below its offset. Such an offset is moved back here.
  result<void> fit_offsets(const std::string& name, saved_group& group) {
    std::map<topic_partition, leader_epoch> older;
    for (const auto& [at, position] : group.offsets) {
      if (position.leader_epoch != no_leader_epoch && position.leader_epoch < out_.epochs.at(at))
        older[at] = position.leader_epoch;
    }
    MOLDAU_TRY_ASSIGN(const auto ends, with_.wait_for_all(with_.admin.epoch_ends(std::move(older))));
    for (const auto& [at, end] : ends) {
      offset& position = group.offsets.at(at).offset;
      if (end->end_offset >= offset(0)) position = std::min(position, end->end_offset);
    }
    for (auto& [at, position] : group.offsets) {
      position.leader_epoch = no_leader_epoch;
      if (position.offset > high_watermarks_.at(at)) {
        out_.notes.push_back(
            fmt::format("the group '{}' is beyond the end of {}, so it is saved at the start", name, name_of(at)));
        position.offset = range_of(at).start;
      }
      // A `read_uncommitted` consumer can be inside an open transaction.
      position.offset = std::min(position.offset, range_of(at).end);
    }
    return {};
  }

  const surroundings& with_;
  /// A broker that is silent in it also fails the listing of the groups.
  topic_survey survey_;
  cluster_state out_;
  std::map<topic_partition, offset> high_watermarks_;
};

}  // namespace

result<cluster_state> read_cluster_state(const surroundings& with, const topic_choice& chosen) {
  return state_reader(with).run(chosen);
}

}  // namespace moldau::backup
