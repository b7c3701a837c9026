#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <iterator>
#include <vector>

#include "core/rt/spawn.hpp"
#include "core/wire/protocol/produce_request.hpp"
#include "core/wire/protocol/produce_response.hpp"
#include "core/wire/record_validation.hpp"
#include "core/wire/restored_batches.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/access/request_quota.hpp"
#include "server/broker/access/throttle.hpp"
#include "server/broker/flush_rule.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/memory_limits.hpp"
#include "server/broker/metrics.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/pool_allocator.hpp"
#include "server/broker/replication/role_waits.hpp"
#include "server/broker/schema_validator.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/topic_view.hpp"
#include "server/broker/transactions/transaction_service.hpp"
#include "server/broker/wiring/disk_monitor.hpp"
#include "server/broker/wiring/disk_watchdog.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::produce_request;
using wire::protocol::produce_response;

constexpr std::int16_t acks_all = -1;
/// Versions from here on name topics by id.
constexpr std::int16_t produce_topic_ids_since = 13;
constexpr std::int16_t first_version_with_zstd = 7;
constexpr std::int16_t produce_abortable_since = 11;
constexpr std::int16_t produce_new_protocol_since = 12;

/// Of all batches together so many bad records are named: to name one takes fifty times what the record takes.
constexpr std::size_t bad_records_max = 10'000;

/// The longest that an overloaded partition delays the acknowledgement of `acks=1` for its followers.
constexpr rt::duration overload_commit_wait_max = std::chrono::seconds(10);

/// A batch that is a smaller part of its request than this doesn't keep it in memory.
constexpr std::size_t whole_request_share = 2;

/// One partition's batch on its way through.
struct entry {
  produce_response::partition_produce_response* answer = nullptr;
  topic_id_partition id;
  unsigned core = 0;
  /// `max.message.bytes`
  std::size_t bytes_max = 0;
  shared_bytes batch;
  std::uint64_t records = 0;
  std::uint64_t bytes = 0;
  bool is_transactional = false;
  /// Set if `batch` holds the batches of a backup, which keep their offsets.
  offset restored_after = no_offset;
  /// The batches are a mirror's.
  bool is_mirrored = false;
  /// As the request's core knows the topic.
  bool is_topic_mirrored = false;
  error failure{errc::none, {}};
  /// Set by the append. Only the partition's core may read it.
  offset appended_end = no_offset;

  void fail(error why) {
    failure = std::move(why);
    answer->base_offset = no_offset;
  }
};

/// A batch whose records can be checked only once they are decompressed.
struct packed_entry {
  entry* of = nullptr;
  std::string topic;
  wire::produce_rules rules;
  bytes_view records;
  wire::compression stored;
};

/// Runs on the partition's core, with the append, so that a promotion can't come between the two.
result<void> check_mirror_fence(shard& there, const replica::partition& partition, const entry& e,
                                std::string_view client_id) {
  const topic_view* topic = there.find_topic(e.id.topic);
  // The cores learn of a new topic one after the other.
  if (topic == nullptr && !e.is_mirrored && !e.is_topic_mirrored) return {};
  if (topic == nullptr || !partition.leads()) return fail(errc::not_leader_or_follower);
  // The owner's token is no secret, so it counts only with the rights that a mirrored append needs.
  MOLDAU_TRY(topic->check_writer(e.is_mirrored ? client_id : std::string_view()));
  if (!e.is_mirrored) return {};
  // A new leader takes its role before its core sees the metadata, which may hold a promotion too.
  const metadata::partition* known = there.image().find_partition(topic->name, e.id.partition);
  if (known == nullptr || known->leader_epoch != partition.epoch()) return fail(errc::not_leader_or_follower);
  if (partition.log().log_end() == e.restored_after) return {};
  return fail(errc::offset_out_of_range, fmt::format("The log ends at offset {}, not at {}.",
                                                     partition.log().log_end().value(), e.restored_after.value()));
}

error stalled_disk_error() {
  return {errc::kafka_storage_error, "The partition's disk doesn't respond."};
}

