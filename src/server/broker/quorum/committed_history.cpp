#include "server/broker/quorum/committed_history.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "core/base/topic_name.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "core/wire/record_batch.hpp"
#include "server/broker/wiring/metadata_service.hpp"
#include "server/broker/wiring/read_log.hpp"
#include "server/storage/checked_numbers.hpp"

namespace moldau::broker {
namespace {

constexpr std::int64_t committed_batch_interval_ms = 60'000;
constexpr std::int64_t committed_batch_delay_ms = 1'000;
/// The first batch is returned whole, whatever its size.
constexpr std::int32_t one_batch_bytes = 1024;
/// Before this version the replica id is in another field.
constexpr std::int16_t history_fetch_version_min = 15;

/// The first of `batches`, if it is undamaged and holds the offset.
std::optional<wire::batch_view> find_sound_batch(bytes_view batches, offset at) {
  wire::batch_iterator all(batches);
  const auto first = all.next();
  if (!first || !*first) return std::nullopt;
  const wire::batch_view& batch = **first;
  if (!batch.is_crc_ok() || at < batch.base_offset() || at > batch.last_offset()) return std::nullopt;
  return batch;
}

}  // namespace

rt::task<result<void>> committed_history::load_committed_batch() {
  MOLDAU_CO_TRY_ASSIGN(const auto text, co_await files_.read_marker(metadata_marker::committed_batch));
  if (!text) co_return result<void>{};
  if (const auto numbers = storage::parse_checked_numbers(*text); numbers && numbers->size() == 3) {
    committed_batch_ = committed_batch{.last = offset((*numbers)[0]),
                                       .epoch = leader_epoch(static_cast<std::int32_t>((*numbers)[1])),
                                       .crc = static_cast<std::uint32_t>((*numbers)[2])};
  } else {
    logger_.warn("{} is damaged and is ignored",
                 rt::join_path(files_.partition_directory(), metadata_marker::committed_batch));
  }
  co_return result<void>{};
}

rt::task<std::optional<committed_batch>> committed_history::read_committed_batch(offset last) {
  if (last < host_.log().log_start() || last >= host_.log().log_end()) co_return std::nullopt;
  const auto bytes =
      co_await read_log(host_.log(), {.from = last, .max_bytes = one_batch_bytes, .upper_bound = last + 1});
  // The metadata loader reads the same batch, and reports any damage.
  const auto batch = bytes ? find_sound_batch(*bytes, last) : std::nullopt;
  if (!batch) co_return std::nullopt;
  co_return committed_batch{.last = last, .epoch = batch->leader_epoch(), .crc = batch->crc()};
}

rt::task<std::optional<committed_batch>> committed_history::note_applied(offset last) {
  // Otherwise a voter would look rolled back after a power cut.
  if (options_.is_controller() && last < host_.log().log_end() && host_.log().synced_end() <= last) {
    if (const auto synced = co_await host_.log().await_synced(last + 1); !synced) co_return std::nullopt;
  }
  const auto batch = co_await read_committed_batch(last);
  if (batch) applied_ = batch;
  co_return batch;
}

const std::optional<committed_batch>& committed_history::latest_committed_batch() const {
  const bool is_applied_later = applied_ && (!committed_batch_ || applied_->last > committed_batch_->last);
  return is_applied_later ? applied_ : committed_batch_;
}

rt::task<result<bool>> committed_history::check_applied(raft::log_end end, bool is_alone) {
  if (!applied_) co_return false;
  const committed_batch applied = *applied_;
  applied_end_ = {.end = applied.last + 1, .epoch = applied.epoch};
  if (end.reaches(applied_end_)) {
    const auto own = co_await read_committed_batch(applied.last);
    if (end.end > applied.last && (!own || own->crc == applied.crc)) co_return false;
    co_return fail(errc::inconsistent_cluster_id,
                   fmt::format("{} has another history than this node's logs: it lacks the change at offset {}, which "
                               "they have acted on. {}",
                               files_.partition_directory(), applied.last.value(), lost_metadata_advice));
  }
  if (is_alone) {
    co_return fail(
        errc::inconsistent_cluster_id,
        fmt::format("{} is older than this node's logs: it ends at offset {}, and they have acted on offset "
                    "{}. {}",
                    files_.partition_directory(), end.end.value(), applied.last.value(), lost_metadata_advice));
  }
  // A broker that isn't a controller acts on records before it syncs them, so this is no sign of a rollback there.
  if (!options_.is_controller()) co_return false;
  logger_.warn("{} is older than this node's logs, as after a rollback: the rest must come from another voter",
               files_.partition_directory());
  co_return true;
}

std::string committed_history::describe_rollback() const {
  if (quorum_.end_offset() >= applied_end_.end) return {};
  return fmt::format("{} is older than this node's logs: it ends at offset {}, and they have acted on offset {}",
                     files_.partition_directory(), quorum_.end_offset().value(), applied_end_.end.value() - 1);
}

void committed_history::save_committed_batch_soon() {
  committed_batch_due_ms_ = std::min(committed_batch_due_ms_, host_.now_ms() + committed_batch_delay_ms);
}

bool committed_history::is_save_due() const {
  // A restored voter may give this epoch a second leader, whose log differs only from the epoch's first batch on.
  const bool is_new_epoch = committed_batch_ && committed_batch_->epoch < host_.log().latest_epoch();
  return is_new_epoch || host_.now_ms() >= committed_batch_due_ms_;
}

rt::task<result<void>> committed_history::save_committed_batch() {
  const offset last = host_.log().high_watermark() - 1;
  // The only voter never follows.
  if (last < host_.log().log_start() || (committed_batch_ && last <= committed_batch_->last) ||
      quorum_.voters().is_only_voter(options_.quorum.self)) {
    co_return result<void>{};
  }
  const auto batch = co_await read_committed_batch(last);
  if (!batch) co_return result<void>{};
  committed_batch_ = batch;
  committed_batch_due_ms_ = host_.now_ms() + committed_batch_interval_ms;
  const std::array<std::int64_t, 3> numbers{last.value(), batch->epoch.value(), batch->crc};
  co_return co_await files_.write_marker(metadata_marker::committed_batch, storage::encode_checked_numbers(numbers));
}

result<void> committed_history::check_leader_epoch(const rt::endpoint& from, const raft::log_answer& answer) const {
  // A deposed leader that hasn't noticed yet answers the same, so this ends nothing.
  const auto& known = latest_committed_batch();
  if (!known || answer.error != errc::unknown_leader_epoch || answer.leader == no_broker ||
      answer.epoch >= known->epoch) {
    return {};
  }
  return fail(errc::unknown_leader_epoch,
              fmt::format("the controller at {} is in epoch {}, but this node has committed metadata of epoch {}. {}",
                          from.to_string(), answer.epoch.value(), known->epoch.value(), lost_metadata_advice));
}

rt::task<result<void>> committed_history::check_history(rt::endpoint from, std::shared_ptr<peer::connection> connection,
                                                        leader_epoch epoch, std::string cluster_id) {
  // A controller with a new disk may lead in the same epoch again, but not over the same connection.
  if (!latest_committed_batch() || (history_checked_in_ == epoch && history_checked_over_.lock() == connection)) {
    co_return result<void>{};
  }
  const committed_batch known = *latest_committed_batch();
  // Without a replica id it confirms nothing. With the leader's own epoch, only the end of its log counts as diverging.
  wire::protocol::fetch_request message;
  message.cluster_id = cluster_id;
  message.max_wait_ms = 0;
  message.max_bytes = one_batch_bytes;
  auto& topic = message.topics.emplace_back();
  topic.topic = base::metadata_topic;
  topic.topic_id = metadata_topic_id;
  auto& asked = topic.partitions.emplace_back();
  asked.current_leader_epoch = epoch;
  asked.fetch_offset = known.last;
  asked.last_fetched_epoch = epoch;
  const auto reply = co_await connection->call<wire::protocol::fetch_response>(
      std::move(message), {.version_min = history_fetch_version_min});
  if (!reply) co_return std::unexpected<error>(reply.error());
  if (host_.is_ending()) co_return fail(errc::closed, "this node is stopping");
  const auto retry = [&] {
    return fail(errc::not_controller, fmt::format("{} doesn't serve the metadata log yet", from.to_string()));
  };
  const auto& topics = reply->message.responses;
  if (topics.size() != 1 || topics.front().partitions.size() != 1) co_return retry();
  const auto& got = topics.front().partitions.front();
  // A leader diverges until it has appended the first record of its epoch.
  if (got.error_code != errc::none || got.diverging_epoch.end_offset > known.last) co_return retry();

  // A snapshot in place of the batch, or a damaged batch, is no evidence either way.
  const bool has_snapshot = got.snapshot_id.end_offset > offset(0);
  const auto batch = find_sound_batch(got.records.bytes(), known.last);
  const bool is_missing = !has_snapshot && got.records.bytes().empty();
  if (is_missing || (batch && batch->crc() != known.crc)) {
    const error why{
        .code = errc::inconsistent_cluster_id,
        .message = fmt::format("the controller at {} has another history of this cluster: its metadata log {} offset "
                               "{}, which this node knows as committed. {}",
                               from.to_string(), is_missing ? "ends before" : "has another record at",
                               known.last.value(), lost_metadata_advice)};
    host_.on_failed(why);
    co_return std::unexpected<error>(why);
  }
  history_checked_in_ = epoch;
  history_checked_over_ = connection;
  co_return result<void>{};
}

}  // namespace moldau::broker
