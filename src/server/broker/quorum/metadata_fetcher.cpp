#include "server/broker/quorum/metadata_fetcher.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/topic_name.hpp"
#include "core/values/backoff.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "core/wire/protocol/fetch_snapshot_request.hpp"
#include "core/wire/protocol/fetch_snapshot_response.hpp"
#include "core/wire/record_batch.hpp"
#include "server/broker/quorum/founding.hpp"
#include "server/broker/wiring/metadata_service.hpp"
#include "server/broker/wiring/read_log.hpp"

namespace moldau::broker {
namespace {

/// Kafka's replicas of the metadata log wait as long.
constexpr std::int32_t metadata_fetch_wait_ms = 500;
/// A follower that finds no leader asks again so soon; a little later each time.
constexpr std::int64_t fetch_again_ms = 20;
constexpr std::int64_t fetch_again_ms_max = 250;
/// From here on answers tell where the leader is (KIP-853).
constexpr std::int16_t leaders_address_since = 17;
/// Over a slow or unreliable line a large response never arrives whole, so fetches shrink down to this size.
constexpr std::int32_t metadata_fetch_bytes_min = 4096;
constexpr int metadata_fetch_halvings_max = 8;

template <typename Response, typename Partition>
raft::log_answer answer_of(const Response& response, const Partition& partition) {
  raft::log_answer out{.error = partition.error_code,
                       .leader = partition.current_leader.leader_id,
                       .epoch = partition.current_leader.leader_epoch};
  for (const auto& node : response.node_endpoints) {
    if (node.node_id != out.leader) continue;
    out.endpoints.push_back(
        {.name = {}, .host = std::string(node.host), .port = static_cast<std::uint16_t>(node.port)});
  }
  return out;
}

}  // namespace

void metadata_fetcher::begin_request() {
  MOLDAU_ASSERT(fetched_epoch_ == no_leader_epoch);
  fetched_leader_ = quorum_.leader();
  fetched_epoch_ = quorum_.epoch();
}

void metadata_fetcher::cancel_stale_request() {
  if (fetched_epoch_ != no_leader_epoch && (quorum_.epoch() != fetched_epoch_ || quorum_.leader() != fetched_leader_)) {
    end_request();
    fetching_.drop();
  }
}

std::optional<rt::endpoint> metadata_fetcher::endpoint_to_fetch_from() {
  switch (quorum_.fetch_target()) {
    case raft::quorum::fetch_from::leader:
      return peers_.address_of(quorum_.leader_endpoints());
    case raft::quorum::fetch_from::anybody: {
      std::vector<rt::endpoint> others = peers_.other_controllers();
      // Its name or address may hang, while the others elect its successor.
      if (others.size() > 1 && host_.now_ms() < failed_leader_until_ms_) std::erase(others, failed_leader_);
      if (others.empty()) return std::nullopt;
      return others[next_other_++ % others.size()];
    }
    case raft::quorum::fetch_from::nobody:
      break;
  }
  return std::nullopt;
}

std::int32_t metadata_fetcher::fetch_bytes(std::int32_t configured) const {
  return std::max(configured >> fetch_halvings_, std::min(configured, metadata_fetch_bytes_min));
}

void metadata_fetcher::note_fetch(bool succeeded) {
  fetch_halvings_ = std::clamp(fetch_halvings_ + (succeeded ? -1 : 2), 0, metadata_fetch_halvings_max);
}

rt::task<void> metadata_fetcher::run() {
  std::int64_t again_ms = fetch_again_ms;
  while (!host_.is_ending()) {
    // Until the voters have elected another, they point an observer back to the leader that it has just lost.
    const raft::quorum_times& times = options_.quorum.times;
    if (!quorum_.is_voter() && quorum_.fetch_target() == raft::quorum::fetch_from::leader &&
        peers_.address_of(quorum_.leader_endpoints()) == failed_leader_ && peers_.other_controllers().size() > 1 &&
        host_.now_ms() < failed_leader_until_ms_ - times.fetch_timeout_ms + times.election_timeout_ms / 2) {
      host_.carry_out(quorum_.leader_is_gone(host_.now_ms()));
    }
    const auto from = endpoint_to_fetch_from();
    if (!from) {
      co_await host_.news().wait();
      continue;
    }
    const bool asks_leader = quorum_.fetch_target() == raft::quorum::fetch_from::leader;
    const leader_epoch epoch = quorum_.epoch();
    const auto done = co_await fetch_once(*from);
    if (host_.is_ending()) co_return;
    if (done && asks_leader && quorum_.fetch_target() == raft::quorum::fetch_from::leader) {
      peers_.clear_trouble(*from);
      again_ms = fetch_again_ms;
      if (std::exchange(contacted_in_, epoch) != epoch) sink_.on_new_leader();
      continue;
    }
    if (!done && done.error().code != errc::closed) {
      peers_.note_trouble(*from, done.error().message);
      logger_.debug("a fetch of the metadata log failed: {}", done.error().message);
      // One that refuses is gone. One that is silent may be slow, and its voters wait; an observer looks elsewhere.
      const bool is_gone = done.error().code == errc::network_exception || !quorum_.is_voter();
      if (asks_leader && is_gone && quorum_.epoch() == epoch) {
        failed_leader_ = *from;
        failed_leader_until_ms_ = host_.now_ms() + options_.quorum.times.fetch_timeout_ms;
        host_.carry_out(quorum_.leader_is_gone(host_.now_ms()));
      }
    }
    // Not woken by the log's other news, which are many.
    co_await host_.pause(again_ms);
    again_ms = values::backoff_ms(again_ms, 1, fetch_again_ms_max);
  }
}

rt::task<result<void>> metadata_fetcher::fetch_once(rt::endpoint from) {
  const leader_epoch epoch = quorum_.epoch();
  const broker_id leader = quorum_.leader();
  if (!identity_.has_leaders_cluster_id() && quorum_.fetch_target() == raft::quorum::fetch_from::leader) {
    // Before the first record is written, this replica has its leader's id.
    MOLDAU_CO_TRY_ASSIGN(std::string id,
                         co_await ask_cluster_id(world_, *options_.connections, from, options_.request_timeout_ms));
    if (id.empty()) co_return fail(errc::not_controller, fmt::format("{} has no cluster yet", from.to_string()));
    if (quorum_.epoch() != epoch) co_return result<void>{};
    if (auto adopted = co_await identity_.adopt_from_leader(std::move(id), epoch); !adopted) {
      host_.on_failed(adopted.error());
      co_return adopted;
    }
  }
  if (quorum_.epoch() != epoch || quorum_.leader() != leader) co_return result<void>{};
  begin_request();
  const auto connection = co_await fetching_.to(from);
  end_request();
  if (!connection) co_return std::unexpected<error>(connection.error());
  // A fetch at an offset confirms everything below it, also for a controller that becomes a voter only later. It may
  // have led for a moment while it waited.
  while (!host_.is_ending() && is_waiting_for_disk()) {
    co_await sink_.carried_out();
    if (options_.is_controller()) MOLDAU_CO_TRY(co_await host_.log().await_synced(quorum_.end_offset()));
  }
  if (host_.is_ending()) co_return fail(errc::closed, "this node is stopping");
  // The refusal of another node would be taken for the new leader's.
  if (quorum_.epoch() != epoch || quorum_.leader() != leader) co_return result<void>{};

  const raft::log_request request = quorum_.next_fetch();
  wire::protocol::fetch_request message;
  const bool has_cluster_id = identity_.has_leaders_cluster_id();
  const std::string cluster_id = identity_.id();
  if (has_cluster_id) message.cluster_id = cluster_id;
  message.replica_state.replica_id = request.from.id;
  message.max_wait_ms = metadata_fetch_wait_ms;
  message.max_bytes = fetch_bytes(options_.fetch_bytes_max);
  auto& topic = message.topics.emplace_back();
  topic.topic = base::metadata_topic;
  topic.topic_id = metadata_topic_id;
  auto& partition = topic.partitions.emplace_back();
  partition.current_leader_epoch = request.epoch;
  partition.fetch_offset = request.end.end;
  partition.last_fetched_epoch = request.end.epoch;
  partition.replica_directory_id = request.from.directory;
  partition.high_watermark = quorum_.high_watermark().value_or(no_offset);
  begin_request();
  const auto reply =
      co_await (*connection)->call<wire::protocol::fetch_response>(message, {.version_min = leaders_address_since});
  end_request();
  note_fetch(reply.has_value());
  if (!reply) co_return std::unexpected<error>(reply.error());
  if (host_.is_ending()) co_return fail(errc::closed, "this node is stopping");
  identity_.note_refusal(from, reply->message.error_code);
  if (reply->message.error_code != errc::none) {
    identity_.forget_leader();
    co_return fail(reply->message.error_code, fmt::format("{} refused a fetch of the metadata log ({})",
                                                          from.to_string(), name(reply->message.error_code)));
  }
  if (reply->message.responses.size() != 1 || reply->message.responses.front().partitions.size() != 1) {
    co_return fail(errc::malformed,
                   fmt::format("{} answered a fetch of the metadata log without the log", from.to_string()));
  }
  const auto& answered = reply->message.responses.front().partitions.front();
  if (has_cluster_id && answered.error_code == errc::none) {
    begin_request();
    const auto checked = co_await history_.check_history(from, *connection, request.epoch, identity_.id());
    end_request();
    if (!checked) co_return checked;
  }
  host_.carry_out(quorum_.fetched(request, answer_of(reply->message, answered), host_.now_ms()));
  MOLDAU_CO_TRY(history_.check_leader_epoch(from, answer_of(reply->message, answered)));
  if (!has_cluster_id || answered.error_code != errc::none || !quorum_.follows(request)) co_return result<void>{};
  if (const auto& snapshot = answered.snapshot_id; snapshot.end_offset > offset(0)) {
    co_return co_await fetch_snapshot(std::move(from), request,
                                      {.end_offset = snapshot.end_offset, .epoch = snapshot.epoch});
  }
  if (const auto& diverging = answered.diverging_epoch; diverging.epoch != no_leader_epoch) {
    co_return co_await truncate_to_common(request, {.end = diverging.end_offset, .epoch = diverging.epoch});
  }
  take(reply->bytes, reply->message);
  co_return co_await keep_contact(**connection, request, std::move(message));
}

bool metadata_fetcher::is_waiting_for_disk() const {
  return sink_.is_carrying() || (options_.is_controller() && host_.log().synced_end() < quorum_.end_offset());
}

rt::task<result<void>> metadata_fetcher::keep_contact(peer::connection& leader, raft::log_request request,
                                                      wire::protocol::fetch_request message) {
  const broker_id leader_id = quorum_.leader();
  const auto is_needed = [&] {
    return !host_.is_ending() && quorum_.is_voter() && is_waiting_for_disk() && quorum_.epoch() == request.epoch &&
           quorum_.leader() == leader_id;
  };
  // The same position confirms nothing new. The records in the response are here already, and are dropped.
  message.max_wait_ms = 0;
  message.max_bytes = metadata_fetch_bytes_min;
  const auto interval =
      std::chrono::milliseconds(std::max<std::int64_t>(options_.quorum.times.fetch_timeout_ms / 4, 1));
  // After ten fetch timeouts the disk counts as hung, and this voter must no longer look alive.
  constexpr int repeats_max = 40;
  for (int repeats = 0; repeats < repeats_max && is_needed(); ++repeats) {
    const rt::time_point due = world_.now() + interval;
    // The end of a sync notifies it too.
    const auto timer = world_.post_at(due, [this] { sink_.carried().notify_all(); });
    while (is_needed() && world_.now() < due) co_await sink_.carried().wait();
    if (!is_needed()) break;
    begin_request();
    const auto reply =
        co_await leader.call<wire::protocol::fetch_response>(message, {.version_min = leaders_address_since});
    end_request();
    if (!reply) co_return std::unexpected<error>(reply.error());
    const auto& topics = reply->message.responses;
    // The next ordinary fetch reports a refusal.
    if (host_.is_ending() || topics.size() != 1 || topics.front().partitions.size() != 1) break;
    host_.carry_out(
        quorum_.fetched(request, answer_of(reply->message, topics.front().partitions.front()), host_.now_ms()));
  }
  co_return result<void>{};
}

void metadata_fetcher::carry_out_or_fail(result<raft::quorum_effects> effects) {
  if (effects) {
    host_.carry_out(*std::move(effects));
  } else {
    host_.on_failed(effects.error());
  }
}

rt::task<result<void>> metadata_fetcher::truncate_to_common(raft::log_request request, raft::log_end diverging) {
  MOLDAU_ASSERT(quorum_.follows(request));
  const storage::epoch_end own = host_.log().end_offset_for_epoch(diverging.epoch);
  raft::log_end to{.end = std::min(own.end_offset == no_offset ? offset(0) : own.end_offset, diverging.end)};
  if (to.end > host_.log().log_start() && to.end < host_.log().log_end()) {
    // The leader's epoch may end inside a batch of an earlier epoch here, and the log drops whole batches only.
    MOLDAU_CO_TRY_ASSIGN(
        const shared_bytes bytes,
        co_await read_log(host_.log(), {.from = to.end, .max_bytes = 1, .upper_bound = host_.log().log_end()}));
    MOLDAU_CO_TRY_ASSIGN(const auto batch, wire::batch_iterator(bytes).next());
    if (host_.is_ending()) co_return fail(errc::closed, "this node is stopping");
    if (!quorum_.follows(request)) co_return result<void>{};
    if (batch) to.end = std::min(to.end, batch->base_offset());
  }
  to.epoch = to.end > host_.log().log_start() ? host_.log().epochs().epoch_for(to.end - 1) : own.epoch;
  to.epoch = std::max(to.epoch, leader_epoch(0));
  carry_out_or_fail(quorum_.truncate(to));
  co_return result<void>{};
}

void metadata_fetcher::take(const shared_bytes& frame, const wire::protocol::fetch_response& response) {
  MOLDAU_ASSERT(response.responses.size() == 1 && response.responses.front().partitions.size() == 1);
  const auto& partition = response.responses.front().partitions.front();
  shared_bytes records;
  if (const bytes_view view = partition.records.bytes(); !view.empty()) {
    records = frame.slice(static_cast<std::size_t>(view.data() - frame.data()), view.size());
  }
  sink_.check_batches(records);
  // Voters that were rolled back can elect a second leader in an old epoch. The check for divergence trusts epochs, so
  // it misses that leader's records.
  const auto first = wire::batch_iterator(records).next();
  const bool has_other_history = first && *first && (*first)->leader_epoch() < quorum_.next_fetch().end.epoch;
  auto appended = quorum_.append_fetched(records, partition.high_watermark);
  if (!appended && has_other_history) appended.error().message += fmt::format(". {}", lost_metadata_advice);
  carry_out_or_fail(std::move(appended));
}

rt::task<result<void>> metadata_fetcher::fetch_snapshot(rt::endpoint from, raft::log_request request,
                                                        raft::snapshot_id id) {
  MOLDAU_ASSERT(quorum_.follows(request));
  const leader_epoch epoch = request.epoch;
  if (download_.id != id || download_.epoch != epoch) {
    logger_.info("takes the snapshot {} from {}", raft::snapshot_file_name(id), from.to_string());
    download_ = {.id = id, .epoch = epoch, .bytes = {}};
  }
  for (bool is_complete = false; !is_complete;) {
    const std::int64_t position = std::ssize(download_.bytes);
    MOLDAU_CO_TRY_ASSIGN(const auto connection, co_await fetching_.to(from));
    wire::protocol::fetch_snapshot_request message;
    const std::string cluster_id = identity_.id();
    message.cluster_id = cluster_id;
    message.replica_id = options_.quorum.self.id;
    message.max_bytes = fetch_bytes(options_.fetch_snapshot_bytes_max);
    auto& topic = message.topics.emplace_back();
    topic.name = base::metadata_topic;
    auto& partition = topic.partitions.emplace_back();
    partition.current_leader_epoch = epoch;
    partition.snapshot_id = {.end_offset = id.end_offset, .epoch = id.epoch};
    partition.position = position;
    partition.replica_directory_id = options_.quorum.self.directory;
    auto reply = co_await connection->call<wire::protocol::fetch_snapshot_response>(std::move(message));
    note_fetch(reply.has_value());
    if (!reply) co_return std::unexpected<error>(reply.error());
    if (host_.is_ending()) co_return fail(errc::closed, "this node is stopping");
    const errc whole = reply->message.error_code;
    if (whole != errc::none || reply->message.topics.size() != 1 ||
        reply->message.topics.front().partitions.size() != 1) {
      co_return fail(whole == errc::none ? errc::malformed : whole,
                     fmt::format("{} refused to send a snapshot", from.to_string()));
    }
    const auto& got = reply->message.topics.front().partitions.front();
    host_.carry_out(quorum_.fetched(request, answer_of(reply->message, got), host_.now_ms()));
    // It may have a newer one by now, or lead no more: the next fetch tells.
    if (got.error_code != errc::none || !quorum_.follows(request)) co_return result<void>{};
    const bytes_view records = got.unaligned_records.bytes();
    if (records.empty() || got.position != position) {
      co_return fail(errc::malformed,
                     fmt::format("{} sent another part of the snapshot than was requested", from.to_string()));
    }
    download_.bytes += as_text(records);
    is_complete = std::ssize(download_.bytes) >= got.size;
  }
  shared_bytes file = shared_bytes::copy_of(as_bytes(std::exchange(download_, {}).bytes));
  const auto contents = raft::read_snapshot(id, file, [this](bytes_view value) {
    sink_.check_record(value);
    return result<void>{};
  });
  if (!contents) {
    co_return fail(contents.error().code, fmt::format("{} sent a snapshot that can't be used: {}", from.to_string(),
                                                      contents.error().message));
  }
  auto effects = quorum_.install(*contents);
  if (!effects) {
    host_.on_failed(effects.error());
    co_return result<void>{};
  }
  installing_ = std::move(file);
  host_.carry_out(*std::move(effects));
  co_return result<void>{};
}

}  // namespace moldau::broker
