// The SQL sink's transaction: it writes a batch's rows with their positions, and finds the rows that are refused.

#include "sql/sink/sink.hpp"

#include <utility>

#include "common/task_note.hpp"
#include "sql/sink/record_place.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// Fewer rows don't pay for a bulk insert's further requests.
constexpr std::size_t bulk_rows_min = 100;
/// How many other rows are tried to learn whether an unclassified error is one record's fault.
constexpr int probe_rows_max = 20;
constexpr std::size_t written_rows_max = 100;

/// Ignores NOT NULL, keys and defaults, which change no value that the sink writes.
bool holds_same_values(column one, const column& other) {
  one.is_nullable = other.is_nullable;
  one.is_in_key = other.is_in_key;
  one.has_default = other.has_default;
  return one == other;
}

/// By the English messages of PostgreSQL, MariaDB and MySQL. It only chooses advice.
bool is_not_null_violation(std::string_view message) {
  return message.contains("violates not-null constraint") || message.contains("doesn't have a default value") ||
         message.contains("cannot be null");
}

}  // namespace

result<bool> sql_sink_task::commit(std::span<const pending_row> rows, const positions& ends, write_mode mode) {
  used_bulk_inserts_.clear();
  MOLDAU_TRY(database_->begin());
  bool has_stale_tables = false;
  const auto inside = [&]() -> result<bool> {
    if (offsets_) {
      for (const auto& [place, end] : ends) {
        MOLDAU_TRY_ASSIGN(const bool is_ours, offsets_->advance(*database_, place, *partitions_[place].next, end));
        if (!is_ours) return false;
      }
    }
    MOLDAU_TRY(mode == write_mode::one_by_one ? write_one_by_one(rows) : write_together(rows, mode));
    for (const auto& [text, statement] : used_bulk_inserts_) {
      MOLDAU_TRY_ASSIGN(const bool is_allowed,
                        database_->allows_bulk_insert(statement->inserts_into.value(), statement->columns));
      if (!is_allowed) return fail(table_changed, "The table " + statement->inserts_into->full() + " has changed");
    }
    MOLDAU_TRY_ASSIGN(const bool is_current, are_columns_current(rows));
    has_stale_tables = !is_current;
    return is_current;
  };
  const result<bool> written = inside();
  if (!written || !*written) {
    const result<void> undone = database_->run("ROLLBACK");
    if (has_stale_tables) forget_tables();
    if (written && !undone) return std::unexpected(undone.error());
    return written;
  }
  if (const result<void> committed = database_->run("COMMIT"); !committed) {
    // SQLite keeps the transaction open after a violated deferred constraint.
    static_cast<void>(database_->run("ROLLBACK"));
    // The outcome may be unknown, so the batch must not be written again without reading the offsets.
    used_bulk_inserts_.clear();
    return std::unexpected(committed.error());
  }
  for (const auto& [place, end] : ends) {
    owned_partition& of = partitions_[place];
    // Until the group has an offset, a restart can't be told from a wish to start over.
    if (of.known_next <= 0) context_->request_commit();
    of.stored_table = end.table;
    of.next = end.next;
    of.known_next = end.next;
    // Lower offsets from now on belong to a new topic of that name.
    if (end.next >= of.written_until) of.written_from = of.written_until = 0;
  }
  return true;
}

result<bool> sql_sink_task::are_columns_current(std::span<const pending_row> rows) {
  std::set<const topic_plan*> checked;
  std::map<table_name, std::vector<column>> present;
  for (const pending_row& one : rows) {
    if (!checked.insert(one.plan.get()).second) continue;
    const row_statement& statement = one.plan->statement;
    const auto [table, is_new] = present.try_emplace(statement.table);
    if (is_new) {
      MOLDAU_TRY_ASSIGN(table->second, database_->columns(statement.table));
    }
    for (const column& used : statement.columns) {
      const column* const found = find_column(table->second, used.name);
      if (found == nullptr || !holds_same_values(*found, used)) return false;
    }
  }
  return true;
}

/// Rows of one table stay in their order; those that follow each other with one statement go out at once.
result<void> sql_sink_task::write_together(std::span<const pending_row> rows, write_mode mode) {
  struct run_of_rows {
    const topic_plan* plan = nullptr;
    std::vector<const pending_row*> rows;
  };
  std::map<std::string_view, run_of_rows> runs;  // By table.
  const auto flush = [&](run_of_rows& one) -> result<void> {
    const std::vector<const pending_row*> all = std::exchange(one.rows, {});
    const row_statement& statement = one.plan->statement;
    if (mode != write_mode::bulk || all.size() < bulk_rows_min) return write_each(*one.plan, all);
    MOLDAU_TRY_ASSIGN(const bool is_allowed, allows_bulk_insert(statement));
    if (!is_allowed) return write_each(*one.plan, all);
    used_bulk_inserts_.try_emplace(statement.text, &statement);
    return write_bulk(statement, all);
  };
  run_of_rows* run = nullptr;
  for (const pending_row& one : rows) {
    if (run == nullptr || run->plan != one.plan.get()) {
      run = &runs[one.plan->table];
      if (!run->rows.empty() && run->plan->statement.text != one.plan->statement.text) MOLDAU_TRY(flush(*run));
      run->plan = one.plan.get();
    }
    if (!run->rows.empty() && std::cmp_greater_equal(run->rows.size(), modes_.keyed.batch_rows))
      MOLDAU_TRY(flush(*run));
    run->rows.push_back(&one);
  }
  for (auto& [table, rest] : runs) MOLDAU_TRY(flush(rest));
  return {};
}

