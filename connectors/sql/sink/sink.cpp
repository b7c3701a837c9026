#include "sql/sink/sink.hpp"

#include <algorithm>
#include <utility>

#include "common/assert.hpp"
#include "core/values/common_settings.hpp"
#include "sql/sink/record_place.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// How often another task may be ahead within one `put`.
constexpr int most_rounds = 10;
/// Other changes of a table than those of the written columns are noticed after this time.
constexpr std::chrono::seconds table_cache_time{10};
/// A refusal costs a streamed batch its work so far, so rows are only streamed after this many batches without one.
constexpr int clean_batches_min = 4;
/// For failures that aren't waited out.
constexpr std::int64_t default_retries = 10;

}  // namespace

result<void> sql_sink_task::start(const settings& with, sink_context& context) {
  settings_ = with;
  context_ = &context;
  modes_ = sink_modes::from(with);
  copy_warnings_.emplace(context);
  MOLDAU_TRY_ASSIGN(access_, access_from(with));
  if (context.is_preview()) {
    MOLDAU_TRY_ASSIGN(auto opened, sql::open(*access_));
    dry_run_.emplace(std::move(opened), modes_, context);
    return {};
  }
  access_->may_create = true;
  log_ignored_parameters(*access_, context);
  // After a passing fault `put` connects again, up to max.retries times.
  result<void> connected = connect();
  if (connected || !connected.error().retriable() || !database_) return connected;
  database_.reset();
  return {};
}

result<void> sql_sink_task::connect() {
  if (database_) return {};
  forget_tables();
  for (auto& [name, one] : partitions_) one.next.reset();
  MOLDAU_TRY_ASSIGN(database_, open_patiently(*access_, settings_, *context_));
  // Other tasks may write the other topics. A transform could rename them.
  if (settings_.list("transforms").empty()) {
    for (const std::string& topic : settings_.list("topics")) check_table_name(topic);
  }
  return prepare_offsets();
}

void sql_sink_task::stop() {
  database_.reset();
}

result<void> sql_sink_task::put(std::span<const record> records) {
  if (records.empty()) return {};
  if (dry_run_) return dry_run_->put(records);
  const result<void> written = write(records);
  opened_events_.clear();
  if (written) {
    failures_ = 0;
    return written;
  }
  return after_failure(written.error());
}

result<void> sql_sink_task::after_failure(const error& why) {
  // Whatever it was, the next try begins with a new connection, and asks how far the tables are.
  database_.reset();
  const bool may_pass = why.retriable() || why.code == table_changed;
  if (!may_pass) return std::unexpected(why);
  const std::int64_t most = settings_.has("max.retries") ? settings_.integer("max.retries") : default_retries;
  const bool is_outage = why.code != table_changed && values::common::waits_out(settings_, why);
  if (!is_outage && ++failures_ > most) {
    return fatal(why.message + "; given up after " + std::to_string(most) + " more attempts (max.retries)");
  }
  context_->retry_after_ms(settings_.integer("retry.backoff.ms"));
  return retriable(why.message);
}

