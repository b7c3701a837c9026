#include "admin/mirror/groups.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <utility>

#include "admin/copy/applier.hpp"
#include "admin/copy/messages.hpp"
#include "admin/copy/reader.hpp"
#include "admin/mirror/log_calls.hpp"
#include "client/concurrently.hpp"

namespace moldau::mirror {
namespace {

using copy::offset_map;

/// A commit that timed out may still arrive after later ones.
constexpr std::size_t remembered_offsets_max = 4;
/// A day longer than the default of `offsets.retention.minutes`.
constexpr std::int64_t group_record_retention_ms = 366LL * 24 * 60 * 60 * 1000;

/// Waits for the group's open transactions, but only for those with offsets in these partitions.
rt::task<result<offset_map>> fetch_stable_offsets(site& at, const std::string& group, offset_map unstable) {
  std::vector<topic_partition> partitions;
  for (const auto& [partition, position] : unstable) partitions.push_back(partition);
  auto out = co_await client::fetch_committed(at.cluster(), group, std::move(partitions), true);
  if (!out) co_return std::unexpected(at.named(out.error()));
  std::erase_if(*out, [](const auto& one) { return one.second.offset < offset(0); });
  co_return out;
}

/// The copy has other leader epochs.
rt::task<result<void>> drop_epochs(site& at, const std::string& name, group_offsets& group,
                                   std::vector<std::string>& reports) {
  std::map<topic_partition, leader_epoch> older;
  for (auto& [partition, position] : group.offsets) {
    const leader_epoch epoch = std::exchange(position.leader_epoch, no_leader_epoch);
    const client::partition_view* now = at.cluster()->view().partition(partition.topic, partition.partition);
    if (group.has_members || epoch == no_leader_epoch || now == nullptr || epoch >= now->leader_epoch) continue;
    // Retries would delay all other groups.
    if (now->leader == no_broker)
      co_return std::unexpected(at.named(client::partition_error(errc::leader_not_available, partition)));
    older[partition] = epoch;
  }
  MOLDAU_CO_TRY_ASSIGN(const auto lines,
                       co_await copy::rewind_truncated_offsets(at, name, std::move(older), group.offsets));
  reports.insert(reports.end(), lines.begin(), lines.end());
  co_return result<void>();
}

rt::task<result<void>> read_group(site& at, const client::listed_group& listed, const std::set<std::string>& topics,
                                  bool is_final, group_snapshot& into) {
  auto read = co_await copy::read_offsets(at, listed.id, listed.protocol_type == "share");
  if (!read || !read->offsets.empty()) into.started.insert(listed.id);
  MOLDAU_CO_TRY_ASSIGN(group_offsets group, std::move(read));
  group.has_members = copy::has_members(listed);
  group.may_have_settings = !listed.type.empty() && listed.type != "classic" && listed.type != "Classic";
  std::erase_if(group.offsets, [&](const auto& one) { return !topics.contains(one.first.topic); });
  if (!group.offsets.empty() && is_final && !group.is_share_group) {
    MOLDAU_CO_TRY_ASSIGN(group.offsets, co_await fetch_stable_offsets(at, listed.id, group.offsets));
  }
  if (!at.is_writer()) MOLDAU_CO_TRY(co_await drop_epochs(at, listed.id, group, into.reports));
  if (!group.offsets.empty()) into.groups[listed.id] = std::move(group);
  co_return result<void>();
}

/// ListGroups succeeds without the groups whose coordinator is offline.
rt::task<result<void>> check_coordinators(site& at) {
  MOLDAU_CO_TRY_ASSIGN(const auto topics, co_await at.wait(at.admin().list_topics()));
  const auto found = std::ranges::find(topics, "__consumer_offsets", &client::listed_topic::name);
  if (found == topics.end()) co_return result<void>();
  co_return client::first_failure(co_await list_offsets(at, partitions_of(found->name, found->partitions),
                                                        client::offset_spec::latest(), persistence::until_timeout));
}

/// Changes of the state's `groups`, by `group_key`.
class offset_records {
 public:
  offset_records(const stored_state& state, std::int64_t now_ms) : state_(state), now_ms_(now_ms) {}

