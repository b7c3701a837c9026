#include "server/broker/share/dead_letters.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "core/config/text.hpp"
#include "core/wire/job_checksum.hpp"
#include "core/wire/protocol/produce_request.hpp"
#include "core/wire/protocol/produce_response.hpp"
#include "core/wire/record_reader.hpp"
#include "server/broker/auto_create.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/share/batch_reads.hpp"
#include "server/broker/share/share_service.hpp"
#include "server/broker/topic_view.hpp"
#include "server/broker/transactions/transaction_calls.hpp"
#include "server/broker/wiring/broker_link.hpp"
#include "server/broker/wiring/disk_monitor.hpp"
#include "server/metadata/resource_config.hpp"

namespace moldau::broker {
namespace {

constexpr std::int64_t dead_letters_at_once = 1000;
constexpr std::uint32_t dead_letter_read_bytes = 1U << 20U;
constexpr std::int32_t dead_letter_timeout_ms = 5000;
constexpr std::string_view dead_letter_header_prefix = "__dlq.errors.";

/// One batch of dead letters.
class letter_batch {
 public:
  letter_batch(const coord::share_key& key, std::string topic, const record_window::dead_range& range,
               const topic_view& target, wire::codec_context& codecs, std::int64_t now_ms)
      : key_(key),
        topic_(std::move(topic)),
        range_(range),
        target_(target),
        codecs_(codecs),
        now_ms_(now_ms),
        bytes_max_(static_cast<std::size_t>(std::min(target.config.max_message_bytes, target.config.segment_bytes))) {
    builder_.begin({.compression = target.stored_compression()});
  }

  /// Without `copy` the letter has only its headers, and `remark` is added to their message. False if it doesn't fit.
  /// `uncopied` is the record in that case, if it could be read.
  bool add(offset at, const record_view* copy, std::string_view remark = {}, const record_view* uncopied = nullptr) {
    if (large_letter_) return false;
    const std::array<std::pair<std::string_view, std::string>, 7> facts{{
        {"__dlq.errors.topic", topic_},
        {"__dlq.errors.partition", std::to_string(key_.id.partition.value())},
        {"__dlq.errors.offset", std::to_string(at.value())},
        {"__dlq.errors.group", key_.group},
        {"__dlq.errors.delivery.count", std::to_string(range_.delivery_count)},
        {"__dlq.errors.message",
         fmt::format("{}{}", range_.was_rejected ? "Offset rejected by client." : "Offset reached the delivery limit.",
                     remark)},
        {"__dlq.errors.topic.id", key_.id.topic.to_string()},
    }};
    const record_view empty;
    const record_view& source = copy == nullptr ? empty : *copy;
    std::vector<header_view> headers;
    std::ranges::copy_if(source.headers, std::back_inserter(headers),
                         [](const header_view& one) { return !one.key.starts_with(dead_letter_header_prefix); });
    for (const auto& [name, value] : facts) headers.push_back({name, as_bytes(value)});
    const std::string checksum = uncopied == nullptr ? "" : std::to_string(wire::job_checksum(*uncopied));
    if (uncopied != nullptr) headers.push_back({"__dlq.errors.checksum", as_bytes(checksum)});
    if (builder_.uncompressed_bytes() + wire::batch_builder::record_bytes_max(source.key, source.value, headers) >
        bytes_max_) {
      if (copy == nullptr || !builder_.empty()) return false;
      if (add_compressed(*copy, headers)) return true;
      return add(at, nullptr, " The record isn't copied: it exceeds this topic's max.message.bytes.", copy);
    }
    return builder_.append(now_ms_, source.key, source.value, headers).has_value();
  }

  /// Moves `next` up to `end`, past offsets that the log lacks. Rejected ones had a record until compaction removed it.
  bool add_missing(offset& next, offset end) {
    for (; range_.was_rejected && next < end; ++next) {
      if (!add(next, nullptr, " The record has been deleted.")) return false;
    }
    next = std::max(next, end);
    return true;
  }

