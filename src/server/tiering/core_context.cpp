#include "server/tiering/core_context.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/bytes/crc32c.hpp"
#include "core/wire/protocol/alter_partition_request.hpp"
#include "core/wire/protocol/alter_partition_response.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/long_poll.hpp"
#include "server/tiering/object_keys.hpp"

namespace moldau::tiering {
namespace {

constexpr auto between_warnings = std::chrono::minutes(1);
constexpr auto slow_request_time = std::chrono::seconds(20);
/// A waiting transfer notices a new limit after this time at the latest.
constexpr rt::duration between_rate_checks = std::chrono::seconds(1);
constexpr auto long_wait_time = std::chrono::minutes(10);
/// Bounds the log lines of a minute if a whole store is lost.
constexpr std::size_t damage_warnings_max = 100;

struct activity_text {
  std::string_view name;
  std::string_view consequence;
};
constexpr std::array<activity_text, 4> activity_texts = {{
    {"uploads", "Local segments are kept until uploads succeed"},
    {"downloads", "Remote records can't be read, and local segments may be kept"},
    {"deletions", "Expired objects stay until deletions succeed"},
    {"retention checks", "Expired records stay until they succeed"},
}};

}  // namespace

std::unexpected<error> damaged_range(std::string_view key, std::uint64_t position, std::uint64_t size_bytes) {
  return fail(errc::corrupt_message,
              fmt::format("the object {} is damaged: the checksum of its bytes {} to {} is wrong", key, position,
                          position + size_bytes));
}

core_context::core_context(broker::shard& at, std::unique_ptr<async_store> store, std::shared_ptr<broker_limits> limits)
    : shard_(at), log_(at.world().log().named("tiering")), store_(std::move(store)), limits_(std::move(limits)) {
  base::metrics& registry = at.owner().registry();
  uploaded_bytes_ = registry.make_counter("kafka_server_brokertopicmetrics_remotecopybytes_total",
                                          "Bytes of segments that were uploaded to the object store and verified");
  downloaded_bytes_ = registry.make_counter("kafka_server_brokertopicmetrics_remotefetchbytes_total",
                                            "Bytes of records that were downloaded for readers");
  failures_ = {
      {{registry.make_counter("kafka_server_brokertopicmetrics_remotecopyerrors_total", "Failed uploads of segments")},
       {registry.make_counter("kafka_server_brokertopicmetrics_remotefetcherrors_total",
                              "Downloads that failed or returned damaged bytes")},
       {registry.make_counter("kafka_server_brokertopicmetrics_remotedeleteerrors_total",
                              "Failed attempts to delete objects")},
       {registry.make_counter("moldau_tiering_retention_errors_total",
                              "Failed attempts to apply a tiered partition's retention")}}};
}

rt::time_point core_context::after_rounds(int count) {
  const std::int64_t interval_ms = config().wait_ms("remote.log.manager.task.interval.ms");
  return world().now() + std::chrono::milliseconds(std::min(interval_ms * count, config::longest_wait_ms));
}

replica::partition* core_context::find_led(const topic_id_partition& id, leader_epoch epoch) {
  replica::partition* found = shard_.find_partition(id);
  return found != nullptr && found->leads() && found->epoch() == epoch && !is_stopping_ ? found : nullptr;
}

std::string core_context::folder_of(const replica::partition& partition) {
  return partition_folder(shard_.owner().cluster_id(), partition.topic(), partition.id());
}

rt::task<result<object_store::response>> core_context::send(object_store::request what) {
  const auto warning = world().post_at(world().now() + slow_request_time, [this, key = what.key] {
    if (hang_logged_at_ && world().now() - *hang_logged_at_ < between_warnings) return;
    hang_logged_at_ = world().now();
    log_.warn("the object store hasn't answered a request for {} within {} s", key, slow_request_time.count());
  });
  co_return co_await store_->send(std::move(what));
}

rt::task<result<shared_bytes>> core_context::download(object_store::request what, std::uint32_t crc) {
  if (what.size_bytes == 0) co_return shared_bytes();
  MOLDAU_CO_TRY_ASSIGN(object_store::response got, co_await send(what));
  if (got.body.size() == what.size_bytes && bytes::crc32c(got.body) == crc) co_return std::move(got.body);
  co_return damaged_range(what.key, what.position, what.size_bytes);
}

rt::task<result<chunk_receiver>> core_context::download_chunks(object_store::request what,
                                                               std::span<const chunk> wanted,
                                                               chunk_receiver::mode how) {
  const auto receiver = std::make_shared<chunk_receiver>(wanted, how);
  what.position = wanted.front().position;
  what.size_bytes = size_bytes_of(wanted);
  what.receive = [receiver](std::uint64_t position, bytes_view piece) { receiver->receive(position, piece); };
  MOLDAU_CO_TRY(co_await send(std::move(what)));
  co_return std::move(*receiver);
}

rt::task<result<manifest>> core_context::download_manifest(std::string folder, metadata::remote_segment segment,
                                                           bool is_urgent) {
  const object_store::request what{.key = segment_folder(folder, segment) + std::string(manifest_name),
                                   .size_bytes = segment.manifest_bytes,
                                   .is_urgent = is_urgent};
  MOLDAU_CO_TRY_ASSIGN(const shared_bytes content, co_await download(what, segment.manifest_crc));
  auto out = manifest::decode(content, segment);
  if (!out)
    co_return fail(out.error().code, fmt::format("the object {} can't be used: {}", what.key, out.error().message));
  co_return out;
}

rt::task<result<void>> core_context::pace_upload(topic_id_partition id, std::uint64_t bytes) {
  return pace(limits_->uploads, "remote.log.manager.copy.max.bytes.per.second", id, bytes);
}

rt::task<result<void>> core_context::pace_download(topic_id_partition id, std::uint64_t bytes) {
  return pace(limits_->downloads, "remote.log.manager.fetch.max.bytes.per.second", id, bytes);
}

rt::task<result<void>> core_context::pace(rate_limit& limit, std::string_view property, topic_id_partition id,
                                          std::uint64_t bytes) {
  const rate_limit::ticket place = limit.reserve(world().now(), bytes, config().int64(property));
  while (true) {
    const rt::duration left = limit.time_left(world().now(), place, config().int64(property));
    std::optional<decltype(long_waits_)::iterator> reported;
    if (left >= long_wait_time) {
      reported = long_waits_.emplace(id, property);
      if (!long_wait_logged_at_ || world().now() - *long_wait_logged_at_ >= between_warnings) {
        long_wait_logged_at_ = world().now();
        log_.warn("{}", long_wait_of(id));
      }
    }
    auto slept = co_await sleep_until(world().now() + std::min(left, between_rate_checks));
    if (reported) long_waits_.erase(*reported);
    if (!slept || left <= between_rate_checks) co_return slept;
  }
}

std::string core_context::long_wait_of(const topic_id_partition& id) const {
  const auto found = long_waits_.find(id);
  if (found == long_waits_.end()) return {};
  return fmt::format("transfers wait more than {} minutes because of {}={}", long_wait_time.count(), found->second,
                     config().int64(found->second));
}

rt::task<result<void>> core_context::commit(const metadata::remote_change& change, std::int64_t timeout_ms) {
  if (is_stopping_) co_return fail(errc::closed);
  const shared_bytes record = metadata::encode_remote_change(change);
  wire::protocol::alter_partition_request request;
  request.broker_id = shard_.owner().id();
  request.broker_epoch = shard_.owner().broker_epoch();
  request.unknown_tags.push_back({.tag = metadata::remote_change_tag, .data = record});
  MOLDAU_CO_TRY_ASSIGN(const auto answer, co_await broker::ask_controller(shard_, request, {.timeout_ms = timeout_ms}));
  if (answer->error_code == errc::invalid_config) {
    co_return fail(errc::invalid_config,
                   "the controller says that the topic isn't tiered, or that a node lacks "
                   "remote.log.storage.system.enable=true and moldau.tiering.url");
  }
  if (answer->error_code != errc::none) {
    co_return fail(answer->error_code, fmt::format("the controller refused the change ({})", name(answer->error_code)));
  }
  if (answer->unknown_tags.empty()) co_return fail(errc::unsupported_version, "the controller has no tiered storage");
  co_return result<void>();
}

rt::task<result<void>> core_context::wait_for(topic_id_partition id, rt::time_point deadline) {
  if (!is_stopping_ && deadline > world().now()) {
    const auto poll = std::make_shared<broker::long_poll>();
    const auto wake = [&home = world(), poll] { home.post([poll] { poll->wake(); }); };
    rt::callback stopping(wake);
    on_stop_.add(stopping);
    rt::callback news(wake);
    if (replica::partition* partition = shard_.find_partition(id)) partition->add_reader(news);
    const auto timer = world().post_at(deadline, wake);
    co_await poll->news.wait();
  }
  co_return is_stopping_ ? fail(errc::closed) : result<void>();
}

void core_context::note_failure(activity what, std::string_view subject, const error& why) {
  if (is_stopping_) return;
  failures& known = failures_.at(std::to_underlying(what));
  known.count->add();
  std::erase_if(damage_logged_at_, [&](const auto& one) { return world().now() - one.second >= between_warnings; });
  const bool is_new_damage = (why.code == errc::not_found || why.code == errc::corrupt_message) &&
                             damage_logged_at_.size() < damage_warnings_max &&
                             damage_logged_at_.emplace(subject, world().now()).second;
  if (!is_new_damage && known.logged_at && world().now() - *known.logged_at < between_warnings) return;
  known.logged_at = world().now();
  known.is_recovery_due = true;
  const activity_text& text = activity_texts.at(std::to_underlying(what));
  log_.warn("{} of {} fail, and are retried: {}. {}", text.name, subject,
            why.message.empty() ? std::string(name(why.code)) : why.message, text.consequence);
}

void core_context::note_success(activity what) {
  if (std::exchange(failures_.at(std::to_underlying(what)).is_recovery_due, false)) {
    log_.info("{} succeed again", activity_texts.at(std::to_underlying(what)).name);
  }
}

rt::task<void> core_context::stop() {
  is_stopping_ = true;
  on_stop_.call_all();
  store_->close();
  co_await tasks_.drained();
}

}  // namespace moldau::tiering
