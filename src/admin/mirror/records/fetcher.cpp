#include "admin/mirror/records/fetcher.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

#include "admin/copy/messages.hpp"
#include "admin/mirror/records/source_positions.hpp"
#include "admin/mirror/topics.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/offset_for_leader_epoch_request.hpp"
#include "core/wire/protocol/offset_for_leader_epoch_response.hpp"

namespace moldau::mirror {
namespace {

constexpr std::int16_t fetch_version_with_ids = 13;
constexpr std::int64_t lane_idle_ms = 100;
/// After a small fetch a lane waits this long, so that a trickle of records doesn't cost a request each.
constexpr std::int64_t lane_linger_ms = 20;
constexpr std::size_t small_fetch_bytes = 256 << 10;
constexpr std::chrono::milliseconds partition_backoff(500);
constexpr std::chrono::seconds proof_time_without_ids(2);
/// A partition is still fetched while it is compared, so that the connection for which the result holds stays open.
constexpr std::chrono::milliseconds fetch_interval_during_check(500);
/// Each fetch of a partition that waits for a checkpoint returns the same batches. The checkpoint ends this wait.
constexpr std::chrono::seconds withheld_fetch_interval(1);

}  // namespace

std::vector<topic_partition> names_of(const std::vector<partition_ptr>& copies) {
  std::vector<topic_partition> out;
  for (const partition_ptr& copy : copies) out.push_back(copy->name);
  return out;
}

void fetcher::drop_topic(const std::string& name) {
  auto at = partitions_.lower_bound({name, partition_id(0)});
  for (; at != partitions_.end() && at->first.topic == name; at = partitions_.erase(at)) at->second->drop();
}

std::vector<partition_ptr> fetcher::active_partitions() const {
  std::vector<partition_ptr> out;
  for (const auto& [name, copy] : partitions_) {
    if (copy->is_active()) out.push_back(copy);
  }
  return out;
}

void fetcher::note_failure(partition_copy& copy, const error& why, bool backs_off) {
  const rt::time_point now = source_.world().now();
  if (backs_off) copy.retry_at = now + partition_backoff;
  if (!source_.cluster()->is_closed() && copy.note_failure(why.message, now))
    note_(fmt::format("{} makes no progress: {}", copy::name_of(copy.name), why.message));
}

void fetcher::note_no_records(const fetch_round& round, const fetch_slot& slot) {
  if (round.has_records) return;
  note_failure(*slot.copy,
               {errc::timed_out, fmt::format("the source returns no batch at offset {}", slot.from.value())}, false);
}

void fetcher::track_open_transaction(const fetch_slot& slot) {
  partition_copy& copy = *slot.copy;
  const bool is_held_back = options_.isolation == client::isolation::read_committed &&
                            slot.data->last_stable_offset == copy.next() && slot.data->high_watermark > copy.next();
  if (copy.note_open_transaction(is_held_back ? copy.next() : no_offset, source_.world().now())) {
    note_(fmt::format("{} waits for a transaction at the source that is open at offset {}. {}",
                      copy::name_of(copy.name), copy.next().value(), open_transaction_advice));
  }
}

rt::task<void> fetcher::run_lanes() {
  rt::gate running;
  do {
    co_await refresh_leaders();
    for (const auto& [id, node] : std::map(source_.cluster()->view().nodes())) {
      if (lanes_.insert(id).second) running.spawn(run_lane(id));
    }
  } while (co_await source_.sleep_ms(lane_idle_ms));
  co_await running.drained();
}

rt::task<void> fetcher::refresh_leaders() {
  const client::cluster_view& view = source_.cluster()->view();
  const auto is_led = [&](const partition_copy& copy) {
    const client::partition_view* known = view.partition(copy.name.topic, copy.name.partition);
    // The client forgets all brokers when none responds. No lane is left then that could notice the outage.
    return known != nullptr && view.nodes().contains(known->leader);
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
    const client::partition_view* known = view.partition(copy->name.topic, copy->name.partition);
    copy->note_offline(done && known != nullptr && known->leader == no_broker, source_.world().now());
    if (is_led(*copy)) continue;
    note_failure(*copy, source_.named(done ? error{errc::leader_not_available, "it has no leader"} : done.error()),
                 copy->retry_at <= source_.world().now());
  }
}

std::vector<fetcher::fetch_slot> fetcher::choose_partitions(broker_id broker) const {
  const client::cluster_view& view = source_.cluster()->view();
  std::vector<fetch_slot> out;
  if (view.cluster_id() != source_.id()) return out;
  const rt::time_point now = source_.world().now();
  for (const auto& [name, copy] : partitions_) {
    if (!copy->is_active() || !copy->is_in(partition_copy::phase::idle) || copy->awaits_report || copy->retry_at > now)
      continue;
    const client::partition_view* known = view.partition(name.topic, name.partition);
    if (known == nullptr) continue;
    auto& replica = copy->read_replica;
    if (replica &&
        (replica->epoch != known->leader_epoch || replica->until <= now || !view.nodes().contains(replica->broker)))
      replica.reset();
    if ((replica ? replica->broker : known->leader) != broker) continue;
    if (!are_different_topics(view.topic(name.topic)->id, copy->source_id))
      out.push_back({.copy = copy, .epoch = known->leader_epoch});
  }
  std::ranges::sort(out, {}, [](const fetch_slot& slot) { return std::tie(slot.copy->served_turn, slot.copy->name); });
  return out;
}

rt::task<void> fetcher::run_lane(broker_id broker) {
  for (bool goes_on = true; goes_on && source_.cluster()->view().nodes().contains(broker);) {
    std::size_t appended_bytes = 0;
    bool is_idle = true;
    {
      fetch_round round{.broker = broker, .slots = choose_partitions(broker)};
      is_idle = round.slots.empty();
      for (fetch_slot& slot : round.slots) slot.copy->begin_fetch();
      result<void> fetched;
      if (!is_idle) fetched = co_await fetch(round);
      for (fetch_slot& slot : round.slots) {
        result<void> taken = fetched;
        if (taken) taken = co_await handle_partition(round, slot);
        if (taken) continue;
        slot.copy->fail_fetch();
        note_failure(*slot.copy, taken.error(), true);
        // The view never goes back to an older epoch by itself, as a restored source does.
        if (taken.error().code == errc::unknown_leader_epoch) source_.cluster()->view().drop(slot.copy->name.topic);
        source_.cluster()->view().forget(slot.copy->name.topic);
      }
      for (fetch_slot& slot : round.slots) slot.copy->begin_append();
      appended_bytes = co_await append(round);
      for (fetch_slot& slot : round.slots) slot.copy->finish_round();
    }
    goes_on = co_await (is_idle ? source_.sleep_ms(lane_idle_ms) : pause_after(appended_bytes));
  }
  lanes_.erase(broker);
}

rt::task<result<void>> fetcher::fetch(fetch_round& round) {
  auto connection = co_await source_.cluster()->broker(round.broker, client::link_use::fetch);
  if (!connection) co_return std::unexpected(source_.named(connection.error()));
  round.connection = *std::move(connection);
  const std::int64_t rate = options_.bytes_per_second;
  const auto max_bytes = static_cast<std::int32_t>(rate > 0 ? std::clamp<std::int64_t>(rate / 4, 1, options_.max_bytes)
                                                            : options_.max_bytes);
  const std::int32_t partition_bytes = std::min(max_bytes, options_.partition_max_bytes);
  wire::protocol::fetch_request request{
      .max_wait_ms = options_.max_wait_ms,
      .min_bytes = options_.min_bytes,
      .max_bytes = max_bytes,
      .isolation_level = std::int8_t{options_.isolation == client::isolation::read_committed}};
  request.rack_id = options_.rack;
  bool has_ids = true;
  for (fetch_slot& slot : round.slots) {
    partition_copy& copy = *slot.copy;
    slot.from = copy.route_fetch(round.connection, slot.epoch, source_.world().now());
    has_ids = has_ids && !copy.source_id.is_zero();
    if (request.topics.empty() || request.topics.back().topic != copy.name.topic)
      request.topics.push_back({.topic = copy.name.topic, .topic_id = copy.source_id});
    request.topics.back().partitions.push_back({.partition = copy.name.partition,
                                                .current_leader_epoch = slot.epoch,
                                                .fetch_offset = slot.from,
                                                .partition_max_bytes = copy.comparison() != 0 ? 1 : partition_bytes});
  }
  round.sent_ms = source_.world().wall_ms();
  const peer::call_options call{
      .timeout_ms =
          std::min<std::int64_t>(source_.cluster()->options().request_timeout_ms, INT32_MAX) + options_.max_wait_ms,
      .version_max = static_cast<std::int16_t>(fetch_version_with_ids - (has_ids ? 0 : 1))};
  auto response = co_await round.connection->call<wire::protocol::fetch_response>(std::move(request), call);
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

rt::task<result<void>> fetcher::handle_partition(fetch_round& round, fetch_slot& slot) {
  partition_copy& copy = *slot.copy;
  if (slot.data == nullptr || !copy.is_active()) co_return result<void>();
  const auto& data = *slot.data;
  // A follower's range may be outdated, so only the leader's counts.
  const bool is_from_follower = copy.read_replica && copy.read_replica->broker == round.broker;
  if (data.error_code != errc::none && (data.error_code != errc::offset_out_of_range || is_from_follower))
    co_return std::unexpected(source_.named(client::partition_error(data.error_code, copy.name)));
  copy.note_offline(false, source_.world().now());
  auto step = data.error_code == errc::none ? take_batches(round, slot) : handle_out_of_range(round, slot);
  const result<void> taken = co_await std::move(step);
  if (!data.records.is_null() && !data.records.bytes().empty()) {
    round.has_records = true;
    copy.served_turn = ++turns_;
  }
  MOLDAU_CO_TRY(taken);
  const broker_id preferred = data.preferred_read_replica;
  if (!options_.rack.empty() && preferred != round.broker && source_.cluster()->view().nodes().contains(preferred)) {
    const std::chrono::milliseconds lease(
        std::min<std::int64_t>(source_.cluster()->options().metadata_max_age_ms, INT32_MAX));
    copy.read_replica = {preferred, slot.epoch, source_.world().now() + lease};
  }
  co_return result<void>();
}

rt::task<result<void>> fetcher::take_batches(fetch_round& round, fetch_slot& slot) {
  partition_copy& copy = *slot.copy;
  const auto& data = *slot.data;
  copy::fetched_batches fetched = copy::batches_of(round.response.bytes, data);
  if (!copy.is_in(partition_copy::proof::proven)) {
    MOLDAU_CO_TRY_ASSIGN(const bool is_continued, co_await check_last_batch(round, slot, fetched.bytes));
    if (!is_continued) {
      if (copy.is_in(partition_copy::proof::comparing)) {
        copy.progress.source_end = data.high_watermark;
        copy.retry_at = source_.world().now() + fetch_interval_during_check;
      } else {
        note_no_records(round, slot);
      }
      co_return result<void>();
    }
  }
  copy.confirm_history(round.proven_until);
  copy.source_start = std::max(data.log_start_offset, offset(0));

  MOLDAU_CO_TRY(withhold_positions(copy, fetched.bytes));
  const bool is_withheld = copy.withheld_from != no_offset;
  if (is_withheld) copy.retry_at = source_.world().now() + withheld_fetch_interval;
  copy::read_position position{.next = copy.next()};
  MOLDAU_CO_TRY(collect(slot, fetched, position));
  copy.note_fetch(round.broker, position.has_gap, round.sent_ms);
  track_open_transaction(slot);
  const bool expects_records =
      !is_withheld && data.last_stable_offset > copy.next() && data.preferred_read_replica == no_broker;
  if (position.next == copy.next() && expects_records) {
    copy.progress.source_end = data.high_watermark;
    note_no_records(round, slot);
  } else if (position.next > copy.tail()->end) {
    MOLDAU_ASSERT(slot.last.end == position.next);
    slot.has_write = true;
  } else if (data.high_watermark >= copy.next()) {
    // A leader whose high watermark is below the copy's end proves nothing about the lag.
    copy.note_success(data.high_watermark, round.sent_ms);
  }
  co_return result<void>();
}

rt::task<result<fetcher::epoch_end>> fetcher::find_epoch_end(fetch_round& round, const fetch_slot& slot,
                                                             leader_epoch epoch) {
  const topic_partition& name = slot.copy->name;
  wire::protocol::offset_for_leader_epoch_request request{.replica_id = no_broker};
  request.topics.push_back({.topic = name.topic});
  request.topics.back().partitions.push_back(
      {.partition = name.partition, .current_leader_epoch = slot.epoch, .leader_epoch = epoch});
  // Older versions are for brokers only.
  const auto response = co_await round.connection->call<wire::protocol::offset_for_leader_epoch_response>(
      std::move(request), {.version_min = 3});
  if (!response) co_return std::unexpected(source_.named(response.error()));
  if ((*response)->topics.empty() || (*response)->topics.front().partitions.empty()) co_return fail(errc::malformed);
  const auto& found = (*response)->topics.front().partitions.front();
  if (found.error_code != errc::none)
    co_return std::unexpected(source_.named(client::partition_error(found.error_code, name)));
  co_return epoch_end{found.leader_epoch, found.end_offset};
}

rt::task<bool> fetcher::pause_after(std::size_t appended_bytes) {
  const rt::time_point now = source_.world().now();
  rt::duration time = std::chrono::milliseconds(appended_bytes < small_fetch_bytes ? lane_linger_ms : 0);
  if (options_.bytes_per_second > 0 && appended_bytes > 0) {
    const std::chrono::duration<double> cost(static_cast<double>(appended_bytes) /
                                             static_cast<double>(options_.bytes_per_second));
    // The time of the requests counts towards the limit, up to a quarter of a second.
    throttled_until_ = std::max(throttled_until_, now - std::chrono::milliseconds(250)) +
                       std::chrono::duration_cast<rt::duration>(cost);
    time = std::max(time, throttled_until_ - now);
  }
  if (time == rt::duration()) co_return !source_.cluster()->is_closed();
  co_return co_await source_.cluster()->nap(time);
}

}  // namespace moldau::mirror
