#include <algorithm>
#include <chrono>
#include <list>
#include <memory>
#include <optional>
#include <utility>
#include <variant>

#include "core/config/mirror_marker.hpp"
#include "core/rt/callback_list.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "core/wire/record_batch.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/access/request_quota.hpp"
#include "server/broker/access/throttle.hpp"
#include "server/broker/fetch_ahead.hpp"
#include "server/broker/fetch_placeholders.hpp"
#include "server/broker/fetch_session.hpp"
#include "server/broker/fetch_sync_report.hpp"
#include "server/broker/fetch_watch.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/long_poll.hpp"
#include "server/broker/metrics.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/pool_allocator.hpp"
#include "server/broker/remote_storage.hpp"
#include "server/broker/replication/throttle.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/topic_view.hpp"
#include "server/broker/transactions/read_end.hpp"
#include "server/broker/wiring/paced_read.hpp"
#include "server/broker/wiring/stall_guard.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/log.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::fetch_request;
using wire::protocol::fetch_response;

/// One partition of a fetch and what reading it came to.
struct fetched_partition {
  /// The session's own, so good only as long as no other request has changed the session (`superseded`).
  std::list<fetch_target>::iterator target;
  // What it asked for, as other cores read it.
  offset fetch_offset;
  std::int32_t max_bytes = 0;
  leader_epoch current_leader_epoch = no_leader_epoch;
  leader_epoch last_fetched_epoch = no_leader_epoch;
  /// A follower's own.
  offset follower_log_start = no_offset;
  std::uint64_t copy_id = 0;
  offset synced_end = no_offset;
  topic_id_partition id;
  unsigned core = 0;
  errc error = errc::none;
  offset high_watermark = no_offset;
  offset last_stable = no_offset;
  offset log_start = no_offset;
  /// The readable end when it was read: more than that is news.
  offset seen_end = no_offset;
  storage::read_result records;
  std::optional<std::vector<storage::aborted_transaction>> aborted;
  std::optional<storage::epoch_end> diverging;
  /// Where the consumer had better read (KIP-392).
  std::optional<broker_id> preferred;
  /// To be read: it wasn't yet, or gave too much.
  bool is_due = false;
  /// There is more than it gave.
  bool has_more = false;
  /// It has been read before in this request.
  bool was_read = false;
  /// Its records count against `leader.replication.throttled.rate`.
  bool is_throttled = false;
  /// Set if the session would park it, provided that the read adds it to this watch.
  std::shared_ptr<fetch_watch> watch;
  bool is_watched = false;
  /// The partition's `remote_news` when it was read.
  std::uint64_t remote_news = 0;
};

std::uint64_t not_negative(std::int32_t bytes) {
  return static_cast<std::uint64_t>(std::max(bytes, 0));
}

/// Whether the partition has more than was read of it with `max_bytes`. Small batches leave some room, and a read ends
/// with its segment.
bool has_more(storage::log& log, const fetched_partition& one, std::uint64_t max_bytes) {
  if (one.records.chunks.empty()) return false;
  const rt::chunk& last = one.records.chunks.back();
  if (const auto* batch = std::get_if<shared_bytes>(&last)) {
    return wire::batch_view(*batch).next_offset() < one.seen_end;
  }
  if (one.records.size_bytes >= max_bytes) return true;
  const auto end =
      log.try_read({.from = one.seen_end - 1, .max_bytes = 1, .upper_bound = one.seen_end, .may_hold_memory = false});
  // What was read is resident, so what isn't lies beyond.
  if (!end) return end.error().code == errc::would_block;
  const auto* range = end->chunks.empty() ? nullptr : std::get_if<rt::file_range>(&end->chunks.front());
  return range != nullptr && range->source != std::get<rt::file_range>(last).source;
}

/// Whom a fetch comes from, if it is another broker's.
replica::follower_fetch follower_of(const fetch_request& message, std::int16_t version) {
  constexpr std::int16_t first_with_broker_epoch = 15;
  if (version < first_with_broker_epoch) return {.follower = message.replica_id};
  return {.follower = message.replica_state.replica_id, .broker_epoch = message.replica_state.replica_epoch};
}

