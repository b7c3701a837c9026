// The producers' state in recovery: snapshots, and the batches behind them.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "core/bytes/crc32c.hpp"
#include "server/storage/batch_walk.hpp"
#include "server/storage/recovery/steps.hpp"

namespace moldau::storage::recovery {
namespace {

/// How far back repeated batches are looked for: longer than Kafka's `delivery.timeout.ms`, and more than a few
/// producers have under way.
constexpr std::int64_t recall_age_ms = 10 * 60 * 1000;
constexpr std::uint64_t recall_bytes_min = 128U << 10U;
constexpr std::uint64_t recall_bytes_max = 8U << 20U;

/// Where some batch at or before `position` begins.
std::uint64_t position_before(offset_index index, std::uint64_t position) {
  index.truncate(no_end, position + 1);
  return index.back().position;
}

/// Recalls batches from the `bytes` before that offset. False if there is nothing more to read. Damaged batches are
/// skipped here, and reported by the step that needs them.
result<bool> recall_from(recovery_state& state, std::uint64_t bytes, offset before) {
  std::vector<std::pair<segment*, std::uint64_t>> parts;
  std::uint64_t left = bytes;
  for (auto one = state.out.segments.rbegin(); one != state.out.segments.rend() && left > 0; ++one) {
    segment& in = **one;
    if (in.base >= before) continue;
    MOLDAU_TRY_ASSIGN(const offset_index index, read_offset_index(state, in));
    const std::uint64_t end = parts.empty() ? index.floor(before - 1).position : in.size;
    const std::uint64_t from = end > left ? position_before(index, end - left) : 0;
    parts.emplace_back(&in, from);
    left -= std::min(left, end - from);
  }
  producer_state earlier;
  for (auto part = parts.rbegin(); part != parts.rend(); ++part) {
    MOLDAU_TRY_ASSIGN(const auto file, state.open_log(*part->first));
    batch_walk walk(*file, part->second, part->first->size);
    while (true) {
      // It reads in large steps, but no large batch whole.
      const auto batch = walk.next_wherever_it_belongs();
      if (!batch && !is_damage(batch.error())) return std::unexpected<error>(batch.error());
      if (!batch || !*batch || (*batch)->base_offset() < offset(0) || (*batch)->base_offset() >= before) break;
      if ((*batch)->has_producer_id() && !(*batch)->is_control()) earlier.update(**batch);
    }
  }
  state.out.producers.recall(earlier);
  return left == 0;
}

/// A producer whose requests were under way when the last process ended repeats up to five of them. A snapshot knows
/// one batch of each, so the part of the log before it is read for the others: without them the repetition would be
/// refused, and a producer that then begins a new epoch would write those records twice. They are usually close
/// together, so the range starts small: a broker with thousands of logs can't read megabytes of each.
result<void> recall_batches(recovery_state& state, offset before) {
  for (std::uint64_t bytes = recall_bytes_min; bytes <= recall_bytes_max; bytes *= 8) {
    if (!state.out.producers.lacks_batches(state.now_ms - recall_age_ms)) break;
    MOLDAU_TRY_ASSIGN(const bool has_more, recall_from(state, bytes, before));
    if (!has_more) break;
  }
  return {};
}

}  // namespace

result<void> load_producers(recovery_state& state, offset at) {
  state.out.loaded_snapshot = {};
  bool is_compacted_behind = false;
  for (std::size_t i = state.scan.snapshots.size(); i-- > 0;) {
    const offset snapshot = state.scan.snapshots[i];
    if (snapshot > at) continue;
    const std::string path = state.snapshot_path(snapshot);
    MOLDAU_TRY_ASSIGN(const shared_bytes content, state.files.read_file(path));
    const std::uint32_t checksum = bytes::crc32c(content.view());
    auto loaded =
        state.out.producers.load_snapshot(content, snapshot, state.now_ms, state.storage.producer_id_expiration_ms);
    if (loaded && state.checks_files() && state.summary && state.summary->snapshot.at == snapshot &&
        state.summary->snapshot.value != checksum) {
      loaded = fail(errc::malformed, "a producer snapshot isn't the one that was written");
    }
    if (loaded && state.out.producers.has_open_transactions() && state.options.options.cleanup_compact) {
      if (!is_compacted_behind) {
        MOLDAU_TRY_ASSIGN(is_compacted_behind, lacks_batches_from(state.files, state.out.segments, snapshot));
      }
      // Compaction may have removed the markers that end these transactions, which would then stay open for ever.
      if (is_compacted_behind) continue;
    }
    if (loaded) {
      state.out.loaded_snapshot = {.at = snapshot, .value = checksum};
      return recall_batches(state, snapshot);
    }
    state.log.warn("{}: {}; it is removed, and an older one is used", path, loaded.error().message);
    MOLDAU_TRY(remove_files(state.files, {path}));
    state.scan.snapshots.erase(state.scan.snapshots.begin() + static_cast<std::ptrdiff_t>(i));
  }
  state.out.producers.clear();
  state.out.producers.set_map_end(state.out.segments.front()->base);
  return {};
}

result<void> replay_producers(recovery_state& state, offset to) {
  const offset from = state.out.producers.map_end();
  if (from >= to) return {};
  for (std::size_t i = 0; from < to && i < state.out.segments.size(); ++i) {
    segment& one = *state.out.segments[i];
    if (one.base >= to) break;
    if (i + 1 < state.out.segments.size() && state.out.segments[i + 1]->base <= from) continue;
    if (one.base > from) MOLDAU_TRY(write_snapshot(state, one.base));
    MOLDAU_TRY_ASSIGN(const auto file, state.open_log(one));
    batch_walk walk(*file, 0, one.size);
    while (true) {
      const auto read = walk.next_header();
      if (!read && is_damage(read.error()) && state.is_deleted(one)) break;
      if (!read) return std::unexpected<error>(read.error());
      const auto& batch = *read;
      if (!batch || batch->last_offset() >= to) break;
      if (batch->last_offset() >= from) state.out.producers.update(*batch);
      // The bytes behind it haven't been checked.
      if (batch->next_offset() >= to) break;
    }
  }
  state.out.producers.set_map_end(to);
  const bool at_base = std::ranges::any_of(state.out.segments, [&](const auto& one) { return one->base == to; });
  return at_base ? write_snapshot(state, to) : result<void>();
}

result<void> write_snapshot(recovery_state& state, offset at) {
  if (state.summary && state.summary->snapshot.at == at) state.summary->snapshot = {};
  if (state.out.loaded_snapshot.at == at) state.out.loaded_snapshot = {};
  const auto place = std::ranges::lower_bound(state.scan.snapshots, at);
  if (place == state.scan.snapshots.end() || *place != at) state.scan.snapshots.insert(place, at);
  return state.files.write_file_atomically(state.snapshot_path(at), state.out.producers.encode_snapshot());
}

result<void> remove_stale_snapshots(recovery_state& state) {
  const offset sound = std::min(state.checked_from.value_or(state.out.log_end), state.out.log_end);
  const auto behind = std::ranges::upper_bound(state.scan.snapshots, sound);
  std::vector<std::string> gone;
  bool newer = false;
  for (auto at = state.scan.snapshots.begin(); at != state.scan.snapshots.end(); ++at) {
    const bool at_base = std::ranges::any_of(state.out.segments, [&](const auto& s) { return s->base == *at; });
    if (at_base && *at <= state.out.log_end && !state.starts_anew) continue;
    if (at < behind && at + 1 == behind && !state.starts_anew) {
      state.out.snapshot = *at;
      continue;
    }
    gone.push_back(rt::join_path(state.out.directory, segment_file_name(*at, names::snapshot)));
    newer |= *at > sound;
  }
  MOLDAU_TRY(remove_files(state.files, gone));
  // A snapshot that came back after a power cut would describe batches that may have been replaced.
  return newer ? state.files.sync_directory(state.out.directory) : result<void>();
}

}  // namespace moldau::storage::recovery