/// Runs on the entries' core. Overloaded disks don't give followers the share that they need, so the producers wait
/// before they have pushed them out of the in-sync replicas. The wait also ends if the follower leaves, or stops
/// fetching, as it would if the waiting requests had taken its memory.
rt::task<void> await_followers(shard& there, const pooled_vector<entry*>& entries) {
  constexpr auto check_interval = std::chrono::milliseconds(50);
  const auto has_lagging_follower = [&](const entry* e) {
    const replica::partition* partition = there.find_partition(e->id);
    return partition != nullptr && partition->leads() &&
           partition->followers().has_follower_falling_behind(partition->log().log_end(), there.world().now());
  };
  const auto must_pause = [&](const entry* e) {
    return has_lagging_follower(e) && there.find_partition(e->id)->log().limit().is_overload_lasting();
  };
  if (std::ranges::none_of(entries, must_pause)) co_return;
  // The pause itself ends the overload.
  while (std::ranges::any_of(entries, has_lagging_follower)) co_await there.world().sleep_for(check_interval);
}

/// A refusal waits this long for the lead to move, so that the client's first retry finds the successor. The
/// connection's other partitions wait with it.
constexpr rt::duration handover_wait_max = std::chrono::milliseconds(500);

/// Runs on the partition's core.
rt::task<void> await_handover(shard& there, topic_id_partition id, rt::time_point deadline) {
  constexpr auto check_interval = std::chrono::milliseconds(5);
  const auto is_leaving = [&] {
    const replica::partition* partition = there.find_partition(id);
    return partition != nullptr && partition->is_leaving();
  };
  while (is_leaving() && !there.stopping() && there.world().now() < deadline) {
    co_await there.world().sleep_for(check_interval);
  }
}

/// A partition's first early records are safe from a stop of the whole cluster once the controller knows of them, or
/// they are committed (metadata/handover.hpp).
bool is_announcing(const replica::partition& partition, offset end) {
  return !partition.state().has_early_records && partition.followers().has_open_proposal() &&
         partition.high_watermark() < end;
}

/// Runs on the partition's core.
rt::task<result<void>> await_announcement(shard& there, const replica::partition& partition, offset end,
                                          leader_epoch epoch, rt::time_point deadline) {
  constexpr auto check_interval = std::chrono::milliseconds(2);
  while (partition.leads() && partition.epoch() == epoch && !there.stopping()) {
    if (!is_announcing(partition, end)) co_return result<void>{};
    if (there.world().now() >= deadline) co_return fail(errc::request_timed_out);
    co_await there.world().sleep_for(check_interval);
  }
  co_return fail(errc::not_leader_or_follower);
}

/// Runs on the entries' core, and waits for one turn at each disk that has too many unsynced bytes. The request keeps
/// its memory meanwhile, so its batches are refused if their disk hangs.
rt::task<void> await_disk_turns(shard& there, const pooled_vector<entry*>& entries) {
  pooled_vector<std::pair<const storage::unsynced_limit*, bool>> turns;
  for (entry* e : entries) {
    replica::partition* partition = there.find_partition(e->id);
    if (partition == nullptr || !partition->leads()) continue;
    const storage::log& log = partition->log();
    auto turn = std::ranges::find(turns, &log.limit(), &decltype(turns)::value_type::first);
    if (turn == turns.end()) {
      if (!log.must_wait_for_disk(e->batch.size())) continue;
      // The log may be gone after the wait.
      storage::unsynced_limit& limit = log.limit();
      const std::string folder = log.directory();
      const auto gives_up = [&] {
        const disk_watchdog& disks = there.owner().watchdog();
        const replica::partition* now = there.find_partition(e->id);
        return disks.is_stalled(folder) || (disks.is_crawling(folder) && (now == nullptr || !now->leads()));
      };
      const bool has_turn = co_await limit.await_turn(gives_up);
      turn = turns.emplace(turns.end(), &limit, has_turn);
    }
    if (!turn->second) e->fail(stalled_disk_error());
  }
}

/// A batch whose topic validates schema ids.
struct validated_entry {
  entry* of = nullptr;
  std::string topic;
  config::schema_validation wanted;
};

class produce_call {
 public:
  produce_call(shard& at, request& what, const produce_request& message) : shard_(at), what_(what), message_(message) {}