  void remember(const std::string& group, const offset_map& offsets, const offset_map& present) {
    for (const auto& [partition, position] : offsets) {
      written_offsets& record = edit(group_key(partition.topic, group));
      record.time_ms = now_ms_;
      std::vector<offset>& recent = record.by_partition[partition.partition.value()];
      const auto add = [&](offset value) {
        std::erase(recent, value);
        recent.push_back(value);
        if (recent.size() > remembered_offsets_max) recent.erase(recent.begin());
      };
      // The present offset must stay known however many commits fail.
      if (present.contains(partition)) add(present.at(partition).offset);
      add(position.offset);
    }
  }

  /// An offset without a `safe_offset` beside it is safe itself.
  void keep_safe_offsets(const std::string& group, const offset_map& commits, const offset_map& before) {
    for (const auto& [partition, position] : commits) {
      auto& safe = edit(group_key(partition.topic, group)).safe;
      if (const auto present = before.find(partition); present != before.end()) {
        safe.try_emplace(partition.partition.value(), safe_offset{present->second.offset, present->second.metadata});
      } else {
        safe[partition.partition.value()] = {};
      }
    }
  }

  void advance_safe_offsets(const std::string& group, const offset_map& covered) {
    for (const auto& [partition, position] : covered) {
      const std::string key = group_key(partition.topic, group);
      if (has_safe_offset(key, partition.partition.value()))
        edit(key).safe[partition.partition.value()] = {position.offset, position.metadata};
    }
  }

  void drop_safe_offset(const std::string& key, std::int32_t partition) {
    if (has_safe_offset(key, partition)) edit(key).safe.erase(partition);
  }

  void add_to(state_changes& changes) const {
    for (const auto& [key, record] : edited_) changes.set_group(key, record);
  }

 private:
  written_offsets& edit(const std::string& key) {
    const auto [found, is_new] = edited_.try_emplace(key);
    if (is_new && state_.groups.contains(key)) found->second = state_.groups.at(key);
    return found->second;
  }

  [[nodiscard]] bool has_safe_offset(const std::string& key, std::int32_t partition) const {
    const auto& records = edited_.contains(key) ? edited_ : state_.groups;
    return records.contains(key) && records.at(key).safe.contains(partition);
  }

