// A log's indexes in recovery: which can be used, and how the others are rebuilt.
#include <algorithm>
#include <memory>
#include <string_view>

#include "server/storage/batch_walk.hpp"
#include "server/storage/recovery/steps.hpp"

namespace moldau::storage::recovery {
namespace {

/// For a folder without a summary, such as Apache Kafka's. Only a wrong transaction index gives wrong results, so a
/// log is scanned unless its snapshots show that it has no transactions.
result<bool> may_have_transactions(recovery_state& state) {
  if (state.may_have_transactions) return *state.may_have_transactions;
  state.may_have_transactions = true;
  for (const auto& [base, found] : state.scan.segments) {
    const bool is_first = base == state.out.segments.front()->base;
    if (found.has_txn_index || (!is_first && !std::ranges::binary_search(state.scan.snapshots, base))) return true;
  }
  const auto is_transactional = [](const producer_description& one) {
    return one.coordinator_epoch >= 0 || one.current_txn_start_offset != no_offset;
  };
  for (const offset at : state.scan.snapshots) {
    MOLDAU_TRY_ASSIGN(const shared_bytes content, state.files.read_file(state.snapshot_path(at)));
    producer_state producers;
    if (!producers.load_snapshot(content, at, 0, no_end.value())) return true;
    if (std::ranges::any_of(producers.describe(), is_transactional)) return true;
  }
  state.may_have_transactions = false;
  return false;
}

/// Whether a finished segment's indexes can be used as they are.
result<bool> check_finished_indexes(recovery_state& state, segment& one) {
  const auto& found = state.scan.segments.at(one.base);
  if (!found.has_indexes()) return false;
  const segment_summary* listed = state.summary ? state.summary->find(one.base) : nullptr;
  // A crash can come between a roll or a compaction and the summary.
  if (listed == nullptr || listed->log_bytes != one.size) {
    if (!state.checks_files()) return true;
    if (state.summary) return false;
    MOLDAU_TRY_ASSIGN(const bool is_needed, may_have_transactions(state));
    return !is_needed;
  }
  if (listed->offset_index_bytes == found.offset_index_bytes && listed->time_index_bytes == found.time_index_bytes &&
      listed->aborted_count == one.aborted.size() && listed->matches_aborted(one.aborted)) {
    one.summarized_max_timestamp_ms = listed->max_timestamp_ms;
    return true;
  }
  if (!state.checks_files()) return true;
  state.log.warn("an index of {} is missing, cut short or outdated, and is rebuilt", one.path(names::log));
  return false;
}

/// Makes a segment's indexes in memory. Returns where its last whole batch ends.
result<std::uint64_t> index_all_batches(recovery_state& state, segment& one) {
  one.indexes = std::make_unique<active_indexes>(one.base);
  one.aborted.clear();
  one.aborted_persisted = 0;
  if (state.out.producers.map_end() != one.base) {
    MOLDAU_TRY(load_producers(state, one.base));
    MOLDAU_TRY(replay_producers(state, one.base));
  }
  MOLDAU_TRY_ASSIGN(const auto file, state.open_log(one));
  return scan_headers(state, one, *file);
}

/// Rebuilds all three indexes of a finished segment from its batches' headers. Nothing is cut: a damaged segment
/// keeps the indexes that it has.
result<void> rebuild_indexes(recovery_state& state, std::size_t index) {
  segment& one = *state.out.segments[index];
  const offset next = state.out.segments[index + 1]->base;
  const auto walked = index_all_batches(state, one);
  const bool is_whole = walked && *walked == one.size;
  if (!walked && !is_damage(walked.error())) return std::unexpected<error>(walked.error());
  if (!is_whole && state.scan.segments.at(one.base).has_indexes()) {
    state.log.warn("{} is damaged, so its indexes can't be checked", one.path(names::log));
    one.indexes.reset();
    one.largest_time.reset();
    return read_aborted(state, one);
  }
  if (!walked) {
    if (!state.is_deleted(one)) return std::unexpected<error>(walked.error());
    state.log.warn("{} is damaged ({}), but all its records had been deleted: it isn't needed", one.path(names::log),
                   walked.error().message);
  }
  one.indexes->times.maybe_append(one.largest_time.value_or(time_position{}));
  MOLDAU_TRY(write_indexes(state.files, one, take_index_write(one)));
  one.indexes.reset();
  if (!is_whole) return {};
  state.out.producers.set_map_end(next);
  return std::ranges::binary_search(state.scan.snapshots, next) ? result<void>() : write_snapshot(state, next);
}

/// Gives an index's file the size that it has while the segment is appended to. Only zeros follow its entries then.
result<void> resize_index(recovery_state& state, segment& in, std::string_view suffix, std::size_t entries,
                          std::size_t entry_size) {
  const std::uint64_t end = entries * entry_size;
  const std::uint64_t wanted = std::max(end, index_file_size(in.index_room, entry_size));
  MOLDAU_TRY_ASSIGN(const auto file, state.files.open(in.path(suffix), rt::open_mode::write));
  MOLDAU_TRY_ASSIGN(const std::uint64_t size, file->size());
  if (size != end) {
    MOLDAU_TRY(file->truncate(end));
    in.indexes->cut = true;
  }
  return wanted == end ? result<void>() : file->truncate(wanted);
}

/// Whether the last entry that the summary lists is intact. A damaged one could hide the segment's largest timestamp.
result<bool> is_last_time_intact(recovery_state& state, segment& one, const segment_summary& listed, bytes_view times) {
  const time_position last = time_index::parse(times.first(listed.time_index_bytes), one.base, no_end).back();
  const bool has_largest = last.timestamp_ms >= listed.max_timestamp_ms;
  // A clean stop has saved the largest timestamp in both places. Otherwise it may lie behind the last entry.
  if (state.options.clean_shutdown) return has_largest;
  const bool is_loaded = last.offset < std::min(listed.end, state.options.recovery_point);
  if (listed.time_index_bytes == 0 || (has_largest && is_loaded)) return true;
  MOLDAU_TRY_ASSIGN(const auto file, state.open_log(one));
  MOLDAU_TRY_ASSIGN(const offset_index offsets, read_offset_index(state, one));
  const std::uint64_t from = offsets.floor(last.offset).position;
  return matches_time_entry(*file, from, one.size, last.offset, last.timestamp_ms);
}

}  // namespace

result<void> load_finished_segments(recovery_state& state, std::size_t count) {
  std::size_t rebuilt = 0;
  for (; state.finished_count < count; ++state.finished_count) {
    MOLDAU_TRY(read_aborted(state, *state.out.segments[state.finished_count]));
    MOLDAU_TRY_ASSIGN(const bool are_current, check_finished_indexes(state, *state.out.segments[state.finished_count]));
    if (are_current) continue;
    if (rebuilt++ == 0) state.out.producers.set_map_end(no_offset);
    MOLDAU_TRY(rebuild_indexes(state, state.finished_count));
  }
  if (rebuilt > 0) state.log.info("the indexes of {} segment(s) of {} were rebuilt", rebuilt, state.out.directory);
  return {};
}

result<offset> find_indexed_end(recovery_state& state, segment& one) {
  if (!state.scan.segments.at(one.base).has_indexes()) return one.base;
  if (!state.checks_files() || one.size == 0) return no_end;
  MOLDAU_TRY_ASSIGN(const auto content,
                    read_index_file(state.files, one.path(names::time_index), time_index::entry_size));
  const time_index times = time_index::parse(content, one.base, no_end);
  if (!state.summary) {
    MOLDAU_TRY_ASSIGN(const bool has_transactions, may_have_transactions(state));
    if (has_transactions) return one.base;
    MOLDAU_TRY_ASSIGN(const offset_index offsets, read_offset_index(state, one));
    return times.back().offset < offsets.back().offset ? one.base : no_end;
  }
  const segment_summary* listed = state.summary->find(one.base);
  if (listed == nullptr || times.size() * time_index::entry_size < listed->time_index_bytes) return one.base;
  MOLDAU_TRY_ASSIGN(const bool is_intact, is_last_time_intact(state, one, *listed, content));
  if (!is_intact) return one.base;
  MOLDAU_TRY(read_aborted(state, one));
  // An offset index that is too short is completed from its last entry on.
  return listed->matches_aborted(one.aborted) ? std::max(listed->end, one.base) : one.base;
}

result<void> load_indexes(recovery_state& state, segment& one, offset known) {
  one.indexes = std::make_unique<active_indexes>(one.base);
  const auto& found = state.scan.segments.at(one.base);
  active_indexes& in = *one.indexes;
  if (found.has_offset_index && found.has_time_index) {
    MOLDAU_TRY_ASSIGN(const auto offsets,
                      read_index_file(state.files, one.path(names::offset_index), offset_index::entry_size));
    in.offsets = offset_index::parse(offsets, one.base, one.size);
    in.offsets.truncate(known - 1, one.size);
    MOLDAU_TRY_ASSIGN(const auto times,
                      read_index_file(state.files, one.path(names::time_index), time_index::entry_size));
    in.times = time_index::parse(times, one.base, known);
  }
  in.offsets_persisted = in.offsets.size();
  in.times_persisted = in.times.size();
  in.persisted_bytes = in.offsets.back().position;
  one.offset_index_bytes = in.offsets.size() * offset_index::entry_size;
  one.time_index_bytes = in.times.size() * time_index::entry_size;
  one.largest_time.reset();
  if (in.times.size() > 0) one.largest_time = in.times.back();
  std::erase_if(one.aborted, [&](const aborted_entry& e) { return e.last_offset >= known; });
  one.aborted_persisted = one.aborted.size();
  return {};
}

result<void> read_aborted(recovery_state& state, segment& one) {
  one.aborted.clear();
  if (state.scan.segments.at(one.base).has_txn_index) {
    MOLDAU_TRY_ASSIGN(const shared_bytes content, state.files.read_file(one.path(names::txn_index)));
    one.aborted = parse_txn_index(content);
  }
  one.aborted_persisted = one.aborted.size();
  return {};
}

result<offset_index> read_offset_index(recovery_state& state, const segment& of) {
  const auto content = read_index_file(state.files, of.path(names::offset_index), offset_index::entry_size);
  if (!content && content.error().code != errc::not_found) return std::unexpected<error>(content.error());
  return content ? offset_index::parse(*content, of.base, of.size) : offset_index(of.base);
}

result<void> prepare_active_indexes(recovery_state& state) {
  segment& last = *state.out.segments.back();
  const auto found = state.scan.segments.find(last.base);
  if (found == state.scan.segments.end()) return {};
  last.index_room = state.options.options.segment_index_bytes;
  if (!found->second.has_offset_index || !found->second.has_time_index) return create_segment_files(state.files, last);
  active_indexes& in = *last.indexes;
  MOLDAU_TRY(resize_index(state, last, names::offset_index, in.offsets_persisted, offset_index::entry_size));
  return resize_index(state, last, names::time_index, in.times_persisted, time_index::entry_size);
}

}  // namespace moldau::storage::recovery