/// From here on consumers may read from followers.
constexpr std::int16_t first_version_with_rack = 11;

/// A consumer's fetch that has records starts no further read from the disk after this long. Each may have to wait for
/// its turn, and those of many partitions could outlast the client's timeout.
constexpr auto cold_reading_time_max = std::chrono::milliseconds(500);

/// Of one topic in a response; room for these is taken at once.
constexpr std::size_t usual_partitions = 4;

class fetch_call {
 public:
  fetch_call(shard& at, request& what, fetch_request& message)
      : shard_(at),
        what_(what),
        message_(message),
        level_(static_cast<replica::isolation>(message.isolation_level)),
        from_follower_(follower_of(message, what.api_version)),
        may_fetch_ahead_(is_from_follower() && find_tagged_field(message.unknown_tags, fetch_ahead_tag) &&
                         has_room_for_reporters(at, *what.peer)),
        rack_(message.rack_id),
        deadline_(what.received + std::chrono::milliseconds(std::max(message.max_wait_ms, 0))),
        allowance_bytes_(is_from_follower() ? UINT64_MAX : fetch_allowance(at, what)),
        max_bytes_(std::min({not_negative(message.max_bytes), not_negative(at.fetch_bytes_max()), allowance_bytes_})),
        min_bytes_(std::min(not_negative(message.min_bytes), max_bytes_)) {}

  rt::task<result<response>> run() {
    if (names_too_much()) {
      fetch_response out;
      out.error_code = errc::invalid_request;
      co_return encode_response(what_, out);
    }
    auto begun =
        shard_.sessions().begin(message_, what_.api_version, shard_.world(), is_from_follower() ? what_.peer : nullptr);
    if (!begun) {
      fetch_response out;
      out.error_code = begun.error().code;
      co_return encode_response(what_, out);
    }
    context_ = *std::move(begun);
    session_epoch_ = context_.session->epoch();
    if (context_.kept) context_.session->set_reader(reader(), shard_.world().now());
    for (;;) {
      resolve();
      co_await read_all();
      if (has_hooks()) co_await drop_hooks();
      if (superseded()) break;
      for (const fetched_partition& one : items_) {
        if (one.watch != nullptr && !one.is_watched) context_.session->activate(one.target);
      }
      // What is read when more has come confirms nothing new.
      is_first_read_ = false;
      if (must_answer_now()) break;
      forget_partitions();
      co_await sleep();
      if (superseded()) break;
    }
    if (has_hooks()) co_await drop_hooks();
    if (superseded()) {
      fetch_response out;
      out.error_code = errc::invalid_fetch_session_epoch;
      co_return encode_response(what_, out);
    }
    co_return encode();
  }