  const stored_state& state_;
  std::int64_t now_ms_;
  std::map<std::string, written_offsets> edited_;
};

}  // namespace

void claim_offsets(const std::string& group, const offset_map& offsets, std::int64_t now_ms, const stored_state& state,
                   state_changes& into) {
  offset_records records(state, now_ms);
  records.remember(group, offsets, {});
  for (const auto& [partition, position] : offsets)
    records.drop_safe_offset(group_key(partition.topic, group), partition.partition.value());
  records.add_to(into);
}

void skip_finished_jobs(group_snapshot& groups, const std::map<topic_partition, offset>& ends, const note_sink& note) {
  for (auto& [name, group] : groups.groups) {
    std::int64_t repeated = 0;
    for (auto& [partition, position] : group.offsets) {
      if (!group.lags.contains(partition) || !ends.contains(partition)) continue;
      const std::int64_t lag = group.lags.at(partition);
      if (lag == 0) position.offset = std::max(position.offset, ends.at(partition));
      repeated += std::max<std::int64_t>(ends.at(partition) - position.offset - lag, 0);
    }
    if (repeated > 0)
      note(fmt::format("the queue '{}' has unfinished jobs, and delivers up to {} finished one(s) again", name,
                       repeated));
  }
}

rt::task<rt::duration> read_renewal_interval(site& destination) {
  constexpr std::int64_t renewals_per_retention = 20;
  rt::duration out = std::chrono::hours(1);
  const auto& nodes = destination.cluster()->view().nodes();
  if (nodes.empty()) co_return out;
  std::vector<client::config_resource> broker{
      {.type = client::resource_type::broker, .name = std::to_string(nodes.begin()->first.value())}};
  const auto described = co_await destination.wait_for_all(
      destination.admin().describe_configs(std::move(broker)).within(std::chrono::seconds(5)));
  if (!described || described->empty()) co_return out;
  for (const client::config_entry& one : *described->begin()->second) {
    if (one.name != "offsets.retention.minutes" || !one.value) continue;
    const std::chrono::seconds part(std::strtoll(one.value->c_str(), nullptr, 10) * 60 / renewals_per_retention);
    if (part < std::chrono::hours(1)) out = part;
  }
  co_return out;
}

result<void> check_unread_offsets(const group_snapshot& groups, const std::map<topic_partition, missing_head>& heads) {
  for (const auto& [name, group] : groups.groups) {
    for (const auto& [partition, position] : group.offsets) {
      const auto head = heads.find(partition);
      if (head == heads.end() || position.offset < head->second.source_start ||
          position.offset >= head->second.copy_start)
        continue;
      return fail(errc::offset_out_of_range,
                  fmt::format("the group '{}' has yet to read the offsets of {} below {}, which the destination has "
                              "deleted. Let it read them, or delete the copy to have it copied in full",
                              name, copy::name_of(partition), head->second.copy_start.value()));
    }
  }
  return {};
}

rt::task<result<group_snapshot>> read_groups(site& at, std::set<std::string> topics, bool is_final,
                                             name_filter chosen_groups) {
  if (is_final) MOLDAU_CO_TRY(co_await check_coordinators(at));
  MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await at.wait(at.admin().list_groups()));
  if (is_final) MOLDAU_CO_TRY(co_await check_coordinators(at));
  group_snapshot out;
  co_await client::for_each_concurrently(listed, [&](const client::listed_group& group) -> rt::task<void> {
    const result<bool> is_chosen = chosen_groups.includes(group.id);
    if (!is_chosen) out.failures.push_back(is_chosen.error().message);
    if (!is_chosen.value_or(false)) co_return;
    const auto done = co_await read_group(at, group, topics, is_final, out);
    if (!done)
      out.failures.push_back(fmt::format("the group '{}' can't be read at {}", group.id, done.error().message));
  });
  co_return out;
}

rt::task<result<bool>> is_in_use(site& at, client::listed_group group) {
  if (copy::has_members(group)) co_return true;
  MOLDAU_CO_TRY_ASSIGN(const group_offsets found,
                       co_await copy::read_offsets(at, group.id, group.protocol_type == "share"));
  co_return !found.offsets.empty();
}

rt::task<result<void>> commit_sealed_offsets(site& destination, std::string group, copy::offset_changes changes) {
  client::retry_timer timer(*destination.cluster(), destination.cluster()->options().api_timeout_ms);
  auto done = co_await copy::apply_offsets(destination, group, changes);
  // A coordinator refuses the offsets until it has seen the seal.
  while (!done && done.error().code == errc::policy_violation) {
    if (!co_await timer.wait()) break;
    done = co_await copy::apply_offsets(destination, group, changes);
  }
  co_return done;
}

rt::task<group_snapshot> renew_offsets(site& destination, std::set<std::string> topics, note_sink note) {
  if (topics.empty()) co_return group_snapshot();
  auto read = co_await read_groups(destination, std::move(topics), false);
  group_snapshot present = read ? *std::move(read) : group_snapshot{.failures = {read.error().message}};
  co_await client::for_each_concurrently(present.groups, [&](const auto& group) -> rt::task<void> {
    // The offsets of these don't expire.
    if (group.second.is_share_group || group.second.has_members) co_return;
    const copy::offset_changes renewal{.commits = group.second.offsets};
    const auto done = co_await commit_sealed_offsets(destination, group.first, renewal);
    if (!done) present.failures.push_back(fmt::format("'{}': {}", group.first, done.error().message));
  });
  if (!present.failures.empty())
    note("the offsets of idle groups may expire early: " + copy::join_some(present.failures, "; "));
  co_return present;
}