  rt::task<produce_response> run() {
    // Before the first suspension: the connection reads the next request after that.
    response_.throttle_time_ms = charge_quota(shard_, what_, quota_kind::produce, what_.frame_bytes);
    prepare();
    let_go_of_request();
    for (packed_entry& one : packed_) co_await unpack(one);
    for (const validated_entry& one : validated_) co_await check_schemas(one);
    for (const auto& [e, how] : rebuilds_) {
      if (e->failure.code == errc::none) co_await rebuild(*e, how);
    }
    if (shard_.owner().has_pending_roles()) {
      std::vector<topic_id_partition> keys;
      for (const entry& e : entries_) keys.push_back(e.id);
      co_await await_leads(shard_, std::move(keys));
    }
    refuses_stalled_disks_ = shard_.produces().has_blocked();
    append_on_every_core();
    note_queued();
    shard_.produces().add(on_memory_short_);
    co_await running_.drained();
    if (is_blocked_) shard_.produces().count_blocked(-1);
    for (entry& e : entries_) {
      e.answer->error_code = e.failure.code;
      if (e.failure.code == errc::none) shard_.metrics().produced(e.id.topic, e.records, e.bytes);
      if (!e.failure.message.empty()) e.answer->error_message = what_.arena.store(e.failure.message);
    }
    if (what_.busy_ns != nullptr) {
      response_.throttle_time_ms = std::max(response_.throttle_time_ms, request_pause_ms(shard_, what_));
    }
    co_return std::move(response_);
  }

 private:
  void prepare();
  void prepare_partition(const topic_view* topic, const produce_request::partition_produce_data& data,
                         produce_response::partition_produce_response& answer);
  void prepare_restore(const topic_view& topic, const produce_request::partition_produce_data& data,
                       produce_response::partition_produce_response& answer);
  void refuse(produce_response::partition_produce_response& answer, errc code, std::string message = {}) {
    answer.error_code = code;
    answer.base_offset = no_offset;
    if (!message.empty()) answer.error_message = what_.arena.store(message);
  }
  void let_go_of_request();
  rt::task<void> unpack(packed_entry& one);
  rt::task<void> check_schemas(const validated_entry& one);
  void refuse_batch(entry& e, wire::produce_error why);
  void judge(entry& e, std::expected<wire::validated_batch, wire::produce_error> valid,
             const wire::compression& stored);
  rt::task<void> rebuild(entry& e, wire::compression how);
  result<void> note_transaction(const wire::batch_view& batch);
  void append_on_every_core();
  /// The connection's next request may start when no batch of this one can be overtaken any more.
  void note_queued() {
    if (--unqueued_ == 0) what_.settle_order();
  }
  /// Runs on the entries' core, and calls `append` for those that their transaction covers.
  rt::task<void> verify(shard& there, const pooled_vector<entry*>& entries, std::function<void(entry*)> append);
  rt::task<void> append_on(unsigned core, pooled_vector<entry*> entries);
  /// Gives the request's memory back, unless one of its batches is about to be written.
  rt::task<void> try_to_release();

  shard& shard_;
  request& what_;
  const produce_request& message_;
  produce_response response_;
  pooled_vector<entry> entries_;
  std::vector<packed_entry> packed_;
  std::vector<validated_entry> validated_;
  std::vector<std::pair<entry*, wire::compression>> rebuilds_;
  std::size_t bad_records_ = 0;
  std::size_t grown_bytes_ = 0;
  coord::transaction_writer producer_;
  /// One for the request itself, and one for each core that still verifies batches or waits for a disk.
  std::size_t unqueued_ = 1;
  rt::gate running_;
  bool refuses_stalled_disks_ = false;
  /// Its memory was released although a stalled disk still holds a batch.
  bool is_blocked_ = false;
  rt::callback on_memory_short_{[this] {
    if (running_.running() > 0) running_.spawn(try_to_release());
  }};
};

/// Ordered by how much each stands in the way of releasing a request's memory.
enum class write_progress : std::uint8_t { done, stalled, under_way };

