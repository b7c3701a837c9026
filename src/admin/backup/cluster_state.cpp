#include "admin/backup/cluster_state.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "admin/backup/group_listing.hpp"
#include "admin/backup/position_topics.hpp"
#include "admin/backup/restore_schemas.hpp"
#include "admin/copy/planner.hpp"
#include "admin/copy/reader.hpp"
#include "core/config/mirror_marker.hpp"
#include "core/config/topic_origin.hpp"

namespace moldau::backup {
namespace {

constexpr std::chrono::seconds controller_timeout(5);

struct transaction_wait {
  std::int64_t polls_max = 0;
  std::int64_t poll_ms = 0;
};
constexpr std::int64_t short_poll_ms = 200;
/// Outlasts the default of `transaction.max.timeout.ms`.
constexpr transaction_wait long_wait{.polls_max = 480, .poll_ms = 2000};

class state_reader {
 public:
  state_reader(const surroundings& with, std::int64_t transaction_wait_ms)
      : with_(with),
        short_wait_{.polls_max = std::max<std::int64_t>(transaction_wait_ms / short_poll_ms, 1),
                    .poll_ms = short_poll_ms} {}

  result<cluster_state> run(const copy::name_filter& chosen) {
    MOLDAU_TRY_ASSIGN(const auto listed, list_all_topics(chosen));
    std::set<std::string> names;
    for (const client::listed_topic& one : listed) names.insert(one.name);
    out_.notes = chosen.report_unmatched(names, "topic");
    MOLDAU_TRY(describe_topics(listed, chosen));
    note_left_out_schemas(names);
    MOLDAU_TRY_ASSIGN(const auto groups, list_all_groups(with_, listed, survey_, out_.notes));
    for (const client::listed_group& one : groups) MOLDAU_TRY(read_offsets(one));
    MOLDAU_TRY(add_assigned_topics(groups));
    out_.read_ms = with_.time.wall_ms();
    MOLDAU_TRY(read_compacted_ends());
    MOLDAU_TRY(add_new_partitions(chosen));
    MOLDAU_TRY(find_ranges());
    for (auto& [name, group] : out_.groups) MOLDAU_TRY(fit_offsets(name, group));
    return std::move(out_);
  }

 private:
  saved_partition& range_of(const topic_partition& of) {
    return out_.topics.at(of.topic).partitions.at(static_cast<std::size_t>(of.partition.value()));
  }

  /// A broker that is cut off from the controllers still responds, without the newer topics.
  result<std::vector<client::listed_topic>> list_all_topics(const copy::name_filter& chosen) {
    MOLDAU_TRY(with_.run_each(1, [&](worker& by, std::size_t) -> result<void> {
      MOLDAU_TRY_ASSIGN(survey_, by.cluster.survey_topics());
      return {};
    }));
    MOLDAU_TRY_ASSIGN(auto listed, with_.time.wait(with_.admin.list_topics()));
    MOLDAU_TRY(survey_.confirm_topics(listed, [&](const std::string& name) { return chosen.includes(name); }));
    return listed;
  }

  result<void> describe_topics(const std::vector<client::listed_topic>& listed, const copy::name_filter& chosen) {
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
        if (copy::is_inherited_by_copies(one.name)) {
          topic.retention[one.name] = *one.value;
        } else if (one.source != client::config_source::topic && one.name != config::origin_property) {
          out_.topic_defaults[one.name] = *one.value;
        }
      }
    }
    return subtract_moving_replicas();
  }