rt::task<result<group_outcome>> write_groups(site& destination, state_log& log, const group_snapshot& from,
                                             std::map<topic_partition, offset> ends, const result_coverage& results,
                                             unchanged_offsets unchanged) {
  group_outcome out{.reports = from.reports};
  const auto note_failure = [&](const std::string& group, const error& why) {
    if (why.code == errc::unknown_member_id || why.code == errc::non_empty_group ||
        why.code == errc::illegal_generation || why.code == errc::rebalance_in_progress) {
      if (out.kept.insert(group).second)
        out.reports.push_back(
            fmt::format("the group '{}' is in use at the destination, so its offsets aren't copied", group));
    } else {
      out.failures.push_back(fmt::format("the group '{}' can't be set at {}", group, why.message));
    }
  };
  const copy::description source{.parts = {copy::part::offsets}, .groups = from.groups};
  copy::description present{.parts = {copy::part::offsets}};
  for (const auto& [partition, end] : ends) present.ranges[partition].end = end;
  co_await client::for_each_concurrently(from.groups, [&](const auto& group) -> rt::task<void> {
    auto found = co_await copy::read_offsets(destination, group.first, group.second.is_share_group);
    if (!found) co_return note_failure(group.first, found.error());
    present.groups[group.first] = *std::move(found);
  });
  // The written offsets are recorded by topic, whichever its source.
  MOLDAU_CO_TRY_ASSIGN(copy::plan planned, copy::make_plan({source, present, log.state().make_ledger("")}));
  out.reports.insert(out.reports.end(), planned.reports.begin(), planned.reports.end());
  for (auto& [group, plan] : planned.offsets) {
    if (plan.keeps_own) out.kept.insert(group);
    if (!plan.keeps_own && !plan.commits.empty()) out.outdated.insert(group);
    if (unchanged == unchanged_offsets::renewed) plan.commits.merge(plan.renewals);
  }
  // The record comes first: an offset without one would count as the group's own after a crash.
  const std::int64_t now_ms = destination.world().wall_ms();
  MOLDAU_CO_TRY(co_await log.write([&](const stored_state& state, state_changes& changes) -> result<void> {
    offset_records records(state, now_ms);
    for (const auto& [key, record] : state.groups) {
      const std::string topic = key.substr(0, key.find('/'));
      const bool is_at_source = from.groups.contains(key.substr(topic.size() + 1));
      const bool is_in_scope = ends.contains({topic, partition_id(0)});
      if (is_in_scope && !is_at_source && from.failures.empty() && record.safe.empty() &&
          now_ms - record.time_ms > group_record_retention_ms)
        changes.set_group(key, std::nullopt);
      for (const auto& [index, safe] : record.safe) {
        if (results.is_complete && ends.contains({topic, partition_id(index)})) records.drop_safe_offset(key, index);
      }
    }
    for (const auto& [group, plan] : planned.offsets) {
      records.remember(group, plan.claims, present.groups.at(group).offsets);
      if (!results.is_complete) records.keep_safe_offsets(group, plan.commits, present.groups.at(group).offsets);
    }
    for (const auto& [group, earlier] : results.covered) records.advance_safe_offsets(group, earlier.offsets);
    records.add_to(changes);
    return {};
  }));
  co_await client::for_each_concurrently(planned.offsets, [&](const auto& plan) -> rt::task<void> {
    if (plan.second.commits.empty()) co_return;
    const auto done = co_await copy::apply_offsets(destination, plan.first, plan.second);
    if (!done) note_failure(plan.first, done.error());
  });
  std::erase_if(out.outdated, [&](const std::string& group) { return !out.kept.contains(group); });
  co_return out;
}

}  // namespace moldau::mirror