 private:
  [[nodiscard]] bool names_too_much() const;
  [[nodiscard]] fetch_reader reader() const {
    return {.follower = from_follower_.follower,
            .broker_epoch = from_follower_.broker_epoch,
            .isolation_level = message_.isolation_level,
            .version = what_.api_version,
            .rack = rack_,
            .principal = what_.peer->principal,
            .address = what_.peer->address,
            .access = shard_.view().access};
  }
  /// Whether further fetches from the same offset would neither get nor confirm anything until the partition changes.
  [[nodiscard]] bool is_idle(const replica::partition& partition, const fetched_partition& one) const {
    if (one.fetch_offset != one.seen_end) return false;
    return !is_from_follower() ||
           (one.high_watermark == one.seen_end && partition.state().is_in_sync(from_follower_.follower));
  }
  void resolve();
  rt::task<void> read_all();
  rt::task<void> read_on(unsigned core);
  rt::task<void> read(shard& there, fetched_partition& one, std::uint64_t ahead_bytes);
  /// Never waits for the object store: a download wakes the fetch when it ends.
  rt::task<void> read_remote(shard& there, replica::partition& partition, fetched_partition& one,
                             storage::read_options wanted);
  /// Followers and a mirror's own destination client need the log as it is.
  [[nodiscard]] bool needs_markers(shard& there, const replica::partition& partition,
                                   const fetched_partition& one) const {
    return !is_from_follower() && may_have_placeholders(one.records, there.image(), partition.topic()) &&
           config::mirror_owner_of(what_.client_id).empty();
  }
  [[nodiscard]] offset start_of(const replica::partition& partition) const {
    return is_from_follower() ? partition.intended_start() : partition.log_start();
  }
  [[nodiscard]] bool is_from_follower() const { return from_follower_.follower >= broker_id(0); }
  /// Up to where this reader may read: a follower takes what isn't committed yet.
  [[nodiscard]] offset end_of(const replica::partition& partition) const {
    return is_from_follower() ? partition.log().log_end() : partition.readable_end(level_);
  }
  /// Whether this reader may read here, and has the partition's newest metadata.
  [[nodiscard]] result<void> check(const replica::partition& partition, leader_epoch current) const {
    if (is_from_follower() || what_.api_version < first_version_with_rack) return partition.check_epoch(current);
    return partition.check_replica_epoch(current);
  }
  /// How much the partition may give behind so many bytes of others.
  [[nodiscard]] std::uint64_t room(const fetched_partition& one, std::uint64_t ahead_bytes) const {
    return std::min(not_negative(one.max_bytes), max_bytes_ - std::min(max_bytes_, ahead_bytes));
  }
  [[nodiscard]] bool is_throttled(shard& there, const replica::partition& partition) const;
  bool take_back();
  [[nodiscard]] bool must_answer_now() const;
  /// A client that gave this request up goes on with its session over another connection.
  [[nodiscard]] bool superseded() const { return context_.session->epoch() != session_epoch_; }
  /// The session has them. Consumers of many partitions sleep most of the time, and must not take the memory that
  /// producers need.
  void forget_partitions() {
    message_.topics = decltype(message_.topics)();
    message_.forgotten_topics_data = decltype(message_.forgotten_topics_data)();
    release_request(shard_, what_);
  }
  rt::task<void> sleep();
  rt::task<bool> listen_on(unsigned core, std::shared_ptr<long_poll> poll);
  [[nodiscard]] bool has_hooks() const {
    return std::ranges::any_of(hooks_, [](const auto& of_core) { return !of_core.empty(); });
  }
  rt::task<void> drop_hooks();
  result<response> encode();

  shard& shard_;
  request& what_;
  fetch_request& message_;
  replica::isolation level_;
  const replica::follower_fetch from_follower_;
  /// The follower has asked whether it may, and this leader agrees.
  const bool may_fetch_ahead_;
  const std::string rack_;
  bool is_first_read_ = true;
  rt::time_point deadline_;
  /// What the client's quota leaves.
  std::uint64_t allowance_bytes_;
  /// Of the whole answer. No more can be waited for than may be given.
  std::uint64_t max_bytes_;
  std::uint64_t min_bytes_;
  fetch_sessions::context context_;
  std::int32_t session_epoch_ = 0;
  pooled_vector<fetched_partition> items_;
  pooled_vector<bool> cores_;
  /// By core, and made and destroyed on that core. The read after a sleep removes them, which saves a trip there.
  pooled_vector<std::list<rt::callback, pool_allocator<rt::callback>>> hooks_;
  bool may_hold_memory_ = true;
  rt::time_point reading_begun_{};
  /// Read for throttled partitions, and not charged before the response is made.
  std::int64_t throttled_bytes_ = 0;
};

/// More than twice of what there is can only be nonsense, and would keep this core busy for seconds. So is a name that
/// is too long for a topic, and a session would keep it with each partition.
bool fetch_call::names_too_much() const {
  constexpr std::size_t always = 10'000;
  constexpr std::size_t name_bytes_max = 249;
  const auto is_too_long = [](const auto& topic) { return topic.topic.size() > name_bytes_max; };
  if (std::ranges::any_of(message_.topics, is_too_long) ||
      std::ranges::any_of(message_.forgotten_topics_data, is_too_long)) {
    return true;
  }
  std::size_t named = message_.forgotten_topics_data.size();
  for (const auto& topic : message_.topics) named += 1 + topic.partitions.size();
  for (const auto& topic : message_.forgotten_topics_data) named += topic.partitions.size();
  if (named <= 2 * always) return false;
  std::size_t there = 0;
  shard_.image().topics.for_each([&](const topic_id&, const auto& topic) { there += topic->partitions.size(); });
  return named / 2 > std::max(always, 2 * there);
}