  /// Adds the records from `next` to `last`, as far as they fit, and moves `next` past them.
  bool add_from(const shared_bytes& bytes, offset& next, offset last, bool copies) {
    const wire::batch_view batch(bytes);
    source_codec_ = batch.compression();
    last = std::min(last, batch.last_offset());
    auto records = wire::record_reader::open(batch, codecs_);
    result<bool> has_record = records.has_value() && batch.is_crc_ok();
    bool is_damaged = !*has_record;
    for (record_view record; !is_damaged && next <= last;) {
      has_record = records->next(record);
      is_damaged = !has_record;
      if (is_damaged || !*has_record || record.offset > last) break;
      if (record.offset < next) continue;
      if (!add_missing(next, record.offset)) return false;
      if (!(copies ? add(record.offset, &record) : add(record.offset, nullptr, {}, &record))) return false;
      next = record.offset + 1;
    }
    if (!add_missing(next, std::min(batch.base_offset(), last + 1))) return false;
    for (; is_damaged && next <= last; ++next) {
      if (!add(next, nullptr, " The record can't be read.")) return false;
    }
    return add_missing(next, last + 1);
  }

  [[nodiscard]] std::size_t count() const {
    return large_letter_ ? 1 : static_cast<std::size_t>(builder_.record_count());
  }
  [[nodiscard]] result<shared_bytes> finish() { return large_letter_ ? *large_letter_ : builder_.finish(codecs_); }

 private:
  bool add_compressed(const record_view& record, std::span<const header_view> headers) {
    wire::batch_builder alone;
    alone.begin(
        {.compression = target_.stored_codec() ? target_.stored_compression() : wire::compression::of(source_codec_)});
    // The reader of the source batch still uses `codecs_`.
    wire::codec_context codecs;
    if (!alone.append(now_ms_, record.key, record.value, headers)) return false;
    if (auto batch = alone.finish(codecs); batch && batch->size() <= bytes_max_) large_letter_ = *std::move(batch);
    return large_letter_.has_value();
  }

