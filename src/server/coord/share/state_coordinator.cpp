#include "server/coord/share/state_coordinator.hpp"

#include <algorithm>
#include <utility>

#include "core/wire/coordinator/share_snapshot_key.hpp"
#include "core/wire/coordinator/share_snapshot_value.hpp"
#include "core/wire/coordinator/share_update_key.hpp"
#include "core/wire/coordinator/share_update_value.hpp"
#include "core/wire/reader.hpp"
#include "server/coord/group_coordinator.hpp"

namespace moldau::coord {
namespace {

using wire::coordinator::share_snapshot_key;
using wire::coordinator::share_snapshot_value;
using wire::coordinator::share_update_key;
using wire::coordinator::share_update_value;

template <typename Key>
shared_bytes encode_share_key(const share_key& key) {
  return encode_key(Key{.group_id = key.group, .topic_id = key.id.topic, .partition = key.id.partition});
}

record share_update(const share_key& key, std::int32_t snapshot_epoch, const share_state& change) {
  share_update_value value{.snapshot_epoch = snapshot_epoch,
                           .leader_epoch = change.epoch,
                           .start_offset = change.start,
                           .delivery_complete_count = change.complete_count};
  put_ranges(merge_ranges(change.ranges, change.start), value.state_batches);
  return {encode_share_key<share_update_key>(key), encode_value(value, 0)};
}

}  // namespace

share_state_coordinator::share_state_coordinator(share_state_options options, runtime::appender append,
                                                 base::logger log)
    : options_(std::move(options)),
      log_(log),
      runtime_(*this, std::move(append), {.commit_timeout_ms = options_.write_timeout_ms}) {}

void share_state_coordinator::set_time(instant now) {
  now_ = now;
  runtime_.set_time(now.monotonic_ms);
}

void share_state_coordinator::handle(const share_state_request& request, instant now, reply<share_state_result> done) {
  set_time(now);
  // Only writes are batched. They change no epoch, so each can be checked before the earlier ones are applied.
  const bool is_write = request.operation == share_operation::write;
  if (!is_write) runtime_.flush();
  auto change = record_for(request);
  if (!change) return done({.error = change.error().code});
  share_state_result out;
  if (const auto found = entries_.find(request.key); found != entries_.end()) {
    if (!is_write) out.state = found->second.state;
    if (is_write && found->second.updates >= options_.updates_per_snapshot) {
      runtime_.flush();
      runtime_.write({snapshot_of(request.key, found->second)}, [](errc) {});
      runtime_.flush();
      change = record_for(request);
    }
  }
  auto respond = [done = std::move(done), out = std::move(out)](errc error) mutable {
    if (error != errc::none) out = {.error = append_error_to_response(error)};
    done(std::move(out));
  };
  if (!*change) return runtime_.after_writes(std::move(respond));
  runtime_.write({**change}, std::move(respond));
  if (!is_write) runtime_.flush();
}

result<std::optional<record>> share_state_coordinator::record_for(const share_state_request& request) const {
  const share_key& key = request.key;
  const share_state& asked = request.state;
  if (key.group.empty() || key.id.partition < partition_id(0)) return fail(errc::invalid_request);
  const auto found = entries_.find(key);
  const entry* stored = found == entries_.end() ? nullptr : &found->second;
  const bool has_old_state_epoch = stored != nullptr && asked.state_epoch < stored->state.state_epoch;

  if (request.operation == share_operation::summarize) return std::nullopt;
  if (request.operation == share_operation::remove) {
    if (stored == nullptr) return std::nullopt;
    return record{encode_share_key<share_snapshot_key>(key), std::nullopt};
  }
  if (request.operation == share_operation::initialize) {
    if (stored != nullptr && request.replace == replace_rule::never) return std::nullopt;
    if (has_old_state_epoch) return fail(errc::fenced_state_epoch);
    if (stored != nullptr && request.replace == replace_rule::if_older &&
        asked.state_epoch == stored->state.state_epoch) {
      return std::nullopt;
    }
    entry fresh = stored == nullptr ? entry() : *stored;
    fresh.created_ms = now_.wall_ms;
    fresh.state = {.state_epoch = asked.state_epoch,
                   .epoch = std::max(fresh.state.epoch, asked.epoch),
                   .start = asked.start,
                   .complete_count = asked.start == no_offset ? -1 : 0};
    return snapshot_of(key, fresh);
  }

  if (stored == nullptr) return fail(errc::invalid_request);
  const bool is_read = request.operation == share_operation::read;
  if (is_read && (asked.epoch == no_leader_epoch || asked.epoch == stored->state.epoch)) return std::nullopt;
  if (asked.epoch < stored->state.epoch) return fail(errc::fenced_leader_epoch);
  if (is_read) {
    // The new epoch fences the previous leader's writes.
    return share_update(
        key, stored->snapshot_epoch,
        {.epoch = asked.epoch, .start = stored->state.start, .complete_count = stored->state.complete_count});
  }
  if (has_old_state_epoch) return fail(errc::fenced_state_epoch);
  // A write that was overtaken must not move the start back.
  const share_state& newer = asked.start < stored->state.start ? stored->state : asked;
  return share_update(
      key, stored->snapshot_epoch,
      {.epoch = asked.epoch, .start = newer.start, .complete_count = newer.complete_count, .ranges = asked.ranges});
}

record share_state_coordinator::snapshot_of(const share_key& key, const entry& stored) const {
  share_snapshot_value value{.snapshot_epoch = stored.snapshot_epoch == INT32_MAX ? 0 : stored.snapshot_epoch + 1,
                             .state_epoch = stored.state.state_epoch,
                             .leader_epoch = stored.state.epoch,
                             .start_offset = stored.state.start,
                             .delivery_complete_count = stored.state.complete_count,
                             .create_timestamp = stored.created_ms,
                             .write_timestamp = now_.wall_ms};
  put_ranges(stored.state.ranges, value.state_batches);
  return {encode_share_key<share_snapshot_key>(key), encode_value(value, 0)};
}

void share_state_coordinator::apply(bytes_view key, std::optional<bytes_view> value, record_place place) {
  last_offset_ = place.offset;
  wire::reader key_in(key);
  const std::int16_t type = key_in.i16();
  if (type != share_snapshot_key::type_id && type != share_update_key::type_id) return;
  // Both keys have the same fields.
  const auto named = share_snapshot_key::decode(key_in, 0);
  if (!named) return;
  const share_key of{std::string(named->group_id), {named->topic_id, named->partition}};
  if (!value) {
    if (type == share_snapshot_key::type_id) entries_.erase(of);
    return;
  }
  const auto skip = [&](const error& why) {
    log_.warn("skipping the state of share group {} at offset {} of its log: {}", of.group, place.offset.value(),
              why.message);
  };
  wire::reader in(*value);
  const std::int16_t version = in.i16();
  if (type == share_snapshot_key::type_id) {
    const auto read = share_snapshot_value::decode(in, version);
    if (!read) return skip(read.error());
    entry& stored = entries_[of];
    stored = {.state = {.state_epoch = read->state_epoch,
                        .epoch = std::max(stored.state.epoch, read->leader_epoch),
                        .start = read->start_offset,
                        .complete_count = read->delivery_complete_count,
                        .ranges = merge_ranges(ranges_of(read->state_batches), read->start_offset)},
              .snapshot_epoch = read->snapshot_epoch,
              .created_ms = read->create_timestamp,
              .snapshot_offset = place.offset};
    return;
  }
  const auto read = share_update_value::decode(in, version);
  if (!read) return skip(read.error());
  // Its snapshot has been pruned, so a later snapshot or tombstone follows.
  const auto found = entries_.find(of);
  if (found == entries_.end()) return;
  ++found->second.updates;
  share_state& state = found->second.state;
  state.epoch = std::max(state.epoch, read->leader_epoch);
  if (read->start_offset >= state.start) {
    state.start = read->start_offset;
    state.complete_count = read->delivery_complete_count;
  }
  std::ranges::copy(ranges_of(read->state_batches), std::back_inserter(state.ranges));
  state.ranges = merge_ranges(std::move(state.ranges), state.start);
}

void share_state_coordinator::loaded(instant now) {
  set_time(now);
  next_prune_ms_ = now.monotonic_ms + options_.prune_interval_ms;
}

void share_state_coordinator::committed(offset end, instant now) {
  set_time(now);
  runtime_.committed(end);
}

void share_state_coordinator::poll(instant now) {
  set_time(now);
  runtime_.expire();
  if (now.monotonic_ms < next_prune_ms_) return;
  next_prune_ms_ = now.monotonic_ms + options_.prune_interval_ms;
  prune();
}

std::optional<std::int64_t> share_state_coordinator::next_deadline_ms() const {
  return std::min(next_prune_ms_, runtime_.next_deadline_ms().value_or(INT64_MAX));
}

void share_state_coordinator::prune() {
  runtime_.flush();
  const bool has_grown = last_offset_ != pruned_at_;
  std::vector<record> written;
  for (auto& [key, stored] : entries_) {
    const bool lacks_topic = !options_.topic_exists(key.id.topic);
    if (std::exchange(stored.lacked_topic, lacks_topic) && lacks_topic) {
      written.push_back({encode_share_key<share_snapshot_key>(key), std::nullopt});
    } else if (has_grown && !lacks_topic && stored.snapshot_offset <= pruned_at_) {
      written.push_back(snapshot_of(key, stored));
    }
  }
  if (!has_grown && written.empty()) return;
  runtime_.write(std::move(written), {.atomic = false}, [](errc) {});
  runtime_.flush();
  pruned_at_ = last_offset_;
  offset needed = last_offset_;
  for (const auto& [key, stored] : entries_) needed = std::min(needed, stored.snapshot_offset);
  runtime_.after_writes([this, needed](errc error) {
    if (error == errc::none) options_.on_prunable(needed);
  });
}

}  // namespace moldau::coord