void fetch_call::resolve() {
  items_.clear();
  throttled_bytes_ = 0;
  cores_.assign(shard_.world().core_count(), false);
  static_cast<void>(context_.session->take_news());
  auto& targets = context_.session->targets();
  items_.reserve(targets.size());
  // A session keeps no permission: parked partitions become active when the ACLs or the principal change.
  const bool is_follower_denied = is_from_follower() && !authorize(shard_, what_, privileges::cluster_action);
  std::optional<std::string_view> checked_topic;
  bool may_read_topic = false;
  const auto may_read = [&](std::string_view name) {
    if (std::exchange(checked_topic, name) != name)
      may_read_topic = authorize(shard_, what_, privileges::read_topic, name);
    return may_read_topic;
  };
  for (auto target = targets.begin(); target != targets.end(); ++target) {
    fetched_partition& one = items_.emplace_back();
    one.target = target;
    one.fetch_offset = target->fetch_offset;
    one.max_bytes = target->max_bytes;
    one.current_leader_epoch = target->current_leader_epoch;
    one.last_fetched_epoch = target->last_fetched_epoch;
    one.follower_log_start = target->log_start_offset;
    one.copy_id = target->copy_id;
    one.synced_end = target->synced_end;
    const bool by_id = context_.session->by_topic_id();
    const topic_view* topic =
        by_id ? shard_.find_topic(target->id) : shard_.find_topic(std::string_view(target->topic));
    const bool has_name = topic != nullptr || !by_id;
    if (is_from_follower() ? is_follower_denied : has_name && !may_read(by_id ? topic->name : target->topic)) {
      one.error = errc::topic_authorization_failed;
      continue;
    }
    if (topic == nullptr || !topic->has_partition(target->partition)) {
      one.error = by_id && topic == nullptr ? errc::unknown_topic_id : errc::unknown_topic_or_partition;
      continue;
    }
    one.id = {topic->id, target->partition};
    one.core = shard_.core_of(one.id);
    one.is_due = true;
    cores_[one.core] = true;
    if (is_first_read_ && context_.kept && target->is_quiet) {
      one.watch = context_.session->watch(target, one.id, shard_.world(), one.core);
    }
  }
}

rt::task<void> fetch_call::read_all() {
  // Consumers that take their answers slowly hold what was written meanwhile too. Then others are sent files.
  may_hold_memory_ = shard_.answers().left_bytes() > 0;
  reading_begun_ = shard_.world().now();
  // Cores are asked one after another, but it is the order of the partitions that says who is served first (KIP-74): or
  // else those of one core could keep the others out for good. So a partition takes what is left by those before it
  // that were read already. Where the others turn out to leave less, it is read once more.
  for (int round = 0; round < 2; ++round) {
    for (unsigned core = 0; core < cores_.size(); ++core) {
      if (cores_[core]) co_await read_on(core);
    }
    if (!take_back()) break;
  }
}

rt::task<void> fetch_call::read_on(unsigned core) {
  const auto read_there = [this, core]() -> rt::task<void> {
    shard& there = shard_.on_core(core);
    if (core < hooks_.size()) hooks_[core].clear();
    std::uint64_t ahead_bytes = 0;
    for (fetched_partition& one : items_) {
      if (one.is_due && one.core == core) {
        one.is_due = false;
        co_await read(there, one, ahead_bytes);
      }
      ahead_bytes += one.records.size_bytes;
    }
  };
  co_await shard_.world().call_on(core, [&] { return timed_for(shard_.on_core(core).world(), what_, read_there()); });
}

