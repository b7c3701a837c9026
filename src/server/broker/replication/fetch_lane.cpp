#include "server/broker/replication/fetch_lane.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/base/assert.hpp"
#include "core/config/memory_plan.hpp"
#include "core/values/backoff.hpp"
#include "core/wire/protocol/list_offsets_request.hpp"
#include "core/wire/protocol/list_offsets_response.hpp"
#include "server/balance/plan.hpp"
#include "server/broker/flush_rule.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/remote_storage.hpp"
#include "server/broker/replication/replica_fetcher.hpp"
#include "server/broker/replication/throttle.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/topic_view.hpp"
#include "server/broker/wiring/broker_link.hpp"
#include "server/broker/wiring/disk_monitor.hpp"
#include "server/broker/wiring/disk_watchdog.hpp"
#include "server/metadata/remote_log.hpp"
#include "server/storage/disk_scheduler.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::fetch_request;
using wire::protocol::fetch_response;
using wire::protocol::list_offsets_request;
using wire::protocol::list_offsets_response;

/// From here on topics go by their ids.
constexpr std::int16_t oldest_fetch = 13;
constexpr std::int16_t first_fetch_with_broker_epoch = 15;

/// Both sides hear of an election by the metadata, one of them first. So the first rest is short; it grows up to
/// `replica.fetch.backoff.ms`.
constexpr std::int64_t first_rest_ms = 10;

/// A partition that is new here doesn't wait until a long poll for the others is over. Elections concern many at once,
/// so they get this long to gather.
constexpr auto gathering_time = std::chrono::milliseconds(2);

/// Over a slow or unreliable line a large response never arrives whole, so fetches shrink down to this size.
constexpr std::int32_t lane_fetch_bytes_min = 4096;
constexpr int lane_fetch_halvings_max = 12;

/// A lane is busy if a response took less than this many syncs. Otherwise a fetch ahead would seldom bring records
/// before the sync ends, and would only cost a request.
constexpr int busy_lane_syncs = 4;

/// The memory that waiting for one partition's sync takes, beside the records.
constexpr std::int64_t sync_wait_bytes = 1024;

constexpr auto throttled_rest = std::chrono::milliseconds(100);

constexpr auto stalled_disk_rest = std::chrono::seconds(1);

/// Partitions on other disks wait at most this long for a disk, which is then checked at the shorter interval.
constexpr auto slow_disk_wait = std::chrono::milliseconds(200);
constexpr auto slow_disk_rest = std::chrono::milliseconds(50);

/// A backlog's write of this size doesn't wait for its turn, so a quiet partition is back in sync at once.
constexpr std::size_t small_backlog_bytes = 16U << 10U;
/// A backlog that hasn't shrunk in this time no longer yields to in-sync replicas, or it would never finish.
constexpr auto backlog_check_interval = std::chrono::seconds(30);

constexpr auto lasting_failure = std::chrono::seconds(5);

constexpr std::int64_t latest_offset = -1;
constexpr std::int64_t earliest_offset = -2;
constexpr std::int64_t earliest_local_offset = -4;

bool is_same(const replica::follower_position& a, const replica::follower_position& b) {
  return a.epoch == b.epoch && a.fetch_from == b.fetch_from && a.last_fetched == b.last_fetched &&
         a.log_start == b.log_start;
}

}  // namespace

bool fetch_lane::failure_streak::add(rt::time_point now) {
  if (!since) since = now;
  return now - *since >= lasting_failure && !std::exchange(is_logged, true);
}

fetch_lane::fetch_lane(shard& at, replica_fetcher& owner, broker_id leader, lane_kind kind, sync_reporter& reporter,
                       base::counter& checks)
    : shard_(at),
      world_(at.world()),
      owner_(owner),
      leader_(leader),
      kind_(kind),
      reporter_(reporter),
      checks_(checks) {}