result<void> sql_sink_task::write_bulk(const row_statement& statement, std::span<const pending_row* const> rows) {
  row values;
  const auto row_at = [&](std::size_t index) -> result<const row*> {
    if (rows[index]->is_converted) return &rows[index]->values;
    MOLDAU_TRY(convert(*rows[index], values));
    return &values;
  };
  return database_->bulk_insert(statement.inserts_into.value(), statement.columns, rows.size(), row_at);
}

result<void> sql_sink_task::write_each(const topic_plan& how, std::span<const pending_row* const> rows) {
  std::vector<row> copies;
  copies.reserve(rows.size());
  for (const pending_row* const one : rows) {
    copies.push_back(one->values);
    if (!one->is_converted) MOLDAU_TRY(convert(*one, copies.back()));
  }
  MOLDAU_TRY_ASSIGN(const std::int64_t found, database_->run_each(how.statement.text, copies));
  if (std::cmp_greater_equal(found, rows.size())) {
    if (written_rows_.size() >= written_rows_max) written_rows_.clear();
    written_rows_[how.statement.text] = std::move(copies.back());
  }
  if (how.layout.is_partial() && std::cmp_less(found, rows.size())) {
    // It is no failure, because a source that repeats its changes after a crash also updates rows that are gone.
    const std::string line = "A record with an unavailable value can only update its row, and " + how.table +
                             " has no such row. Set REPLICA IDENTITY FULL on the source table to get whole rows, and "
                             "send an incremental snapshot";
    warn_once(line);
    task_note(*context_).warn("missing rows of " + how.table, line);
  }
  return {};
}

result<bool> sql_sink_task::allows_bulk_insert(const row_statement& statement) {
  if (!statement.inserts_into) return false;
  if (const auto known = bulk_inserts_.find(statement.text); known != bulk_inserts_.end()) return known->second;
  // If the question itself fails, as on a server that only resembles PostgreSQL, `write` falls back as well.
  used_bulk_inserts_.try_emplace(statement.text, &statement);
  MOLDAU_TRY_ASSIGN(const bool is_allowed, database_->allows_bulk_insert(*statement.inserts_into, statement.columns));
  used_bulk_inserts_.erase(statement.text);
  return bulk_inserts_[statement.text] = is_allowed;
}

result<bool> sql_sink_task::takes_other_rows(const pending_row& failed, std::span<const pending_row> rows) {
  const std::string& statement = failed.plan->statement.text;
  std::vector<const row*> others;
  if (const auto known = written_rows_.find(statement); known != written_rows_.end()) others.push_back(&known->second);
  for (const pending_row& one : rows) {
    if (&one > &failed && one.plan->statement.text == statement && std::ssize(others) < probe_rows_max) {
      others.push_back(&one.values);
    }
  }
  for (const row* const other : others) {
    auto count = database_->run_each(statement, {other, 1});
    if (count) {
      if (const auto checked = database_->check_deferred_constraints(); !checked)
        count = std::unexpected(checked.error());
    }
    if (!count && count.error().code != row_refused && count.error().code != not_possible)
      return std::unexpected(count.error());
    MOLDAU_TRY(database_->run("ROLLBACK TO SAVEPOINT moldau_row"));
    // A statement that finds no row runs no trigger, and so proves nothing.
    if (count && *count > 0) return true;
  }
  return false;
}

result<void> sql_sink_task::write_one_by_one(std::span<const pending_row> rows) {
  std::set<std::string_view> working_inserts;
  for (const pending_row& one : rows) {
    MOLDAU_TRY(database_->run("SAVEPOINT moldau_row"));
    result<void> written = write_together({&one, 1}, write_mode::one_by_one);
    if (written) written = database_->check_deferred_constraints();
    if (written) {
      MOLDAU_TRY(database_->run("RELEASE SAVEPOINT moldau_row"));
      if (one.plan->statement.inserts_into) working_inserts.insert(one.plan->statement.text);
      continue;
    }
    const bool is_unclassified = written.error().code == not_possible;
    if (written.error().code != row_refused && !is_unclassified) return written;
    if (const auto undone = database_->run("ROLLBACK TO SAVEPOINT moldau_row"); !undone) {
      return is_unclassified ? written : undone;
    }
    // Triggers and policies raise any code. It is the record's fault if the same statement takes other rows.
    if (is_unclassified && !working_inserts.contains(one.plan->statement.text)) {
      MOLDAU_TRY_ASSIGN(const bool is_record_at_fault, takes_other_rows(one, rows));
      if (!is_record_at_fault) return written;
    }
    std::string why = place_of(*one.from) + ": " + written.error().message;
    if (!one.plan->options->drops_not_null && is_not_null_violation(why)) {
      why += ". If the source has dropped that column or its NOT NULL, set auto.create=true and auto.evolve=true";
    }
    MOLDAU_TRY(context_->report(*one.from, {row_refused, std::move(why)}));
  }
  return {};
}

}  // namespace moldau::connectors::sql
