// The SQL sink's positions: it loads them, checks that they fit the topic and the table, and moves the consumer.

#include "sql/sink/sink.hpp"

#include <algorithm>
#include <utility>

#include "common/task_note.hpp"
#include "common/topic_lookup.hpp"
#include "sql/sink/record_place.hpp"
#include "sql/sink/target_check.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

constexpr std::chrono::seconds position_check_interval{10};

}  // namespace

result<void> sql_sink_task::prepare_offsets() {
  const std::string name = offsets_table_name(settings_);
  offsets_.reset();
  if (name.empty()) return {};
  offset_table table(std::string(settings_.text("name")), database_->table_from(name));
  const result<void> prepared = table.prepare(*database_);
  if (prepared) {
    offsets_ = std::move(table);
    return {};
  }
  if (prepared.error().retriable() || settings_.has("offsets.table")) return prepared;
  // A configuration of Java's connector, whose user may do no more than that one needs.
  context_->log(severity::warning, prepared.error().message + "; without the table " + name +
                                       " records may be written again after a crash");
  return {};
}

result<void> sql_sink_task::load(const partition_name& which, owned_partition& into) {
  if (into.next) return {};
  if (!offsets_) {
    into.next = -1;
    return {};
  }
  MOLDAU_TRY_ASSIGN(const written_position stored, offsets_->load(*database_, which));
  adopt_position(which, stored, into);
  return {};
}

void sql_sink_task::adopt_position(const partition_name& which, const written_position& stored, owned_partition& into) {
  const std::int64_t next = stored.next;
  if (next < into.known_next) {
    const std::string loss = "The database has lost the records of " + which.first + "-" +
                             std::to_string(which.second) + " before offset " + std::to_string(into.known_next) +
                             " or its note of them, as after a restore or a failover. ";
    context_->log(
        severity::warning,
        loss + (next >= 0
                    ? "Writing them again from offset " + std::to_string(next)
                    : "To write them again, stop the connector and set its offsets with 'moldau connect offsets'"));
    if (!into.unaligned_offset) into.unaligned_offset = into.known_next;
    into.restart_offset.reset();
    // The other partitions have probably lost theirs too.
    next_position_check_ = {};
    context_->request_commit();
  }
  into.last_timestamp_ms = stored.last_timestamp_ms;
  into.stored_topic_id = stored.topic_id;
  into.stored_table = stored.table;
  written_columns_[stored.table].add(stored.columns);
  if (next > into.known_next) {
    // Another task has read on from the old position, so that one needs no check.
    if (std::exchange(into.restart_offset, std::nullopt)) --into.known_next;
    // Records of an earlier skipped range may still arrive, so that range is extended.
    const bool is_skipping = into.written_from < into.written_until;
    into.written_from = is_skipping ? std::min(into.written_from, into.known_next) : into.known_next;
    into.written_until = next;
  }
  into.next = next;
  into.known_next = next;
}

result<void> sql_sink_task::reload_positions(const positions& ends) {
  bool is_overtaken = false;
  for (const auto& [place, end] : ends) {
    owned_partition& of = partitions_[place];
    const std::int64_t expected = of.known_next;
    of.next.reset();
    MOLDAU_TRY(load(place, of));
    is_overtaken = is_overtaken || of.known_next > expected;
  }
  if (is_overtaken)
    context_->log(severity::warning, "Another task has written records of these partitions: leaving them out");
  return {};
}

result<std::vector<topic_offset>> sql_sink_task::pre_commit(std::vector<topic_offset> handed_over) {
  // The group keeps its offset until the stored position is verified, because the task may have to go back to it.
  std::erase_if(handed_over, [&](const topic_offset& one) {
    const auto found = partitions_.find({one.topic, one.partition});
    return found != partitions_.end() && found->second.restart_offset && one.offset < found->second.known_next;
  });
  const auto now = std::chrono::steady_clock::now();
  if (!offsets_ || partitions_.empty() || now < next_position_check_ || context_->is_stopping()) return handed_over;
  // Only `put` prepares a connection, and reports its errors.
  const auto spare = database_ ? nullptr : sql::open(*access_).value_or(nullptr);
  database* const from = database_ ? database_.get() : spare.get();
  if (from == nullptr) return handed_over;
  const result<positions> stored = offsets_->load_all(*from);
  if (!stored) database_.reset();
  for (auto& [place, of] : partitions_) {
    // A row may be missing because a restore is still running.
    if (!stored || !stored->contains(place) || stored->at(place).next >= of.known_next) continue;
    adopt_position(place, stored->at(place), of);
    align(place, of);
    std::erase_if(handed_over, [&which = place](const topic_offset& one) {
      return partition_name(one.topic, one.partition) == which;
    });
  }
  next_position_check_ = now + position_check_interval;
  return handed_over;
}