write_progress progress_of(shard& there, const entry& e) {
  if (e.appended_end == no_offset)
    return e.failure.code == errc::none ? write_progress::under_way : write_progress::done;
  replica::partition* partition = there.find_partition(e.id);
  if (partition == nullptr || partition->log().written_end() >= e.appended_end) return write_progress::done;
  const bool is_stalled = there.owner().watchdog().is_stalled(partition->log().directory());
  return is_stalled ? write_progress::stalled : write_progress::under_way;
}

rt::task<void> produce_call::try_to_release() {
  const bool is_overdue = unqueued_ == 0 && shard_.world().now() - what_.received >= waiting_produces::patience;
  write_progress slowest = is_overdue ? write_progress::done : write_progress::under_way;
  for (unsigned core = 0; core < shard_.world().core_count() && slowest != write_progress::under_way; ++core) {
    if (std::ranges::count(entries_, core, &entry::core) == 0) continue;
    co_await shard_.world().call_on(core, [&]() -> rt::task<void> {
      for (const entry& e : entries_) {
        if (e.core == core) slowest = std::max(slowest, progress_of(shard_.on_core(core), e));
      }
      co_return;
    });
  }
  if (slowest == write_progress::under_way) co_return shard_.produces().add(on_memory_short_);
  is_blocked_ = slowest == write_progress::stalled;
  if (is_blocked_) shard_.produces().count_blocked(1);
  for (entry& e : entries_) e.batch = {};
  for (auto& topic : response_.responses) topic.name = what_.arena.store(topic.name);
  release_request(shard_, what_);
}

void produce_call::prepare() {
  const bool by_id = what_.api_version >= produce_topic_ids_since;
  std::size_t partitions = 0;
  for (const auto& topic : message_.topic_data) partitions += topic.partition_data.size();
  entries_.reserve(partitions);
  const bool is_transaction_denied =
      message_.transactional_id && !authorize(shard_, what_, privileges::write_transaction, *message_.transactional_id);
  response_.responses.reserve(message_.topic_data.size());
  for (const auto& topic : message_.topic_data) {
    auto& out = response_.responses.emplace_back();
    out.name = topic.name;
    out.topic_id = topic.topic_id;
    out.partition_responses.reserve(topic.partition_data.size());
    const topic_view* found = by_id ? shard_.find_topic(topic.topic_id) : shard_.find_topic(topic.name);
    // The name of a topic that doesn't exist is checked too, or the error would tell which topics do.
    const bool is_denied =
        !is_transaction_denied && (found != nullptr || !by_id) &&
        !authorize(shard_, what_, privileges::write_topic, by_id ? std::string_view(found->name) : topic.name);
    for (const auto& data : topic.partition_data) {
      auto& answer = out.partition_responses.emplace_back();
      answer.index = data.index;
      if (is_transaction_denied) {
        refuse(answer, errc::transactional_id_authorization_failed);
      } else if (is_denied) {
        refuse(answer, errc::topic_authorization_failed);
      } else if (message_.acks != 0 && message_.acks != 1 && message_.acks != acks_all) {
        refuse(answer, errc::invalid_required_acks);
      } else if (found == nullptr && by_id) {
        refuse(answer, errc::unknown_topic_id);
      } else {
        prepare_partition(found, data, answer);
      }
    }
  }
}