  void note_left_out_schemas(const std::set<std::string>& listed) {
    const topic_partition schemas{std::string(copy::registry_topic), partition_id(0)};
    if (!listed.contains(schemas.topic) || out_.topics.contains(schemas.topic)) return;
    const auto ends = with_.wait_for_all(
        with_.admin.list_offsets({{schemas, client::offset_spec::latest()}}).within(controller_timeout));
    if (!ends || ends->at(schemas)->offset > offset(0)) out_.left_out.emplace_back(schemas_left_out);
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

  result<void> read_offsets(const client::listed_group& of) {
    const bool is_share = of.protocol_type == "share";
    if (copy::has_members(of)) running_groups_.insert(of.id);
    MOLDAU_TRY_ASSIGN(const auto found, copy::run_inline(copy::read_offsets(with_.session(), of.id, is_share, true)));
    for (const auto& [at, position] : found.offsets) {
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

  /// Any of these may turn out to hold positions. One in an open transaction may precede its records.
  result<void> read_compacted_ends() {
    std::vector<topic_partition> compacted = partitions_of(out_.topics);
    std::erase_if(compacted, [&](const auto& at) { return !out_.topics.at(at.topic).has_policy("compact"); });
    if (compacted.empty()) return {};
    MOLDAU_TRY_ASSIGN(const auto ends,
                      list_offsets(with_, compacted, client::offset_spec::latest(), client::isolation::read_committed));
    for (const auto& [at, end] : ends) early_ends_[at] = end->offset;
    return {};
  }

  /// The offsets and positions may stand for records in partitions that were created since the first listing.
  result<void> add_new_partitions(const copy::name_filter& chosen) {
    MOLDAU_TRY_ASSIGN(auto listed, list_all_topics(chosen));
    for (const client::listed_topic& one : listed) {
      const auto known = out_.topics.find(one.name);
      if (known != out_.topics.end() && known->second.id == one.id && known->second.partitions.size() < one.partitions)
        known->second.partitions.resize(one.partitions);
    }
    std::erase_if(listed, [&](const client::listed_topic& one) { return out_.topics.contains(one.name); });
    return describe_topics(listed, chosen);
  }

  result<void> find_ranges() {
    using client::offset_spec;
    std::vector<topic_partition> unstable = partitions_of(out_.topics);
    MOLDAU_TRY_ASSIGN(const auto starts, list_offsets(with_, unstable, offset_spec::earliest()));
    MOLDAU_TRY_ASSIGN(const auto written, list_offsets(with_, unstable, offset_spec::latest()));
    MOLDAU_TRY(survey_.confirm_ends(written));
    for (const auto& [at, start] : starts) range_of(at).start = start->offset;
    for (const auto& [at, end] : written) high_watermarks_[at] = end->offset;
    MOLDAU_TRY(await_transactions(unstable, short_wait_));
    MOLDAU_TRY(hold_back_positions(unstable));
    // Last, because the other topics' records name schemas.
    std::vector<topic_partition> schemas = partitions_of(out_.topics);
    std::erase_if(schemas, [](const topic_partition& at) { return at.topic != copy::registry_topic; });
    MOLDAU_TRY(await_transactions(schemas, {.polls_max = 1}));
    if (unstable.empty()) return {};
    out_.left_out.push_back("the records behind an open transaction: " + describe_cuts(unstable));
    return {};
  }

  /// An open transaction hides later records, which may be the results of input that a group has committed.
  /// Reads the partitions' ends, and removes those from the list that have reached their high watermarks.
  result<void> await_transactions(std::vector<topic_partition>& unstable, transaction_wait wait) {
    for (std::int64_t poll = 0; poll < wait.polls_max && !unstable.empty(); ++poll) {
      if (poll > 0) with_.time.sleep_ms(wait.poll_ms);
      MOLDAU_TRY_ASSIGN(const auto ends, list_offsets(with_, unstable, client::offset_spec::latest(),
                                                      client::isolation::read_committed));
      for (const auto& [at, end] : ends) {
        range_of(at).end = std::max(range_of(at).start, end->offset);
        out_.epochs[at] = end->leader_epoch;
      }
      std::erase_if(unstable, [&](const topic_partition& at) { return range_of(at).end >= high_watermarks_.at(at); });
    }
    return {};
  }

  /// Moves the positions' ends back to before the other ends were read, and waits for all records up to those.
  result<void> hold_back_positions(std::vector<topic_partition>& unstable) {
    MOLDAU_TRY_ASSIGN(out_.position_topics, find_position_topics(with_, out_.topics));
    if (out_.position_topics.empty()) return {};
    const auto holds_positions = [&](const topic_partition& at) { return out_.position_topics.contains(at.topic); };
    for (const topic_partition& at : partitions_of(out_.topics)) {
      if (!holds_positions(at)) continue;
      saved_partition& range = range_of(at);
      range.end = std::clamp(early_ends_.contains(at) ? early_ends_.at(at) : range.start, range.start, range.end);
    }
    // Positions behind an open transaction are only missing, which repeats records.
    std::vector<topic_partition> hiding = unstable;
    std::erase_if(hiding, holds_positions);
    std::erase_if(unstable, [&](const topic_partition& at) { return !holds_positions(at); });
    if (hiding.empty()) return {};
    const std::string names = join_some({out_.position_topics.begin(), out_.position_topics.end()});
    with_.note(fmt::format("waiting for open transactions, because the positions in {} may stand for later records: {}",
                           names, describe_cuts(hiding)));
    MOLDAU_TRY(await_transactions(hiding, long_wait));
    if (hiding.empty()) return {};
    return fail(errc::timed_out,
                fmt::format("a transaction hangs in {}. With the positions in {}, a restored source would skip the "
                            "records behind it. Abort the transaction, or leave one of these topics out with --exclude",
                            describe_cuts(hiding), names));
  }

  std::string describe_cuts(const std::vector<topic_partition>& unstable) {
    std::vector<std::string> cuts;
    cuts.reserve(unstable.size());
    for (const topic_partition& at : unstable) {
      cuts.push_back(
          fmt::format("{} at offset {} of {}", name_of(at), range_of(at).end.value(), high_watermarks_.at(at).value()));
    }
    return join_some(cuts);
  }

  result<void> fit_offsets(const std::string& name, saved_group& group) {
    std::map<topic_partition, leader_epoch> older;
    for (const auto& [at, position] : group.offsets) {
      if (position.leader_epoch != no_leader_epoch && position.leader_epoch < out_.epochs.at(at))
        older[at] = position.leader_epoch;
    }
    if (running_groups_.contains(name)) older.clear();
    MOLDAU_TRY_ASSIGN(const auto rewound, copy::run_inline(copy::rewind_truncated_offsets(
                                              with_.session(), name, std::move(older), group.offsets)));
    out_.notes.insert(out_.notes.end(), rewound.begin(), rewound.end());
    for (auto& [at, position] : group.offsets) {
      position.leader_epoch = no_leader_epoch;
      // A plain mirror's position is an offset of its source.
      if (position.metadata.starts_with(copy::resume_format)) continue;
      if (position.offset > high_watermarks_.at(at)) {
        out_.notes.push_back(
            fmt::format("the group '{}' is beyond the end of {}, so it is saved at the start", name, name_of(at)));
        position.offset = range_of(at).start;
      }
      // A `read_uncommitted` consumer can be inside an open transaction.
      if (position.offset > range_of(at).end) {
        position.offset = range_of(at).end;
        out_.notes.push_back(
            fmt::format("the group '{}' has read more of {} than the backup has, so it is saved at offset {}", name,
                        name_of(at), position.offset.value()));
      }
    }
    return {};
  }

  const surroundings& with_;
  transaction_wait short_wait_;
  /// A broker that is silent in it also fails the listing of the groups.
  topic_survey survey_;
  cluster_state out_;
  std::set<std::string> running_groups_;
  std::map<topic_partition, offset> high_watermarks_;
  /// Of the compacted partitions, from before the last listing of the topics.
  std::map<topic_partition, offset> early_ends_;
};

}  // namespace

result<cluster_state> read_cluster_state(const surroundings& with, const copy::name_filter& chosen,
                                         std::int64_t transaction_wait_ms) {
  return state_reader(with, transaction_wait_ms).run(chosen);
}

}  // namespace moldau::backup