/// Drops what is more than those before it leave room for. Whether there was any.
bool fetch_call::take_back() {
  std::uint64_t ahead_bytes = 0;
  bool any = false;
  for (fetched_partition& one : items_) {
    if (ahead_bytes > 0 && one.records.size_bytes > room(one, ahead_bytes)) {
      if (one.is_throttled) throttled_bytes_ -= static_cast<std::int64_t>(one.records.size_bytes);
      one.records = {};
      if (one.aborted) one.aborted->clear();
      one.is_due = true;
      one.has_more = true;
      any = true;
    }
    ahead_bytes += one.records.size_bytes;
  }
  return any;
}

bool fetch_call::is_throttled(shard& there, const replica::partition& partition) const {
  if (!is_from_follower() || !there.owner().throttle().leader.is_limited()) return false;
  if (partition.followers().is_waited_for(from_follower_.follower, partition.log().log_end(), there.world().now())) {
    return false;
  }
  const topic_view* topic = there.find_topic(partition.id().topic);
  return topic != nullptr && topic->throttled_as_leader.contains(partition.id().partition);
}

rt::task<void> fetch_call::read(shard& there, fetched_partition& one, std::uint64_t ahead_bytes) {
  replica::partition* found = there.find_partition(one.id);
  if (found == nullptr) {
    one.error = errc::not_leader_or_follower;
    co_return;
  }
  const replica::partition::use partition(*found);
  if (auto known = check(*partition, one.current_leader_epoch); !known) {
    one.error = known.error().code;
    co_return;
  }
  storage::log& log = partition->log();
  auto diverging = partition->find_divergence(one.last_fetched_epoch, one.fetch_offset);
  if (diverging && !*diverging && is_from_follower()) {
    replica::follower_fetch progress = from_follower_;
    progress.position = one.fetch_offset;
    progress.log_start = one.follower_log_start;
    progress.copy_id = one.copy_id;
    progress.synced_end = one.synced_end;
    if (auto noted = is_first_read_ ? partition->fetched_by(progress) : result<void>(); !noted) {
      one.error = noted.error().code;
      co_return;
    }
    if (partition->remote() != nullptr && partition->should_skip_remote_records(progress)) {
      one.error = errc::offset_moved_to_tiered_storage;
      co_return;
    }
  }
  one.high_watermark = partition->high_watermark();
  one.last_stable = partition->last_stable_offset();
  one.log_start = start_of(*partition);
  one.remote_news = partition->remote_news();
  one.seen_end = end_of(*partition);
  if (!diverging) {
    one.error = diverging.error().code;
    co_return;
  }
  one.diverging = *diverging;
  if (one.diverging) co_return;
  if (!is_from_follower()) one.preferred = there.reader_in_rack(*partition, rack_, one.fetch_offset);
  if (one.preferred) co_return;
  if (one.watch != nullptr && is_idle(*partition, one)) one.is_watched = one.watch->add(*partition);
  std::uint64_t max_bytes = room(one, ahead_bytes);
  // An offset below the log's start must get its error, or the follower couldn't begin.
  one.is_throttled = is_throttled(there, *partition) && one.fetch_offset >= log.log_start();
  if (one.is_throttled) {
    const std::int64_t allowed = there.owner().throttle().leader.allowance(there.world().now()) - throttled_bytes_;
    if (allowed <= 0) co_return;
    max_bytes = std::min(max_bytes, static_cast<std::uint64_t>(allowed));
  }
  storage::read_options wanted{
      .from = one.fetch_offset,
      .max_bytes = static_cast<std::uint32_t>(max_bytes),
      // KIP-74: the first batch of a response comes whole, or a reader of a large one would never get past it.
      .min_one_batch = ahead_bytes == 0 && allowance_bytes_ > 0,
      .upper_bound = one.seen_end,
      .may_hold_memory = may_hold_memory_,
      .is_background = !is_from_follower()};
  if (!is_from_follower() && may_be_unlisted(there, *partition, one.fetch_offset)) {
    // The offset is neither skipped nor out of range: the consumer waits for the search, as for a download.
    if (level_ == replica::isolation::read_committed) one.aborted.emplace();
    co_return;
  }
  const bool has_remote = partition->remote() != nullptr;
  if (has_remote) {
    if (one.fetch_offset < partition->log_start()) {
      one.error = errc::offset_out_of_range;
      co_return;
    }
    if (partition->is_remote(one.fetch_offset)) co_return co_await read_remote(there, *partition, one, wanted);
    // A rollback of the metadata, or retention before tiering was switched on, may have left a gap between the tiers.
    // Without a record behind it, a follower would never reach the log's end.
    if (is_from_follower() && one.fetch_offset < log.log_start() && log.log_start() == log.log_end()) {
      one.error = errc::offset_out_of_range;
      co_return;
    }
    wanted.from = std::max(wanted.from, log.log_start());
  }
  // librdkafka checks no checksums by default.
  wanted.verifies = !is_from_follower();
  auto records = log.try_read(wanted);
  // Even for cached pages, sendfile may wait for a stalled disk: it starts the read-ahead, and XFS locks the file.
  const bool is_in_file =
      records && !records->chunks.empty() && std::holds_alternative<rt::file_range>(records->chunks.front());
  if (is_in_file && !is_from_follower() && there.owner().watchdog().is_stalled(log.directory())) {
    if (level_ == replica::isolation::read_committed) one.aborted.emplace();
    co_return;
  }
  if (!records && records.error().code == errc::would_block) {
    if (wanted.is_background && ahead_bytes > 0 && there.world().now() - reading_begun_ > cold_reading_time_max) {
      if (level_ == replica::isolation::read_committed) one.aborted.emplace();
      one.has_more = true;
      co_return;
    }
    const leader_epoch epoch = partition->epoch();
    if (wanted.is_background) {
      if (const auto turn = co_await await_read_turn(there, *partition, wanted, what_.received); !turn) {
        one.error = turn.error().code;
        co_return;
      }
    }
    records = co_await unless_disk_stalls(there, *partition, log.read(wanted));
    if (!records && records.error().code == errc::would_block) {
      // The other partitions go on. This one waits until its disk responds or its directory fails.
      if (level_ == replica::isolation::read_committed) one.aborted.emplace();
      co_return;
    }
    // Compaction may have removed records meanwhile whose successors lie beyond the watermarks from before the read.
    // A consumer that stops at those would miss their keys.
    if (records && !is_from_follower() && log.options().cleanup_compact && end_of(*partition) > one.seen_end) {
      if (records->size_bytes == 0 || partition->epoch() != epoch) co_return co_await read(there, one, ahead_bytes);
      one.high_watermark = partition->high_watermark();
      one.last_stable = partition->last_stable_offset();
    }
    // The segment has left the disk meanwhile, with its aborted transactions. The next fetch reads the object store.
    if (partition->remote() != nullptr && wanted.from < log.log_start()) {
      one.has_more = true;
      co_return;
    }
  }
  if (!records) {
    one.error = records.error().code;
    // What was asked for may have been deleted during a read from the disk: this tells where the log begins now.
    one.log_start = start_of(*partition);
    if (one.error == errc::corrupt_message) {
      log.report_damage(one.fetch_offset, records.error().message);
      // Another replica takes over soon, so the consumer should retry instead of failing. A follower may have
      // set its own copy aside.
      if (!is_from_follower() && partition->state().in_sync.size() > 1) one.error = errc::not_leader_or_follower;
    }
    // A repair may have emptied the log during the read. OFFSET_OUT_OF_RANGE would make a consumer skip or repeat
    // records.
    if (auto known = check(*partition, one.current_leader_epoch); !known) one.error = known.error().code;
    co_return;
  }
  one.records = *std::move(records);
  if (one.is_throttled) throttled_bytes_ += static_cast<std::int64_t>(one.records.size_bytes);
  if (is_first_read_ && !std::exchange(one.was_read, true) && !one.records.chunks.empty() &&
      std::holds_alternative<rt::file_range>(one.records.chunks.front())) {
    log.verify_if_repeated(one.fetch_offset, one.records.size_bytes);
  }
  if (one.records.size_bytes < min_bytes_ && has_more(log, one, wanted.max_bytes)) one.has_more = true;
  if (level_ == replica::isolation::read_committed) {
    one.aborted.emplace();
    if (one.records.size_bytes > 0) {
      const offset end = end_of_read(log, wanted, one.records.size_bytes);
      auto aborted = co_await unless_disk_stalls(there, *partition, log.aborted_transactions(one.fetch_offset, end));
      if (!aborted) {
        if (aborted.error().code != errc::would_block) one.error = aborted.error().code;
        one.has_more = false;
        one.records = {};
        co_return;
      }
      one.aborted = *std::move(aborted);
    }
  }
  if (needs_markers(there, *partition, one)) one.has_more |= co_await replace_placeholders(log, one.records, wanted);
}