void produce_call::prepare_partition(const topic_view* topic, const produce_request::partition_produce_data& data,
                                     produce_response::partition_produce_response& answer) {
  if (topic == nullptr || !topic->has_partition(data.index)) {
    return refuse(answer, errc::unknown_topic_or_partition);
  }
  if (topic->internal && what_.client_id != shard::admin_client_id) {
    return refuse(answer, errc::invalid_topic_exception,
                  fmt::format("Cannot append to internal topic {}", topic->name));
  }
  if (data.records.is_null()) return prepare_restore(*topic, data, answer);
  if (topic->name == config::mirror_state_topic) {
    return refuse(answer, errc::invalid_topic_exception, "Only 'moldau mirror' writes to this topic.");
  }
  const config::topic_config& rules = topic->config;
  wire::produce_rules wanted{.topic = topic->name,
                             .partition = data.index,
                             .is_zstd_known = what_.api_version >= first_version_with_zstd,
                             .is_compacted = rules.cleanup_compact,
                             .timestamp_type = rules.message_timestamp_type,
                             .now_ms = shard_.world().wall_ms(),
                             .timestamp_before_max_ms = rules.message_timestamp_before_max_ms,
                             .timestamp_after_max_ms = rules.message_timestamp_after_max_ms,
                             .batch_bytes_max = static_cast<std::size_t>(rules.max_message_bytes),
                             .stored_codec = topic->stored_codec()};
  entry& e = entries_.emplace_back();
  e.answer = &answer;
  e.id = {topic->id, data.index};
  e.core = shard_.core_of(e.id);
  e.batch = what_.frame.slice(data.records.bytes());
  e.bytes_max = wanted.batch_bytes_max;
  e.is_topic_mirrored = topic->mirror.has_value();
  if (topic->validation.is_on()) validated_.push_back({&e, topic->name, topic->validation});
  if (wire::must_decompress(data.records.bytes(), wanted)) {
    // What is larger than any request couldn't have come unpacked.
    const auto most = static_cast<std::size_t>(shard_.config().int32("socket.request.max.bytes"));
    wanted.limits = {.batch_bytes_max = most, .record_bytes_max = most};
    packed_.push_back({&e, std::string(topic->name), wanted, data.records.bytes(), topic->stored_compression()});
    return;
  }
  judge(e, wire::validate_produce(data.records.bytes(), wanted, shard_.codecs()), topic->stored_compression());
}

void produce_call::prepare_restore(const topic_view& topic, const produce_request::partition_produce_data& data,
                                   produce_response::partition_produce_response& answer) {
  const bool is_mirrored = !config::mirror_owner_of(what_.client_id).empty();
  const auto field =
      std::ranges::find(data.unknown_tags, is_mirrored ? wire::mirrored_batches_tag : wire::restored_batches_tag,
                        &wire::unknown_tag::tag);
  if (field == data.unknown_tags.end() || field->data.size() < wire::restored_batches_at + (is_mirrored ? 0 : 1)) {
    return refuse(answer, errc::invalid_record, "The request holds no records.");
  }
  if (!authorize(shard_, what_, privileges::alter_cluster)) return refuse(answer, errc::cluster_authorization_failed);
  const offset expected_end(bytes::load_be<std::int64_t>(field->data.data()));
  if (topic.internal || message_.acks != acks_all || expected_end < offset(0))
    return refuse(answer, errc::invalid_request);
  const topic_id_partition id{topic.id, data.index};
  const bytes_view batches = field->data.subspan(wire::restored_batches_at);
  entries_.push_back({.answer = &answer,
                      .id = id,
                      .core = shard_.core_of(id),
                      .batch = what_.frame.slice(batches),
                      .bytes = batches.size(),
                      .restored_after = expected_end,
                      .is_mirrored = is_mirrored,
                      .is_topic_mirrored = topic.mirror.has_value()});
}

/// A batch stays in memory as long as readers near the end may ask for it, and the whole request with it. One that is a
/// small part of it is copied out, and so are all if most of the request is good for nothing.
void produce_call::let_go_of_request() {
  std::size_t used = 0;
  for (const entry& e : entries_) used += e.failure.code == errc::none ? e.batch.size() : 0;
  const bool is_waste = used < what_.frame.size() / 2;
  for (entry& e : entries_) {
    if (e.failure.code == errc::none && (is_waste || e.batch.size() < what_.frame.size() / whole_request_share)) {
      e.batch = shared_bytes::copy_of(e.batch);
      shard_.budget().charge(e.batch.size(), what_.memory);
    }
  }
}

rt::task<void> produce_call::unpack(packed_entry& one) {
  one.rules.topic = one.topic;
  // One at a time: a small batch may hold as much as the largest request.
  const auto turn = co_await shard_.unpacking().lock();
  auto valid = co_await shard_.world().offload([&] {
    const request_stopwatch watch(shard_.world(), what_);
    wire::codec_context context;
    return wire::validate_produce(one.records, one.rules, context);
  });
  judge(*one.of, std::move(valid), one.stored);
}