result<void> sql_sink_task::open(std::span<const topic_offset> partitions) {
  for (const topic_offset& one : partitions) {
    owned_partition& made = partitions_[{one.topic, one.partition}] = {};
    made.unaligned_offset = one.offset;
    // If the database is away, `put` aligns the partition.
    if (!database_ || !load({one.topic, one.partition}, made)) continue;
    align({one.topic, one.partition}, made);
    // An idle topic never reaches `put`, which repeats the check after an error. One partition speaks for its topic.
    if (one.partition != 0) continue;
    const std::string table = settings_.list("transforms").empty() ? modes_.keyed.table_for(one.topic) : "";
    static_cast<void>(verify_new_database({one.topic, one.partition}, table, made));
  }
  return {};
}

void sql_sink_task::close(std::span<const topic_offset> partitions) {
  for (const topic_offset& one : partitions) partitions_.erase({one.topic, one.partition});
}

/// Moves the consumer to the database's position. True: it was elsewhere.
bool sql_sink_task::align(const partition_name& which, owned_partition& of) {
  const std::int64_t group_offset = *std::exchange(of.unaligned_offset, std::nullopt);
  of.written_until = of.written_from = 0;
  if (of.known_next < 0 || of.known_next == group_offset) return false;
  // The two differ after a crash, but also after the topic was deleted and created again, which removes the group's
  // offsets. The last written record shows which of the two happened.
  const std::int64_t last = of.known_next - 1;
  if (of.last_timestamp_ms) of.restart_offset = group_offset == last ? 0 : std::max<std::int64_t>(group_offset, 0);
  const topic_lookup topics(*context_);
  if (of.restart_offset == 0 && !of.stored_topic_id.empty() &&
      topics.topic_id(which.first, which.second).starts_with(of.stored_topic_id)) {
    // In a restored topic, the records before the group's offset would undo the changes that the topic has lost.
    const std::int64_t committed = topics.group_offset(which.first, which.second).value_or(0);
    if (committed < last) of.restart_offset = committed;
  }
  if (!of.last_timestamp_ms) {
    context_->log(severity::info, which.first + "-" + std::to_string(which.second) + ": continuing at offset " +
                                      std::to_string(of.known_next) + ", which the offsets table names");
  }
  context_->seek(
      {.topic = which.first, .partition = which.second, .offset = of.last_timestamp_ms ? last : of.known_next});
  return true;
}

result<void> sql_sink_task::check_restart(const record& first, const owned_partition& of) const {
  const sink_options& options = modes_.for_record(first);
  const bool changes_rows = options.mode != insert_mode::insert || options.deletes;
  if (!changes_rows || of.stored_topic_id.empty() || of.stored_topic_id != topic_id_of(first)) return {};
  const std::int64_t offset = of.restart_offset.value_or(0);
  MOLDAU_TRY_ASSIGN(const std::optional<std::int64_t> timestamp_ms,
                    topic_lookup(*context_).timestamp_from(first.original_topic, first.original_partition, offset));
  if (!timestamp_ms || timestamp_ms > of.last_timestamp_ms) return {};
  return refuse_replay_after_restore(first.original_topic + "-" + std::to_string(first.original_partition), offset);
}

/// Checks the first record after `align`. False: the topic or the table is a new one, and the consumer starts over.
result<bool> sql_sink_task::verify_topic(const record& first, owned_partition& of) {
  const std::int64_t restart_offset = *of.restart_offset;
  const bool is_last_written = first.original_offset == of.known_next - 1;
  // Compaction or retention may have removed that record, and a shorter topic is read from its start.
  const bool is_later = first.original_offset >= of.known_next;
  bool is_same_topic = is_later ? !are_different_topics(of.stored_topic_id, topic_id_of(first))
                                : is_last_written && first.timestamp_ms == of.last_timestamp_ms;
  if (is_later && is_same_topic && of.last_timestamp_ms) {
    MOLDAU_TRY_ASSIGN(const bool is_replaced,
                      topic_lookup(*context_).has_replaced_record(first.original_topic, first.original_partition,
                                                                  of.known_next - 1, *of.last_timestamp_ms));
    is_same_topic = !is_replaced;
  }
  if (!is_same_topic) {
    MOLDAU_TRY(check_restart(first, of));
    context_->log(
        severity::warning,
        place_of(first) +
            " isn't the record that was written from there, so the topic was replaced: continuing from offset " +
            std::to_string(restart_offset));
    MOLDAU_TRY(start_over(partition_of(first), of, restart_offset));
    return false;
  }
  MOLDAU_TRY_ASSIGN(const bool is_same_target, verify_target(first, of));
  if (!is_same_target) return false;
  of.restart_offset.reset();
  if (is_last_written) {
    of.written_from = first.original_offset;
    of.written_until = of.known_next;
  }
  return true;
}