rt::task<void> fetch_call::read_remote(shard& there, replica::partition& partition, fetched_partition& one,
                                       storage::read_options wanted) {
  MOLDAU_ASSERT(!is_from_follower());
  if (!partition.leads()) {
    one.error = errc::not_leader_or_follower;
    co_return;
  }
  if (level_ == replica::isolation::read_committed) one.aborted.emplace();
  if (!may_hold_memory_) co_return;
  const rt::time_point now = there.world().now();
  auto records = co_await there.remote().read(partition, wanted, now);
  if (records && one.aborted && records->size_bytes > 0) {
    offset end = wanted.from;
    wire::batch_iterator batches(std::get<shared_bytes>(records->chunks.back()));
    for (auto batch = batches.next(); batch && *batch; batch = batches.next()) end = (*batch)->next_offset();
    auto aborted = co_await there.remote().aborted_transactions(partition, wanted.from, end, now);
    if (aborted) {
      one.aborted = *std::move(aborted);
    } else {
      records = std::unexpected(std::move(aborted).error());
    }
  }
  if (!records) {
    if (records.error().code != errc::would_block) one.error = records.error().code;
    co_return;
  }
  one.records = *std::move(records);
  if (one.records.size_bytes > 0) one.has_more = true;
  if (needs_markers(there, partition, one))
    static_cast<void>(co_await replace_placeholders(partition.log(), one.records, wanted));
}