rt::task<void> produce_call::check_schemas(const validated_entry& one) {
  entry& e = *one.of;
  if (e.failure.code != errc::none) co_return;
  auto checked = co_await shard_.schemas().check_batch(shard_, what_, one.topic, one.wanted, wire::batch_view(e.batch));
  if (!checked) refuse_batch(e, std::move(checked).error());
}

void produce_call::refuse_batch(entry& e, wire::produce_error why) {
  for (const auto& of_record : why.record_errors) {
    if (bad_records_ == bad_records_max) break;
    ++bad_records_;
    e.answer->record_errors.push_back(
        {.batch_index = of_record.batch_index, .batch_index_error_message = what_.arena.store(of_record.message)});
  }
  e.fail({why.code, std::move(why.message)});
}

void produce_call::judge(entry& e, std::expected<wire::validated_batch, wire::produce_error> valid,
                         const wire::compression& stored) {
  if (!valid) return refuse_batch(e, std::move(valid).error());
  if (valid->batch.is_transactional()) {
    if (auto joined = note_transaction(valid->batch); !joined) return e.fail(std::move(joined).error());
    e.is_transactional = true;
  }
  // As Kafka: retention and who looks for a time go by the records, not by what was written above them.
  if (valid->timestamp_type == timestamp_type::create_time) {
    wire::set_max_timestamp(e.batch.writable(), timestamp_type::create_time, valid->max_timestamp_ms);
  }
  e.records = static_cast<std::uint64_t>(std::max(valid->batch.header().record_count, 0));
  e.bytes = e.batch.size();
  if (valid->needs_rebuild) rebuilds_.emplace_back(&e, stored);
}

rt::task<void> produce_call::rebuild(entry& e, wire::compression how) {
  shared_bytes rebuilt;
  auto done = co_await decompress_within_budget(shard_, [&](std::size_t bytes_max) -> result<void> {
    const request_stopwatch watch(shard_.world(), what_);
    wire::codec_context context;
    const wire::record_limits limits{.batch_bytes_max = bytes_max, .record_bytes_max = bytes_max};
    MOLDAU_TRY_ASSIGN(rebuilt, wire::rebuild(wire::batch_view(e.batch), how, context, limits));
    return {};
  });
  if (!done) co_return e.fail(std::move(done).error());
  if (rebuilt.size() > e.bytes_max) {
    co_return e.fail(
        {errc::message_too_large, fmt::format("The batch takes {} bytes with the topic's compression.type, which "
                                              "exceeds the maximum configured value of {}.",
                                              rebuilt.size(), e.bytes_max)});
  }
  // A request may have thousands of tiny batches that each grow to the topic's limit.
  const std::size_t growth_bytes = rebuilt.size() - std::min(rebuilt.size(), e.batch.size());
  if (growth_bytes > shard_.expanded_bytes_max() - grown_bytes_) {
    co_return e.fail(
        {errc::message_too_large,
         "With their topics' compression.type, the request's batches take more than moldau.memory.bytes allows."});
  }
  grown_bytes_ += growth_bytes;
  shard_.budget().charge(growth_bytes, what_.memory);
  e.batch = std::move(rebuilt);
}

result<void> produce_call::note_transaction(const wire::batch_view& batch) {
  if (!message_.transactional_id) {
    return fail(errc::transactional_id_authorization_failed, "A transactional batch needs a transactional id.");
  }
  if (!producer_.is_set()) producer_ = {batch.producer_id(), batch.producer_epoch()};
  if (producer_ == coord::transaction_writer{batch.producer_id(), batch.producer_epoch()}) return {};
  return fail(errc::invalid_producer_id_mapping,
              "The transactional batches of a request must share producer id and epoch.");
}

