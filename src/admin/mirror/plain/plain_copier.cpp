#include "admin/mirror/plain/plain_copier.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/copy/messages.hpp"
#include "core/wire/record_reader.hpp"

namespace moldau::mirror {
namespace {

plain_partition& as_plain(partition_copy& copy) {
  return static_cast<plain_partition&>(copy);
}

bool is_lasting_fetch_error(errc code) {
  return peer::is_refusal(code) || code == errc::topic_authorization_failed || code == errc::corrupt_message ||
         code == errc::unsupported_version || code == errc::unsupported_compression_type || code == errc::log_truncated;
}

error name_write_error(const topic_partition& target, const error& why) {
  const std::string_view advice = why.code == errc::message_too_large
                                      ? " (if the source has it compressed, add --codec; otherwise raise that limit)"
                                      : "";
  return {why.code, fmt::format("writing to partition {} of '{}': {}{}", target.partition.value(), target.topic,
                                why.message, advice)};
}

}  // namespace

void sent_timestamps::add(std::int64_t ms) {
  const std::lock_guard held(mutex_);
  waiting_.push_back(ms);
}

bool sent_timestamps::is_kept(const client::delivery_report& report) {
  const std::lock_guard held(mutex_);
  has_failed_ = has_failed_ || report.error != nullptr;
  if (has_failed_ || waiting_.empty()) return true;
  // For a batch that was sent twice, Apache Kafka reports the batch's highest timestamp.
  const bool out = waiting_.front() < 0 || report.timestamp_ms == last_kept_ms_ ||
                   std::ranges::find(waiting_, report.timestamp_ms) != waiting_.end();
  waiting_.pop_front();
  last_kept_ms_ = report.timestamp_ms;
  has_failed_ = !out;
  return out;
}

void plain_partition::advance(offset to) {
  tracker.finished_batch(to, last_read);
  note_passed(tracker.position());
  if (next() < stop_at) return;
  progress.caught_up_ms = std::max(progress.caught_up_ms, started_ms);
  drop();
}

rt::task<result<void>> compare_last_record(site& source, const plain_partition& of) {
  const source_evidence last = of.last_read;
  if (last.at < offset(0)) co_return result<void>();
  site_log log(source, of.name, client::isolation::read_uncommitted);
  const auto fetched = co_await log.fetch(last.at, last.at + 1);
  // Retention may have deleted the record. The next fetch notices a log that has become shorter.
  if (!fetched && fetched.error().code == errc::offset_out_of_range) co_return result<void>();
  MOLDAU_CO_TRY(fetched);
  MOLDAU_CO_TRY_ASSIGN(const auto batch, wire::batch_iterator(fetched->bytes).next());
  if (!batch) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(const history verdict, copy::compare_batches(last, *batch));
  if (!copy::has_diverged(verdict)) co_return result<void>();
  co_return fail(errc::log_truncated,
                 fmt::format("the source has lost records that were copied: {} now has another record at offset {}. {}",
                             copy::name_of(of.name), last.at.value(), advise_new_copy(of.name.topic)));
}

result<void> plain_copier::open(client::producer_options options) {
  options.on_delivery = [this](const client::delivery_report& report) { on_delivery(report); };
  options.when_full = client::when_full::fail;
  // A later run copies a refused record. Behind newer records, it would make a key's old value the newest again.
  options.stop_at_failure = true;
  MOLDAU_TRY_ASSIGN(client::producer made, client::producer::make(std::move(options)));
  producer_.emplace(std::move(made));
  return {};
}

void plain_copier::add(std::shared_ptr<plain_partition> partition) {
  MOLDAU_ASSERT(!partitions_.contains(partition->name));
  partition->advance(partition->tracker.position());
  // The client may still know an earlier topic of this name.
  source_.cluster()->view().forget(partition->name.topic);
  partitions_[partition->name] = partition;
  all_.push_back(std::move(partition));
}

result<void> plain_copier::fit_position(plain_partition& of, offset start, offset end) const {
  const offset position = of.tracker.position();
  if (position > end) {
    return fail(errc::offset_out_of_range,
                fmt::format("partition {} of '{}' ends at offset {}, but offset {} is to be copied next: the source "
                            "has lost records, or it is another topic. {}",
                            of.name.partition.value(), of.name.topic, end.value(), position.value(),
                            advise_new_copy(of.name.topic)));
  }
  if (position < start) {
    note_(fmt::format("the source has deleted offsets {} to {} of partition {} of '{}' before they were copied",
                      position.value(), start.value() - 1, of.name.partition.value(), of.name.topic));
    of.last_read = {};
    of.advance(start);
  }
  return {};
}

void plain_copier::purge() {
  producer_->purge({.in_flight = true}).then([](const result<void>&) {});
}

rt::task<void> plain_copier::close() {
  if (!producer_) co_return;
  // `purge` works during a flush. Each record's report has its error.
  static_cast<void>(co_await client::await_on(source_.world(), producer_->flush()));
  static_cast<void>(co_await client::await_on(source_.world(), producer_->close()));
}

std::optional<error> plain_copier::failure() const {
  const std::lock_guard held(mutex_);
  return failure_;
}

void plain_copier::set_failure(error why) {
  const std::lock_guard held(mutex_);
  // A record is cancelled because another has failed, whose error says more.
  if (!failure_ || (failure_->code == errc::cancelled && why.code != errc::cancelled)) failure_ = std::move(why);
}

resume_points plain_copier::reached() const {
  resume_points out;
  for (const auto& [name, copy] : partitions_) {
    plain_partition& one = as_plain(*copy);
    resume_point& point = out[one.target] = one.tracker.reached();
    point.has_lost_source = one.has_lost_source;
    if (one.tombstone_retention_ms) point.caught_up_ms = one.progress.caught_up_ms;
  }
  return out;
}

plain_counts plain_copier::count() const {
  plain_counts out;
  for (const auto& [name, copy] : partitions_) {
    plain_partition& one = as_plain(*copy);
    const delivery_tracker::amount copied = one.tracker.copied();
    plain_topic_counts& sum = out[name.topic];
    sum.copy = one.target.topic;
    ++sum.partitions;
    sum.records += copied.records;
    sum.bytes += copied.bytes;
    sum.already_there += one.tracker.already_there();
    const offset end = std::min(one.stop_at, one.progress.source_end);
    if (end > one.next()) sum.lag += static_cast<std::uint64_t>(end.value() - one.next().value());
  }
  return out;
}

void plain_copier::note_failure(partition_copy& copy, const error& why, bool backs_off) {
  if (why.code == errc::log_truncated) as_plain(copy).has_lost_source = true;
  if (is_lasting_fetch_error(why.code))
    set_failure({why.code, fmt::format("reading {}: {}", copy::name_of(copy.name), why.message)});
  fetcher::note_failure(copy, why, backs_off);
}

rt::task<result<void>> plain_copier::handle_out_of_range(fetch_round&, fetch_slot& slot) {
  plain_partition& copy = as_plain(*slot.copy);
  MOLDAU_CO_TRY_ASSIGN(const offset start, co_await find_offset(source_, copy.name, client::offset_spec::earliest()));
  MOLDAU_CO_TRY_ASSIGN(const offset end, co_await find_offset(source_, copy.name, client::offset_spec::latest()));
  const auto fitted = fit_position(copy, start, end);
  if (!fitted) {
    // The end may be that of a new topic with this name, or of a broker that is cut off from its cluster.
    std::set<std::string> topic{copy.name.topic};
    MOLDAU_CO_TRY(co_await find_newest_leaders(source_, std::move(topic)));
    const client::cluster_view& view = source_.cluster()->view();
    const client::partition_view* known = view.partition(copy.name.topic, copy.name.partition);
    const bool is_current = known != nullptr && known->leader_epoch == slot.epoch &&
                            !are_different_topics(view.topic(copy.name.topic)->id, copy.source_id);
    if (is_current) {
      copy.has_lost_source = true;
      set_failure(fitted.error());
    }
    co_return fitted;
  }
  if (copy.next() == slot.from) co_return fail(errc::offset_out_of_range, "the source refuses an offset that it has");
  co_return fitted;
}

rt::task<result<bool>> plain_copier::check_last_batch(fetch_round& round, fetch_slot& slot, bytes_view) {
  plain_partition& copy = as_plain(*slot.copy);
  const leader_epoch last_epoch = copy.last_read.epoch;
  if (last_epoch != no_leader_epoch && slot.epoch != last_epoch) {
    // As a consumer does after a change of leader (KIP-320).
    const auto found = co_await find_epoch_end(round, slot, last_epoch);
    if (!found && found.error().code != errc::unsupported_version) co_return std::unexpected(found.error());
    if (found && found->end >= offset(0) && found->end < copy.next()) {
      co_return fail(errc::log_truncated,
                     fmt::format("the source has lost the offsets {} to {}, which were copied. {}", found->end.value(),
                                 copy.next().value() - 1, advise_new_copy(copy.name.topic)));
    }
  }
  if (!std::exchange(copy.is_first_fetch, false)) MOLDAU_CO_TRY(co_await compare_last_record(source_, copy));
  co_return true;
}

result<void> plain_copier::collect(fetch_slot& slot, const copy::fetched_batches& fetched,
                                   copy::read_position& position) {
  plain_partition& copy = as_plain(*slot.copy);
  position.last_epoch = copy.last_read.epoch;
  MOLDAU_TRY(copy::take_committed(fetched, position, copy.stop_at, slot.field));
  slot.last = {.end = position.next, .epoch = position.last_epoch};
  if (position.has_gap) warn_of_expired_tombstones(copy);
  return {};
}

void plain_copier::warn_of_expired_tombstones(plain_partition& of) const {
  const std::int64_t since_ms = of.progress.caught_up_ms;
  if (!of.tombstone_retention_ms || of.last_read.at < offset(0)) return;
  if (source_.world().wall_ms() - since_ms < *of.tombstone_retention_ms) return;
  if (std::exchange(of.warned_outage_ms, since_ms) == since_ms) return;
  note_(
      fmt::format("warning: the copy of {} was behind for longer than delete.retention.ms, so it may have missed "
                  "tombstones and still have deleted keys. Delete '{}' at the destination to have it copied in full",
                  copy::name_of(of.name), of.target.topic));
}

rt::task<std::size_t> plain_copier::append(fetch_round& round) {
  std::size_t bytes = 0;
  for (fetch_slot& slot : round.slots) {
    if (!slot.has_write) continue;
    bytes += slot.field.size();
    if (const auto sent = co_await send_batches(slot, codecs_[round.broker]); !sent) set_failure(sent.error());
    slot.copy->note_success(slot.data->high_watermark, round.sent_ms);
  }
  co_return bytes;
}

rt::task<result<void>> plain_copier::send_batches(fetch_slot& slot, wire::codec_context& codecs) {
  plain_partition& copy = as_plain(*slot.copy);
  wire::batch_iterator walk(slot.field);
  // A stop comes between two batches, where a resume point fits.
  while (copy.is_active() && !source_.cluster()->is_closed() && !failure()) {
    copy.last_read.epoch = slot.last.epoch;
    MOLDAU_CO_TRY_ASSIGN(const auto batch, walk.next());
    if (!batch) {
      copy.advance(slot.last.end);
      break;
    }
    MOLDAU_CO_TRY(co_await send_batch(copy, *batch, codecs));
    copy.advance(batch->next_offset());
  }
  co_return result<void>();
}

rt::task<result<void>> plain_copier::send_batch(plain_partition& to, wire::batch_view batch,
                                                wire::codec_context& codecs) {
  const auto name_read_error = [&](const error& why) {
    return fail(why.code, fmt::format("reading {} at offset {}: {}", copy::name_of(to.name),
                                      batch.base_offset().value(), why.message));
  };
  auto reader = wire::record_reader::open(batch, codecs, {.record_bytes_max = wire::record_limits().batch_bytes_max});
  if (!reader) co_return name_read_error(reader.error());
  const auto tag = static_cast<std::uint64_t>(reinterpret_cast<std::uintptr_t>(&to));
  for (record_view record;;) {
    const result<bool> has_record = reader->next(record);
    if (!has_record) co_return name_read_error(has_record.error());
    if (!*has_record) co_return result<void>();
    if (record.offset < to.next()) continue;
    to.last_read.at = record.offset;
    to.last_read.timestamp_ms = record.timestamp_ms;
    if (to.tracker.is_copied(record)) {
      to.tracker.skipped();
      continue;
    }
    const client::outgoing_record outgoing{.topic = to.target.topic,
                                           .partition = to.target.partition,
                                           .key = record.key,
                                           .value = record.value,
                                           .headers = record.headers,
                                           .timestamp_ms = record.timestamp_ms};
    to.timestamps.add(record.timestamp_ms);
    result<void> sent = producer_->send(outgoing, tag);
    while (!sent && sent.error().code == errc::out_of_memory) {
      sent = co_await client::await_on(source_.world(), producer_->wait_for_room(outgoing));
      if (!sent) break;
      sent = producer_->send(outgoing, tag);
    }
    if (!sent) co_return std::unexpected(name_write_error(to.target, sent.error()));
    to.tracker.sent((record.key ? record.key->size() : 0) + (record.value ? record.value->size() : 0));
  }
}

void plain_copier::on_delivery(const client::delivery_report& report) {
  plain_partition& of = *reinterpret_cast<plain_partition*>(static_cast<std::uintptr_t>(report.tag));
  if (!of.timestamps.is_kept(report)) {
    set_failure(name_write_error(
        of.target, {errc::invalid_config,
                    fmt::format("the destination has replaced the timestamps from offset {} on. Set its "
                                "message.timestamp.type to CreateTime, or delete the copy to have it copied in full",
                                report.offset.value())}));
  }
  if (report.error == nullptr) {
    if (of.tracker.delivered(report.offset)) return;
    return set_failure(
        name_write_error(of.target, {errc::log_truncated,
                                     "the copy has lost records, or it was deleted and created again. Delete it to "
                                     "have it copied in full"}));
  }
  of.tracker.failed();
  set_failure(name_write_error(of.target, *report.error));
}

}  // namespace moldau::mirror