result<bool> sql_sink_task::verify_target(const record& first, owned_partition& of) {
  const std::int64_t group_offset = std::max<std::int64_t>(
      topic_lookup(*context_).group_offset(first.original_topic, first.original_partition).value_or(0), 0);
  if (!offsets_ || group_offset >= of.known_next) return true;
  using verdict = target_check::verdict;
  const target_check check{*database_, *offsets_, modes_.keyed};
  MOLDAU_TRY_ASSIGN(verdict found, check.verify(first, group_offset == 0));
  if (found == verdict::unknown && group_offset > 0) {
    // Retention may have moved the partition's start.
    MOLDAU_TRY_ASSIGN(const bool starts_over, topic_lookup(*context_).is_at_start(
                                                  first.original_topic, first.original_partition, group_offset));
    MOLDAU_TRY_ASSIGN(found, starts_over ? check.verify(first, true) : found);
  }
  const std::string records = "the records of " + first.original_topic + "-" +
                              std::to_string(first.original_partition) + " before offset " +
                              std::to_string(of.known_next);
  if (found != verdict::lacks_records) {
    context_->log(
        found == verdict::unknown || group_offset == 0 ? severity::warning : severity::info,
        "Skipping " + records +
            ", which were written earlier. To write them again, empty the table and reset the connector's offsets");
    task_note(*context_).set_skipped(first.original_topic, first.original_partition, of.known_next);
    return true;
  }
  context_->log(severity::warning, "The table " + modes_.keyed.table_for(first.topic) + " lacks " + records +
                                       ": continuing from the group's offset " + std::to_string(group_offset));
  MOLDAU_TRY(start_over(partition_of(first), of, group_offset));
  return false;
}

/// The group may have read records that went to an earlier database. False: the consumer starts over. That is safe only
/// for a view, because other topics' records may be in other tables. `table` is empty if only a record can tell.
result<bool> sql_sink_task::verify_new_database(const partition_name& which, const std::string& table,
                                                owned_partition& of) {
  if (!offsets_ || of.known_next >= 0 || of.is_database_verified) return true;
  const auto& [topic, partition] = which;
  const topic_lookup topics(*context_);
  const std::int64_t group_offset = topics.group_offset(topic, partition).value_or(0);
  if (group_offset > 0 && partition == 0 && modes_.keyed.upserts_by_record_key()) {
    MOLDAU_TRY_ASSIGN(const bool is_view, topics.is_view(topic));
    if (is_view) {
      context_->log(severity::info, "The database has no position for the view " + topic + ": writing all its rows");
      MOLDAU_TRY(start_over(which, of, 0));
      return false;
    }
  }
  if (group_offset > 0 && !table.empty()) {
    const target_check check{*database_, *offsets_, modes_.keyed};
    MOLDAU_TRY_ASSIGN(const bool is_empty, check.is_lost(table, true));
    MOLDAU_TRY_ASSIGN(const bool is_complete, is_empty ? topics.is_at_start(topic, partition, group_offset) : true);
    if (!is_complete) {
      task_note(*context_).warn("creation of " + table,
                                "The table " + table + " lacks the earlier records of " + topic + "-" +
                                    std::to_string(partition) + ", before offset " + std::to_string(group_offset) +
                                    ". To write them, stop the connector and reset its offsets with 'moldau connect "
                                    "offsets'");
    }
  }
  of.is_database_verified = !table.empty();
  return true;
}

result<void> sql_sink_task::start_over(const partition_name& which, owned_partition& of, std::int64_t offset) {
  if (offsets_) MOLDAU_TRY(offsets_->set(*database_, which, offset));
  of = {.next = offset, .known_next = offset};
  context_->seek({.topic = which.first, .partition = which.second, .offset = offset});
  return {};
}

std::string sql_sink_task::topic_id_of(const record& one) const {
  const std::string id = topic_lookup(*context_).topic_id(one.original_topic, one.original_partition);
  return id.substr(0, offset_table::topic_id_length);
}

}  // namespace moldau::connectors::sql
