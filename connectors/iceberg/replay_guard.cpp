#include "replay_guard.hpp"

#include <algorithm>

#include "commit.hpp"
#include "common/task_note.hpp"
#include "core/values/same_text.hpp"

namespace moldau::connectors::iceberg {
namespace {

/// Calls `visit` with the first and the last record of each run from one partition.
void for_each_run(std::span<const connect::record> records, const auto& visit) {
  for (std::size_t first = 0, end = 0; first < records.size(); first = end) {
    while (end < records.size() && records[end].original_partition == records[first].original_partition &&
           values::is_same_text(records[end].original_topic, records[first].original_topic)) {
      ++end;
    }
    visit(records[first], records[end - 1]);
  }
}

source_partition partition_of(const connect::record& one) {
  return {one.original_topic, one.original_partition};
}

std::string held_text(const std::string& table, const source_partition& partition, const source_position& stored) {
  return "The table " + table + " holds " + partition_text(partition) + " up to offset " +
         std::to_string(stored.next_offset - 1);
}

std::string rollback_text(const std::string& table, const source_partition& partition) {
  return "A rollback has removed records of " + partition_text(partition) + " from the table " + table;
}

std::unexpected<error> refuse_unknown_rollback(const std::string& table, const source_partition& partition) {
  return fatal(rollback_text(table, partition) +
               ", and its snapshots no longer show which. Stop the connector, and use 'moldau connect offsets' to "
               "set the offset at which it shall continue");
}

bool is_from_earlier_release(const source_position& stored) {
  return stored.topic_id.empty() && !stored.last_timestamp_ms;
}

}  // namespace

result<std::optional<source_position>> replay_guard::admit(const std::string& table, const source_position& stored,
                                                           const connect::record& one) {
  const source_partition partition = partition_of(one);
  if (stored.missing_until == unknown_offset) return refuse_unknown_rollback(table, partition);
  std::map<std::string, replay>& tables = replays_[partition];
  auto known = tables.find(table);
  if (known != tables.end() && known->second.stored != stored) {
    // Another task has committed. The records that were skipped so far still await their proof.
    if (known->second.state == replay_state::skipping) rewind(partition, known->second.first_skipped);
    tables.erase(std::exchange(known, tables.end()));
    if (!rewinds_.empty()) return fail(stale_progress, "Another commit has changed the table " + table);
  }
  const auto is_in = [&](replay_state state) { return known != tables.end() && known->second.state == state; };
  source_position next = stored;
  if (!is_in(replay_state::skipping)) next.topic_id = topics_.topic_id(partition.first, partition.second);
  const bool is_below = one.original_offset < stored.next_offset;
  if ((known == tables.end() && is_below) ||
      (!is_in(replay_state::replaced) && are_different_topics(stored.topic_id, next.topic_id))) {
    const replay begun = begin_replay(table, stored, one);
    if (begun.state == replay_state::replaced) {
      MOLDAU_TRY(check_restart(partition, stored, one.original_offset, one.timestamp_ms));
    }
    known = tables.insert_or_assign(table, begun).first;
  }
  if (is_in(replay_state::replaced)) {
    return source_position{.generation = stored.generation + 1, .topic_id = std::move(next.topic_id)};
  }
  if (!is_below) {
    MOLDAU_TRY(refill(table, partition, stored, one.original_offset));
    return next;
  }
  if (is_from_earlier_release(stored) && stored.commit_time_ms > 0 && one.timestamp_ms > stored.commit_time_ms) {
    return fatal(held_text(table, partition, stored) + ", but the record at offset " +
                 std::to_string(one.original_offset) +
                 " is newer than that commit, which names no topic id. Stop the connector and set its offset with "
                 "'moldau connect offsets': to " +
                 std::to_string(stored.next_offset) + " if this is the same topic, and otherwise to 0");
  }
  if (one.original_offset <= known->second.first_skipped) {
    known->second.first_skipped = one.original_offset;
    known->second.first_skipped_timestamp_ms = one.timestamp_ms;
  }
  return std::nullopt;
}

replay_guard::replay replay_guard::begin_replay(const std::string& table, const source_position& stored,
                                                const connect::record& one) {
  const source_partition partition = partition_of(one);
  const std::string held = held_text(table, partition, stored);
  const std::string from = " from offset " + std::to_string(one.original_offset);
  if (are_different_topics(stored.topic_id, topics_.topic_id(partition.first, partition.second))) {
    context_.log(connect::severity::warning, held + " of another topic with this name; writing" + from);
    return {replay_state::replaced, stored};
  }
  if (const auto end = topics_.end_offset(partition.first, partition.second); end && *end < stored.next_offset) {
    context_.log(connect::severity::warning,
                 held + ", but the partition ends before offset " + std::to_string(*end) + "; writing" + from);
    return {replay_state::replaced, stored};
  }
  context_.log(is_from_earlier_release(stored) ? connect::severity::warning : connect::severity::info,
               held + (is_from_earlier_release(stored) ? ", of a topic whose id it doesn't name" : "") + "; skipping" +
                   from +
                   ". To write these records again, reset the connector's offsets with 'moldau connect offsets'");
  task_note(context_).set_skipped(partition.first, partition.second, stored.next_offset);
  return {replay_state::skipping, stored, one.original_offset};
}

result<void> replay_guard::refill(const std::string& table, const source_partition& partition,
                                  const source_position& stored, std::int64_t reading_at) {
  if (stored.missing_until == 0) return {};
  if (stored.missing_until == unknown_offset) return refuse_unknown_rollback(table, partition);
  std::map<std::string, replay>& tables = replays_[partition];
  // Any entry for this position means that the task has read from before it.
  if (const auto known = tables.find(table); known != tables.end() && known->second.stored == stored) return {};
  tables.insert_or_assign(table, replay{replay_state::refilling, stored, stored.next_offset});
  if (reading_at <= stored.next_offset) return {};
  // The last record that the table holds may be a delete event, which its tombstone needs.
  rewind(partition, std::max<std::int64_t>(stored.next_offset - 1, 0));
  return fail(stale_progress,
              rollback_text(table, partition) + ", from offset " + std::to_string(stored.next_offset) + " on");
}

result<void> replay_guard::check_rollback(const std::string& table, const table_progress& stored) {
  result<void> out;
  for (const auto& [partition, position] : stored) {
    if (position.missing_until == 0 || !next_offsets_.contains(partition) ||
        are_different_topics(position.topic_id, topics_.topic_id(partition.first, partition.second))) {
      continue;
    }
    auto checked = refill(table, partition, position, next_offsets_.at(partition));
    if (!checked && checked.error().code != stale_progress) return checked;
    if (!checked) out = std::move(checked);
  }
  return out;
}

result<void> replay_guard::check_restart(const source_partition& partition, const source_position& stored,
                                         std::int64_t offset, std::optional<std::int64_t> timestamp_ms) const {
  if (!upserts_ || !timestamp_ms || timestamp_ms > stored.last_timestamp_ms || stored.topic_id.empty() ||
      stored.topic_id != topics_.topic_id(partition.first, partition.second)) {
    return {};
  }
  return refuse_replay_after_restore(partition_text(partition), offset);
}

result<void> replay_guard::replace(const std::string& table, const source_partition& partition, replay& own) {
  MOLDAU_TRY(check_restart(partition, own.stored, own.first_skipped, own.first_skipped_timestamp_ms));
  own.state = replay_state::replaced;
  rewind(partition, std::min(own.first_skipped, own.stored.next_offset - 1));
  return fail(stale_progress, held_text(table, partition, own.stored) +
                                  ", but the topic now has another record there, so it was replaced or restored");
}

result<void> replay_guard::confirm_before(const source_partition& partition, std::int64_t offset) {
  const auto tables = replays_.find(partition);
  if (tables == replays_.end()) return {};
  for (auto& [table, own] : tables->second) {
    if (own.state != replay_state::skipping || offset < own.stored.next_offset || !own.stored.last_timestamp_ms)
      continue;
    MOLDAU_TRY_ASSIGN(const bool is_replaced,
                      topics_.has_replaced_record(partition.first, partition.second, own.stored.next_offset - 1,
                                                  *own.stored.last_timestamp_ms));
    if (is_replaced) return replace(table, partition, own);
  }
  return {};
}

result<void> replay_guard::confirm(const connect::record& one) {
  const auto tables = replays_.empty() ? replays_.end() : replays_.find(partition_of(one));
  if (tables == replays_.end()) return {};
  result<void> out;
  for (auto at = tables->second.begin(); at != tables->second.end();) {
    auto& [table, own] = *at;
    const std::int64_t last = own.stored.next_offset - 1;
    if (own.state == replay_state::replaced || one.original_offset < last) {
      ++at;
    } else if (one.original_offset == last && own.stored.last_timestamp_ms &&
               own.stored.last_timestamp_ms != one.timestamp_ms) {
      out = replace(table, tables->first, own);
      if (out.error().code != stale_progress) return out;
      ++at;
    } else if (own.stored.missing_until != 0) {
      own.state = replay_state::refilling;
      ++at;
    } else {
      // If compaction has removed the last record, the topic's id and end offset must do.
      at = tables->second.erase(at);
    }
  }
  if (tables->second.empty()) replays_.erase(tables);
  return out;
}

void replay_guard::note_commit(const std::string& table, const table_progress& committed) {
  for (const auto& [partition, position] : committed) {
    const auto tables = replays_.find(partition);
    if (tables == replays_.end()) continue;
    tables->second.erase(table);
    if (position.missing_until != 0) {
      tables->second[table] = {replay_state::refilling, position, position.next_offset};
    }
  }
}

void replay_guard::rewind(const source_partition& partition, std::int64_t offset) {
  std::int64_t& to = rewinds_.try_emplace(partition, offset).first->second;
  to = std::min(to, offset);
}

bool replay_guard::has_moved_back(std::span<const connect::record> records) const {
  bool out = false;
  for_each_run(records, [&](const connect::record& first, const connect::record&) {
    const auto next = next_offsets_.find(partition_of(first));
    out = out || (next != next_offsets_.end() && first.original_offset < next->second);
  });
  return out;
}

void replay_guard::note_taken(std::span<const connect::record> records) {
  for_each_run(records, [&](const connect::record&, const connect::record& last) {
    next_offsets_[partition_of(last)] = last.original_offset + 1;
  });
}

void replay_guard::note_seek(const source_partition& partition, std::int64_t offset) {
  next_offsets_[partition] = offset;
}

void replay_guard::forget(const source_partition& partition) {
  replays_.erase(partition);
  next_offsets_.erase(partition);
  rewinds_.erase(partition);
}

std::int64_t replay_guard::safe_offset(const source_partition& partition, std::int64_t handed_over) {
  const auto tables = replays_.find(partition);
  if (tables == replays_.end()) return handed_over;
  // The last record didn't arrive, and `confirm_before` has found no other in its place.
  std::erase_if(tables->second, [&](const auto& one) {
    return one.second.state == replay_state::skipping && handed_over >= one.second.stored.next_offset;
  });
  std::int64_t out = handed_over;
  for (const auto& [table, own] : tables->second) {
    if (own.state == replay_state::skipping) out = std::min(out, own.first_skipped);
  }
  return out;
}

}  // namespace moldau::connectors::iceberg