rt::task<void> produce_call::verify(shard& there, const pooled_vector<entry*>& entries,
                                    std::function<void(entry*)> append) {
  const bool is_new = what_.api_version >= produce_new_protocol_since;
  const transactional_origin origin{.transactional_id = message_.transactional_id.value_or(""),
                                    .producer = producer_,
                                    .protocol = is_new ? coord::epoch_bump_protocol : std::int16_t{0}};
  std::vector<transactional_write> writes;
  writes.reserve(entries.size());
  for (const entry* e : entries) writes.push_back({.partition = e->id, .batch = wire::batch_view(e->batch)});
  co_await there.transactions().verifier().admit(origin, writes, [&](std::size_t i) { append(entries[i]); });
  for (std::size_t i = 0; i < entries.size(); ++i) {
    error& why = writes[i].refusal;
    if (why.code == errc::none) continue;
    // Every client retries this one.
    if (why.code == errc::coordinator_not_available || (why.code == errc::concurrent_transactions && !is_new))
      why.code = errc::not_enough_replicas;
    if (why.code == errc::transaction_abortable && what_.api_version < produce_abortable_since)
      why.code = errc::invalid_txn_state;
    entries[i]->fail(std::move(why));
  }
}

void produce_call::append_on_every_core() {
  pooled_vector<pooled_vector<entry*>> of_core(shard_.world().core_count());
  for (entry& e : entries_) {
    if (e.failure.code == errc::none) of_core[e.core].push_back(&e);
  }
  for (unsigned core = 0; core < of_core.size(); ++core) {
    if (of_core[core].empty()) continue;
    running_.spawn(append_on(core, std::move(of_core[core])));
  }
}

