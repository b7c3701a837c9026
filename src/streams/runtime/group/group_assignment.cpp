#include "streams/runtime/group/group_assignment.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "streams/runtime/group/group_format.hpp"
#include "streams/runtime/group/spread.hpp"
#include "streams/runtime/group/topology_outline.hpp"

namespace moldau::streams {
namespace {

/// The threads of an instance join at different moments, so their reports may differ.
void merge_subscription(const subscription_info& info, spread_process& into) {
  for (const auto& [task, sum] : info.stored) into.stored[task] = std::max(into.stored[task], sum);
  into.current.insert(info.current.begin(), info.current.end());
}

class group_assigner {
 public:
  group_assigner(const application_plan& plan, const application_options& options) : plan_(plan), options_(options) {
    shared_.leader_outline = outline_of(plan);
  }

  result<void> add_member(const std::string& id, const client::member_subscription& subscription) {
    if (!subscription.user_data) return fail(errc::malformed, "a member of the group sent no subscription info");
    member& added = members_[id];
    MOLDAU_TRY_ASSIGN(added.info, decode_subscription_info(*subscription.user_data));
    added.topics.insert(subscription.topics.begin(), subscription.topics.end());
    std::string& server = servers_[added.info.process_id];
    if (added.info.settings) server = added.info.settings->application_server;
    for (const topic_partition& partition : subscription.owned) {
      const std::optional<task_input> input = plan_.input_of(partition.topic);
      if (!input) continue;
      const task_id task{static_cast<std::int32_t>(input->subtopology), partition.partition.value()};
      if (can_run(added, input->subtopology)) {
        added.owned.insert(task);
      } else {
        held_by_other_version_.insert(task);
      }
    }
    return {};
  }

  void add_topic(const std::string& name, std::int32_t partitions) {
    const std::optional<task_input> input = plan_.input_of(name);
    if (!input) return;
    shared_.partitions[name] = partitions;
    for (std::int32_t i = 0; i < partitions; ++i) {
      const task_id task{static_cast<std::int32_t>(input->subtopology), i};
      inputs_[task].push_back({name, partition_id(i)});
      shared_.tasks.try_emplace(task);
    }
  }

  client::group_assignments assign() {
    for (const auto& [process, server] : servers_) shared_.instances.push_back({process, server});
    // With one version in the group, there is one such set.
    std::map<std::vector<std::string>, std::set<std::int32_t>> subtopologies_by_members;
    for (std::size_t i = 0; i < plan_.groups.size(); ++i) {
      std::vector<std::string> able;
      for (const auto& [id, each] : members_) {
        if (can_run(each, i)) able.push_back(id);
      }
      subtopologies_by_members[able].insert(static_cast<std::int32_t>(i));
    }
    for (const auto& [able, subtopologies] : subtopologies_by_members) {
      const task_spread spread = spread_tasks(request_for(able, subtopologies));
      shared_.is_balanced &= spread.is_balanced;
      shared_.needs_follow_up |= spread.needs_follow_up;
      for (const auto& [id, share] : spread.threads) give_share(share, members_.at(id));
    }
    client::group_assignments out;
    for (auto& [id, each] : members_) {
      shared_.settings = each.info.settings;
      shared_.member_outline = each.info.outline;
      shared_.copies = std::move(each.copies);
      out[id].partitions = std::move(each.partitions);
      out[id].user_data = encode_assignment_info(shared_);
    }
    return out;
  }

 private:
  struct member {
    subscription_info info;
    std::set<std::string_view> topics;
    std::set<task_id> owned;
    /// Its new assignment.
    std::vector<topic_partition> partitions;
    std::map<task_id, copy_role> copies;
  };

  [[nodiscard]] bool can_run(const member& of, std::size_t subtopology) const {
    return have_in_common(shared_.leader_outline, of.info.outline, subtopology);
  }

  [[nodiscard]] spread_request request_for(const std::vector<std::string>& ids,
                                           const std::set<std::int32_t>& subtopologies) const {
    spread_request out{.tasks = {},
                       .standby_replicas = options_.standby_replicas,
                       .warmups_max = options_.warmup_replicas_max,
                       .acceptable_lag = options_.acceptable_recovery_lag};
    for (const std::string& id : ids) {
      const member& each = members_.at(id);
      spread_process& process = out.processes[each.info.process_id];
      merge_subscription(each.info, process);
      process.threads[id] = {.active = {each.owned.begin(), each.owned.end()}, .copies = each.info.copies};
    }
    for (const auto& [task, partitions] : inputs_) {
      if (!subtopologies.contains(task.subtopology)) continue;
      out.tasks.push_back(task);
      if (plan_.has_changelogs(task)) out.logged.insert(task);
    }
    return out;
  }

  void ask_for_follow_up() {
    shared_.is_balanced = false;
    shared_.needs_follow_up = true;
  }

  void give_share(const thread_share& share, member& to) {
    const auto instance = static_cast<std::size_t>(std::distance(servers_.begin(), servers_.find(to.info.process_id)));
    for (const task_id task : share.active) {
      // KIP-429: the other version gives its partitions up and rejoins.
      if (held_by_other_version_.contains(task)) {
        ask_for_follow_up();
        continue;
      }
      shared_.tasks.at(task).active = instance;
      for (const topic_partition& partition : inputs_.at(task)) {
        // A member that hasn't seen a pattern's new topic would refuse its whole assignment. It looks now and rejoins.
        if (to.topics.contains(partition.topic) || plan_.inputs.contains(partition.topic)) {
          to.partitions.push_back(partition);
        } else {
          ask_for_follow_up();
        }
      }
    }
    for (const auto& [task, role] : share.copies) {
      shared_.tasks.at(task).copies.push_back(instance);
      to.copies[task] = role;
    }
  }

  const application_plan& plan_;
  const application_options& options_;
  std::map<std::string, member> members_;
  std::map<uuid, std::string> servers_;
  std::map<task_id, std::vector<topic_partition>> inputs_;
  /// Tasks of which a member that can't run them still owns a partition.
  std::set<task_id> held_by_other_version_;
  assignment_info shared_;
};

}  // namespace

result<client::group_assignments> assign_group(const application_plan& plan, const application_options& options,
                                               const client::assignable_topics& topics,
                                               const client::group_subscriptions& members) {
  group_assigner assigner(plan, options);
  for (const auto& [id, member] : members) MOLDAU_TRY(assigner.add_member(id, member));
  for (const auto& [name, topic] : topics) assigner.add_topic(name, static_cast<std::int32_t>(topic.partitions()));
  return assigner.assign();
}

}  // namespace moldau::streams