  const coord::share_key& key_;
  std::string topic_;
  const record_window::dead_range& range_;
  const topic_view& target_;
  wire::codec_context& codecs_;
  std::int64_t now_ms_;
  std::size_t bytes_max_;
  wire::batch_builder builder_;
  /// The codec of the batch that is being copied.
  wire::codec source_codec_ = wire::codec::none;
  /// Set in place of `builder_`'s records, for one letter that fits only when compressed.
  std::optional<shared_bytes> large_letter_;
};

rt::task<result<topic_view>> find_dead_letter_topic(shard& at, const coord::delivery_settings& settings,
                                                    const topic_id& source) {
  const std::string& name = settings.dead_letter_topic;
  MOLDAU_CO_TRY(metadata::check_dead_letter_topic(at.config(), name));
  if (at.find_topic(name) == nullptr && at.config().boolean("errors.deadletterqueue.auto.create.topics.enable")) {
    co_await auto_create_dead_letter_topic(at, name);
  }
  const topic_view* topic = at.find_topic(name);
  const auto refuse = [&](std::string_view why) {
    return fail(errc::invalid_config, fmt::format("topic {} {}", name, why));
  };
  if (topic == nullptr) co_return refuse("doesn't exist");
  if (topic->validation.is_on()) co_return refuse("has schema validation, which dead letters needn't pass");
  // The broker writes without any client's rights, so the topic's owner has to agree. Without ACLs, the group's default
  // topic needs no consent: a client may have created it by subscribing before the first letter.
  const metadata::config_map& set = at.image().config_of(metadata::config_resource_type::topic, name);
  const auto enabled = set.find("errors.deadletterqueue.group.enable");
  const bool has_consent = enabled == set.end() ? settings.is_default_dead_letter_topic &&
                                                      at.config().string("authorizer.class.name").empty()
                                                : config::equal_ignoring_case(config::trimmed(enabled->second), "true");
  if (!has_consent) co_return refuse("needs errors.deadletterqueue.group.enable=true");
  if (topic->mirror) co_return refuse("is a read-only mirror");
  if (topic->id == source) co_return refuse("is the topic that the records come from");
  if (topic->config.cleanup_compact) co_return refuse("is compacted, so it would drop dead letters");
  co_return *topic;
}

rt::task<result<void>> append_dead_letters(shard& there, topic_id_partition id, shared_bytes batch) {
  replica::partition* found = there.find_partition(id);
  if (found == nullptr) co_return fail(errc::not_leader_or_follower);
  const replica::partition::use partition(*found);
  MOLDAU_CO_TRY_ASSIGN(const auto space, there.owner().disks().admit(partition->log().directory(),
                                                                     disk_monitor::writer::producer, batch.size()));
  MOLDAU_CO_TRY_ASSIGN(const auto appended, partition->append(std::move(batch), true));
  const auto done =
      co_await partition->await_committed(appended.last_offset + 1, partition->epoch(),
                                          there.world().now() + std::chrono::milliseconds(dead_letter_timeout_ms));
  // A partition wakes its waiters from inside its own work.
  co_await there.world().sleep_for({});
  co_return done;
}

rt::task<result<void>> produce_dead_letters(shard& at, const topic_view& topic, partition_id partition,
                                            shared_bytes batch) {
  const metadata::partition* known = find_in_metadata(at, topic.name, partition);
  if (known == nullptr || known->leader == no_broker) co_return fail(errc::leader_not_available);
  if (known->leader == at.owner().id()) {
    const topic_id_partition id{topic.id, partition};
    const unsigned core = at.core_of(id);
    co_return co_await at.world().call_on(core,
                                          [&] { return append_dead_letters(at.on_core(core), id, std::move(batch)); });
  }
  wire::protocol::produce_request request{.acks = -1, .timeout_ms = dead_letter_timeout_ms};
  auto& to = request.topic_data.emplace_back();
  to.name = topic.name;
  to.topic_id = topic.id;
  to.partition_data.push_back({.index = partition, .records = batch.view()});
  MOLDAU_CO_TRY_ASSIGN(const auto response,
                       co_await at.shares().link().ask<wire::protocol::produce_response>(known->leader, request));
  if (response->responses.empty() || response->responses.front().partition_responses.empty())
    co_return fail(errc::malformed);
  const auto& outcome = response->responses.front().partition_responses.front();
  if (outcome.error_code != errc::none)
    co_return fail(outcome.error_code, std::string(outcome.error_message.value_or("")));
  co_return result<void>{};
}

}  // namespace

rt::task<result<written_dead_letters>> write_dead_letters(shard& at, const coord::share_key& key,
                                                          coord::delivery_settings settings,
                                                          record_window::dead_range range) {
  // A group that reads its own dead letters has them in that topic already.
  const topic_view* known = at.find_topic(settings.dead_letter_topic);
  if (settings.is_default_dead_letter_topic && known != nullptr && known->id == key.id.topic)
    co_return written_dead_letters{range.last};
  MOLDAU_CO_TRY_ASSIGN(const topic_view target, co_await find_dead_letter_topic(at, settings, key.id.topic));
  replica::partition* found = at.find_partition(key.id);
  if (found == nullptr) co_return fail(errc::not_leader_or_follower, "this broker doesn't lead the partition");
  letter_batch letters(key, found->topic(), range, target, at.codecs(), at.world().wall_ms());
  const offset last = std::min(range.last, range.first + (dead_letters_at_once - 1));
  offset next = range.first;
  if (const replica::partition::use source(*found); next < source->log_start()) {
    while (next <= last && next < source->log_start() && letters.add(next, nullptr, " The record has been deleted."))
      ++next;
  } else {
    MOLDAU_CO_TRY_ASSIGN(const auto batches, co_await read_batches(at, *source,
                                                                   {next, last + 1, source->high_watermark(),
                                                                    dead_letter_read_bytes, at.world().now()}));
    // Compaction has removed them, unless this leader has yet to learn that they are committed.
    if (batches.empty() && source->high_watermark() > last) letters.add_missing(next, last + 1);
    for (const shared_bytes& batch : batches) {
      if (!letters.add_from(batch, next, last, settings.copies_dead_letters)) break;
    }
  }
  if (next == range.first) {
    co_return fail(
        errc::message_too_large,
        fmt::format("offset {} can't be read yet, or max.message.bytes of {} is too small", next.value(), target.name));
  }
  const written_dead_letters out{next - 1, letters.count()};
  if (out.count == 0) co_return out;
  MOLDAU_CO_TRY_ASSIGN(shared_bytes batch, letters.finish());
  const partition_id partition(key.id.partition.value() % target.partitions);
  if (const auto sent = co_await produce_dead_letters(at, target, partition, std::move(batch)); !sent) {
    co_return fail(sent.error().code, fmt::format("the write to {}-{} failed with {}", target.name, partition.value(),
                                                  name(sent.error().code)));
  }
  co_return out;
}

}  // namespace moldau::broker