bool fetch_call::must_answer_now() const {
  if (context_.session->size() == 0 || shard_.stopping() || what_.peer->gone) return true;
  if (shard_.world().now() >= deadline_) return true;
  std::uint64_t bytes = 0;
  for (const fetched_partition& one : items_) {
    // What is there already is no reason to wait.
    if (one.error != errc::none || one.diverging || one.preferred || one.has_more) return true;
    bytes += one.records.size_bytes;
  }
  return bytes >= min_bytes_;
}

rt::task<void> fetch_call::sleep() {
  auto poll = std::allocate_shared<long_poll>(pool_allocator<long_poll>());
  hooks_.resize(cores_.size());
  bool news = false;
  for (unsigned core = 0; core < cores_.size(); ++core) {
    if (cores_[core] && !news) news = co_await listen_on(core, poll);
  }
  if (!news && !superseded() && !context_.session->take_news()) {
    rt::callback parked([&world = shard_.world(), poll] { world.post([poll] { poll->wake(); }); });
    context_.session->add_listener(parked);
    co_await long_poll::sleep(poll, shard_, what_, deadline_);
  }
  poll->woken = true;
}

rt::task<void> fetch_call::drop_hooks() {
  for (unsigned core = 0; core < hooks_.size(); ++core) {
    if (hooks_[core].empty()) continue;
    co_await shard_.world().call_on(core, [this, core]() -> rt::task<void> {
      hooks_[core].clear();
      co_return;
    });
  }
}

rt::task<bool> fetch_call::listen_on(unsigned core, std::shared_ptr<long_poll> poll) {
  co_return co_await shard_.world().call_on(core, [&]() -> rt::task<bool> {
    shard& there = shard_.on_core(core);
    rt::world& home = shard_.world();
    for (const fetched_partition& one : items_) {
      if (one.core != core) continue;
      replica::partition* partition = there.find_partition(one.id);
      // What has come since it was read would wake nobody.
      if (partition == nullptr || end_of(*partition) != one.seen_end) co_return true;
      if (partition->remote_news() != one.remote_news) co_return true;
      rt::callback& hook = hooks_[core].emplace_back([&home, poll] { home.post([poll] { poll->wake(); }); });
      if (is_from_follower()) {
        partition->add_follower(hook);
      } else {
        partition->add_reader(hook);
      }
    }
    co_return false;
  });
}

