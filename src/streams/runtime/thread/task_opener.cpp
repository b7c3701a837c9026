#include "streams/runtime/thread/task_opener.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "streams/runtime/checks/abandoned_topics.hpp"
#include "streams/runtime/commit/store_formats.hpp"
#include "streams/runtime/commit/task_commit.hpp"
#include "streams/runtime/task/failures.hpp"
#include "streams/runtime/topics/internal_topics.hpp"
#include "streams/state/replaced_rows.hpp"
#include "streams/topology/table_loads.hpp"

namespace moldau::streams {

std::vector<std::string> task_opener::partitioned_sinks() const {
  std::vector<std::string> out;
  for (const auto& [name, node] : with_.plan.parts().nodes) {
    if (node.sink.partition_of && !node.sink.topic.empty()) out.push_back(with_.plan.topic_in_cluster(node.sink.topic));
  }
  return out;
}

client::offset_reset task_opener::reset_of(const topic_partition& partition) const {
  const task_input input = with_.plan.input_of(partition.topic).value();
  // Records in a repartition topic have been committed upstream: skipping them would lose them.
  if (with_.plan.parts().is_internal(input.topic)) return client::offset_reset::earliest;
  const client::offset_reset usual = with_.clients.main_consumer.offset_reset;
  // An application that wants only new events still needs the old rows of the tables that it loads.
  const bool needs_all = usual != client::offset_reset::none && is_loaded_first(with_.plan.parts(), input.topic);
  return input.offset_reset.value_or(needs_all ? client::offset_reset::earliest : usual);
}

bool task_opener::tracks_replays(const topic_partition& partition) const {
  if (with_.is_exactly_once()) return false;
  const subtopology& group = with_.plan.groups.at(with_.plan.input_of(partition.topic).value().subtopology);
  return std::ranges::any_of(group.nodes,
                             [&](const std::string& node) { return with_.plan.parts().at(node).joins_tables; });
}

std::optional<std::string> task_opener::find_mismatch(const task_slot& slot) const {
  const application_plan& plan = with_.plan;
  const thread_assignment latest = clients_.group.latest();
  const task_id id = slot.id();
  if (latest.unshared.contains(id.subtopology)) return "the group's leader runs another topology";
  const auto subtopology = static_cast<std::size_t>(id.subtopology);
  const auto is_missing = [&](const std::string& topic, const task_input& input) {
    if (input.subtopology != subtopology || slot.partitions.contains({topic, partition_id(id.partition)})) return false;
    const auto known = latest.partitions.find(topic);
    if (known != latest.partitions.end()) return id.partition < known->second;
    // A topic that had a partition for every task is taken to have grown with the others.
    return id.partition < input.partitions || input.partitions == plan.task_counts[subtopology];
  };
  const auto describe = [&](const std::string& topic) {
    return fmt::format(
        "it also reads {}-{}, which the group's leader hasn't assigned with it: the leader runs another "
        "topology, or the topic has been deleted",
        topic, id.partition);
  };
  for (const auto& [topic, input] : plan.inputs) {
    if (is_missing(topic, input)) return describe(topic);
  }
  return std::nullopt;
}

std::vector<task_slot*> task_opener::due_tasks() const {
  std::vector<task_slot*> due = tasks_.in_state(task_state::assigned);
  std::erase_if(due, [&, now = with_.home.now()](const task_slot* slot) {
    // The group is about to revoke the partitions of a deleted topic.
    const auto is_deleted = [&](const auto& each) { return clients_.patterns.has_vanished(each.first.topic); };
    return now < slot->retry_at || std::ranges::any_of(slot->partitions, is_deleted) ||
           find_mismatch(*slot).has_value();
  });
  return due;
}

rt::task<result<void>> task_opener::open_assigned() {
  const std::vector<task_slot*> due = due_tasks();
  if (due.empty()) co_return result<void>();
  const result<cluster_facts> facts = co_await inspect(due);
  if (stop_.stop_requested()) co_return result<void>();
  if (!facts) co_return retry_later(due, facts.error());
  for (task_slot* slot : due) MOLDAU_CO_TRY(open(*slot, *facts));
  co_return tasks_.check_failures();
}

result<void> task_opener::retry_later(const std::vector<task_slot*>& slots, const error& why) {
  if (!why.retriable() && !is_about_the_group(why.code)) return std::unexpected(why);
  with_.warn("task {}{} can't start yet: {}", to_string(slots.front()->id()),
             slots.size() > 1 ? fmt::format(" and {} more", slots.size() - 1) : "", why.message);
  for (task_slot* slot : slots) {
    MOLDAU_TRY(tasks_.note_stall(slot->id(), stalled_step::open, why));
    tasks_.restart(*slot);
  }
  return {};
}

rt::task<result<void>> task_opener::check_abandoned_topics() {
  // While the earlier version leads the group, its instances still read their topics.
  if (!with_.plan.may_have_abandoned_topics || clients_.group.latest().difference) co_return result<void>();
  const auto left = co_await find_abandoned_records(clients_.admin, with_.clients.restore_consumer, with_.plan, stop_);
  if (!left) {
    if (left.error().retriable() || stop_.stop_requested()) co_return std::unexpected(left.error());
    with_.warn("the topics of an earlier version of the program may hold unread records: {}", left.error().message);
    co_return result<void>();
  }
  const std::string& why = left->unread.empty() ? left->hidden : left->unread;
  // An instance that gives up its tasks may yet commit.
  if (!why.empty()) co_return fail(errc::rebalance_in_progress, why);
  co_return result<void>();
}

rt::task<result<task_opener::cluster_facts>> task_opener::inspect(const std::vector<task_slot*>& slots) {
  const application_plan& plan = with_.plan;
  std::vector<topic_partition> inputs;
  std::set<topic_partition> changelogs;
  std::set<std::string> matched;
  bool has_new_partitions = false;
  for (const task_slot* slot : slots) {
    for (const auto& [partition, is_paused] : slot->partitions) {
      inputs.push_back(partition);
      if (const auto named = plan.inputs.find(partition.topic); named != plan.inputs.end()) {
        has_new_partitions |= partition.partition.value() >= named->second.partitions;
      } else {
        matched.insert(partition.topic);
      }
    }
    add_changelogs(plan, slot->id(), changelogs);
  }
  if (has_new_partitions || !matched.empty()) MOLDAU_CO_TRY(co_await check_topics(clients_.admin, plan, stop_));
  // The requests below would wait a long time for a topic that has been deleted.
  MOLDAU_CO_TRY(co_await clients_.patterns.check_exist(std::move(matched)));
  MOLDAU_CO_TRY(co_await clients_.output.learn_partitions(partitioned_sinks(), stop_));
  MOLDAU_CO_TRY(co_await check_abandoned_topics());
  cluster_facts out;
  // The committed offsets come first: their call waits until a former owner's commit has ended.
  MOLDAU_CO_TRY(co_await find_starts(std::move(inputs), out));
  MOLDAU_CO_TRY_ASSIGN(out.changelogs, co_await inspect_changelogs(clients_.admin, clients_.changelogs.consumer(),
                                                                   with_.clients.restore_consumer.isolation,
                                                                   std::move(changelogs), stop_));
  co_return out;
}

rt::task<result<void>> task_opener::find_inputs_that_went_back(const cluster_facts& facts) {
  std::map<topic_partition, client::offset_spec> suspects;
  for (const auto& [partition, start] : facts.starts) {
    if (start.offset > facts.input_ends.at(partition)) suspects[partition] = client::offset_spec::latest();
  }
  if (suspects.empty()) co_return result<void>();
  // The consumer's own end lies before the first open transaction.
  MOLDAU_CO_TRY_ASSIGN(
      const auto ends,
      co_await clients_.admin.list_offsets(std::move(suspects), client::isolation::read_uncommitted).stopped_by(stop_));
  for (const auto& [partition, end] : ends) {
    if (!end) co_return std::unexpected(end.error());
    // The consumer goes to the start by itself, and first looks for the point at which a truncated log differs.
    if (reset_of(partition) == client::offset_reset::earliest) continue;
    if (end->offset < facts.starts.at(partition).offset) note_went_back(partition);
  }
  co_return result<void>();
}

rt::task<void> task_opener::warn_of_added_partition(topic_partition partition, std::int64_t skipped) {
  std::vector<topic_partition> first;
  first.push_back({partition.topic, partition_id(0)});
  const auto commits = co_await clients_.member.committed(std::move(first)).stopped_by(stop_);
  if (!commits || commits->empty()) co_return;
  with_.warn(
      "{}-{} has no committed offset, so the application skips its first {} offsets, as auto.offset.reset says. If the "
      "partition was added, stop all instances and use `moldau group reset` to read them",
      partition.topic, partition.partition.value(), skipped);
}

rt::task<result<void>> task_opener::find_starts(std::vector<topic_partition> inputs, cluster_facts& into) {
  client::consumer& member = clients_.member;
  MOLDAU_CO_TRY_ASSIGN(into.starts, co_await member.committed(inputs).stopped_by(stop_));
  MOLDAU_CO_TRY_ASSIGN(const auto begins, co_await member.beginning_offsets(inputs).stopped_by(stop_));
  MOLDAU_CO_TRY_ASSIGN(into.input_ends, co_await member.end_offsets(inputs).stopped_by(stop_));
  MOLDAU_CO_TRY(co_await find_inputs_that_went_back(into));
  std::map<topic_partition, client::committed_offset> chosen;
  for (const topic_partition& partition : inputs) {
    const offset begin = begins.at(partition);
    const auto [start, is_new] = into.starts.try_emplace(partition);
    const offset committed = start->second.offset;
    const bool went_back = went_back_.erase(partition) > 0;
    if (!is_new && committed >= begin && !went_back) continue;
    const client::offset_reset reset = reset_of(partition);
    const std::string reason = fmt::format(
        "{}-{} {}", partition.topic, partition.partition.value(),
        is_new      ? "has no committed offset"
        : went_back ? fmt::format("no longer reaches offset {}", committed.value())
                    : fmt::format("begins at offset {}, so the records from offset {} on were deleted unread",
                                  begin.value(), committed.value()));
    if (reset == client::offset_reset::none) {
      co_return fail(errc::offset_out_of_range, reason + ", and auto.offset.reset is none");
    }
    if (!is_new) with_.warn("{}; it goes on where auto.offset.reset says", reason);
    if (is_new) into.unread.insert(partition);
    start->second.leader_epoch = no_leader_epoch;
    start->second.offset = reset == client::offset_reset::earliest ? begin : into.input_ends.at(partition);
    if (reset == client::offset_reset::by_duration) {
      std::map<topic_partition, std::int64_t> time;
      time[partition] = with_.home.wall_ms() - with_.clients.main_consumer.offset_reset_duration_ms;
      MOLDAU_CO_TRY_ASSIGN(const auto found, co_await member.offsets_for_times(std::move(time)).stopped_by(stop_));
      if (!found.empty()) start->second.offset = found.begin()->second;
    }
    if (is_new && start->second.offset > begin && partition.partition.value() > 0)
      co_await warn_of_added_partition(partition, start->second.offset.value() - begin.value());
    if (reset != client::offset_reset::earliest || (is_new && tracks_replays(partition))) {
      chosen[partition] = start->second;
    }
  }
  // Without this commit, a failure would move the start again and skip the records in between. And the next run
  // would take itself for the first.
  if (!chosen.empty()) MOLDAU_CO_TRY(co_await member.commit(std::move(chosen)).stopped_by(stop_));
  co_return result<void>();
}

std::optional<std::string> task_opener::reopen_windows(live_task& task, const changelog_map& changelogs) const {
  // Rebuilding would empty a store without a changelog.
  const bool can_rebuild = task.logged_stores().size() == with_.plan.stores_of(task.id()).size();
  for (const auto& [name, store] : task.logged_stores()) {
    const changelog_facts& changelog = changelogs.at(store.changelog);
    if (!store.expires || changelog.begin == changelog.end) continue;
    if (holds_replaced_rows(with_.plan.parts().stores.at(name))) continue;
    if (can_rebuild && store.checkpoint.position > 0)
      return fmt::format("store {} needs its closed windows again", name);
    with_.warn(
        "a reset of the group's offsets has set back the time of task {}: closed windows of store {} reopen, and "
        "may send their final results again",
        to_string(task.id()), name);
  }
  return std::nullopt;
}

result<void> task_opener::open(task_slot& slot, const cluster_facts& facts) {
  std::int64_t committed_time_ms = -1;
  program_facts committed;
  bool accepts_loss = false;
  // Other tools erase the metadata when they set offsets.
  bool is_rewound =
      std::ranges::all_of(slot.partitions,
                          [&](const auto& each) { return facts.starts.at(each.first).metadata.empty(); }) &&
      !std::ranges::all_of(slot.partitions, [&](const auto& each) { return facts.unread.contains(each.first); });
  for (const auto& [partition, is_paused] : slot.partitions) {
    const task_commit commit = read_commit(with_.plan.parts(), partition.topic, facts.starts.at(partition).metadata);
    committed_time_ms = std::max(committed_time_ms, commit.restore_time_ms);
    MOLDAU_TRY(
        check_formats(with_.plan.parts(), with_.plan.stores_of(slot.id()), commit.program, with_.plan.application_id));
    MOLDAU_TRY(check_store_placements(with_, partition.topic, commit));
    MOLDAU_TRY(check_waiting_records(with_.plan.parts(), commit.program));
    // A quiet partition's commit names earlier ends of the changelogs.
    committed.merge(commit.program);
    is_rewound |= commit.is_rewound;
    accepts_loss |= commit.accepts_state_loss;
    if (commit.accepts_state_loss) continue;
    if (auto whole = check_changelog_ends(with_.plan, slot.id(), facts.changelogs, commit.program); !whole) {
      // With acks=1, a commit may be ahead of the changelog's followers for a while.
      if (with_.clients.producer.acks == client::acks::all) return whole;
      return retry_later({&slot}, {errc::offset_not_available, whole.error().message});
    }
  }
  std::unique_ptr<live_task> opened;
  const bool is_promotion = slot.standby() != nullptr;
  if (!is_promotion) {
    auto outcome = live_task::open(slot.id(), with_, clients_.output, committed_time_ms);
    if (!outcome && outcome.error().code == state_in_use) return retry_later({&slot}, outcome.error());
    MOLDAU_TRY_ASSIGN(opened, std::move(outcome));
  }
  live_task& task = is_promotion ? *slot.standby() : *opened;
  if (const auto why = is_rewound ? reopen_windows(task, facts.changelogs) : std::nullopt) {
    opened.reset();
    return tasks_.rebuild(slot, *why);
  }
  warn_of_lost_starts(with_, task, facts.changelogs, committed);
  const result<std::optional<std::string>> stale = plan_restore(
      task, facts.changelogs, facts.starts, with_.home.wall_ms(), is_promotion ? -1 : with_.options.state_age_max_ms);
  if (!stale || stale->has_value()) {
    opened.reset();
    return stale ? tasks_.rebuild(slot, **stale) : retry_later({&slot}, stale.error());
  }
  for (const auto& [partition, is_paused] : slot.partitions) {
    task.add_input(partition, facts.starts.at(partition), facts.input_ends.at(partition));
    if (!facts.unread.contains(partition) && tracks_replays(partition)) task.expect_replay();
  }
  if (is_rewound || accepts_loss) task.note_reset(is_rewound);
  tasks_.clear_stall(slot.id(), stalled_step::open);
  if (is_promotion) {
    tasks_.promote(slot);
  } else {
    tasks_.open(slot, std::move(opened));
  }
  for (const auto& [name, store] : slot.task().logged_stores()) clients_.changelogs.report(slot.task(), name);
  return {};
}

}  // namespace moldau::streams
