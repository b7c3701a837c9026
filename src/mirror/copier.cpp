// The copier's loops and requests. copier_history.cpp decides what a response may add to a copy.
#include "mirror/copier.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <tuple>
#include <utility>

#include "backup/workers.hpp"
#include "wire/protocol/fetch_request.hpp"
#include "wire/restored_batches.hpp"

namespace moldau::mirror {
namespace {

constexpr std::int16_t fetch_version_with_ids = 13;
constexpr std::int32_t lane_wait_ms = 500;
constexpr std::int64_t lane_fetch_bytes = 4 << 20;
constexpr std::int64_t lane_idle_ms = 100;
/// After a small fetch a lane waits this long, so that a trickle of records doesn't cost a request each.
constexpr std::int64_t lane_linger_ms = 20;
constexpr std::size_t small_fetch_bytes = 256 << 10;
constexpr std::chrono::milliseconds partition_backoff(500);
constexpr std::chrono::seconds proof_time_without_ids(2);

}  // namespace

void copier::set_topic(const std::string& name, const topic_facts& source, topic_id id, const topic_progress* stored) {
  const auto first = partitions_.find({name, partition_id(0)});
  if (first != partitions_.end() && first->second->id != id) drop_topic(name);
  // A leader that is cut off from its cluster still responds, without new records.
  source_.cluster()->view().forget(name);
  for (const topic_partition& one : partitions_of(name, source.partitions)) {
    partition_ptr& copy = partitions_[one];
    if (copy == nullptr) {
      copy = std::make_shared<partition_copy>();
      copy->name = one;
      copy->id = id;
      const auto index = static_cast<std::size_t>(one.partition.value());
      if (stored != nullptr && index < stored->partitions.size()) copy->progress = stored->partitions[index];
      if (copy->progress.is_unconfirmed && !has_strict_history_)
        copy->progress.is_unconfirmed = copy->progress.is_stopped = false;
      if (copy->progress.is_stopped) {
        note_(fmt::format("{} is stopped: {}", backup::name_of(one), copy->progress.problem));
      } else {
        copy->progress.problem.clear();
      }
    }
    copy->source_id = source.id;
    copy->tombstone_retention_ms.reset();
    if (source.is_compacted())
      copy->tombstone_retention_ms = std::strtoll(source.setting("delete.retention.ms").c_str(), nullptr, 10);
  }
}

void copier::drop_topic(const std::string& name) {
  auto at = partitions_.lower_bound({name, partition_id(0)});
  for (; at != partitions_.end() && at->first.topic == name; at = partitions_.erase(at)) at->second->is_dropped = true;
}

std::vector<partition_ptr> copier::active_partitions() const {
  std::vector<partition_ptr> out;
  for (const auto& [name, copy] : partitions_) {
    if (copy->is_active()) out.push_back(copy);
  }
  return out;
}

void copier::stop_partition(partition_copy& copy, const std::string& reason) {
  copy.progress.is_stopped = true;
  copy.progress.problem = reason + ". Promote the topic with --force, or delete the copy to have it copied again";
  note_(fmt::format("{} is stopped: {}", backup::name_of(copy.name), copy.progress.problem));
}

void copier::note_failure(partition_copy& copy, const error& why, bool backs_off) {
  const rt::time_point now = source_.world().now();
  if (backs_off) copy.retry_at = now + partition_backoff;
  if (!source_.cluster()->is_closed() && copy.note_failure(why.message, now))
    note_(fmt::format("{} makes no progress: {}", backup::name_of(copy.name), why.message));
}

rt::task<void> copier::run() {
  running_.spawn(read_missing_tails());
  running_.spawn(run_history_checks());
  do {
    co_await refresh_leaders();
    for (const auto& [id, node] : std::map(source_.cluster()->view().nodes())) {
      if (lanes_.insert(id).second) running_.spawn(run_lane(id));
    }
  } while (co_await source_.sleep_ms(lane_idle_ms));
  co_await running_.drained();
}

rt::task<void> copier::refresh_leaders() {
  const client::cluster_view& view = source_.cluster()->view();
  const auto is_led = [&](const partition_copy& copy) {
    const client::partition_view* known = view.partition(copy.name.topic, copy.name.partition);
    return known != nullptr && known->leader != no_broker;
  };
  std::set<std::string> topics;
  const std::vector<partition_ptr> active = active_partitions();
  for (const partition_ptr& copy : active) {
    if (!is_led(*copy) ? copy->retry_at <= source_.world().now()
                       : view.topic(copy->name.topic)->learned_ms == INT64_MIN)
      topics.insert(copy->name.topic);
  }
  if (topics.empty()) co_return;
  const auto done = co_await source_.cluster()->refresh(std::move(topics));
  for (const partition_ptr& copy : active) {
    if (is_led(*copy)) continue;
    note_failure(*copy, source_.named(done ? error{errc::leader_not_available, "it has no leader"} : done.error()),
                 copy->retry_at <= source_.world().now());
  }
}

rt::task<void> copier::read_missing_tails() {
  do {
    std::vector<partition_ptr> chosen = active_partitions();
    std::erase_if(chosen, [&](const partition_ptr& copy) {
      return copy->tail || copy->is_busy || copy->retry_at > source_.world().now();
    });
    if (chosen.empty()) continue;
    std::vector<topic_partition> names;
    for (const partition_ptr& copy : chosen) names.push_back(copy->name);
    const auto tails = co_await read_tails(destination_, std::move(names), persistence::once);
    // After a promotion a log may end with the destination's own records, which would look like another history.
    std::map<topic_partition, offset> ends;
    for (const auto& [name, found] : tails) {
      if (found) ends[name] = found->end;
    }
    const auto owned = co_await probe_leaders(destination_, std::move(ends));
    for (const partition_ptr& copy : chosen) {
      const result<log_tail>& found = tails.at(copy->name);
      if (found && owned.at(copy->name)) {
        copy->set_tail(*found, source_.world().wall_ms());
      } else {
        if (found && owned.at(copy->name).error().code == errc::kafka_storage_error) copy->lacks_space = true;
        note_failure(*copy, found ? owned.at(copy->name).error() : found.error());
      }
    }
  } while (co_await source_.sleep_ms(lane_idle_ms));
}

std::vector<copier::fetch_slot> copier::choose_partitions(broker_id leader) const {
  const client::cluster_view& view = source_.cluster()->view();
  std::vector<fetch_slot> out;
  if (view.cluster_id() != source_.id()) return out;
  const rt::time_point now = source_.world().now();
  for (const auto& [name, copy] : partitions_) {
    if (!copy->is_active() || !copy->tail || copy->is_busy || copy->awaits_report || copy->retry_at > now) continue;
    const client::partition_view* known = view.partition(name.topic, name.partition);
    if (known == nullptr || known->leader != leader) continue;
    if (!are_different_topics(view.topic(name.topic)->id, copy->source_id))
      out.push_back({.copy = copy, .epoch = known->leader_epoch});
  }
  std::ranges::sort(out, {}, [](const fetch_slot& slot) { return std::tie(slot.copy->served_turn, slot.copy->name); });
  return out;
}

rt::task<void> copier::run_lane(broker_id leader) {
  for (bool goes_on = true; goes_on && source_.cluster()->view().nodes().contains(leader);) {
    std::size_t appended_bytes = 0;
    bool is_idle = true;
    {
      fetch_round round{.leader = leader, .slots = choose_partitions(leader)};
      is_idle = round.slots.empty();
      for (fetch_slot& slot : round.slots) slot.copy->is_busy = true;
      result<void> fetched;
      if (!is_idle) fetched = co_await fetch(round);
      for (fetch_slot& slot : round.slots) {
        result<void> taken = fetched;
        if (taken) taken = co_await take(round, slot);
        if (taken) continue;
        slot.field.clear();
        slot.copy->proven = {};
        note_failure(*slot.copy, taken.error());
        // The view never goes back to an older epoch by itself, as a restored source does.
        if (taken.error().code == errc::unknown_leader_epoch) source_.cluster()->view().drop(slot.copy->name.topic);
        source_.cluster()->view().forget(slot.copy->name.topic);
      }
      appended_bytes = co_await append(round);
      for (fetch_slot& slot : round.slots) {
        slot.copy->is_busy = false;
        if (std::exchange(slot.copy->is_tail_doubtful, false)) slot.copy->tail.reset();
      }
    }
    goes_on = co_await (is_idle ? source_.sleep_ms(lane_idle_ms) : pause_after(appended_bytes));
  }
  lanes_.erase(leader);
}

rt::task<result<void>> copier::fetch(fetch_round& round) {
  auto connection = co_await source_.cluster()->broker(round.leader, client::link_use::fetch);
  if (!connection) co_return std::unexpected(source_.named(connection.error()));
  round.connection = *std::move(connection);
  const auto max_bytes = static_cast<std::int32_t>(
      bytes_per_second_ > 0 ? std::clamp<std::int64_t>(bytes_per_second_ / 4, 1, lane_fetch_bytes) : lane_fetch_bytes);
  wire::protocol::fetch_request request{
      .max_wait_ms = lane_wait_ms, .min_bytes = 1, .max_bytes = max_bytes, .isolation_level = 1};
  bool has_ids = true;
  for (fetch_slot& slot : round.slots) {
    const partition_copy& copy = *slot.copy;
    const bool is_proven = copy.proven.connection.lock() == round.connection && copy.proven.epoch == slot.epoch &&
                           source_.world().now() < copy.proven.until;
    slot.is_check = !is_proven && copy.tail->last;
    slot.from = slot.is_check ? copy.tail->end - 1 : copy.next;
    has_ids = has_ids && !copy.source_id.is_zero();
    if (request.topics.empty() || request.topics.back().topic != copy.name.topic)
      request.topics.push_back({.topic = copy.name.topic, .topic_id = copy.source_id});
    request.topics.back().partitions.push_back({.partition = copy.name.partition,
                                                .current_leader_epoch = slot.epoch,
                                                .fetch_offset = slot.from,
                                                .partition_max_bytes = copy.awaits_check() ? 1 : max_bytes});
  }
  round.sent_ms = source_.world().wall_ms();
  const peer::call_options versions{.version_max =
                                        static_cast<std::int16_t>(fetch_version_with_ids - (has_ids ? 0 : 1))};
  auto response = co_await round.connection->call<wire::protocol::fetch_response>(std::move(request), versions);
  if (!response) co_return std::unexpected(source_.named(source_.cluster()->with_cause(response.error())));
  round.response = *std::move(response);
  if (const errc code = round.response->error_code; code != errc::none)
    co_return std::unexpected(source_.named({code, std::string(client::meaning(code))}));
  const bool is_by_id = round.response.version >= fetch_version_with_ids;
  round.proven_until = is_by_id ? rt::time_point::max() : source_.world().now() + proof_time_without_ids;
  std::map<std::tuple<topic_id, std::string_view, partition_id>, fetch_slot*> slots;
  for (fetch_slot& slot : round.slots) {
    const partition_copy& copy = *slot.copy;
    slots[{is_by_id ? copy.source_id : topic_id(), is_by_id ? std::string_view() : copy.name.topic,
           copy.name.partition}] = &slot;
  }
  for (const auto& topic : round.response->responses) {
    for (const auto& data : topic.partitions) {
      const auto found = slots.find({topic.topic_id, topic.topic, data.partition_index});
      if (found != slots.end()) found->second->data = &data;
    }
  }
  co_return result<void>();
}

rt::task<std::size_t> copier::append(fetch_round& round) {
  std::map<topic_partition, bytes_view> appends;
  for (const fetch_slot& slot : round.slots) {
    if (!slot.field.empty() && slot.copy->is_active()) appends[slot.copy->name] = slot.field;
  }
  if (appends.empty()) co_return 0;
  const auto outcomes = co_await append_batches(destination_, std::move(appends), persistence::once);
  std::size_t appended_bytes = 0;
  for (const fetch_slot& slot : round.slots) {
    partition_copy& copy = *slot.copy;
    const auto done = outcomes.find(copy.name);
    if (done == outcomes.end()) continue;
    appended_bytes += slot.field.size() - wire::restored_batches_at;
    if (!done->second) {
      copy.tail.reset();
      copy.progress.source_end = slot.data->high_watermark;
      copy.lacks_space = done->second.error().code == errc::kafka_storage_error;
      note_failure(copy, done->second.error());
      continue;
    }
    copied_bytes_ += slot.field.size() - wire::restored_batches_at;
    copy.next = copy.tail->end = slot.last.end;
    copy.tail->last = slot.last;
    copy.note_success(slot.data->high_watermark, round.sent_ms);
  }
  co_return appended_bytes;
}

rt::task<bool> copier::pause_after(std::size_t appended_bytes) {
  const rt::time_point now = source_.world().now();
  rt::duration time = std::chrono::milliseconds(appended_bytes < small_fetch_bytes ? lane_linger_ms : 0);
  if (bytes_per_second_ > 0 && appended_bytes > 0) {
    const std::chrono::duration<double> cost(static_cast<double>(appended_bytes) /
                                             static_cast<double>(bytes_per_second_));
    // The time of the requests counts towards the limit, up to a quarter of a second.
    throttled_until_ = std::max(throttled_until_, now - std::chrono::milliseconds(250)) +
                       std::chrono::duration_cast<rt::duration>(cost);
    time = std::max(time, throttled_until_ - now);
  }
  if (time == rt::duration()) co_return !source_.cluster()->is_closed();
  co_return co_await source_.cluster()->nap(time);
}

}  // namespace moldau::mirror
