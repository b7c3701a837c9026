// Fetches and acknowledgements of a share partition.
#include "server/broker/share/share_partition.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "core/wire/record_batch.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/share/batch_reads.hpp"
#include "server/broker/share/share_service.hpp"

namespace moldau::broker {
namespace {

/// A fetch reads this often at most before it lets other work run.
constexpr int share_reads_in_a_row = 64;

}  // namespace

share_partition::share_partition(share_service& service, coord::share_key key, const replica::partition& of)
    : service_(service),
      shard_(service.home()),
      key_(std::move(key)),
      topic_(of.topic()),
      epoch_(of.epoch()),
      reading_(shard_.world()) {}

std::int64_t share_partition::now_ms() const {
  return std::chrono::duration_cast<std::chrono::milliseconds>(shard_.world().now().time_since_epoch()).count();
}

replica::partition* share_partition::partition() const {
  replica::partition* found = is_closed_ ? nullptr : shard_.find_partition(key_.id);
  return found != nullptr && found->leads() && found->epoch() == epoch_ ? found : nullptr;
}

offset share_partition::readable_end(const replica::partition& of) const {
  return of.readable_end(settings_.is_read_committed ? replica::isolation::read_committed
                                                     : replica::isolation::read_uncommitted);
}

void share_partition::refresh_settings() {
  const auto& image = shard_.view().image;
  if (!settings_image_.owner_before(image) && !image.owner_before(settings_image_)) return;
  settings_image_ = image;
  settings_ = coord::delivery_settings::of(*image, shard_.config(), key_.group);
}

void share_partition::attach(lock_holder holder, const std::string& member, rt::time_point received) {
  refresh_settings();
  used_at_ms_ = now_ms();
  const bool is_new = holders_.try_emplace(holder, member).second;
  if (is_new || (window_ ? received > lease_end_ : used_at_ms_ >= load_again_at_ms_)) start_load();
}

bool share_partition::is_delivery_pending() const {
  const replica::partition* found = is_load_timely() && !is_store_failing_ ? partition() : nullptr;
  if (found == nullptr) return false;
  if (!window_) return true;
  const auto next = window_->next_deliverable(window_->start(), {.records_left = 1});
  return next && next->first < readable_end(*found);
}

rt::task<void> share_partition::await_load(rt::time_point deadline) {
  while (is_load_timely() && shard_.world().now() < deadline) {
    const rt::time_point due(std::chrono::milliseconds{load_due_ms_});
    const auto timeout = shard_.world().post_at(std::min(due, deadline), [this] { notify(false); });
    co_await stored_.wait();
  }
}

std::uint64_t share_partition::deliverable_bytes(std::uint32_t enough) {
  replica::partition* found = partition();
  if (found == nullptr || !can_deliver()) return 0;
  const auto next = window_->next_deliverable(window_->start(), {.records_left = 1});
  if (!next || next->first >= readable_end(*found)) return 0;
  if (next->first < window_->end()) return enough;
  const auto read =
      found->log().try_read({.from = next->first, .max_bytes = enough, .upper_bound = readable_end(*found)});
  if (!read || read->chunks.empty()) return enough;
  // A read from a file ends with its segment, and one from the cache before the batch that doesn't fit.
  const auto* last = std::get_if<shared_bytes>(&read->chunks.back());
  const bool has_more = last != nullptr ? wire::batch_view(*last).next_offset() < readable_end(*found)
                                        : next->first < found->log().segment_extents().back().base;
  return has_more ? enough : read->size_bytes;
}

std::pair<std::uint64_t, offset> share_partition::progress() const {
  const replica::partition* found = partition();
  return {releases_, found == nullptr ? no_offset : readable_end(*found)};
}

void share_partition::watch(rt::callback& on_release, rt::callback& on_append) {
  watchers_.add(on_release);
  if (replica::partition* found = partition()) found->add_reader(on_append);
}

rt::task<result<void>> share_partition::fetch(record_claim& claim, delivery& into) {
  const auto turn = co_await reading_.lock();
  if (partition() == nullptr || !can_deliver()) co_return result<void>{};
  const replica::partition::use source(*partition());
  const std::uint64_t generation = generation_;
  result<void> outcome;
  offset next = window_->start();
  for (int reads = 0; outcome && claim.records_left > 0; ++reads) {
    window_->trim(source->log_start());
    const auto wanted = window_->next_deliverable(next, claim);
    const offset end = readable_end(*source);
    if (!wanted || wanted->first >= end) break;
    if (reads == share_reads_in_a_row) {
      notify(true);
      break;
    }
    next = wanted->first;
    const auto room = static_cast<std::uint32_t>(into.max_bytes - std::min(into.max_bytes, into.size_bytes));
    const auto batches =
        co_await read_batches(shard_, *source, {next, next + wanted->count, end, room, into.requested});
    result<std::set<offset>> aborted;
    if (batches && !batches->empty() && settings_.is_read_committed)
      aborted = co_await find_aborted(shard_, *source, *batches);
    // The locks that this claim has taken are gone with their window.
    if (generation != generation_) {
      claim.acquired.clear();
      into.batches.clear();
      into.size_bytes = 0;
      co_return result<void>{};
    }
    if (!batches && next < source->log_start()) continue;
    if (!batches || !aborted) {
      outcome = std::unexpected(batches ? aborted.error() : batches.error());
      if (outcome.error().code == errc::corrupt_message) source->log().report_damage(next, outcome.error().message);
      break;
    }
    // Compaction has left nothing up to the end.
    if (batches->empty()) window_->skip(next, end - 1);
    for (std::size_t i = 0; outcome && i < batches->size() && claim.records_left > 0; ++i) {
      outcome = take_batch((*batches)[i], next, aborted->contains(wire::batch_view((*batches)[i]).base_offset()), claim,
                           into);
    }
  }
  window_->finish(claim);
  after_change();
  if (!claim.acquired.empty() || (!outcome && outcome.error().code == errc::would_block)) co_return result<void>{};
  co_return outcome;
}

/// Errors: `would_block` if the response has no room for it.
result<void> share_partition::take_batch(const shared_bytes& bytes, offset& next, bool is_aborted, record_claim& claim,
                                         delivery& into) {
  const wire::batch_view batch(bytes);
  // A compressed message of the old formats names only its last offset.
  const offset first = batch.is_legacy() ? next : batch.base_offset();
  if (first > next) window_->skip(next, first - 1);
  next = batch.next_offset();
  if (batch.is_control() || batch.record_count() == 0 || is_aborted) {
    window_->skip(first, batch.last_offset());
    return {};
  }
  if (into.size_bytes + bytes.size() > into.max_bytes && !(into.may_exceed && into.batches.empty()))
    return fail(errc::would_block);
  if (window_->acquire(first, batch.last_offset(), claim, now_ms())) {
    into.batches.push_back(bytes);
    into.size_bytes += bytes.size();
  }
  return {};
}

result<share_partition::receipt> share_partition::acknowledge(lock_holder holder,
                                                              std::span<const acknowledgement> ranges) {
  if (!window_) return fail(errc::invalid_record_state, "The member holds no records: the partition is being loaded.");
  refresh_settings();
  used_at_ms_ = now_ms();
  MOLDAU_TRY(window_->acknowledge(holder, ranges, used_at_ms_));
  receipt out{.generation = generation_, .version = window_->version()};
  for (const acknowledgement& one : ranges) {
    service_.metrics().acknowledged[static_cast<std::size_t>(one.type)]->add(
        static_cast<std::uint64_t>(one.last - one.first + 1));
    if (one.type != acknowledgement_type::reject) continue;
    if (out.last_rejected < out.first_rejected) out.first_rejected = one.first;
    out.last_rejected = one.last;
  }
  after_change();
  return out;
}

rt::task<result<void>> share_partition::await_stored(receipt acknowledged, rt::time_point deadline) {
  std::unique_ptr<rt::timer> timeout;
  for (;;) {
    if (acknowledged.generation != generation_) {
      co_return fail(errc::not_leader_or_follower,
                     "The partition's leader has changed, or the group's offsets were reset.");
    }
    // A rejection is stored after its dead letter.
    if (acknowledged.first_rejected <= acknowledged.last_rejected &&
        !window_->first_dead(acknowledged.first_rejected, acknowledged.last_rejected)) {
      acknowledged = {.generation = generation_, .version = window_->version()};
    }
    const bool waits_for_dead_letters = acknowledged.first_rejected <= acknowledged.last_rejected;
    if (!waits_for_dead_letters && stored_version_ >= acknowledged.version) co_return result<void>{};
    if (shard_.stopping() && !is_storing_) co_return fail(errc::not_leader_or_follower, "The broker is stopping.");
    if (shard_.world().now() >= deadline) {
      co_return fail(errc::request_timed_out, fmt::format("The acknowledgements aren't stored yet. {}", stuck_reason_));
    }
    if (timeout == nullptr) timeout = shard_.world().post_at(deadline, [this] { notify(false); });
    co_await stored_.wait();
  }
}

void share_partition::release_all(lock_holder holder) {
  holders_.erase(holder);
  if (window_) {
    refresh_settings();
    window_->release_all(holder, now_ms());
    after_change();
  } else if (holders_.empty()) {
    service_.remove_partition(*this);
  }
}

}  // namespace moldau::broker