rt::task<void> produce_call::append_on(unsigned core, pooled_vector<entry*> entries) {
  pooled_vector<entry*> transactional;
  std::ranges::copy_if(entries, std::back_inserter(transactional), &entry::is_transactional);
  // Only an overloaded core is asked for turns, because the connection's next request then waits for its reply.
  const bool needs_turns = shard_.on_core(core).produces().overloaded_disks().load(std::memory_order_relaxed) > 0;
  const bool may_be_overtaken = needs_turns || !transactional.empty();
  if (may_be_overtaken) ++unqueued_;
  const auto append_there = [&]() -> rt::task<void> {
    shard& there = shard_.on_core(core);
    struct appended {
      entry* of;
      replica::partition::use partition;
      offset end;
      leader_epoch epoch;
      disk_monitor::pending_write space;
      bool adds_to_overload = false;
    };
    pooled_vector<appended> waiting;
    waiting.reserve(entries.size());
    pooled_vector<topic_id_partition> leaving;
    const auto append = [&](entry* e) {
      replica::partition* partition = there.find_partition(e->id);
      if (partition == nullptr) return e->fail({errc::not_leader_or_follower, {}});
      if (auto allowed = check_mirror_fence(there, *partition, *e, what_.client_id); !allowed)
        return e->fail(std::move(allowed).error());
      if (message_.acks == 1 && partition->is_leaving()) {
        leaving.push_back(e->id);
        return e->fail({errc::not_leader_or_follower, "The partition's lead is moving to another broker."});
      }
      if (refuses_stalled_disks_ && partition->leads() &&
          there.owner().watchdog().is_stalled(partition->log().directory()))
        return e->fail(stalled_disk_error());
      auto space =
          there.owner().disks().admit(partition->log().directory(), disk_monitor::writer::producer, e->batch.size());
      if (!space) return e->fail(partition->leads() ? space.error() : error{errc::not_leader_or_follower, {}});
      result<storage::append_info> info;
      if (e->restored_after == no_offset) {
        info = partition->append(std::move(e->batch), message_.acks == acks_all);
      } else if (auto end = partition->append_restored(e->restored_after, std::move(e->batch))) {
        info = storage::append_info{.first_offset = e->restored_after, .last_offset = *end - 1};
      } else {
        info = std::unexpected(std::move(end).error());
      }
      if (!info) return e->fail(std::move(info).error());
      if (message_.acks == 1) partition->note_early_records(info->last_offset + 1);
      // A large request may spread its bytes over many quiet logs.
      const bool adds_to_overload =
          needs_turns && partition->log().limit().is_overload_lasting() &&
          (!partition->log().is_quiet() || what_.frame_bytes > storage::unsynced_limit::free_bytes_per_log);
      e->appended_end = info->last_offset + 1;
      e->answer->base_offset = info->first_offset;
      e->answer->log_append_time_ms = info->log_append_time_ms;
      e->answer->log_start_offset = partition->log_start();
      waiting.push_back({e, replica::partition::use(*partition), info->last_offset + 1, partition->epoch(),
                         *std::move(space), adds_to_overload});
    };
    if (needs_turns) {
      co_await await_followers(there, entries);
      co_await await_disk_turns(there, entries);
      const auto has_failed = [](const entry* e) { return e->failure.code != errc::none; };
      std::erase_if(entries, has_failed);
      std::erase_if(transactional, has_failed);
    }
    for (entry* e : entries) {
      if (!e->is_transactional) append(e);
    }
    if (!transactional.empty()) co_await verify(there, transactional, append);
    if (may_be_overtaken) {
      if (&there == &shard_) {
        note_queued();
      } else {
        // It arrives before the end of this call, which goes the same way.
        shard_.world().post([this] { note_queued(); });
      }
    }
    const rt::duration timeout = std::chrono::milliseconds(std::max(message_.timeout_ms, 0));
    const rt::time_point deadline = there.world().now() + timeout;
    const rt::time_point overload_deadline = there.world().now() + std::min(timeout / 3, overload_commit_wait_max);
    // With acks=0 nobody is told, but the request holds its memory until its bytes have left it: a producer that is
    // faster than the disk has to wait.
    for (appended& a : waiting) {
      // With a single replica, Kafka's end offset includes every acknowledged record, and programs rely on that.
      // A crawling disk may lose the lead without a handover.
      const bool awaits_commit =
          message_.acks == acks_all ||
          (message_.acks == 1 && (a.partition->state().replicas.size() == 1 ||
                                  (there.owner().watchdog().is_crawling(a.partition->log().directory()) &&
                                   !a.partition->is_under_min_in_sync())));
      result<void> done;
      if (!awaits_commit && message_.acks == 1 && is_announcing(*a.partition, a.end)) {
        done = co_await await_announcement(there, *a.partition, a.end, a.epoch, deadline);
      }
      if (done && !awaits_commit && message_.acks == 1 && a.adds_to_overload && !a.partition->is_under_min_in_sync()) {
        // The followers are seconds behind already. With more, they couldn't catch up in the time of a handover.
        done = co_await a.partition->await_committed(a.end, a.epoch, overload_deadline);
        if (!done && done.error().code == errc::request_timed_out) done = {};
      }
      if (done && awaits_commit) done = co_await a.partition->await_committed(a.end, a.epoch, deadline);
      if (done && !awaits_commit) done = co_await a.partition->await_written(a.end);
      storage::log& log = a.partition->log();
      if (done && a.end > log.synced_end() && is_flush_due(there.find_topic(a.of->id.topic), log, a.end)) {
        done = co_await log.await_synced(a.end);
      }
      if (done && message_.acks == acks_all && a.partition->is_under_min_in_sync()) {
        done = fail(errc::not_enough_replicas_after_append);
      }
      if (!done) a.of->fail(std::move(done).error());
    }
    waiting.clear();
    const rt::time_point handover_deadline = deadline - timeout + std::min(timeout, handover_wait_max);
    for (const topic_id_partition& id : leaving) co_await await_handover(there, id, handover_deadline);
  };
  co_await shard_.world().call_on(core, [&] { return timed_for(shard_.on_core(core).world(), what_, append_there()); });
}

}  // namespace

rt::task<answer> produce(shard& at, request& what) {
  const auto message = decode_request<produce_request>(at, what);
  if (!message) co_return answer::close_connection();
  produce_call call(at, what, *message);
  produce_response out = co_await call.run();
  bool failed = false;
  for (const auto& topic : out.responses) {
    const topic_view* known = topic.name.empty() ? at.find_topic(topic.topic_id) : at.find_topic(topic.name);
    for (const auto& partition : topic.partition_responses) {
      at.metrics().produce_answered(known == nullptr ? topic_id{} : known->id, partition.error_code != errc::none);
      failed |= partition.error_code != errc::none;
    }
  }
  // Nobody hears an error of acks=0, so the connection tells it, as Kafka's does.
  if (message->acks == 0) co_return failed ? answer::close_connection() : answer::nothing();
  co_return answer_with(at, what, encode_response(what, out));
}

}  // namespace moldau::broker