result<response> fetch_call::encode() {
  const request_stopwatch watch(shard_.world(), what_);
  fetch_response out;
  out.session_id = context_.response_session_id();
  if (may_fetch_ahead_) out.unknown_tags.push_back({.tag = fetch_ahead_tag, .data = {}});
  if (!is_from_follower()) {
    std::uint64_t bytes = 0;
    for (const fetched_partition& one : items_) bytes += one.records.size_bytes;
    out.throttle_time_ms = charge_quota(shard_, what_, quota_kind::fetch, bytes);
  }
  pooled_vector<std::vector<rt::chunk>> externals;
  externals.reserve(items_.size());
  fetch_response::fetchable_topic_response* topic = nullptr;
  for (fetched_partition& one : items_) {
    fetch_target& target = *one.target;
    const fetch_outcome outcome{.error = one.error,
                                .high_watermark = one.high_watermark,
                                .log_start_offset = one.log_start,
                                .records_bytes = one.records.size_bytes,
                                .diverging = one.diverging.has_value() || one.preferred.has_value()};
    shard_.metrics().fetch_answered(one.id.topic, one.error != errc::none);
    const bool news = context_.session->must_answer(target, outcome);
    context_.session->note_answered(one.target, news);
    if (context_.incremental && !news) continue;
    if (topic == nullptr || topic->topic != target.topic || topic->topic_id != target.id) {
      topic = &out.responses.emplace_back();
      topic->topic = what_.arena.store(std::string_view(target.topic));
      topic->topic_id = target.id;
      topic->partitions.reserve(std::min(items_.size(), usual_partitions));
    }
    auto& partition = topic->partitions.emplace_back();
    partition.partition_index = target.partition;
    partition.error_code = one.error;
    partition.high_watermark = one.high_watermark;
    partition.last_stable_offset = one.last_stable;
    partition.log_start_offset = one.log_start;
    // Null to those who read what isn't committed, as Kafka has it.
    partition.aborted_transactions.reset();
    if (one.aborted) {
      auto& list = partition.aborted_transactions.emplace();
      for (const auto& aborted : *one.aborted) {
        list.push_back({.producer_id = aborted.producer_id, .first_offset = aborted.first_offset});
      }
    }
    if (one.diverging) {
      partition.diverging_epoch = {.epoch = one.diverging->epoch, .end_offset = one.diverging->end_offset};
    }
    if (one.preferred) partition.preferred_read_replica = *one.preferred;
    partition.records = bytes_view{};
    if (one.records.size_bytes > 0) {
      if (!is_from_follower()) shard_.metrics().fetched(one.id.topic, one.records.size_bytes);
      if (one.is_throttled) shard_.owner().throttle().leader.charge(one.records.size_bytes);
      partition.records = wire::records_field::external(one.records.size_bytes, externals.size());
      externals.push_back(std::move(one.records.chunks));
      context_.session->rotate(one.target);
    }
  }
  return encode_response(what_, out, externals);
}

}  // namespace

rt::task<answer> fetch(shard& at, request& what) {
  auto message = decode_request<fetch_request>(at, what);
  if (!message) co_return answer::close_connection();
  // What controllers have to give is the metadata log.
  if (what.peer->controller) {
    if (authorize(at, what, privileges::cluster_action)) co_return co_await fetch_metadata(at, what, *message);
    fetch_response denied;
    deny(denied, what, privileges::cluster_action);
    co_return answer_with(at, what, encode_response(what, denied));
  }
  if (const auto report = find_tagged_field(message->unknown_tags, sync_report_tag)) {
    co_return co_await handle_sync_report(at, what, follower_of(*message, what.api_version).follower, *report);
  }
  fetch_call call(at, what, *message);
  co_return answer_with(at, what, co_await call.run());
}

}  // namespace moldau::broker
