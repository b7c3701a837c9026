#include "server/broker/wiring/coordinator_host.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "core/wire/record_control.hpp"
#include "core/wire/record_reader.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/topic_view.hpp"
#include "server/broker/wiring/disk_monitor.hpp"
#include "server/broker/wiring/read_log.hpp"
#include "server/storage/log.hpp"

namespace moldau::broker {
namespace {

/// So much is replayed before the core's other work gets its turn: clients are served while coordinators load.
constexpr std::size_t replayed_in_a_row_bytes = std::size_t{64} * 1024;

std::unexpected<error> not_here() {
  return fail(errc::not_coordinator, "The coordinator's partition isn't led by this broker.");
}

}  // namespace

coordinator_host::coordinator_host(shard& at, options options)
    : shard_(at), world_(at.world()), options_(options), on_stop_([this] { resign_all(); }) {
  shard_.on_stop(on_stop_);
}

coordinator_host::~coordinator_host() = default;

coord::instant coordinator_host::now() const {
  return {
      .monotonic_ms = std::chrono::duration_cast<std::chrono::milliseconds>(world_.now().time_since_epoch()).count(),
      .wall_ms = world_.wall_ms()};
}

result<std::shared_ptr<coordinator_host::slot>> coordinator_host::find(partition_id partition) const {
  const auto found = slots_.find(partition);
  if (found == slots_.end() || found->second->closing) return not_here();
  if (!found->second->active) return fail(errc::coordinator_load_in_progress, "The coordinator is being loaded.");
  return found->second;
}

bool coordinator_host::is_loading() const {
  return std::ranges::any_of(slots_, [](const auto& one) { return !one.second->closing && !one.second->active; });
}

void coordinator_host::open(replica::partition& partition) {
  if (partition.topic() != options_.topic || stopping_) return;
  auto one = std::make_shared<slot>();
  one->partition = &partition;
  slots_.insert_or_assign(partition.id().partition, one);
  start(*one);
}

void coordinator_host::start(slot& one) {
  // Partitions open before the shard has its first view of the cluster, and its configuration with it.
  if (one.loading || one.closing || shard_.view().config == nullptr) return;
  one.loading = true;
  one.coordinator =
      make_coordinator(one.partition->id().partition,
                       [this, &one](std::span<const coord::record> records, coord::transaction_writer transaction) {
                         return append(one, records, transaction);
                       });
  limit_batches(one);
  running_.spawn(load(one.shared_from_this()));
}

std::size_t coordinator_host::batch_bytes_max() const {
  const topic_view* topic = shard_.find_topic(options_.topic);
  return static_cast<std::size_t>(topic == nullptr ? config::topic_config().max_message_bytes
                                                   : topic->config.max_message_bytes);
}

void coordinator_host::limit_batches(slot& one) const {
  // What is compressed may have been much larger; a request brings no more than this.
  const bool compressed = codec() != wire::codec::none;
  one.coordinator->writes().limit(
      batch_bytes_max(),
      compressed ? static_cast<std::size_t>(shard_.config().int32("socket.request.max.bytes")) : std::size_t{0});
}

void coordinator_host::refresh() {
  // A load that ends at once may close or open nothing, but it may be resumed from here: walk a copy.
  const auto slots = slots_;
  for (const auto& [id, one] : slots) {
    start(*one);
    if (one->coordinator != nullptr) limit_batches(*one);
  }
}

rt::task<void> coordinator_host::load(std::shared_ptr<slot> one) {
  const replica::partition::use held(*one->partition);
  offset end{0};
  result<void> loaded;
  {
    storage::async_mutex& of_disk = loading_.try_emplace(&one->partition->log().disk_world(), world_).first->second;
    const auto turn = co_await of_disk.lock();
    if (one->closing) co_return;
    end = one->partition->log().log_end();
    loaded = co_await replay(*one);
  }
  // What is answered from here on must not be lost any more. Slow followers of this partition hold up no other.
  if (loaded && !one->closing) loaded = co_await one->partition->await_committed(end);
  if (one->closing) co_return;
  if (!loaded) {
    world_.log()
        .named(options_.log_name)
        .error("the coordinator of {}-{} can't be loaded: {}", options_.topic, one->partition->id().partition.value(),
               loaded.error().message);
    one->closing = true;
    co_return;
  }
  one->active = true;
  one->coordinator->loaded(now());
  drive(*one);
}

rt::task<result<void>> coordinator_host::replay(slot& one) {
  storage::log& log = one.partition->log();
  const auto step = static_cast<std::uint32_t>(shard_.config().int32(options_.load_buffer_property));
  const offset end = log.log_end();
  for (offset at = log.log_start(); at < end && !one.closing;) {
    auto bytes = co_await read_log(log, {.from = at, .max_bytes = step, .upper_bound = end});
    if (!bytes && bytes.error().code == errc::kafka_storage_error) {
      // There was no descriptor left to read with. If it is the disk, the node stops.
      co_await world_.sleep_for(std::chrono::seconds(1));
      continue;
    }
    if (!bytes) co_return std::unexpected<error>(std::move(bytes).error());
    wire::batch_iterator batches(*bytes);
    const offset before = at;
    for (;;) {
      auto batch = batches.next();
      if (!batch) co_return std::unexpected<error>(std::move(batch).error());
      if (!*batch) break;
      if ((*batch)->last_offset() < at) continue;
      MOLDAU_CO_TRY(co_await replay_batch(one, **batch));
      at = (*batch)->next_offset();
    }
    // Compaction may have left nothing between here and the end.
    if (at == before) break;
  }
  co_return result<void>{};
}

rt::task<result<void>> coordinator_host::replay_batch(slot& one, wire::batch_view batch) {
  if (!batch.is_crc_ok()) co_return fail(errc::corrupt_message, "a batch's checksum is wrong");
  MOLDAU_CO_TRY_ASSIGN(auto records, wire::record_reader::open(batch, shard_.codecs()));
  record_view record;
  for (;;) {
    if (replayed_bytes_ >= replayed_in_a_row_bytes) {
      replayed_bytes_ = 0;
      co_await next_turn();
      if (one.closing) co_return not_here();
    }
    MOLDAU_CO_TRY_ASSIGN(const bool more, records.next(record));
    if (!more) co_return result<void>{};
    replayed_bytes_ += (record.key ? record.key->size() : 0) + (record.value ? record.value->size() : 0);
    if (batch.is_control()) {
      MOLDAU_CO_TRY_ASSIGN(const auto type, wire::decode_control_key(record.key));
      if (type == wire::control_record_type::commit || type == wire::control_record_type::abort) {
        one.coordinator->end_transaction(batch.producer_id(), type == wire::control_record_type::commit);
      }
      continue;
    }
    if (!record.key) continue;
    one.coordinator->replay(
        *record.key, record.value,
        {.offset = record.offset, .transaction = batch.is_transactional() ? batch.producer_id() : no_producer_id});
  }
}

result<offset> coordinator_host::append(slot& one, std::span<const coord::record> records,
                                        coord::transaction_writer transaction) {
  if (one.closing) return not_here();
  one.builder.begin({.compression = wire::compression::of(codec()),
                     .producer_id = transaction.id,
                     .producer_epoch = transaction.epoch,
                     .base_sequence = transaction.is_set() ? 0 : wire::no_sequence,
                     .is_transactional = transaction.is_set()});
  const std::int64_t now_ms = world_.wall_ms();
  for (const coord::record& record : records) {
    const auto value = record.value ? std::optional<bytes_view>(record.value->view()) : std::nullopt;
    MOLDAU_TRY(one.builder.append(now_ms, record.key.view(), value));
  }
  MOLDAU_TRY_ASSIGN(shared_bytes batch, one.builder.finish(shard_.codecs()));
  if (batch.size() > batch_bytes_max()) {
    return fail(errc::record_list_too_large, fmt::format("The records don't fit into a batch of {}.", options_.topic));
  }
  const auto space =
      shard_.owner().disks().admit(one.partition->log().directory(), disk_monitor::writer::coordinator, batch.size());
  // Clients are told that the coordinator isn't available, and retry.
  if (!space) return fail(errc::not_enough_replicas, space.error().message);
  MOLDAU_TRY_ASSIGN(const auto info,
                    one.partition->append(std::move(batch), true, storage::append_origin::coordinator));
  return info.last_offset + 1;
}

result<storage::append_info> coordinator_host::append_marker(replica::partition& partition, shared_bytes batch,
                                                             producer_id producer, bool commit) {
  const auto found = find(partition.id().partition);
  // The marker's sender retries this error. A marker appended during the replay would never reach the coordinator.
  if (!found) return fail(errc::not_leader_or_follower, found.error().message);
  slot& one = **found;
  one.coordinator->writes().flush();
  auto appended = partition.append(std::move(batch), true, storage::append_origin::coordinator);
  if (appended) {
    one.coordinator->writes().appended_marker(appended->last_offset + 1);
    one.coordinator->end_transaction(producer, commit);
  }
  drive(one);
  return appended;
}

void coordinator_host::drive(slot& one) {
  if (one.closing && one.coordinator->writes().uncommitted_end() == std::nullopt) return;
  if (one.coordinator->writes().has_gathered() && !one.flush_posted) {
    // Whatever else comes in this turn of the loop goes into the same batch.
    one.flush_posted = true;
    running_.spawn(flush_soon(one.shared_from_this()));
  }
  if (one.coordinator->writes().uncommitted_end() && !one.committing) {
    one.committing = true;
    running_.spawn(follow_commits(one.shared_from_this()));
  }
  arm(one);
}

rt::task<void> coordinator_host::next_turn() {
  rt::completion<bool> turn;
  world_.post([&turn] { turn.set(true); });
  co_await turn;
}

rt::task<void> coordinator_host::flush_soon(std::shared_ptr<slot> one) {
  co_await next_turn();
  one->flush_posted = false;
  one->coordinator->writes().flush();
  drive(*one);
}

rt::task<void> coordinator_host::follow_commits(std::shared_ptr<slot> one) {
  const replica::partition::use held(*one->partition);
  while (const auto end = one->coordinator->writes().oldest_uncommitted_end()) {
    const auto done = co_await one->partition->await_committed(*end);
    if (!done) {
      // The partition goes, or its disk has failed: nothing is answered from here any more.
      one->closing = true;
      one->timer.reset();
      one->coordinator->unload();
      break;
    }
    const offset reached = std::max(*end, one->partition->high_watermark());
    // The partition wakes its waiters from inside its own work; the coordinator may append in turn.
    co_await next_turn();
    one->coordinator->committed(reached, now());
  }
  one->committing = false;
  if (!one->closing) drive(*one);
}

void coordinator_host::arm(slot& one) {
  const auto next = one.coordinator->next_deadline_ms();
  if (!next || one.closing) return;
  // A timer that fires early finds nothing due and is set anew: heartbeats needn't move it each time.
  if (one.timer != nullptr && one.timer_at_ms <= *next) return;
  one.timer_at_ms = *next;
  one.timer = world_.post_at(rt::time_point(std::chrono::milliseconds(*next)), [this, held = one.weak_from_this()] {
    const auto same = held.lock();
    if (same == nullptr || same->closing) return;
    auto fired = std::move(same->timer);
    same->coordinator->poll(now());
    drive(*same);
  });
}

void coordinator_host::resign_all() {
  stopping_ = true;
  for (const auto& [id, one] : slots_) {
    if (one->closing) continue;
    if (one->active) {
      one->coordinator->writes().flush();
      drive(*one);
      one->coordinator->resign();
    }
    one->closing = true;
    one->timer.reset();
  }
}

void coordinator_host::close(const replica::partition& partition) {
  const auto found = slots_.find(partition.id().partition);
  if (found == slots_.end() || found->second->partition != &partition) return;
  const auto one = found->second;
  slots_.erase(found);
  one->closing = true;
  one->timer.reset();
  if (one->active) one->coordinator->unload();
}

rt::task<void> coordinator_host::stop() {
  resign_all();
  co_await running_.drained();
  for (const auto& [id, one] : slots_) {
    if (one->coordinator != nullptr) one->coordinator->unload();
  }
  slots_.clear();
}

}  // namespace moldau::broker
