#include "client/consumer/fetch_buffer.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include "client/consumer/poll_size.hpp"

namespace moldau::client {

namespace {

/// A poll's records should still be in the processor's cache when the application reads them, and yet be enough to
/// outweigh the change of threads.
constexpr std::size_t poll_bytes = std::size_t{8} << 20U;
constexpr std::size_t poll_records = poll_size::most_records;
/// Both count decompressed bytes, because a part may grow a hundredfold.
constexpr std::size_t opened_ahead_bytes = std::size_t{4} << 20U;
constexpr std::size_t opened_at_once_bytes = std::size_t{2} << 20U;

}  // namespace

consumed_partition* fetch_buffer::state_of(const part& one) const {
  const auto found = assigned_.find(*one.of);
  return found == assigned_.end() || found->second.round() != one.round ? nullptr : &found->second;
}

bool fetch_buffer::is_readable(const part& one) const {
  const consumed_partition* const state = state_of(one);
  return state != nullptr && !state->paused && !state->leaving;
}

bool fetch_buffer::has_readable_before(std::uint64_t part_number) const {
  for (std::size_t i = first_part_; i < parts_.size() && parts_[i].number < part_number; ++i) {
    if (is_readable(parts_[i])) return true;
  }
  return false;
}

bool fetch_buffer::has_records_of(const topic_partition& partition) const {
  return std::ranges::any_of(std::span(parts_).subspan(first_part_),
                             [&](const part& one) { return *one.of == partition && state_of(one) != nullptr; });
}

void fetch_buffer::add(consumed_partition& state, fetched_partition records, std::size_t bytes,
                       const batches_summary& summary, bool is_end) {
  MOLDAU_ASSERT(summary.end > state.fetch_position().offset);
  bytes_ += bytes;
  state.received.bytes += bytes;
  parts_.push_back({.number = next_part_++,
                    .of = state.name(),
                    .round = state.round(),
                    .bytes = bytes,
                    .fetched = std::move(records),
                    .is_compressed = summary.is_compressed,
                    .is_end = is_end});
  state.fetched({summary.end, summary.last_epoch});
}

/// Returns the next part's index.
std::size_t fetch_buffer::drop_part(std::size_t index) {
  MOLDAU_ASSERT(index >= first_part_ && bytes_ >= parts_[index].bytes);
  bytes_ -= parts_[index].bytes;
  if (index != first_part_) {
    parts_.erase(parts_.begin() + static_cast<std::ptrdiff_t>(index));
    return index;
  }
  parts_[first_part_++] = {};
  constexpr std::size_t most_gone = 64;
  if (first_part_ == parts_.size() || first_part_ >= most_gone) {
    parts_.erase(parts_.begin(), parts_.begin() + static_cast<std::ptrdiff_t>(first_part_));
    first_part_ = 0;
  }
  MOLDAU_ASSERT(!parts_.empty() || bytes_ == 0);
  return first_part_;
}

void fetch_buffer::make_room() {
  if (has_readable_before(next_part_)) return;
  while (first_part_ < parts_.size()) {
    if (consumed_partition* state = state_of(parts_[first_part_])) {
      state->rewind(state->position(), user_.next_round());
    }
    drop_part(first_part_);
  }
}

void fetch_buffer::reach_end(consumed_partition& state) {
  if (state.reported_end == state.position().offset) return;
  state.reported_end = state.position().offset;
  if (!std::exchange(state.is_end_untold, true)) ends_.push_back(state.of());
}

void fetch_buffer::repeat_end(topic_partition partition) {
  const auto at = assigned_.find(partition);
  if (at == assigned_.end() || !at->second.reported_end || std::exchange(at->second.is_end_untold, true)) return;
  ends_.push_back(std::move(partition));
}

void fetch_buffer::open_ahead() {
  if (is_opening_ || is_stopped_) return;
  std::size_t ahead = 0;
  for (std::size_t i = first_part_; i < parts_.size() && ahead < opened_ahead_bytes; ++i) {
    part& next = parts_[i];
    if (!next.is_compressed || !is_readable(next)) continue;
    if (next.opened) ahead += next.opened->bytes;
    if (next.opened || !next.fetched || next.fetched->is_done()) continue;
    is_opening_ = true;
    fetched_partition what = *std::exchange(next.fetched, std::nullopt);
    tasks_.spawn(open_on_worker(next.number, std::move(what)));
    return;
  }
}

rt::task<void> fetch_buffer::open_on_worker(std::uint64_t number, fetched_partition what) {
  const auto self = user_.keep_alive();
  MOLDAU_ASSERT(is_opening_);
  std::optional<error> wrong;
  body_ptr opened =
      co_await world_.offload([&] { return what.open(*bodies_, decoding_on_worker_, wrong, opened_at_once_bytes); });
  is_opening_ = false;
  const auto found = std::ranges::find(parts_, number, &part::number);
  if (found != parts_.end()) {
    found->fetched = std::move(what);
    found->opened = std::move(opened);
    found->wrong = std::move(wrong);
  }
  open_ahead();
  user_.on_records_opened();
}

result<void> fetch_buffer::give(polled& into, std::size_t most) {
  const std::size_t enough = std::min(most, poll_records);
  std::size_t bytes = 0;
  if (first_part_ < parts_.size()) into.batches.reserve(std::min<std::size_t>(parts_.size() - first_part_, 16));
  for (std::size_t i = first_part_; i < parts_.size() && bytes < poll_bytes && into.records() < enough;) {
    part& next = parts_[i];
    consumed_partition* const state = state_of(next);
    if (state == nullptr) {
      i = drop_part(i);
      continue;
    }
    if (state->paused || state->leaving) {
      ++i;
      continue;
    }
    if (!next.opened) {
      // The worker opens it.
      if (next.is_compressed) break;
      next.opened = next.fetched->open(*bodies_, decoding_here_, next.wrong);
    }
    if (!give_from(next, *state, most - into.records(), into)) break;
    bytes += next.opened->bytes;
    if (next.wrong) {
      if (into.batches.empty()) return std::unexpected(*next.wrong);
      break;
    }
    if (!next.fetched->is_done()) {
      next.opened.reset();
      next.given = 0;
      continue;
    }
    if (next.is_end) reach_end(*state);
    i = drop_part(i);
  }
  open_ahead();
  for (topic_partition& end : ends_) {
    // A seek or a new assignment clears the mark.
    const auto at = assigned_.find(end);
    if (at != assigned_.end() && std::exchange(at->second.is_end_untold, false)) into.ends.push_back(std::move(end));
  }
  ends_.clear();
  return {};
}

/// Returns whether all opened records of the part have been handed out.
bool fetch_buffer::give_from(part& from, consumed_partition& state, std::size_t most, polled& into) {
  const std::span<const record_view> left =
      std::span<const record_view>(from.opened->decoded.records).subspan(from.given);
  const bool is_all = left.size() <= most;
  const auto now = is_all ? left : left.first(most);
  log_position behind{from.opened->next_offset, from.opened->next_epoch};
  // A malformed record's offset may lie behind its batch.
  if (!is_all) behind = {std::min(left[most].offset, behind.offset), left[most - 1].leader_epoch};
  if (behind.epoch == no_leader_epoch) behind.epoch = state.position().epoch;
  if (!now.empty()) {
    user_.on_next_batch(state);
    state.begin_batch();
    from.opened->retain();
    bodies_->batches_held.fetch_add(1, std::memory_order_relaxed);
    into.batches.emplace_back(from.opened.get(), now,
                              committed_offset{.offset = behind.offset, .leader_epoch = behind.epoch, .metadata = {}});
  }
  from.given += now.size();
  state.received.records += now.size();
  if (behind.offset > state.position().offset) state.hand_out(behind);
  return is_all;
}

}  // namespace moldau::client
