// Offsets, slots, restarts and transactions.

#include <atomic>
#include <cstdlib>
#include <numeric>
#include <random>
#include <thread>

#include "cdc/tests/postgres_fixture.hpp"

namespace moldau::connectors::cdc {
namespace {

TEST_F(PostgresCapture, ContinuesWithExactlyTheNextRecordFromEveryOffset) {
  run("CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY); CREATE TABLE other (id int)");
  const connect::properties config = {
      {"provide.transaction.metadata", "true"}, {"skipped.operations", "none"}, {"table.exclude.list", "public.other"}};
  start(config);
  snapshot();
  // The first transaction to begin is the last to commit, so positions don't rise.
  const auto slow = connect_to(name_);
  or_throw(slow->query("BEGIN; INSERT INTO u VALUES (1)"));
  run("COPY t FROM PROGRAM 'seq 3'; INSERT INTO other VALUES (1); UPDATE t SET id = 9 WHERE id = 1");
  run("SELECT pg_logical_emit_message(false, 'alone', '')");
  or_throw(slow->query("SELECT pg_logical_emit_message(true, 'inside', ''); DELETE FROM u; TRUNCATE t, u; COMMIT"));
  const std::string marker = run("INSERT INTO marker DEFAULT VALUES RETURNING id");
  const std::vector<record> all = read_to_marker(marker);
  ASSERT_EQ(all.size(), 18U) << testing::PrintToString(shown(all));
  for (auto sent = all.begin(); sent != all.end(); ++sent) {
    // Through JSON, as the worker stores it.
    start(config, or_throw(values::parse_json(values::to_json(sent->source_offset))));
    const std::vector<record> rest = read_to_marker(marker);
    ASSERT_EQ(shown(rest), shown({sent + 1, all.end()})) << values::to_json(sent->source_offset);
    for (std::size_t i = 0; i < rest.size(); ++i) {
      const record& first_time = *(sent + 1 + static_cast<std::ptrdiff_t>(i));
      EXPECT_EQ(rest[i].value["transaction"], first_time.value["transaction"]);
      EXPECT_EQ(rest[i].value["event_count"], first_time.value["event_count"]);
    }
  }
}

TEST_F(PostgresCapture, RowsThatShareADeferrableKeyAreNotLostWhereverTheTaskRestarts) {
  run("CREATE TABLE t (id int PRIMARY KEY DEFERRABLE INITIALLY DEFERRED, v text); ALTER TABLE t REPLICA IDENTITY FULL;"
      "INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c'), (10, 'x'), (11, 'y'), (20, 'kept')");
  start();
  std::vector<record> all = snapshot();
  const auto first_change = std::ssize(all);
  run("UPDATE t SET id = id + 1 WHERE id < 10");
  run("UPDATE t SET id = 21 - id WHERE id IN (10, 11)");
  run("INSERT INTO t VALUES (20, 'twin'); DELETE FROM t WHERE v = 'twin'");
  const std::string marker = run("INSERT INTO marker DEFAULT VALUES RETURNING id");
  std::ranges::copy(read_to_marker(marker), std::back_inserter(all));
  const auto applied_by_key = [](const std::vector<record>& records) {
    std::map<std::int64_t, std::string> rows;
    for (const record& one : records) rows[one.key["id"].integer()] = one.value["after"]["v"].text();
    std::string out;
    for (const auto& [id, text] : rows) out += text.empty() ? "" : std::to_string(id) + text + " ";
    return out;
  };
  ASSERT_EQ(applied_by_key(all), "2a 3b 4c 10y 11x 20kept ");
  for (auto sent = all.begin() + first_change; sent != all.end(); ++sent) {
    start({}, sent->source_offset);
    std::vector<record> resumed(all.begin(), sent + 1);
    std::ranges::copy(read_to_marker(marker), std::back_inserter(resumed));
    ASSERT_EQ(applied_by_key(resumed), applied_by_key(all)) << values::to_json(sent->source_offset);
  }
}

TEST_F(PostgresCapture, SnapshotAndStreamHaveEachRowOnceWhileAWriterIsBusy) {
  run("CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t SELECT FROM generate_series(1, 200)");
  const auto writing = connect_to(name_);
  std::atomic<bool> is_done = false;
  std::atomic<int> written = 0;
  std::jthread writer([&] {
    while (!is_done && written < 2000 && writing->query("INSERT INTO t DEFAULT VALUES")) ++written;
  });
  start({{"max.batch.size", "50"}});
  std::vector<record> all = snapshot();
  is_done = true;
  writer.join();
  run("INSERT INTO t DEFAULT VALUES");
  for (record& one : changes()) all.push_back(std::move(one));
  std::vector<std::int64_t> ids;
  for (const record& one : all) ids.push_back(one.key["id"].integer());
  std::vector<std::int64_t> expected(static_cast<std::size_t>(201 + written));
  std::iota(expected.begin(), expected.end(), 1);
  EXPECT_EQ(ids, expected);
}

TEST_F(PostgresCapture, ConfirmsTheSlotOnlyUpToTheStoredOffset) {
  start({{"status.update.interval.ms", "1"}});
  snapshot();
  const auto confirmed = [&] {
    return std::stoll(
        run("SELECT confirmed_flush_lsn - '0/0' FROM pg_replication_slots WHERE slot_name = '" + name_ + "'"));
  };
  changes();
  changes();
  const value stored = last_offset_;
  changes();
  EXPECT_LT(confirmed(), stored["lsn_commit"].integer());
  worker_.store(value::map({{"server", "p"}}), stored);
  ASSERT_TRUE(task_->commit());
  poll_until([&](const record&) { return confirmed() >= stored["lsn_commit"].integer(); });
  EXPECT_EQ(confirmed(), stored["lsn_commit"].integer());
}

TEST_F(PostgresCapture, ADelayedSlotServesTheOlderOffsetOfAStandbyCluster) {
  start({{"status.update.interval.ms", "1"}, {"lsn.flush.delay.ms", "3600000"}});
  snapshot();
  changes();
  const value copied = last_offset_;
  changes();
  changes();
  worker_.store(value::map({{"server", "p"}}), last_offset_);
  ASSERT_TRUE(task_->commit());
  changes();
  // Wait until the server has handled a status from after the commit.
  const std::string has_status =
      "SELECT count(*) FROM pg_stat_replication JOIN pg_replication_slots ON pid = active_pid WHERE slot_name = '" +
      name_ + "' AND reply_time > '" + run("SELECT now()") + "'";
  poll_until([&](const record&) { return run(has_status) == "1"; });
  start({}, copied);
  EXPECT_THAT(shown(changes()), ::testing::Contains(R"(marker c {"id":2})"));
}

TEST_F(PostgresCapture, ASlotThatWasCreatedAnewFailsTheTaskUnlessTheSettingsSayHowToContinue) {
  run("CREATE TABLE t (id int PRIMARY KEY)");
  start();
  snapshot();
  const value offset = last_offset_;
  run("SELECT pg_drop_replication_slot('" + name_ + "')");
  run("INSERT INTO t VALUES (1)");
  run("SELECT pg_create_logical_replication_slot('" + name_ + "', 'pgoutput')");
  start({}, offset);
  EXPECT_THAT(failure(), HasSubstr("beyond the stored offset"));
  start({{"offset.mismatch.strategy", "trust_slot"}, {"table.include.list", "public.(t|marker)"}}, offset);
  EXPECT_THAT(shown(changes()), ElementsAre(R"(marker c {"id":1})"));
  start({{"snapshot.mode", "when_needed"}, {"snapshot.include.collection.list", "public.t"}}, offset);
  EXPECT_THAT(shown(snapshot()), ElementsAre(R"(t r {"id":1})"));
  start({}, value::map({{"lsn", std::int64_t{1} << 50U}}));
  EXPECT_THAT(failure(), HasSubstr("this is another server, or it was restored"));
}

TEST_F(PostgresCapture, AnOffsetFromAnotherLogSkipsNoChange) {
  run("CREATE TABLE t (id int PRIMARY KEY)");
  start();
  snapshot();
  run("INSERT INTO t VALUES (1)");
  changes();
  // This offset lies behind the row, and the slot before it, as on a server whose log has outgrown the old one's.
  const postgres_offset own = or_throw(postgres_offset::from(last_offset_));
  std::string_view rest = own.log_identity.text();
  const std::string system(take_until(rest, ' '));
  const std::string database(take_until(rest, ' '));
  const std::pair<std::string, const char*> others[] = {{"7 " + database + " 1 0/0", "from another server"},
                                                        {system + " 7 1 0/0", "from another database"},
                                                        {system + " " + database + " 2 0/100", "on timeline 2"}};
  for (const auto& [identity, why] : others) {
    postgres_offset foreign = own;
    foreign.log_identity = identity;
    start({}, foreign.to_value());
    EXPECT_THAT(failure(), HasSubstr(why));
    start({{"offset.mismatch.strategy", "trust_slot"}}, foreign.to_value());
    EXPECT_THAT(shown(changes()), Contains(R"(t c {"id":1})"));
  }
  postgres_offset released = own;
  released.log_identity = released.table_shapes = {};
  start({}, released.to_value());
  EXPECT_THAT(shown(changes()), testing::Not(Contains(R"(t c {"id":1})")));
  EXPECT_EQ(last_offset_["moldau_log"], own.log_identity);
}

TEST_F(PostgresCapture, WaitsUntilQueriesSeeACommitThatAStandbyDelays) {
  run("CREATE TABLE t (id int PRIMARY KEY, s text); ALTER TABLE t ALTER s SET STORAGE EXTERNAL; INSERT INTO t VALUES "
      "(1, repeat('s', 3000))");
  start({{"tombstones.on.delete", "false"}});
  snapshot();
  changes();
  const auto writing = connect_to(name_);
  const auto watching = connect_to(name_);
  const std::string is_delayed = "EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep')";
  set_standbys(*admin_, "absent");
  // The setting takes effect a moment later, so the writer goes on until a commit is delayed.
  std::atomic<bool> is_released = false;
  std::jthread writer([&] {
    while (!is_released && writing->query("UPDATE t SET id = id + 1; SELECT pg_sleep(0.005)")) continue;
  });
  EXPECT_TRUE(await(*watching, is_delayed));
  const std::int64_t delayed_id = std::stoll(run("SELECT id + 1 FROM t"));
  const std::string delayed_at = run("SELECT clock_timestamp()");
  std::jthread releaser([&] {
    // The reader has asked several times by then.
    EXPECT_TRUE(await(*watching,
                      "EXISTS (SELECT FROM pg_stat_activity WHERE query LIKE 'SELECT txid_current_snap%' "
                      "AND query_start > timestamptz '" +
                          delayed_at + "' + interval '0.5 s')"));
    is_released = true;
    set_standbys(*watching, "");
  });
  value moved;
  poll_until([&](const record& one) {
    moved = one.value;
    return one.key["id"].integer() == delayed_id;
  });
  EXPECT_EQ(moved["op"].text(), "c");
  EXPECT_EQ(moved["after"]["s"].text().size(), 3000U);
}

/// Applies a record as the SQL sink does. The rows are "n s", by "table id".
void apply_to_copy(const record& one, std::map<std::string, std::string>& copy) {
  if (!one.topic.starts_with("p.public.t")) return;
  const std::string key = one.topic.substr(9) + " " + std::to_string(one.key["id"].integer());
  const value& after = one.value["after"];
  const std::string n = std::to_string(after["n"].integer());
  if (after.is_null()) {
    copy.erase(key);
  } else if (after["s"].text() != "__debezium_unavailable_value") {
    copy[key] = n + " " + std::string(after["s"].text().substr(0, 9));
  } else if (copy.contains(key)) {
    copy[key] = n + copy[key].substr(copy[key].find(' '));
  }
}

// MOLDAU_SIM_SEEDS gives more seeds.
TEST_F(PostgresCapture, ACopyEqualsTheSourceAfterRandomChangesNewTablesAndRestarts) {
  const char* const given = std::getenv("MOLDAU_SIM_SEEDS");
  for (int seed = 1; seed <= std::max(given != nullptr ? std::atoi(given) : 0, 2) && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937 random(static_cast<unsigned>(seed));
    const auto number = [&](unsigned limit) { return std::to_string(random() % limit); };
    const std::string columns = " (id int PRIMARY KEY, n int, s text)";
    run("DROP SCHEMA public CASCADE; CREATE SCHEMA public; CREATE TABLE marker (id serial PRIMARY KEY); DROP "
        "PUBLICATION IF EXISTS dbz_publication; CREATE TABLE signals (id text, type text, data text); CREATE TABLE t" +
        columns + "; ALTER TABLE t ALTER s SET STORAGE EXTERNAL");
    const connect::properties config = {{"table.include.list", "public.t,public.tl.*,public.marker"},
                                        {"publication.autocreate.mode", seed % 2 == 0 ? "all_tables" : "filtered"},
                                        {"slot.name", name_ + "_" + std::to_string(seed)},
                                        {"signal.data.collection", "public.signals"},
                                        {"incremental.snapshot.chunk.size", "2"},
                                        {"status.update.interval.ms", "1"}};
    start(config);
    snapshot();
    std::vector<std::string> tables = {"t"};
    std::map<std::string, std::string> copy;
    const auto change = [&] {
      const std::string table = tables[random() % tables.size()];
      const std::string id = number(4);
      const std::string fresh = std::to_string(tables.size());
      const std::string large = "repeat('" + number(1000) + "-', 1500)";
      const std::string update = "UPDATE ONLY " + table + " SET ";
      const std::string move = update + "id = " + id + " WHERE id = " + number(4) +
                               " AND NOT EXISTS (SELECT FROM ONLY " + table + " WHERE id = " + id + ")";
      const auto choice = random() % 19;
      if (choice == 16) {
        return R"(INSERT INTO signals VALUES ('', 'execute-snapshot', '{"data-collections": ["public.)" + table +
               "\"]}')";
      }
      if (choice > 16) {
        tables.push_back("ta" + fresh);
        return "CREATE TABLE ta" + fresh + " (LIKE " + table + " INCLUDING ALL); INSERT INTO ta" + fresh + " VALUES (" +
               id + ", 0, " + large + (choice == 17 ? "); COMMIT" : ")") + "; ALTER TABLE ta" + fresh + " INHERIT " +
               table;
      }
      if (choice < 5) return "INSERT INTO " + table + " VALUES (" + id + ", 0, " + large + ") ON CONFLICT DO NOTHING";
      if (choice < 7) return update + "n = n + 1";
      if (choice < 8) return update + "s = " + large + " WHERE id = " + id;
      if (choice < 11) return move;
      if (choice < 12) return "BEGIN; SAVEPOINT inside; " + move + "; COMMIT";
      if (choice < 13) return "DELETE FROM ONLY " + table + " WHERE id = " + id;
      if (choice < 14) return "ALTER TABLE " + table + " ADD c" + number(1'000'000) + " int";
      tables.push_back((choice == 14 ? "tl" : "tc") + fresh);
      return "CREATE TABLE " + tables.back() +
             (choice == 14 ? " (LIKE t INCLUDING ALL)" : " (PRIMARY KEY (id)) INHERITS (" + table + ")");
    };
    for (int round = 0; round < 4; ++round) {
      for (int i = 0; i < 20 && round < 3; ++i) run(change());
      const std::string marker = run("INSERT INTO marker DEFAULT VALUES RETURNING id");
      // The task is replaced after a few records, and again at the marker.
      bool has_marker = false;
      for (std::size_t left = 1 + random() % 8; !has_marker; left = SIZE_MAX) {
        poll_until([&](const record& one) {
          apply_to_copy(one, copy);
          has_marker = one.topic == "p.public.marker" && std::to_string(one.key["id"].integer()) == marker;
          return has_marker || --left == 0;
        });
        start(config, last_offset_);
      }
    }
    std::map<std::string, std::string> source;
    for (const std::string& table : tables) {
      for (const auto& row : or_throw(admin_->query("SELECT id, n || ' ' || left(s, 9) FROM ONLY " + table))) {
        source[table + " " + *row[0]] = *row[1];
      }
    }
    EXPECT_EQ(copy, source);
    or_throw(
        admin_->query("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = "
                      "current_database() AND NOT active AND slot_name <> '" +
                      config.at("slot.name") + "'"));
  }
}

TEST_F(PostgresCapture, DoesNotSkipTransactionsThatARestoredServerWroteBeforeTheOffset) {
  run("CREATE TABLE t (id int PRIMARY KEY)");
  start();
  snapshot();
  task_->stop();
  task_.reset();
  // The offset is from before the server's start, and the slot is behind it.
  postgres_offset earlier = or_throw(postgres_offset::from(last_offset_));
  earlier.time_us = std::stoll(run("SELECT (extract(epoch FROM pg_postmaster_start_time()) * 1000000)::int8 - 1"));
  const auto offset_at_end = [&] {
    earlier.committed = parse_lsn(run("SELECT pg_current_wal_lsn()")).value();
    return earlier.to_value();
  };
  run("CHECKPOINT");
  start({}, offset_at_end());
  EXPECT_THAT(changes(), testing::IsEmpty());
  task_->stop();
  task_.reset();

  run("INSERT INTO t VALUES (1)");
  const value offset = offset_at_end();
  start({}, offset);
  EXPECT_THAT(failure(), testing::HasSubstr("restored from a disk snapshot"));
  start({{"offset.mismatch.strategy", "trust_slot"}}, offset);
  EXPECT_THAT(shown(changes()), testing::Contains(R"(t c {"id":1})"));
}

TEST_F(PostgresCapture, FailsIfARestoredServerLacksTheLastTransactionThatWasSent) {
  run("CREATE TABLE t (id int PRIMARY KEY)");
  start();
  snapshot();
  // The origin dates the commit before the server's start.
  const auto subscriber = connect_to(name_);
  or_throw(subscriber->query("SELECT pg_replication_origin_create('" + name_ + "')"));
  or_throw(subscriber->query("SELECT pg_replication_origin_session_setup('" + name_ + "')"));
  or_throw(subscriber->query(
      "BEGIN; SELECT pg_replication_origin_xact_setup('0/1', '2020-01-01'); INSERT INTO t VALUES (1), (2); COMMIT"));
  poll_until([](const record& one) { return one.topic == "p.public.t" && one.key["id"].integer() == 1; });
  postgres_offset inside = or_throw(postgres_offset::from(last_offset_));
  inside.newest_time_us = 0;
  const postgres_offset behind{.committed = parse_lsn(run("SELECT pg_current_wal_lsn()")).value(),
                               .time_us = inside.time_us,
                               .last_commit = inside.last_commit};
  for (postgres_offset offset : {behind, inside}) {
    // The slot stays behind the commit, as that of a restored server is.
    start({{"flush.lsn.source", "false"}}, offset.to_value());
    EXPECT_THAT(shown(changes()), testing::Contains(R"(t c {"id":2})").Times(offset.xid ? 1 : 0));
    // A restored server has no commit at that position.
    offset.last_commit += 8;
    start({{"flush.lsn.source", "false"}}, offset.to_value());
    EXPECT_THAT(failure(), testing::HasSubstr("restored from a disk snapshot"));
  }
}

TEST_F(PostgresCapture, TakesTheOldTimeOfAReplicatedCommitForNoRestore) {
  run("CREATE TABLE t (id int PRIMARY KEY)");
  start();
  snapshot();
  run("INSERT INTO t VALUES (1)");
  const auto subscriber = connect_to(name_);
  or_throw(subscriber->query("SELECT pg_replication_origin_create('" + name_ + "')"));
  or_throw(subscriber->query("SELECT pg_replication_origin_session_setup('" + name_ + "')"));
  or_throw(subscriber->query(
      "BEGIN; SELECT pg_replication_origin_xact_setup('0/1', '2020-01-01'); INSERT INTO t VALUES (2); COMMIT"));
  poll_until([](const record& one) { return one.topic == "p.public.t" && one.key["id"].integer() == 2; });
  // No offset was committed, so the slot is behind both transactions.
  start({}, last_offset_);
  EXPECT_THAT(changes(), testing::IsEmpty());
}

TEST_F(PostgresCapture, EndsTheWorkersTransactionsOnlyWhereTheDatabasesEnd) {
  run("CREATE TABLE t (id int PRIMARY KEY)");
  worker_.transactions = connect::abi::transaction_mode::task;
  start({{"max.batch.size", "2"}});
  snapshot();
  for (const char* const range : {"1, 3", "4, 6"})
    run("INSERT INTO t SELECT generate_series(" + std::string(range) + ")");
  std::vector<std::int64_t> committed_ids;
  std::int64_t last_id = 0;
  for (int polls = 0; polls < 1000 && (committed_ids.empty() || committed_ids.back() < 6); ++polls) {
    worker_.transaction_ends.clear();
    const auto records = or_throw(task_->poll());
    const std::int64_t end = worker_.transaction_ends.empty() ? -2 : worker_.transaction_ends[0].record_index;
    for (std::int64_t i = 0; std::cmp_less(i, records.size()); ++i) {
      last_id = std::max(last_id, records[static_cast<std::size_t>(i)].key["id"].integer());
      if (i == end) committed_ids.push_back(last_id);
    }
    if (end == -1 && last_id > 0) committed_ids.push_back(last_id);
  }
  EXPECT_THAT(committed_ids, ElementsAre(3, 6));
}

}  // namespace
}  // namespace moldau::connectors::cdc