void fetch_lane::add(replica::partition& partition) {
  followed& one = partitions_[partition.id()];
  one.partition = &partition;
  one.rests_until = {};
  one.rest_ms = 0;
  one.failures = {};
  one.caught_up.reset();
  // Only one that has just caught up comes here before it is in sync.
  if (kind_ == lane_kind::current && !partition.state().is_in_sync(shard_.owner().id())) one.caught_up = world_.now();
  one.on_change.emplace([this, id = partition.id()] { due_.insert(id); });
  due_.insert(partition.id());
  if (stopping_) return;
  if (!std::exchange(active_, true)) return running_.spawn(run());
  wake_.notify_all();
  if (fetching_ != nullptr && hurry_ == nullptr) {
    hurry_ = world_.post_at(world_.now() + gathering_time, [this] {
      const auto fired = std::move(hurry_);
      if (fetching_ != nullptr) fetching_->close();
    });
  }
}

void fetch_lane::remove(const topic_id_partition& id) {
  partitions_.erase(id);
  if (in_session_.contains(id)) {
    due_.insert(id);
  } else {
    due_.erase(id);
  }
}

void fetch_lane::try_again() {
  settings_.reset();
  wake_.notify_all();
}

const fetch_lane::fetch_settings& fetch_lane::settings() {
  if (!settings_) {
    const config::broker_config& config = shard_.config();
    settings_ = {.leader_endpoint = endpoint_between_brokers(shard_, leader_),
                 .min_bytes = config.int32("replica.fetch.min.bytes"),
                 .response_bytes_max = config.int32("replica.fetch.response.max.bytes"),
                 .partition_bytes_max = config.int32("replica.fetch.max.bytes"),
                 .wait_max_ms = config.int32("replica.fetch.wait.max.ms"),
                 .ahead_bytes_min = config.int32("moldau.replica.fetch.ahead.min.bytes"),
                 .acks_synced = config.boolean("log.flush.ack")};
  }
  return *settings_;
}

void fetch_lane::halt() {
  stopping_ = true;
  hurry_.reset();
  if (connection_ != nullptr) connection_->close();
  wake_.notify_all();
}

rt::task<void> fetch_lane::stop() {
  halt();
  co_await running_.drained();
}

rt::task<void> fetch_lane::sleep_until(rt::time_point at) {
  const auto timer = world_.post_at(at, [this] { wake_.notify_all(); });
  co_await wake_.wait();
}