/// Turns the records that aren't written yet into rows, and reports those that can't be one. With `streamed`, it
/// returns false instead of reporting. Partitions whose records will come again go into `rewound`.
result<bool> sql_sink_task::collect_rows(std::span<const record> records, conversion when,
                                         std::set<partition_name>& rewound, std::vector<pending_row>& rows,
                                         positions& ends) {
  // Most records are like the one before: from the same partition, and written in the same way.
  const record* before = nullptr;
  owned_partition* of = nullptr;
  written_position* end = nullptr;
  current_plan how;
  bool is_rewound = false;
  bool has_fresh_tables = false;
  for (const record& one : records) {
    if (before == nullptr || one.original_partition != before->original_partition ||
        one.original_topic != before->original_topic) {
      const partition_name which = partition_of(one);
      of = &partitions_[which];
      MOLDAU_TRY(load(which, *of));
      if (of->unaligned_offset && align(which, *of)) rewound.insert(which);
      if (of->restart_offset && !rewound.contains(which)) {
        MOLDAU_TRY_ASSIGN(const bool is_same_topic, verify_topic(one, *of));
        if (!is_same_topic) rewound.insert(which);
      }
      if (one.original_offset > 0) {
        MOLDAU_TRY_ASSIGN(const bool goes_on, verify_new_database(which, modes_.keyed.table_for(one.topic), *of));
        if (!goes_on) rewound.insert(which);
      }
      is_rewound = rewound.contains(which);
      end = nullptr;
    }
    if (before != nullptr && one.topic != before->topic) how = {};
    before = &one;
    if (is_rewound || (one.original_offset >= of->written_from && one.original_offset < of->written_until)) continue;
    const bool may_change_table = end == nullptr || !how.plan;
    if (end == nullptr) {
      end = &ends.try_emplace(partition_of(one), written_position{.table = of->stored_table}).first->second;
      end->topic_id = topic_id_of(one);
    }
    if (may_change_table) {
      const std::string table = modes_.keyed.table_for(one.topic);
      end->add_table(table);
      if (modes_.keyed.truncates) written_topics_[table].insert(one.original_topic);
    }
    end->next = one.original_offset + 1;
    end->last_timestamp_ms = one.timestamp_ms;
    if (upserts_null_key(one, modes_.keyed)) {
      record& removal = opened_events_.emplace_back(one);
      removal.value = value();
      auto first = make_row(removal, when, how);
      // The record's own row reports a refusal.
      if (!first && first.error().code != row_refused) return std::unexpected(first.error());
      if (first && !how.plan->statement.text.empty()) rows.push_back(*std::move(first));
    }
    auto made = make_row(one, when, how);
    if (!made && made.error().code == row_refused) {
      clean_batches_ = 0;
      if (when == conversion::streamed) return false;
    }
    if (!made && made.error().code == row_refused && !std::exchange(has_fresh_tables, true)) {
      // The table may have been changed to take such records.
      forget_tables();
      how = {};
      made = make_row(one, when, how);
    }
    if (!made) {
      if (made.error().code != row_refused) return std::unexpected(made.error());
      MOLDAU_TRY(context_->report(one, {row_refused, place_of(one) + ": " + made.error().message}));
    } else if (!how.plan->statement.text.empty()) {
      rows.push_back(*std::move(made));
    }
  }
  return true;
}

result<void> sql_sink_task::write(std::span<const record> records) {
  MOLDAU_TRY(connect());
  MOLDAU_TRY(database_->update_session_zone());
  if (std::chrono::steady_clock::now() - tables_since_ > table_cache_time) forget_tables();
  conversion when = clean_batches_ >= clean_batches_min ? conversion::streamed : conversion::ahead;
  clean_batches_ = std::min(clean_batches_ + 1, clean_batches_min);
  std::set<partition_name> rewound;
  for (int round = 0; round < most_rounds; ++round) {
    std::vector<pending_row> rows;
    rows.reserve(records.size());
    positions ends;
    MOLDAU_TRY_ASSIGN(const bool is_complete, collect_rows(records, when, rewound, rows, ends));
    if (is_complete && ends.empty()) return {};
    for (auto& [place, end] : ends) add_written_columns(end);
    result<bool> done = is_complete ? commit(rows, ends, write_mode::bulk) : false;
    if (!is_complete || (!done && done.error().code != connection_lost && !convert_remaining(rows))) {
      // Nothing is written or reported yet.
      MOLDAU_CONNECTOR_ASSERT(when == conversion::streamed);
      when = conversion::ahead;
      continue;
    }
    if (!done && !used_bulk_inserts_.empty() && done.error().code != row_refused &&
        done.error().code != connection_lost) {
      // Single statements may succeed where a bulk insert doesn't, for example within a statement timeout.
      context_->log(severity::info, done.error().message + "; writing the batch again with single INSERT statements");
      for (const auto& [text, statement] : used_bulk_inserts_) bulk_inserts_[text] = false;
      done = commit(rows, ends, write_mode::together);
    }
    if (!done && (done.error().code == row_refused || done.error().code == not_possible)) {
      done = commit(rows, ends, write_mode::one_by_one);
    }
    if (!done) return std::unexpected(done.error());
    if (*done) return {};
    MOLDAU_TRY(reload_positions(ends));
  }
  return retriable("Other tasks write the same partitions, or the tables change, all the time");
}

}  // namespace moldau::connectors::sql
