#include "admin/mirror/checkpoints.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>

#include "admin/copy/messages.hpp"
#include "admin/mirror/problems.hpp"

namespace moldau::mirror {
namespace {

constexpr std::int64_t checkpoint_poll_ms = 100;
constexpr std::chrono::minutes slow_checkpoint_time(1);
/// A partition that is blocked for this long holds back only its own groups. It is the default timeout of transactions.
constexpr std::chrono::minutes blocked_partition_time(1);

}  // namespace

std::optional<std::string> checkpoints::find_blocker(const partition_copy& copy) const {
  const std::chrono::milliseconds timeout(
      std::min<std::int64_t>(source_.cluster()->options().api_timeout_ms, INT32_MAX));
  return copy.find_blocker(options_.runs_once ? rt::duration(timeout) : rt::duration(blocked_partition_time),
                           source_.world().now());
}

/// Waits until each copy has reached the source's present end, or is blocked. Returns the blocked ones. Copies that
/// hold positions are left out, unless they have been `released` up to those ends.
rt::task<result<blocked_partitions>> checkpoints::await_copies(std::vector<partition_ptr> copies,
                                                               const partition_outcomes<offset>* released) {
  blocked_partitions out;
  // A request for the end of an offline partition would last until the timeout.
  std::erase_if(copies, [&](const partition_ptr& copy) {
    const auto blocker = find_blocker(*copy);
    if (blocker && copy->is_offline()) out[copy->name] = *blocker;
    return out.contains(copy->name);
  });
  partition_outcomes<offset> ends;
  if (released != nullptr) {
    ends = *released;
  } else {
    ends = co_await list_offsets(source_, names_of(copies), client::offset_spec::latest(), persistence::until_timeout);
  }
  const rt::time_point slow_at = source_.world().now() + slow_checkpoint_time;
  // The offsets may belong to another history, until a fetch that was sent after them has continued the copy's.
  std::map<topic_partition, std::uint64_t> successes;
  for (const partition_ptr& copy : copies) successes[copy->name] = copy->successes + 2;
  for (const partition_ptr& copy : copies) {
    const result<offset>& end = ends.at(copy->name);
    while (copy->is_active() && (released != nullptr || !copy->progress.holds_positions)) {
      const bool is_current = copy->successes >= successes.at(copy->name);
      if (is_current && end && copy->has_reached(*end)) break;
      if (const auto blocker = find_blocker(*copy); blocker && (is_current || copy->is_offline())) {
        out[copy->name] = *blocker;
        break;
      }
      if (!end && !copy->is_offline()) co_return std::unexpected(end.error());
      if (options_.copied.has_groups && source_.world().now() > slow_at && link_.offsets_ms >= 0) {
        hooks_.set_problem("groups",
                           fail(errc::timed_out, fmt::format("their offsets wait for the records of {}, which lags",
                                                             copy::name_of(copy->name))));
      }
      if (options_.runs_once && !copy->progress.problem.empty() && !copy->is_offline())
        co_return fail(errc::timed_out, copy->progress.problem);
      if (!co_await source_.sleep_ms(checkpoint_poll_ms)) co_return fail(errc::closed);
    }
  }
  co_return out;
}

/// Any compacted partition may turn out to hold positions. A request for an offline one would last until the timeout.
rt::task<partition_outcomes<offset>> checkpoints::read_position_ends(std::vector<partition_ptr> copies) {
  partition_outcomes<offset> out;
  for (const partition_ptr& copy : copies)
    out[copy->name] = std::unexpected(source_.named(client::partition_error(errc::leader_not_available, copy->name)));
  std::erase_if(copies, [](const partition_ptr& copy) {
    return copy->is_offline() || !(copy->tombstone_retention_ms || copy->progress.holds_positions);
  });
  if (copies.empty()) co_return out;
  // A position in an open transaction may precede the records that it stands for.
  auto ends = co_await list_offsets(source_, names_of(copies), client::offset_spec::latest(),
                                    persistence::until_timeout, client::isolation::read_committed);
  ends.merge(out);
  co_return ends;
}

/// Lets the positions of Connect's sources be copied up to these ends, and waits for that.
rt::task<result<blocked_partitions>> checkpoints::release_positions(std::vector<partition_ptr> copies,
                                                                    const partition_outcomes<offset>& ends) {
  std::erase_if(copies, [](const partition_ptr& copy) { return !copy->progress.holds_positions; });
  for (const partition_ptr& copy : copies) {
    if (ends.at(copy->name)) copy->release(*ends.at(copy->name), source_.world().now());
  }
  co_return co_await await_copies(std::move(copies), &ends);
}

/// The blocked copies that may lack results. It describes the source's transactions into `unfinished`.
rt::task<std::vector<partition_ptr>> checkpoints::find_incomplete(std::vector<partition_ptr> copies,
                                                                  transaction_list& unfinished) {
  std::erase_if(copies, [&](const partition_ptr& copy) { return !blocked_.contains(copy->name); });
  if (!copies.empty()) unfinished = co_await describe_unfinished_transactions(source_);
  co_return co_await missing_results_.find_holders(std::move(copies), unfinished);
}

/// Turns the groups that wait for a blocked partition into failures.
rt::task<void> checkpoints::hold_back_groups(group_snapshot& groups, const transaction_list& unfinished) {
  std::map<std::string, std::string> waiting;
  if (!options_.has_strict_groups) {
    waiting = co_await find_waiting_groups(source_, groups, blocked_, unfinished);
  } else if (!blocked_.empty()) {
    for (const auto& [name, group] : groups.groups) waiting[name] = blocked_.begin()->second;
  }
  for (const auto& [name, cause] : waiting) {
    groups.groups.erase(name);
    groups.failures.push_back(fmt::format("the group '{}' waits: {}", name, cause));
  }
}

/// The state names these partitions before the other groups' offsets pass them, since such a group may write there.
rt::task<result<void>> checkpoints::report_passed_partitions(const group_snapshot& groups,
                                                             const std::vector<partition_ptr>& incomplete) {
  std::set<std::string> passed;
  for (const partition_ptr& copy : incomplete) {
    std::string name = copy::name_of(copy->name);
    if (!groups.groups.empty() || link_.passed_partitions.contains(name)) passed.insert(std::move(name));
  }
  const bool has_changed = std::exchange(link_.passed_partitions, passed) != passed;
  if (passed.empty()) co_return result<void>();
  if (has_changed) options_.note("groups: " + *link_.describe_passed_partitions());
  co_return co_await hooks_.report();
}

rt::task<void> checkpoints::copy_group_settings(const group_snapshot& groups) {
  const rt::time_point now = source_.world().now();
  if (group_settings_at_ && now - *group_settings_at_ < std::chrono::milliseconds(options_.refresh_interval_ms))
    co_return;
  const auto done = co_await group_settings_.copy(groups, link_.kept_groups);
  hooks_.set_problem("settings of groups", done);
  if (done) group_settings_at_ = now;
}

/// The order keeps a pipeline whole. An offset or a source's position is written only when the results of the input
/// before it are copied, in whichever topic that isn't blocked, and records are deleted only when the offsets beyond
/// them are written.
rt::task<result<void>> checkpoints::make() {
  std::vector<std::pair<partition_ptr, offset>> starts;
  std::set<std::string> topics;
  for (const partition_ptr& copy : copier_.active_partitions()) {
    starts.emplace_back(copy, copy->source_start);
    topics.insert(copy->name.topic);
  }
  const std::int64_t began_ms = source_.world().wall_ms();
  group_snapshot groups;
  if (options_.copied.has_groups) {
    MOLDAU_CO_TRY_ASSIGN(groups, co_await read_groups(source_, topics, false, chosen_groups_));
  }
  hooks_.set_problem("brokers", co_await find_newest_leaders(source_, std::move(topics)));
  partition_outcomes<offset> position_ends = co_await read_position_ends(copier_.active_partitions());
  // The results may be in a new partition.
  MOLDAU_CO_TRY(co_await hooks_.await_topics());
  const std::vector<partition_ptr> copies = copier_.active_partitions();
  for (const partition_ptr& copy : copies) position_ends.try_emplace(copy->name, offset(0));
  MOLDAU_CO_TRY_ASSIGN(blocked_, co_await await_copies(copies));
  transaction_list unfinished;
  std::vector<partition_ptr> incomplete = co_await find_incomplete(copies, unfinished);
  if (incomplete.empty()) {
    MOLDAU_CO_TRY_ASSIGN(blocked_partitions further, co_await release_positions(copies, position_ends));
    const bool has_further = !further.empty();
    blocked_.merge(further);
    if (has_further) incomplete = co_await find_incomplete(copies, unfinished);
  }
  co_await hold_back_groups(groups, unfinished);
  MOLDAU_CO_TRY(co_await report_passed_partitions(groups, incomplete));
  const result_coverage results = missing_results_.add_checkpoint(groups, incomplete);
  std::map<topic_partition, offset> ends;
  std::map<topic_partition, missing_head> heads;
  for (const partition_ptr& copy : copies) {
    if (copy->is_active()) ends[copy->name] = copy->progress.end;
    if (copy->is_active() && copy->tail()) heads[copy->name] = {copy->source_start, copy->tail()->start};
  }
  const bool renews = !groups.groups.empty() && source_.world().now() >= renewal_due_;
  hooks_.set_problem("unread records", check_unread_offsets(groups, heads));
  MOLDAU_CO_TRY_ASSIGN(group_outcome written,
                       co_await write_groups(destination_, log_, groups, std::move(ends), results,
                                             renews ? unchanged_offsets::renewed : unchanged_offsets::skipped));
  if (renews) {
    const rt::duration interval = co_await read_renewal_interval(destination_);
    renewal_due_ = source_.world().now() + interval;
  }
  for (const std::string& line : written.reports) hooks_.note_once(line);
  link_.kept_groups = std::move(written.kept);
  if (options_.copied.has_groups) co_await copy_group_settings(groups);
  written.failures.insert(written.failures.end(), groups.failures.begin(), groups.failures.end());
  if (!written.failures.empty()) co_return fail(errc::unknown_server_error, copy::join_some(written.failures, "; "));
  if (options_.copied.has_groups) link_.offsets_ms = began_ms;
  // A rewound group needs its input again.
  if (!link_.passed_partitions.empty()) co_return result<void>();
  completed_at_ = source_.world().now();
  for (const auto& [copy, start] : starts) copy->wanted_start = start;
  co_return result<void>();
}

rt::task<result<void>> checkpoints::await_open_positions() {
  std::map<partition_ptr, offset> ends;
  for (const partition_ptr& copy : copier_.active_partitions()) {
    if (copy->progress.holds_positions) ends[copy] = copy->progress.source_end;
  }
  while (true) {
    std::erase_if(ends, [](const auto& one) { return !one.first->is_active() || one.first->has_reached(one.second); });
    if (ends.empty()) co_return result<void>();
    for (const auto& [copy, end] : ends) {
      if (const auto blocker = find_blocker(*copy)) co_return fail_as_incomplete({*blocker});
    }
    MOLDAU_CO_TRY(co_await make());
    if (!blocked_.empty()) co_return fail_as_incomplete({blocked_.begin()->second});
  }
}

}  // namespace moldau::mirror