rt::task<result<std::shared_ptr<peer::connection>>> fetch_lane::connect() {
  auto at = settings().leader_endpoint;
  if (!at) {
    co_return fail(errc::broker_not_available, fmt::format("it isn't registered with a listener named {}",
                                                           shard_.config().inter_broker_listener()));
  }
  if (connection_ == nullptr) {
    const std::int64_t timeout_ms = shard_.config().int32("replica.socket.timeout.ms");
    const auto factory = shard_.owner().connections();
    const broker_id self = shard_.owner().id();
    const peer::connection_options options{
        .client_id = fmt::format("broker-{}-fetcher-{}", self.value(), leader_.value()),
        .connect_timeout_ms = std::min<std::int64_t>(timeout_ms, 2'000),
        .request_timeout_ms = timeout_ms};
    connection_ = std::make_unique<lazy_connection>(world_, factory, node_role::broker, options);
    reporter_.configure(self, factory, options);
  }
  co_return co_await connection_->to(*std::move(at));
}

rt::task<void> fetch_lane::back_off(const error& why) {
  if (failures_.add(world_.now())) {
    const auto at = endpoint_between_brokers(shard_, leader_);
    world_.log()
        .named("replicas")
        .warn("can't fetch {} partition(s) from broker {} at {}, so they fall out of sync: {}", partitions_.size(),
              leader_.value(), at ? at->to_string() : "no address",
              why.message.empty() ? std::string(name(why.code)) : why.message);
  }
  const std::int64_t most = std::max(shard_.config().int32("replica.fetch.backoff.ms"), 1);
  backoff_ms_ = values::next_backoff_ms(backoff_ms_, first_rest_ms, most);
  co_await sleep_until(world_.now() + std::chrono::milliseconds(backoff_ms_));
}

void fetch_lane::make_all_due() {
  session_epoch_ = 0;
  in_session_.clear();
  for (const auto& [id, one] : partitions_) due_.insert(due_.end(), id);
}

void fetch_lane::end_session() {
  make_all_due();
  for (auto& [id, one] : partitions_) one.sent.reset();
}

rt::task<void> fetch_lane::run() {
  failures_ = {};
  backoff_ms_ = 0;
  std::optional<std::size_t> brokers;
  std::int32_t share_bytes = 0;
  while (!stopping_ && !partitions_.empty()) {
    // A broker that isn't registered may have an id that another one uses. Without an image there are no addresses.
    if (shard_.view().config == nullptr || shard_.owner().broker_epoch() < 0) {
      co_await wake_.wait();
      continue;
    }
    auto connection = co_await connect();
    result<std::int16_t> version = fail(errc::broker_not_available);
    if (!connection) {
      version = std::unexpected<error>(connection.error());
    } else {
      version = (*connection)
                    ->api_versions()
                    .choose(fetch_request::api_key, fetch_request::message_name,
                            {oldest_fetch, fetch_request::max_stable_version});
    }
    if (!connection || accepts_ahead_.lock() != *connection) accepts_ahead_.reset();
    const rt::time_point sent_at = world_.now();
    fetch_request request;
    if (version && !make_request(request, *version)) {
      // The leader hasn't been told to forget its partitions. If they stayed in the session, each one with an error
      // would end every later long poll at once.
      end_session();
      const rt::time_point now = world_.now();
      rt::time_point next = now + std::chrono::seconds(1);
      for (const auto& [id, one] : partitions_) {
        if (one.rests_until > now) next = std::min(next, one.rests_until);
      }
      co_await sleep_until(next);
      continue;
    }
    result<peer::reply<fetch_response>> answer = fail(errc::broker_not_available);
    if (version) {
      if (const std::size_t count = shard_.image().brokers->size(); std::exchange(brokers, count) != count) {
        share_bytes = config::follower_fetch_bytes_max(shard_.config(), world_.core_count(), count);
      }
      // The lanes of both kinds share it.
      budgeted_bytes_ = owner_.has_backlog() ? share_bytes - share_bytes / 2 : share_bytes;
      const auto held_bytes = static_cast<std::int32_t>(std::min<std::int64_t>(unsynced_bytes_, budgeted_bytes_ / 2));
      request.max_bytes = std::min(request.max_bytes, budgeted_bytes_ - held_bytes);
      if (const auto most = std::exchange(overloaded_disk_bytes_, {});
          most && std::cmp_less(*most, request.max_bytes)) {
        request.max_bytes = static_cast<std::int32_t>(*most);
      }
      fetching_ = *connection;
      answer = co_await (*connection)->call_at<fetch_response>(*version, std::move(request));
      fetching_.reset();
      if (answer || answer.error().code != errc::closed) {
        fetch_halvings_ = std::clamp(fetch_halvings_ + (answer ? -1 : 3), 0, lane_fetch_halvings_max);
      }
    } else {
      answer = std::unexpected<error>(version.error());
    }
    if (stopping_) break;
    if (answer && (*answer)->error_code != errc::none) answer = fail((*answer)->error_code);
    if (!answer) {
      end_session();
      // One that was cut off for the sake of new partitions goes on at once.
      if (!version || answer.error().code != errc::closed) co_await back_off(answer.error());
      continue;
    }
    if (std::exchange(failures_, {}).is_logged) {
      world_.log().named("replicas").warn("fetches from broker {} succeed again", leader_.value());
    }
    backoff_ms_ = 0;
    if (find_tagged_field((*answer)->unknown_tags, fetch_ahead_tag)) accepts_ahead_ = *connection;
    co_await take(*std::move(answer), world_.now() - sent_at);
  }
  active_ = false;
}

bool fetch_lane::can_fetch_ahead() const {
  return !accepts_ahead_.expired() && reporter_.is_ready();
}

void fetch_lane::on_reports_lost() {
  if (fetching_ == nullptr) return;
  if (std::ranges::any_of(partitions_, [](const auto& entry) { return entry.second.is_fetched_ahead(); })) {
    fetching_->close();
  }
}

struct fetch_lane::request_budget {
  rt::time_point now;
  /// Of the long poll.
  rt::time_point deadline;
  bool can_fetch_ahead = false;
  std::int32_t partition_bytes_max = 0;
  /// Of the throttle, once it has been asked, and how much of that has been given to partitions.
  std::optional<std::int64_t> allowance;
  std::int64_t allotted = 0;
};

bool fetch_lane::add_to_request(fetch_request& out, const topic_id_partition& id, followed& one,
                                request_budget& budget) {
  if (one.partition->leader_to_follow() != leader_) return false;
  const rt::time_point now = budget.now;
  const auto at = one.partition->position();
  // Records from another leader, or this replica's own, may still be on their way to the disk, or being truncated.
  const storage::log& log = one.partition->log();
  const offset kept = one.partition->own_end();
  const bool is_ahead = kept < log.log_end();
  const bool will_be_reported = budget.can_fetch_ahead && !one.is_taking && one.appended_end == log.log_end();
  if (!at || (is_ahead && !will_be_reported)) one.rests_until = now + std::chrono::milliseconds(first_rest_ms);
  if (std::ranges::count(slow_disks_, &log.disk_world()) > 0) one.rests_until = now + slow_disk_rest;
  if (shard_.owner().watchdog().is_stalled(log.directory())) one.rests_until = now + stalled_disk_rest;
  // Back in sync, it would delay every acknowledgement again. That is worth it only if the partition needs it.
  if (!one.partition->state().is_in_sync(shard_.owner().id()) && !one.partition->is_under_min_in_sync() &&
      shard_.owner().watchdog().is_crawling(log.directory())) {
    one.rests_until = now + stalled_disk_rest;
  }
  std::int32_t max_bytes = budget.partition_bytes_max;
  if (one.rests_until <= now && is_throttled(one)) {
    if (!budget.allowance) budget.allowance = shard_.owner().throttle().follower.allowance(now);
    if (*budget.allowance <= 0) one.rests_until = now + throttled_rest;
    // Those beyond the allowance still fetch, for no bytes: one that lacks nothing gets in sync by that.
    max_bytes = static_cast<std::int32_t>(std::clamp<std::int64_t>(*budget.allowance - budget.allotted, 0, max_bytes));
    budget.allotted += max_bytes;
    one.sent.reset();
    due_.insert(id);
  }
  if (one.rests_until > now) {
    budget.deadline = std::min(budget.deadline, one.rests_until);
    return false;
  }
  MOLDAU_ASSERT(at && kept <= at->fetch_from);
  if (!one.on_change->is_linked()) one.partition->add_reader(*one.on_change);
  const bool is_unchanged =
      one.sent && is_same(*one.sent, *at) && one.sent->copy_id == at->copy_id && one.sent_synced_end == kept;
  if (!in_session_.insert(id).second && is_unchanged) return true;
  one.sent = at;
  one.sent_synced_end = one.reported_end = kept;
  if (out.topics.empty() || out.topics.back().topic_id != id.topic) out.topics.emplace_back().topic_id = id.topic;
  auto& partition = out.topics.back().partitions.emplace_back();
  partition.partition = id.partition;
  partition.current_leader_epoch = at->epoch;
  // A follower confirms only what it keeps.
  partition.fetch_offset = kept;
  if (is_ahead) {
    one.ahead_field = ahead_position{.log_end = at->fetch_from, .copy_id = at->copy_id}.encode();
    partition.unknown_tags.push_back({.tag = fetch_ahead_tag, .data = one.ahead_field});
    if (!loss_listener_.is_linked()) reporter_.add_loss_listener(loss_listener_);
  }
  partition.last_fetched_epoch = at->last_fetched;
  partition.log_start_offset = at->log_start;
  partition.partition_max_bytes = max_bytes;
  return true;
}

bool fetch_lane::make_request(fetch_request& out, std::int16_t version) {
  const fetch_settings& chosen = settings();
  const rt::time_point now = world_.now();
  if (version < first_fetch_with_broker_epoch) {
    out.replica_id = shard_.owner().id();
  } else {
    out.replica_state = {.replica_id = shard_.owner().id(), .replica_epoch = shard_.owner().broker_epoch()};
  }
  out.min_bytes = chosen.min_bytes;
  const std::int32_t bytes_max = chosen.response_bytes_max;
  out.max_bytes = std::max(bytes_max >> fetch_halvings_, std::min(bytes_max, lane_fetch_bytes_min));
  // A response is ignored if the partition's epoch has changed or it was added again. Within a session, the leader
  // doesn't repeat that response's high watermark and log start.
  const auto may_have_ignored_response = [&](const topic_id_partition& id) {
    const auto known = partitions_.find(id);
    if (known == partitions_.end()) return false;
    const followed& one = known->second;
    return (!one.sent || one.sent->epoch != one.partition->epoch()) && in_session_.contains(id);
  };
  if (!slow_disks_.empty()) {
    const std::vector<const rt::world*> busy = busy_disks();
    std::erase_if(slow_disks_, [&](const rt::world* disk) { return std::ranges::count(busy, disk) == 0; });
  }
  if (std::ranges::any_of(due_, may_have_ignored_response)) make_all_due();
  out.session_id = session_id_;
  out.session_epoch = session_epoch_;
  // Without `log.flush.ack` there is no sync to overlap with.
  // A backlog that fetched ahead could count as caught up, and delay acknowledgements, before it has left this lane.
  if (session_epoch_ == 0 && chosen.acks_synced && kind_ == lane_kind::current)
    out.unknown_tags.push_back({.tag = fetch_ahead_tag, .data = {}});
  request_budget budget{.now = now,
                        .deadline = now + std::chrono::milliseconds(chosen.wait_max_ms),
                        .can_fetch_ahead = can_fetch_ahead(),
                        .partition_bytes_max = chosen.partition_bytes_max};
  checks_.add(due_.size());
  for (const topic_id_partition& id : std::exchange(due_, {})) {
    if (const auto known = partitions_.find(id); known != partitions_.end()) {
      if (add_to_request(out, id, known->second, budget)) continue;
      due_.insert(id);
    }
    if (in_session_.erase(id) == 0) continue;
    if (out.forgotten_topics_data.empty() || out.forgotten_topics_data.back().topic_id != id.topic) {
      out.forgotten_topics_data.emplace_back().topic_id = id.topic;
    }
    out.forgotten_topics_data.back().partitions.push_back(id.partition);
  }
  out.max_wait_ms =
      static_cast<std::int32_t>(std::chrono::duration_cast<std::chrono::milliseconds>(budget.deadline - now).count());
  return !in_session_.empty();
}

bool fetch_lane::has_caught_up_lately(const followed& one) const {
  // The leader's high watermark waits for a follower that has caught up, before the metadata calls it in sync.
  const auto lag_max = std::chrono::milliseconds(shard_.config().wait_ms("replica.lag.time.max.ms"));
  return one.caught_up && world_.now() - *one.caught_up <= lag_max;
}

bool fetch_lane::must_yield(followed& one, std::size_t bytes) {
  if (kind_ != lane_kind::backlog || one.partition->log().scheduler() == nullptr) return false;
  const std::int64_t lag = one.partition->lag();
  if (lag > 0 && (!one.lag_checked || world_.now() - *one.lag_checked >= backlog_check_interval)) {
    one.is_losing_ground = one.is_losing_ground || (one.lag_checked && lag >= one.checked_lag);
    one.lag_checked = world_.now();
    one.checked_lag = lag;
  }
  return bytes > small_backlog_bytes && !one.is_losing_ground;
}

void fetch_lane::check_lane(followed& one) {
  if (one.partition->leader_to_follow() != leader_) return;
  const bool is_current = one.partition->state().is_in_sync(shard_.owner().id()) || has_caught_up_lately(one);
  const lane_kind wanted = is_current ? lane_kind::current : lane_kind::backlog;
  if (wanted != kind_) owner_.assign(*one.partition, wanted);
}

bool fetch_lane::is_throttled(const followed& one) const {
  if (!shard_.owner().throttle().follower.is_limited()) return false;
  if (one.partition->state().is_in_sync(shard_.owner().id())) return false;
  if (has_caught_up_lately(one)) return false;
  const topic_view* topic = shard_.find_topic(one.partition->id().topic);
  return topic != nullptr && topic->throttled_as_follower.contains(one.partition->id().partition);
}

rt::task<result<void>> fetch_lane::check_space(const replica::partition& partition, std::size_t bytes) {
  const std::string directory = partition.log().directory();
  const auto space = co_await partition.log().disk_world().offload([&] { return world_.files().space_of(directory); });
  // A disk that can't be asked shows its faults when it is written to.
  if (!space) co_return result<void>{};
  const std::int64_t reserved = balance::reserved_bytes(static_cast<std::int64_t>(space->total_bytes));
  if (space->usable_bytes >= static_cast<std::uint64_t>(reserved) + bytes) co_return result<void>{};
  co_return fail(errc::disk_full,
                 fmt::format("its move to this broker pauses, because the disk must keep {} free. Free some space, or "
                             "run 'moldau cluster moves --cancel'",
                             balance::format_bytes(reserved)));
}

/// One response's partitions on their way to the disk.
struct fetch_lane::response_progress {
  rt::time_point arrived;
  /// The partitions that aren't appended yet, and those that aren't synced. Both count `take` while it starts them.
  std::size_t taking = 1;
  std::size_t syncing = 1;
  /// Its part of `unsynced_bytes_`.
  std::int64_t bytes = 0;
};

rt::task<void> fetch_lane::take(peer::reply<fetch_response> answer, rt::duration waited) {
  if (answer->session_id == 0) {
    // It keeps none for us: the next one names everything again.
    session_id_ = 0;
    make_all_due();
  } else {
    session_id_ = answer->session_id;
    session_epoch_ = session_epoch_ == INT32_MAX ? 1 : session_epoch_ + 1;
  }
  const auto progress = std::make_shared<response_progress>(world_.now());
  bool is_large = false;
  for (const auto& topic : answer->responses) {
    for (const auto& one : topic.partitions) {
      const topic_id_partition id{topic.topic_id, one.partition_index};
      const auto known = partitions_.find(id);
      if (known == partitions_.end() || !known->second.sent) continue;
      due_.insert(id);
      replica::fetched_records got{
          .batches = {}, .high_watermark = one.high_watermark, .log_start = one.log_start_offset};
      if (!one.records.is_null() && !one.records.bytes().empty()) {
        got.batches = answer.bytes.slice(one.records.bytes());
        progress->bytes += sync_wait_bytes;
        is_large |= std::cmp_greater_equal(got.batches.size(), settings().ahead_bytes_min);
      }
      if (one.diverging_epoch.end_offset != no_offset) {
        got.diverging = {.epoch = one.diverging_epoch.epoch, .end_offset = one.diverging_epoch.end_offset};
      }
      known->second.is_taking = true;
      ++known->second.open_responses;
      ++progress->taking;
      ++progress->syncing;
      running_.spawn(take_one(id, *known->second.sent, one.error_code, std::move(got), progress));
    }
  }
  const bool is_busy = is_large && waited < busy_lane_syncs * sync_time_;
  if (is_busy && !accepts_ahead_.expired() && settings().leader_endpoint) {
    reporter_.connect(*settings().leader_endpoint);
  }
  if (progress->bytes > 0) progress->bytes += static_cast<std::int64_t>(answer.bytes.size());
  unsynced_bytes_ += progress->bytes;
  --progress->taking;
  end_syncing(*progress);
  // The other half of the budget is for the next response.
  const auto may_go_ahead = [&] {
    return is_busy && progress->taking == 0 && unsynced_bytes_ <= budgeted_bytes_ / 2 && can_fetch_ahead();
  };
  rt::time_point check_at = world_.now() + slow_disk_wait;
  while (progress->syncing > 0 && !may_go_ahead()) {
    if (world_.now() >= check_at) {
      if (leave_busy_disks_behind()) co_return;
      check_at = world_.now() + slow_disk_wait;
    }
    co_await sleep_until(check_at);
  }
}

std::vector<const rt::world*> fetch_lane::busy_disks() const {
  std::vector<const rt::world*> out;
  for (const auto& [id, one] : partitions_) {
    const rt::world* disk = &one.partition->log().disk_world();
    if (one.open_responses > 0 && std::ranges::count(out, disk) == 0) out.push_back(disk);
  }
  return out;
}

bool fetch_lane::leave_busy_disks_behind() {
  std::vector<const rt::world*> busy = busy_disks();
  const auto is_on_busy_disk = [&](const auto& entry) {
    return std::ranges::count(busy, &entry.second.partition->log().disk_world()) > 0;
  };
  if (!partitions_.empty() && std::ranges::all_of(partitions_, is_on_busy_disk)) return false;
  for (const auto& entry : partitions_) {
    if (is_on_busy_disk(entry)) due_.insert(entry.first);
  }
  slow_disks_ = std::move(busy);
  return true;
}

void fetch_lane::end_taking(const topic_id_partition& id, offset appended_end, response_progress& progress) {
  if (const auto known = partitions_.find(id); known != partitions_.end()) {
    known->second.is_taking = false;
    if (appended_end != no_offset) known->second.appended_end = appended_end;
  }
  if (--progress.taking == 0) wake_.notify_all();
}

void fetch_lane::end_syncing(response_progress& progress) {
  if (--progress.syncing > 0) return;
  unsynced_bytes_ -= progress.bytes;
  MOLDAU_ASSERT(unsynced_bytes_ >= 0);
  if (progress.bytes > 0) sync_time_ = world_.now() - progress.arrived;
  wake_.notify_all();
}

void fetch_lane::report_sync(const replica::partition& partition) {
  const auto known = partitions_.find(partition.id());
  const auto at = partition.position();
  if (known == partitions_.end() || !known->second.is_fetched_ahead() || !at || at->leader != leader_) return;
  followed& one = known->second;
  // The next fetch repeats it, in case the report is lost.
  due_.insert(partition.id());
  // Later records may be synced too. They must not bring this replica in sync before their `take` has ended.
  const offset end = std::min(partition.own_end(), one.appended_end);
  if (end <= one.reported_end) return;
  one.reported_end = end;
  reporter_.report({.id = partition.id(), .epoch = at->epoch, .copy_id = at->copy_id, .synced_end = end});
}

rt::task<void> fetch_lane::take_one(topic_id_partition id, replica::follower_position asked, errc error,
                                    replica::fetched_records got, std::shared_ptr<response_progress> progress) {
  const replica::partition::use partition(*partitions_.at(id).partition);
  const bool must_move = got.diverging || error == errc::offset_out_of_range;
  const offset committed = got.high_watermark;
  result<void> done;
  bool is_appended = false;
  got.is_damaged = error == errc::corrupt_message;
  if (error == errc::none || got.is_damaged) {
    const bool is_new = !got.batches.empty();
    followed& one = partitions_.at(id);
    if (is_new && is_throttled(one)) shard_.owner().throttle().follower.charge(got.batches.size());
    std::optional<storage::backlog_window::place> turn;
    if (must_yield(one, got.batches.size())) {
      storage::backlog_window& window = partition->log().scheduler()->backlog();
      turn.emplace(co_await window.enter(world_, got.batches.size()));
      overloaded_disk_bytes_ = std::max<std::uint64_t>(2 * window.size_bytes(), got.batches.size());
      if (stopping_) done = fail(errc::closed);
    }
    if (done && is_new && partition->state().is_being_copied(shard_.owner().id())) {
      done = co_await check_space(*partition, got.batches.size());
    }
    if (done && is_new && partition->log().must_wait_for_disk(got.batches.size())) {
      static_cast<void>(co_await partition->log().limit().await_turn());
      overloaded_disk_bytes_ = partition->log().limit().limit_bytes();
    }
    const topic_view* topic = shard_.find_topic(id.topic);
    const auto writer =
        topic != nullptr && topic->internal ? disk_monitor::writer::coordinator : disk_monitor::writer::follower;
    const auto space = shard_.owner().disks().admit(partition->log().directory(), writer, got.batches.size());
    if (done && is_new && !space) done = fail(errc::disk_full, "this broker's disk is full");
    if (done) done = co_await partition->take(asked, std::move(got));
    if (done && !must_move && partition->needs_leader_end()) {
      // Without an answer, the replica counts as incomplete until it hears that it is in sync.
      const auto end = co_await ask_offset(*partition, asked, latest_offset);
      if (end) done = co_await partition->take_leader_end(asked.epoch, *end);
    }
    storage::log& log = partition->log();
    is_appended = done && is_new;
    if (is_appended) {
      const offset end = log.log_end();
      end_taking(id, end, *progress);
      done = co_await partition->await_own();
      if (done && is_flush_due(shard_.find_topic(id.topic), log, end)) done = co_await log.await_synced(end);
      if (done && turn) turn->note_synced();
      if (done) report_sync(*partition);
    }
  } else if (error == errc::offset_out_of_range) {
    done = co_await reposition(*partition, asked);
  } else if (error == errc::offset_moved_to_tiered_storage && shard_.has_remote()) {
    done = partition->request_restart(asked);
    if (done) shard_.remote().update(*partition);
  } else {
    done = fail(error);
  }
  // A truncation that changes nothing would be asked for again at once.
  if (const auto now = partition->position(); done && must_move && now && is_same(*now, asked)) {
    done = fail(errc::offset_out_of_range, "the leader refuses this offset, but offers no other");
  }
  // It may have been given to another lane meanwhile.
  if (const auto known = partitions_.find(id); known != partitions_.end()) {
    if (done && !must_move && partition->own_end() >= committed) known->second.caught_up = world_.now();
    note_outcome(known->second, asked, done);
    // It may also have come back, with a new count.
    known->second.open_responses = std::max(known->second.open_responses - 1, 0);
  }
  if (!is_appended) end_taking(id, no_offset, *progress);
  if (const auto known = partitions_.find(id); done && known != partitions_.end()) check_lane(known->second);
  end_syncing(*progress);
}

void fetch_lane::note_outcome(followed& one, const replica::follower_position& asked, const result<void>& done) {
  if (done) {
    one.rest_ms = 0;
    one.failures = {};
    return;
  }
  const replica::partition& partition = *one.partition;
  if (one.failures.add(world_.now()) && !partition.closed()) {
    const auto& why = done.error();
    world_.log()
        .named("replicas")
        .warn("{}-{} can't follow broker {} at offset {}: {}", partition.topic(), partition.id().partition.value(),
              leader_.value(), asked.fetch_from.value(),
              why.message.empty() ? std::string(name(why.code)) : why.message);
  }
  rest(one);
}

void fetch_lane::rest(followed& one) {
  const std::int64_t most = std::max(shard_.config().int32("replica.fetch.backoff.ms"), 1);
  one.rest_ms = values::next_backoff_ms(one.rest_ms, first_rest_ms, most);
  one.rests_until = world_.now() + std::chrono::milliseconds(one.rest_ms);
}

rt::task<result<void>> fetch_lane::reposition(replica::partition& partition, replica::follower_position asked) {
  MOLDAU_CO_TRY_ASSIGN(const offset end, co_await ask_offset(partition, asked, latest_offset));
  if (end < asked.fetch_from) co_return co_await partition.truncate(asked, end);
  // Behind the remote log, the leader's next records are its local ones.
  const bool is_past_remote = partition.has_remote_segments() && asked.fetch_from >= partition.remote()->end();
  MOLDAU_CO_TRY_ASSIGN(const offset start,
                       co_await ask_offset(partition, asked, is_past_remote ? earliest_local_offset : earliest_offset));
  if (start <= asked.fetch_from) co_return result<void>{};
  MOLDAU_CO_TRY(co_await partition.start_anew(asked, start));
  // If the leader's log is empty, the next fetch already brings this replica in sync.
  co_return co_await partition.take_leader_end(asked.epoch, std::max(start, end));
}

rt::task<result<offset>> fetch_lane::ask_offset(const replica::partition& of, replica::follower_position asked,
                                                std::int64_t timestamp) {
  MOLDAU_CO_TRY_ASSIGN(const auto connection, co_await connect());
  list_offsets_request request;
  request.replica_id = shard_.owner().id();
  auto& topic = request.topics.emplace_back();
  topic.name = of.topic();
  topic.partitions.push_back(
      {.partition_index = of.id().partition, .current_leader_epoch = asked.epoch, .timestamp = timestamp});
  MOLDAU_CO_TRY_ASSIGN(const auto answer, co_await connection->call<list_offsets_response>(std::move(request)));
  if (answer->topics.empty() || answer->topics.front().partitions.empty()) co_return fail(errc::malformed);
  const auto& found = answer->topics.front().partitions.front();
  if (found.error_code != errc::none) co_return fail(found.error_code);
  co_return found.offset;
}

}  // namespace moldau::broker
