#include "cdc/postgres/postgres_identity.hpp"

#include <algorithm>

#include "cdc/core/capture_task.hpp"
#include "cdc/postgres/postgres_slot.hpp"

namespace moldau::connectors::cdc {

namespace {

struct log_identity {
  std::string system;
  std::string database_oid;
  /// 0: unknown.
  std::uint32_t timeline = 0;
  /// Two restores of one backup may give their timelines the same number, but they begin at different positions.
  lsn timeline_start = 0;

  static log_identity from(std::string_view text) {
    log_identity out;
    out.system = take_until(text, ' ');
    out.database_oid = take_until(text, ' ');
    out.timeline = parse<std::uint32_t>(take_until(text, ' ')).value_or(0);
    out.timeline_start = parse_lsn(text).value_or(0);
    return out;
  }
  [[nodiscard]] std::string text() const {
    return join({system, database_oid, std::to_string(timeline), lsn_text(timeline_start)}, " ");
  }
};

struct timeline_span {
  std::uint32_t timeline = 0;
  lsn start = 0;
  lsn end = 0;
};

/// The ancestors of a timeline, oldest first. Empty if it has none, or its history file is gone.
std::vector<timeline_span> read_timeline_history(postgres_session& replication, std::uint32_t timeline) {
  std::vector<timeline_span> out;
  if (timeline <= 1) return out;
  // If the connection is lost, the next query reports it.
  const auto rows = replication.query("TIMELINE_HISTORY " + std::to_string(timeline));
  const std::string content = rows ? rows->at(0).at(1).value_or("") : "";
  for (std::string_view rest = content; !rest.empty();) {
    std::string_view line = take_until(rest, '\n');
    const auto parent = parse<std::uint32_t>(take_until(line, '\t'));
    const auto end = parse_lsn(take_until(line, '\t'));
    if (parent && end) out.push_back({*parent, out.empty() ? 0 : out.back().end, *end});
  }
  return out;
}

/// Empty if the server's log continues from the offset.
std::string describe_log_mismatch(const postgres_offset& offset, const log_identity& now,
                                  const std::vector<timeline_span>& history) {
  const log_identity stored = log_identity::from(offset.log_identity.text());
  if (stored.system != now.system) {
    return "The stored offset is from another server: its system identifier is " + stored.system +
           ", and this server's is " + now.system;
  }
  if (stored.database_oid != now.database_oid) return "The stored offset is from another database of this server";
  if (stored.timeline == 0) return {};
  const bool has_history = now.timeline == 1 || !history.empty();
  const auto is_same_start = [&](lsn start) { return stored.timeline_start == 0 || stored.timeline_start == start; };
  if (stored.timeline == now.timeline && (!has_history || is_same_start(now.timeline_start))) return {};
  const lsn position = std::max(offset.committed, offset.change);
  const std::string place =
      "The stored offset " + lsn_text(position) + " is on timeline " + std::to_string(stored.timeline) + ", which ";
  if (!has_history) return place + "can't be checked, because the server has lost its history file";
  const auto found = std::ranges::find(history, stored.timeline, &timeline_span::timeline);
  if (found == history.end() || !is_same_start(found->start)) {
    return place + "isn't in this server's history: the server was restored, or is a former primary";
  }
  if (position <= found->end) return {};
  return place + "this server left at " + lsn_text(found->end) + ": it was restored, or promoted while it lagged";
}

/// Clears the offset's position, if `offset.mismatch.strategy` lets the slot decide.
result<void> accept_mismatch(const capture_setup& setup, const std::string& mismatch, postgres_offset& offset) {
  if (is_set_to(setup.options.all, "offset.mismatch.strategy", "trust_offset")) {
    return fail(
        position_lost,
        mismatch + ". If the slot here has all changes that weren't sent, set offset.mismatch.strategy=trust_slot");
  }
  setup.warn(mismatch + ". Continuing from the slot, as offset.mismatch.strategy allows");
  offset = {.log_identity = offset.log_identity};
  return {};
}

}  // namespace

result<bool> check_skipped_commits(postgres_session& replication, const capture_setup& setup, lsn slot_position,
                                   postgres_offset& offset) {
  const std::int64_t read_us = std::max(offset.time_us, offset.newest_time_us);
  // An offset that was moved back by hand may name a later commit.
  const bool expects_commit =
      offset.last_commit >= slot_position && (offset.xid || offset.last_commit < offset.committed);
  if ((slot_position >= offset.committed && !expects_commit) || read_us <= 0) return true;
  MOLDAU_TRY_ASSIGN(const std::string start_text,
                    replication.query_text("SELECT (extract(epoch FROM pg_postmaster_start_time()) * 1000000)::int8"));
  const std::int64_t start_us = parse<std::int64_t>(start_text).value_or(0);
  if (start_us <= read_us) return true;
  // Commit times are only roughly in the order of the log, but none of those that were read is later than a restart.
  constexpr std::int64_t disorder_max_us = 60'000'000;
  const std::int64_t limit_us = std::min(start_us, read_us + disorder_max_us) - postgres_epoch_us;
  const lsn last_commit = expects_commit ? offset.last_commit : 0;
  // A commit message begins with 'C'. It has its position in the bytes 3 to 10, and its time in the bytes 19 to 26.
  const std::string is_last = "substr(data, 3, 8) = int8send(" + std::to_string(last_commit) + "::int8)";
  const auto counts = replication.query(
      "SELECT count(*) FILTER (WHERE substr(data, 19, 8) > int8send(" +
      std::to_string(std::max<std::int64_t>(limit_us, 0)) + "::int8)), count(*) FILTER (WHERE " + is_last +
      ") FROM pg_logical_slot_peek_binary_changes(" + postgres_literal(slot_name(setup)) + ", " +
      postgres_literal(lsn_text(std::max(offset.committed, last_commit + 1))) +
      ", NULL, 'proto_version', '1', 'publication_names', " + postgres_literal(postgres_name(publication_name(setup))) +
      (replication.major_version() >= 14 ? ", 'messages', 'true'" : "") +
      ") WHERE get_byte(data, 0) = 67 AND (lsn <= " + postgres_literal(lsn_text(offset.committed)) + " OR " + is_last +
      ")");
  if (!counts) return explain_decoding_error(counts.error(), setup);
  std::string mismatch;
  if (counts->at(0).at(0) != "0") {
    mismatch = "The log has transactions before the stored offset " + lsn_text(offset.committed) +
               " that are newer than that offset: the server was restored from a disk snapshot, or the offset was "
               "moved by hand and kept its ts_usec";
  } else if (expects_commit && counts->at(0).at(1) == "0") {
    mismatch = "The log lacks the last transaction that was sent, which committed at " + lsn_text(last_commit) +
               ": the server was restored from a disk snapshot, and the topics have changes that it has undone";
  }
  if (!mismatch.empty()) MOLDAU_TRY(accept_mismatch(setup, mismatch, offset));
  return mismatch.empty();
}

result<bool> check_log_identity(postgres_session& replication, const capture_setup& setup, postgres_offset& offset) {
  // Ask for the role first: a promotion between the queries must not pair a primary with its earlier timeline.
  MOLDAU_TRY_ASSIGN(
      const text_rows database,
      replication.query(
          "SELECT oid, pg_is_in_recovery() FROM pg_catalog.pg_database WHERE datname = current_database()"));
  const bool is_standby = database.at(0).at(1) == "t";
  // During a failover, the address may lead to the new primary before its promotion.
  if (is_standby && replication.major_version() < 16) {
    return fail(sql::connection_lost, "The server is a standby, which can't decode its log before PostgreSQL 16");
  }
  MOLDAU_TRY_ASSIGN(const text_rows system, replication.query("IDENTIFY_SYSTEM"));
  log_identity now;
  now.system = system.at(0).at(0).value_or("");
  now.timeline = parse<std::uint32_t>(system[0].at(1).value_or("")).value_or(0);
  const std::vector<timeline_span> history = read_timeline_history(replication, now.timeline);
  if (!history.empty()) now.timeline_start = history.back().end;
  now.database_oid = database.at(0).at(0).value_or("");

  const std::string mismatch = offset.log_identity.is_null() ? "" : describe_log_mismatch(offset, now, history);
  if (!mismatch.empty()) MOLDAU_TRY(accept_mismatch(setup, mismatch, offset));
  // A standby can switch to another timeline in the middle of a stream.
  if (is_standby) now.timeline = 0;
  offset.log_identity = now.text();
  return mismatch.empty();
}

}  // namespace moldau::connectors::cdc
