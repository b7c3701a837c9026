// The task against a real PostgreSQL, without a worker. tests/connect/cdc compares its records with Debezium's.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <cstdlib>
#include <fstream>
#include <numeric>
#include <random>
#include <thread>

#include "cdc/postgres/postgres_offset.hpp"
#include "cdc/postgres/postgres_session.hpp"
#include "cdc/postgres/postgres_source.hpp"
#include "common/tests/server_process.hpp"
#include "data/json.hpp"
#include "moldau/connect/test_worker.hpp"

namespace moldau::connectors::cdc {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;

class logical_server {
 public:
  logical_server() {
    const std::string programs = "/usr/lib/postgresql/15/bin/";
    const std::string data = (folder_.path() / "data").string();
    const passwd* const owner = getpwnam("postgres");
    if (geteuid() == 0 && (owner == nullptr || chown(folder_.path().c_str(), owner->pw_uid, owner->pw_gid) != 0)) {
      throw std::runtime_error("The user postgres is missing: install the server's package");
    }
    test_support::run_to_end("postgres", {programs + "initdb", "-D", data, "-U", "ada", "-A", "trust", "--no-sync",
                                          "--no-locale", "-E", "UTF8"});
    process_.emplace("postgres",
                     std::vector<std::string>{programs + "postgres", "-D", data, "-h", "127.0.0.1", "-p", port, "-k",
                                              folder_.path().string(), "-F", "--shared_buffers=16MB",
                                              "--wal_level=logical", "--max_replication_slots=50", "--autovacuum=off"},
                     "ready to accept connections", SIGINT);
    process_->wait_until_ready();
  }

  std::string port = test_support::free_port();
  int database_count = 0;

 private:
  test_support::temporary_folder folder_;
  std::optional<test_support::server_process> process_;
};

template <typename T>
T or_throw(result<T> made) {
  if (!made) throw std::runtime_error(made.error().message);
  return *std::move(made);
}

class PostgresCapture : public testing::Test {
 protected:
  void SetUp() override {
    static logical_server server;
    name_ = "test" + std::to_string(++server.database_count);
    port_ = server.port;
    or_throw(connect_to("postgres")->query("CREATE DATABASE " + name_));
    admin_ = connect_to(name_);
    run("CREATE TABLE marker (id serial PRIMARY KEY)");
  }

  std::unique_ptr<postgres_session> connect_to(const std::string& database) {
    const sql::access to{
        .url = {.kind = sql::database_kind::postgres, .hosts = {{"127.0.0.1", std::stoi(port_)}}, .database = database},
        .user = "ada"};
    return or_throw(postgres_session::open(to, false, {no_options_, context_, no_schema_}));
  }
  std::string run(const std::string& statement) { return or_throw(admin_->query_text(statement)); }

  settings settings_with(connect::properties more) const {
    more.insert({{"database.hostname", "127.0.0.1"},
                 {"database.port", port_},
                 {"database.user", "ada"},
                 {"database.dbname", name_},
                 {"slot.name", name_},
                 {"topic.prefix", "p"}});
    return {postgres_source::definition(), more};
  }
  /// Starts a new task, which continues from `offset`.
  void start(connect::properties more = {}, const value& offset = {}) {
    if (task_) task_->stop();
    worker_.store(value::map({{"server", "p"}}), offset);
    task_ = std::make_unique<postgres_source>();
    const auto started = task_->start(settings_with(std::move(more)), context_);
    if (!started) throw std::runtime_error(started.error().message);
  }
  /// Polls until `is_last` holds for a record. Returns the records before it, without checkpoints.
  std::vector<record> poll_until(const std::function<bool(const record&)>& is_last) {
    std::vector<record> out;
    for (const steady_time deadline = steady_now() + std::chrono::minutes(2); steady_now() < deadline;) {
      auto polled = task_->poll();
      // The slot of the task before may still be in use.
      if (!polled && polled.error().retriable()) continue;
      for (record& one : or_throw(std::move(polled))) {
        if (!one.source_offset.is_null()) last_offset_ = one.source_offset;
        if (is_last(one)) return out;
        if (!one.topic.empty()) out.push_back(std::move(one));
      }
    }
    throw std::runtime_error("The last record hasn't come");
  }
  std::vector<record> snapshot() {
    return poll_until([](const record& one) { return one.topic.empty() && !is_inside_snapshot(one.source_offset); });
  }
  std::vector<record> read_to_marker(const std::string& id) {
    return poll_until([&](const record& one) {
      return one.topic == "p.public.marker" && std::to_string(one.key["id"].integer()) == id;
    });
  }
  std::vector<record> changes() { return read_to_marker(run("INSERT INTO marker DEFAULT VALUES RETURNING id")); }
  std::string failure() {
    try {
      changes();
    } catch (const std::runtime_error& why) {
      return why.what();
    }
    return "no failure";
  }

  /// One line for each record: the table, the operation and the row.
  static std::vector<std::string> shown(const std::vector<record>& records) {
    std::vector<std::string> out;
    for (const record& one : records) {
      const value& row = one.value["after"].is_null() ? one.key : one.value["after"];
      const std::string what = one.value.is_null() ? "tombstone" : std::string(one.value["op"].text());
      out.push_back(one.topic.substr(one.topic.rfind('.') + 1) + " " + what + std::string(one.value["status"].text()) +
                    " " + data::to_json(row));
    }
    return out;
  }

  connect::test_worker worker_;
  connect::source_context context_{worker_.host()};
  capture_options no_options_;
  schema no_schema_;
  std::string name_;
  std::string port_;
  std::unique_ptr<postgres_session> admin_;
  std::unique_ptr<postgres_source> task_;
  value last_offset_;
};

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
    start(config, or_throw(data::parse_json(data::to_json(sent->source_offset))));
    const std::vector<record> rest = read_to_marker(marker);
    ASSERT_EQ(shown(rest), shown({sent + 1, all.end()})) << data::to_json(sent->source_offset);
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
    ASSERT_EQ(applied_by_key(resumed), applied_by_key(all)) << data::to_json(sent->source_offset);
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

TEST_F(PostgresCapture, WarnsOfTablesThatShareATopic) {
  run(R"(CREATE TABLE "заказы" (id int PRIMARY KEY))");
  start();
  snapshot();
  changes();
  EXPECT_THAT(worker_.lines, testing::Not(Contains(HasSubstr("share the topic"))));
  start({}, last_offset_);
  changes();
  run(R"(CREATE TABLE "товары" (id int PRIMARY KEY); INSERT INTO "товары" VALUES (1))");
  changes();
  EXPECT_THAT(worker_.lines, Contains(HasSubstr("share the topic p.public.______,")));
}

TEST_F(PostgresCapture, ARequiredFieldKeepsTheDefaultThatAMigrationHasDropped) {
  run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
  run(R"(ALTER TABLE t ADD a text NOT NULL DEFAULT 'it''s \ "x"', ADD b bool NOT NULL DEFAULT true, ADD c int NOT NULL
         DEFAULT -3, ADD d timestamptz NOT NULL DEFAULT '2024-02-01 10:00+01', ADD e numeric(5,2) NOT NULL DEFAULT 1.5,
         ADD f jsonb NOT NULL DEFAULT '{"a": [1, 2]}', ADD g text NOT NULL DEFAULT '', ADD h bit varying)");
  for (const std::string column : {"a", "b", "c", "d", "e", "f", "g"})
    run("ALTER TABLE t ALTER " + column + " DROP DEFAULT");
  start();
  const value row = snapshot().at(0).value["after"];
  for (std::size_t i = 1; i < 8; ++i) {
    EXPECT_EQ(data::to_json(row.type().field_type(i).default_value().value_or(value())), data::to_json(row.items()[i]));
  }
  EXPECT_THAT(worker_.lines, Contains(HasSubstr("public.t.h is a varbit")));
}

TEST_F(PostgresCapture, SnapshotModesDecideWhatIsRead) {
  run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
  start({{"snapshot.mode", "initial_only"}});
  EXPECT_THAT(shown(snapshot()), ElementsAre(R"(t r {"id":1})"));
  EXPECT_TRUE(or_throw(task_->poll()).empty());
  EXPECT_EQ(run("SELECT count(*) FROM pg_replication_slots WHERE database = current_database()"), "0");
  start({{"snapshot.mode", "no_data"}});
  EXPECT_THAT(snapshot(), testing::IsEmpty());
  run("INSERT INTO t VALUES (2); DELETE FROM t WHERE id = 1");
  start({{"snapshot.mode", "always"}, {"tombstones.on.delete", "false"}, {"slot.drop.on.stop", "true"}}, last_offset_);
  EXPECT_THAT(shown(snapshot()), ElementsAre(R"(t r {"id":2})"));
  EXPECT_THAT(shown(changes()), ElementsAre(R"(t c {"id":2})", R"(t d {"id":1})"));
  task_->stop();
  EXPECT_EQ(run("SELECT count(*) FROM pg_replication_slots WHERE database = current_database()"), "0");
}

TEST_F(PostgresCapture, AValueThatItsFieldCannotHoldFailsTheTaskAfterTheRecordsBeforeIt) {
  run("CREATE TYPE pair AS (a int, b text); CREATE TABLE t (id int PRIMARY KEY, n numeric(5,2), a int[], p pair)");
  start({{"event.converting.failure.handling.mode", "fail"}});
  snapshot();
  run("INSERT INTO t VALUES (1, 1, '[0:1]={1,2}', (1, 'x y')), (2, 'NaN', NULL, NULL), (3, NULL, '{{1},{2}}', NULL)");
  poll_until([](const record& one) { return one.value["after"]["p"] == value(R"x((1,"x y"))x"); });
  const value offset = last_offset_;
  EXPECT_THAT(failure(), HasSubstr("The column public.t.n holds 'NaN'"));
  start({}, offset);
  poll_until([](const record& one) { return one.key["id"] == value(2) && one.value["after"]["n"].is_null(); });
  EXPECT_THAT(worker_.lines, Contains(HasSubstr("public.t.n holds NaN or an infinity, which is sent as null")));
  start({{"decimal.handling.mode", "string"}}, offset);
  EXPECT_THAT(failure(), HasSubstr("arrays can have only one dimension"));
  start({{"event.converting.failure.handling.mode", "warn"}, {"include.unknown.datatypes", "false"}}, offset);
  EXPECT_THAT(shown(read_to_marker("1")),
              ElementsAre(R"(t c {"id":2,"n":null,"a":null})", R"(t c {"id":3,"n":null,"a":null})"));
  EXPECT_THAT(worker_.lines, Contains(HasSubstr("Sending null instead")));
}

TEST_F(PostgresCapture, ChangesKeepTheirOwnColumnsWhenTheTableHasChangedSince) {
  run("CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE t (id int PRIMARY KEY, a text, b int, m mood[]); CREATE TABLE "
      "gone (id int PRIMARY KEY)");
  start();
  snapshot();
  run("INSERT INTO t VALUES (1, NULL, 2, '{NULL}'); INSERT INTO gone VALUES (1)");
  run("DELETE FROM t; DROP TABLE gone; ALTER TABLE t ALTER a SET NOT NULL, ALTER a SET DEFAULT 'x', DROP b");
  const std::vector<record> records = changes();
  ASSERT_THAT(shown(records), ElementsAre(R"(t c {"id":1,"a":null,"b":2,"m":[null]})", R"(gone c {"id":1})",
                                          R"(t d {"id":1})", R"(t tombstone {"id":1})"));
  const schema& row = records[0].value["after"].type();
  EXPECT_TRUE(row.field_type(1).is_optional());
  EXPECT_FALSE(row.field_type(1).default_value());
  EXPECT_TRUE(row.field_type(3).items().is_optional());
  EXPECT_TRUE(row.is(records[0].value_schema.field_type(1)));
  EXPECT_EQ(records[1].key["id"], value(1));
}

// A schema registry refuses a schema whose items become required again.
TEST_F(PostgresCapture, ARequiredFieldHasItsColumnsConstantDefault) {
  run(R"(CREATE TABLE t (k char(3) NOT NULL DEFAULT 'ä',
         a text[] NOT NULL DEFAULT '{}', b int[] NOT NULL DEFAULT ARRAY[]::int[], c numeric(5,2)[] NOT
         NULL DEFAULT '{}', d bytea NOT NULL DEFAULT '\x00ff', e numeric NOT NULL DEFAULT 2.25, f text NOT NULL
         DEFAULT 'x'::text || 'y', g int[] DEFAULT '{}', h bytea NOT NULL DEFAULT sha256(''));
         INSERT INTO t DEFAULT VALUES)");
  start({{"decimal.handling.mode", "string"}});
  const value row = snapshot().at(0).value["after"];
  for (std::size_t i = 0; i < 9; ++i) {
    EXPECT_EQ(data::to_json(row.type().field_type(i).default_value().value_or(value())),
              i < 6 ? data::to_json(row.items()[i]) : "null")
        << row.type().field_name(i);
  }
}

TEST_F(PostgresCapture, AnArrayOfEnumsHasOneSchemaWithAndWithoutNullItems) {
  run("CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE t (id int PRIMARY KEY, m mood[])");
  start();
  snapshot();
  run("INSERT INTO t VALUES (1, '{ok}'), (2, '{ok,NULL}'), (3, NULL)");
  const std::vector<record> records = changes();
  ASSERT_EQ(records.size(), 3U);
  EXPECT_TRUE(records[0].value["after"].type().field_type(1).items().is_optional());
  EXPECT_EQ(records[0].value_schema, records[1].value_schema);
  EXPECT_THAT(worker_.lines, ::testing::Not(Contains(HasSubstr("has a default"))));
}

TEST_F(PostgresCapture, AChangeKeepsItsKeyWhenTheKeyColumnHasBeenRenamedSince) {
  run("CREATE TABLE t (n int, id int PRIMARY KEY); ALTER TABLE t REPLICA IDENTITY FULL");
  start();
  snapshot();
  run("INSERT INTO t VALUES (0, 1); ALTER TABLE t RENAME id TO number");
  EXPECT_EQ(data::to_json(changes().at(0).key), R"({"id":1})");
}

TEST_F(PostgresCapture, ASnapshotThatCannotSeeAllRowsFailsAndLeavesNoSlot) {
  run("CREATE TABLE t (id int PRIMARY KEY); ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE ROLE " + name_ +
      " LOGIN REPLICATION; GRANT SELECT ON t, marker TO " + name_ +
      "; CREATE PUBLICATION dbz_publication FOR ALL TABLES");
  start({{"database.user", name_}});
  EXPECT_THAT(failure(), HasSubstr("row-level security"));
  EXPECT_EQ(run("SELECT count(*) FROM pg_replication_slots WHERE database = current_database()"), "0");
}

TEST_F(PostgresCapture, ALargeValueIsReadAgainWhereAPlaceholderWouldLoseIt) {
  run("CREATE TABLE t (id int PRIMARY KEY, n int, s text, a int[]); ALTER TABLE t ALTER s SET STORAGE EXTERNAL, ALTER "
      "a SET "
      "STORAGE EXTERNAL; INSERT INTO t VALUES (1, 0, repeat('s', 3000), array_fill(7, '{1000}'))");
  start({{"tombstones.on.delete", "false"}});
  snapshot();
  const auto after = [&](const std::string& statement) {
    run(statement);
    return changes().back().value["after"];
  };
  const value updated = after("UPDATE t SET n = 1");
  EXPECT_EQ(updated["s"].text(), "__debezium_unavailable_value");
  EXPECT_EQ(updated["a"].items().size(), 1000U);
  EXPECT_EQ(after("UPDATE t SET id = 2")["s"].text(), std::string(3000, 's'));
  EXPECT_EQ(after("ALTER TABLE t REPLICA IDENTITY FULL; UPDATE t SET n = 2")["s"].text(), std::string(3000, 's'));
}

TEST_F(PostgresCapture, AnUpdateNeverGetsALargeValueFromALaterTransaction) {
  run("CREATE TABLE t (id int PRIMARY KEY, n int, s text, a float8[], d date[]); ALTER TABLE t ALTER s SET STORAGE "
      "EXTERNAL, ALTER a SET STORAGE EXTERNAL, ALTER d SET STORAGE EXTERNAL; INSERT INTO t VALUES (1, 0, repeat('s', "
      "3000), array_fill(7, '{1000}'))");
  const connect::properties config = {{"unavailable.value.placeholder", "?!"}, {"column.exclude.list", "public.t.d"}};
  start(config);
  snapshot();
  for (const char* const change : {"n = 1", "id = 2", "s = 'later', a = '{8}'"})
    run("UPDATE t SET " + std::string(change));
  const std::string marker = run("INSERT INTO marker DEFAULT VALUES RETURNING id");
  const std::vector<record> all = read_to_marker(marker);
  ASSERT_THAT(shown(all), ElementsAre(R"(t u {"id":1,"n":1,"s":"?!","a":[63.0,33.0]})", R"(t d {"id":1})",
                                      R"(t tombstone {"id":1})", R"(t r {"id":2,"n":1,"s":"later","a":[8.0]})",
                                      R"(t c {"id":2,"n":1,"s":"?!","a":[63.0,33.0]})",
                                      R"(t u {"id":2,"n":1,"s":"later","a":[8.0]})"));
  start(config, all[3].source_offset);
  EXPECT_EQ(shown(read_to_marker(marker)), shown({all.begin() + 3, all.end()}));

  start({}, last_offset_);
  for (const char* const change : {"d = array_fill(current_date, '{1000}')", "n = 2", "d = NULL"})
    run("UPDATE t SET " + std::string(change));
  EXPECT_THAT(failure(), HasSubstr("the large value of public.t.d, and its row has changed since"));
}

void set_standbys(postgres_session& in, const std::string& names) {
  or_throw(in.query("ALTER SYSTEM SET synchronous_standby_names = '" + names + "'"));
  or_throw(in.query("SELECT pg_reload_conf()"));
}

bool await(postgres_session& in, const std::string& condition) {
  const steady_time deadline = steady_now() + std::chrono::minutes(1);
  while (or_throw(in.query_text("SELECT " + condition + " FROM pg_sleep(0.005)")) != "t") {
    if (steady_now() > deadline) return false;
  }
  return true;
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

TEST_F(PostgresCapture, TruncatingAColumnLeavesAnEncodedPlaceholderWhole) {
  run("CREATE TABLE t (id int PRIMARY KEY, n int, b bytea); ALTER TABLE t ALTER b SET STORAGE EXTERNAL; INSERT INTO t "
      "VALUES (1, 0, repeat('b', 3000)::bytea)");
  start({{"binary.handling.mode", "hex"},
         {"unavailable.value.placeholder", "?!"},
         {"column.truncate.to.2.chars", "public.t.b"}});
  EXPECT_THAT(shown(snapshot()), ElementsAre(R"(t r {"id":1,"n":0,"b":"62"})"));
  run("UPDATE t SET n = 1");
  EXPECT_THAT(shown(changes()), ElementsAre(R"(t u {"id":1,"n":1,"b":"3f21"})"));
}

TEST_F(PostgresCapture, ATypeOfAnotherSchemaIsNotTakenForTheBuiltInOne) {
  run("CREATE TYPE public.money AS (a int, b text); CREATE TYPE public.bool AS (a int); CREATE TYPE geometry AS (a "
      "int); CREATE TABLE t (id int PRIMARY KEY, m public.money, b public.bool, g geometry); INSERT INTO t VALUES (1, "
      "'(1,EUR)', '(1)', '(2)')");
  start();
  EXPECT_THAT(shown(snapshot()), ElementsAre(R"x(t r {"id":1,"m":"(1,EUR)","b":"(1)","g":"(2)"})x"));
}

TEST_F(PostgresCapture, InheritingTablesAreCapturedWithTheirParentsColumnSettings) {
  for (const std::string mode : {"all_tables", "filtered"}) {
    SCOPED_TRACE(mode);
    run("CREATE TABLE t (id int PRIMARY KEY, secret text, name text); CREATE TABLE child (PRIMARY KEY (id)) INHERITS "
        "(t); CREATE TABLE other (id int); INSERT INTO child VALUES (1, 's', 'n')");
    start({{"table.include.list", "public.t,public.marker"},
           {"snapshot.include.collection.list", "public.t"},
           {"column.exclude.list", "public.t.secret"},
           {"column.mask.with.1.chars", "public.t.name"},
           {"publication.name", mode},
           {"publication.autocreate.mode", mode},
           {"status.update.interval.ms", "1"},
           {"slot.drop.on.stop", "true"}});
    EXPECT_THAT(shown(snapshot()), ElementsAre(R"(child r {"id":1,"name":"*"})"));
    EXPECT_THAT(worker_.lines, Contains(HasSubstr("Rows of public.t lie in these tables")));
    run("INSERT INTO other VALUES (1); CREATE TABLE grandchild (PRIMARY KEY (id)) INHERITS (child); INSERT INTO "
        "grandchild VALUES (2, 's', 'n'); INSERT INTO child VALUES (3, 's', 'n')");
    EXPECT_THAT(shown(changes()),
                ElementsAre("grandchild " + std::string(mode == "filtered" ? "r" : "c") + R"( {"id":2,"name":"*"})",
                            R"(child c {"id":3,"name":"*"})"));
    task_->stop();
    task_.reset();
    run("DROP TABLE t, other CASCADE");
  }
}

TEST_F(PostgresCapture, ALaterPartitionIsStreamedFromItsFirstRow) {
  run("CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1)");
  start({{"table.include.list", "public.t.*,public.marker"}, {"publication.autocreate.mode", "filtered"}});
  snapshot();
  run("CREATE TABLE t2 PARTITION OF t FOR VALUES IN (2); CREATE TABLE rest PARTITION OF t DEFAULT; INSERT INTO t "
      "VALUES (2), (3)");
  EXPECT_THAT(shown(changes()), ElementsAre(R"(t2 c {"id":2})", R"(rest c {"id":3})"));
}

TEST_F(PostgresCapture, ALaterTableIsPublishedAndReadAlsoAfterACrashOrWithAnOpenTransaction) {
  run("CREATE TABLE old (id int PRIMARY KEY); INSERT INTO old VALUES (1)");
  connect::properties config = {{"table.include.list", "public.t.*,public.marker"},
                                {"publication.autocreate.mode", "filtered"},
                                {"snapshot.mode", "no_data"},
                                {"snapshot.lock.timeout.ms", "50"},
                                {"status.update.interval.ms", "1"}};
  start(config);
  snapshot();
  changes();
  run("CREATE TABLE t1 (id int PRIMARY KEY); INSERT INTO t1 VALUES (1)");
  const auto slow = connect_to(name_);
  or_throw(slow->query("BEGIN; INSERT INTO t1 VALUES (2)"));
  poll_until([](const record& one) { return is_inside_snapshot(one.source_offset); });
  const value interrupted = last_offset_;
  const auto blocked = task_->poll();
  ASSERT_FALSE(blocked);
  EXPECT_THAT(blocked.error().message, HasSubstr("public.t1 can't be added to the publication"));
  or_throw(slow->query("COMMIT"));
  EXPECT_THAT(shown(snapshot()), ElementsAre(R"(t1 r {"id":1})", R"(t1 r {"id":2})"));
  start(config, interrupted);
  EXPECT_THAT(shown(snapshot()), ElementsAre(R"(t1 r {"id":1})", R"(t1 r {"id":2})"));

  // The snapshot mode exempts a table from before the slot, but not one that is created while the task is down.
  task_->stop();
  task_.reset();
  run("INSERT INTO t1 VALUES (3); CREATE TABLE t2 (id int PRIMARY KEY); INSERT INTO t2 VALUES (4)");
  config["table.include.list"] += ",public.old";
  start(config, last_offset_);
  EXPECT_THAT(shown(changes()), ElementsAre(R"(t2 r {"id":4})", R"(t1 c {"id":3})"));
  run("INSERT INTO old VALUES (2); DELETE FROM t2");
  EXPECT_THAT(shown(changes()), ElementsAre(R"(old c {"id":2})", R"(t2 d {"id":4})", R"(t2 tombstone {"id":4})"));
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

class IncrementalSnapshot : public PostgresCapture {
 protected:
  /// Starts the stream without the tables' rows.
  void start_streaming(connect::properties more = {}) {
    run("CREATE TABLE signals (id text PRIMARY KEY, type text, data text)");
    config_ = std::move(more);
    config_.insert({{"signal.data.collection", "public.signals"},
                    {"table.include.list", "public.t.*,public.marker"},
                    {"publication.autocreate.mode", "filtered"},
                    {"snapshot.mode", "no_data"},
                    {"tombstones.on.delete", "false"},
                    {"incremental.snapshot.chunk.size", "2"}});
    start(config_);
    snapshot();
  }
  void signal(const std::string& type, const std::string& data = "") {
    run("INSERT INTO signals VALUES (gen_random_uuid(), '" + type + "', " + postgres_literal(data) + ")");
  }
  /// The records of the tables t*, up to a new marker and to the end of the incremental snapshots.
  std::vector<record> finish() {
    const std::string marker = run("INSERT INTO marker DEFAULT VALUES RETURNING id");
    bool has_marker = false;
    std::vector<record> out;
    poll_until([&](const record& one) {
      if (one.topic.starts_with("p.public.t")) out.push_back(one);
      has_marker = has_marker || (one.topic == "p.public.marker" && std::to_string(one.key["id"].integer()) == marker);
      const value& offset = one.source_offset;
      return has_marker && !offset.is_null() && offset["moldau_signals"].is_null() &&
             (offset["incremental_snapshot_collections"].is_null() || offset["moldau_snapshot_paused"].boolean());
    });
    return out;
  }
  std::vector<std::string> execute(const std::string& data) {
    signal("execute-snapshot", data);
    return shown(finish());
  }

  connect::properties config_;
};

TEST_F(IncrementalSnapshot, ContinuesWithExactlyTheNextRowFromEveryOffset) {
  run(R"(CREATE TABLE "t'1" ("k""" text, id int, PRIMARY KEY ("k""", id)); CREATE TABLE t2 (id float4 PRIMARY KEY);
         INSERT INTO "t'1" VALUES ('a''', 2), ('a''', 10), ('a''', 11), ('b\', 1), ('ž', 0); INSERT INTO t2 VALUES (0.1), (0.2), (0.3))");
  start_streaming();
  signal("execute-snapshot", R"({"data-collections": ["\"public\".\"t'1\"", "public.t[0-9]"], "type": "INCREMENTAL"})");
  const std::vector<record> all = finish();
  ASSERT_EQ(all.size(), 8U) << testing::PrintToString(shown(all));
  EXPECT_EQ(shown(all)[1], R"(t_1 r {"k\"":"a'","id":10})");
  EXPECT_EQ(all[0].value["source"]["snapshot"].text(), "incremental");
  for (auto sent = all.begin(); sent != all.end(); ++sent) {
    start(config_, or_throw(data::parse_json(data::to_json(sent->source_offset))));
    ASSERT_EQ(shown(finish()), shown({sent + 1, all.end()})) << data::to_json(sent->source_offset);
  }
}

TEST_F(IncrementalSnapshot, ASignalSurvivesARestartInsideItsTransactionAndRunsOnce) {
  run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
  start_streaming({{"column.include.list", "public.(t|marker).id"}});
  run(R"(INSERT INTO signals VALUES ('a', 'execute-snapshot', '{"data-collections": ["public.t"]}'))");
  poll_until([](const record& one) { return one.topic == "p.public.signals"; });
  start(config_, last_offset_);
  EXPECT_THAT(shown(finish()), ElementsAre(R"(t r {"id":1})"));
}

TEST_F(IncrementalSnapshot, AChangeReplacesItsRowInTheChunkUnlessItLacksALargeValue) {
  run("CREATE TABLE t (id int PRIMARY KEY, s text); ALTER TABLE t ALTER s SET STORAGE EXTERNAL; INSERT INTO t VALUES "
      "(1, 'old'), (2, repeat('s', 3000)), (3, 'old'), (4, 'old')");
  start_streaming({{"incremental.snapshot.chunk.size", "10"}});
  signal("execute-snapshot", R"({"data-collections": ["public.t"]})");
  run("UPDATE t SET s = 'new' WHERE id = 1; UPDATE t SET id = 2 WHERE id = 2; DELETE FROM t WHERE id = 3");
  EXPECT_THAT(shown(finish()),
              ElementsAre(R"(t u {"id":1,"s":"new"})", R"(t r {"id":2,"s":")" + std::string(3000, 's') + "\"}",
                          R"(t u {"id":2,"s":"__debezium_unavailable_value"})", R"(t d {"id":3})",
                          R"(t r {"id":4,"s":"old"})"));
}

TEST_F(IncrementalSnapshot, ReadsNoChunkWhileASentCommitIsInvisible) {
  run("SET synchronous_commit = local; CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)");
  start_streaming();
  run("UPDATE t SET n = 0");
  finish();
  const auto writing = connect_to(name_);
  set_standbys(*admin_, "absent");
  std::atomic<bool> is_released = false;
  std::jthread writer([&] {
    while (!is_released && writing->query("UPDATE t SET n = n + 1; SELECT pg_sleep(0.005)")) continue;
  });
  EXPECT_TRUE(await(*admin_, "EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep')"));
  const std::string delayed = run("SELECT n + 1 FROM t");
  signal("execute-snapshot", R"({"data-collections": ["public.t"]})");
  std::vector<record> early = changes();
  // A new task doesn't know what the last one has sent.
  start(config_, last_offset_);
  for (int i = 0; i < 2; ++i) std::ranges::move(changes(), std::back_inserter(early));
  is_released = true;
  set_standbys(*admin_, "");
  EXPECT_THAT(shown(early), testing::Not(Contains(HasSubstr("t r"))));
  EXPECT_THAT(shown(finish()), ElementsAre(R"(t r {"id":1,"n":)" + delayed + "}"));
}

TEST_F(IncrementalSnapshot, ContinuesASnapshotOfDebezium1) {
  run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
  start_streaming();
  start(config_,
        value::map({{"lsn", last_offset_["lsn"]}, {"incremental_snapshot_collections", "public.gone,public.t"}}));
  EXPECT_THAT(shown(finish()), ElementsAre(R"(t r {"id":1})"));
  EXPECT_THAT(worker_.lines, Contains(HasSubstr("public.gone has failed and is incomplete")));
}

TEST_F(IncrementalSnapshot, PausesResumesAndStops) {
  run("CREATE TABLE t1 (id int PRIMARY KEY); INSERT INTO t1 VALUES (1); CREATE TABLE t2 (id int PRIMARY KEY); INSERT "
      "INTO t2 VALUES (2)");
  start_streaming();
  signal("execute-snapshot", R"({"data-collections": ["public.t.*"]})");
  signal("pause-snapshot");
  EXPECT_THAT(shown(finish()), ElementsAre());
  start(config_, last_offset_);
  run("INSERT INTO t1 VALUES (3)");
  signal("stop-snapshot", R"({"data-collections": ["public.t1"], "type": "incremental"})");
  EXPECT_THAT(shown(finish()), ElementsAre(R"(t1 c {"id":3})"));
  signal("resume-snapshot");
  EXPECT_THAT(shown(finish()), ElementsAre(R"(t2 r {"id":2})"));
  signal("execute-snapshot", R"({"data-collections": ["public.t.*"]})");
  signal("stop-snapshot");
  EXPECT_THAT(shown(finish()), ElementsAre());
}

TEST_F(IncrementalSnapshot, HonoursFiltersAndSurrogateKeysAndReportsBadSignals) {
  run("CREATE TABLE t (g int, n int); INSERT INTO t VALUES (1, 1), (1, 2), (1, 3), (2, 4), (3, NULL)");
  start_streaming();
  const std::string table = R"({"data-collections": ["public.t"])";
  const auto filtered = [&](const std::string& filter) {
    return table + R"(, "surrogate-key": "g", "additional-conditions": [{"data-collection": "public.t", "filter": ")" +
           filter + "\"}]}";
  };
  EXPECT_EQ(execute(table + R"(, "surrogate-key": "g"})").size(), 5U) << "equal keys span a chunk's end";
  EXPECT_THAT(execute(filtered("n = 1 OR n = 4 -- why")), ElementsAre(R"(t r {"g":1,"n":1})", R"(t r {"g":2,"n":4})"));
  for (const auto& [data, phrase] : std::vector<std::pair<std::string, std::string>>{
           {table + "}", "It has no key"},
           {table + R"(, "surrogate-key": "n"})", "Its column n holds NULL"},
           {table + R"(, "surrogate-key": "g DESC"})", "It has no column g DESC"},
           {table + R"(, "type": "blocking"})", "Only snapshots of the type incremental"},
           {table + R"(, "additional-conditions": "n = 1"})", "additional-conditions must be an array"},
           {filtered("typo = 1"), "has failed and is incomplete. PostgreSQL: column \"typo\""},
           {filtered("true); SELECT (1"), "multiple commands"},
           {R"({"data-collections": ["public.other"]})", "match no table that is captured and requested: public.other"},
           {"[]", "Its data must be a JSON object"}}) {
    EXPECT_THAT(execute(data), ElementsAre()) << data;
    EXPECT_THAT(worker_.lines, Contains(HasSubstr(phrase)));
  }
}

TEST_F(IncrementalSnapshot, AMisspelledConditionDoesNotSendTheWholeTable) {
  run("CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE t2 (LIKE t); INSERT INTO t VALUES (1)");
  start_streaming();
  const auto with_condition_for = [](const std::string& name) {
    return R"({"data-collections": ["public.t"], "additional-conditions": [{"filter": "id > 1", "data-collection": ")" +
           name + "\"}]}";
  };
  EXPECT_THAT(execute(with_condition_for("t")), ElementsAre());
  EXPECT_THAT(worker_.lines, Contains(HasSubstr("The additional condition for t matches no captured table")));
  EXPECT_THAT(execute(with_condition_for("public.t2")), ElementsAre(R"(t r {"id":1})"));
}

TEST_F(IncrementalSnapshot, AParentsNameStandsForItsPartitionsAndInheritingTables) {
  run("CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1); "
      "CREATE TABLE t2 PARTITION OF t DEFAULT PARTITION BY LIST (id); CREATE TABLE t3 PARTITION OF t2 DEFAULT; INSERT "
      "INTO t VALUES (1), (2), (3); CREATE TABLE top (id int PRIMARY KEY); CREATE TABLE twig (PRIMARY KEY (id)) "
      "INHERITS (top); INSERT INTO top VALUES (4); INSERT INTO twig VALUES (5)");
  start_streaming();
  EXPECT_THAT(execute(R"({"data-collections": ["public.t", "public.top"],
                          "additional-conditions": [{"data-collection": "public.t", "filter": "id <> 2"}]})"),
              ElementsAre(R"(t1 r {"id":1})", R"(t3 r {"id":3})", R"(top r {"id":4})", R"(twig r {"id":5})"));
  run(R"(INSERT INTO signals VALUES ('a', 'execute-snapshot', '{"data-collections": ["public.t", "public.twig"]}'),
                                    ('b', 'stop-snapshot', '{"data-collections": ["public.t"]}'))");
  EXPECT_THAT(shown(finish()), ElementsAre(R"(twig r {"id":5})"));
}

TEST_F(IncrementalSnapshot, OrdersChunksByACompositeTypeOrAQuotedName) {
  run(R"(CREATE TYPE pair AS (a int, b text); CREATE TABLE t (k pair PRIMARY KEY, "N" int);
         INSERT INTO t VALUES ('(1,a)', 3), ('(9,)', 2), ('(10,a)', 1))");
  start_streaming();
  const std::vector<std::string> rows = {R"x(t r {"k":"(1,a)","N":3})x", R"x(t r {"k":"(9,)","N":2})x",
                                         R"x(t r {"k":"(10,a)","N":1})x"};
  EXPECT_EQ(execute(R"({"data-collections": ["public.t"]})"), rows);
  EXPECT_THAT(execute(R"({"data-collections": ["public.t"], "surrogate-key": "\"N\""})"),
              ElementsAre(rows[2], rows[1], rows[0]));
}

TEST_F(IncrementalSnapshot, ExecutesEachSignalOfAFileOnce) {
  const test_support::temporary_folder folder;
  const std::string path = (folder.path() / "signals").string();
  run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
  start_streaming({{"signal.enabled.channels", "file"}, {"signal.file", path}});
  for (int round = 0; round < 2; ++round) {
    std::ofstream(path, std::ios::app)
        << R"({"id": "a", "type": "execute-snapshot", "data": {"data-collections": ["public.t"]}})" << '\n';
    start(config_, last_offset_);
    EXPECT_THAT(shown(finish()), ElementsAre(R"(t r {"id":1})"));
    EXPECT_THAT(shown(finish()), ElementsAre());
  }
  std::ofstream(path) << "other text";
  start(config_, last_offset_);
  finish();
  EXPECT_THAT(worker_.lines, Contains(HasSubstr("is no JSON object with an id and a type")));
  std::string first_word;
  std::ifstream(path) >> first_word;
  EXPECT_EQ(first_word, "other");
  config_["signal.enabled.channels"] = "file,kafka";
  EXPECT_EQ(postgres_source::check(settings_with(config_)).at(0).name, "signal.enabled.channels");
}

TEST_F(IncrementalSnapshot, AMigrationThatBypassesTheLogIsReportedOrReadOnce) {
  run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
  start_streaming({{"publication.autocreate.mode", "all_tables"}});
  finish();
  const std::pair<const char*, std::vector<std::string>> migrations[] = {
      {"ALTER TABLE t ADD a int DEFAULT 5; ALTER TABLE t ALTER a DROP DEFAULT", {R"(t r {"id":1,"a":5})"}},
      {"ALTER TABLE t ADD gone int, ALTER a SET NOT NULL; CREATE INDEX ON t (a)", {}},
      {"ALTER TABLE t DROP gone", {}},
      {"ALTER TABLE t RENAME a TO b", {R"(t r {"id":1,"b":5})"}},
      {"ALTER TABLE t ALTER b TYPE int USING b + 1", {R"(t r {"id":1,"b":6})"}},
      {"ALTER TABLE t SET UNLOGGED; UPDATE t SET b = 7; ALTER TABLE t SET LOGGED", {R"(t r {"id":1,"b":7})"}},
      {"ALTER TABLE t DROP b, ADD c int GENERATED BY DEFAULT AS IDENTITY", {R"(t r {"id":1,"c":1})"}},
      {"CREATE TABLE n (id int PRIMARY KEY); INSERT INTO n VALUES (1); DROP TABLE t; ALTER TABLE n RENAME TO t",
       {R"(t r {"id":1})"}}};
  connect::properties reading = config_;
  reading["migration.handling.mode"] = "snapshot";
  for (const auto& [statements, rows] : migrations) {
    SCOPED_TRACE(statements);
    const value before = last_offset_;
    run(statements);
    worker_.lines.clear();
    start(config_, before);
    EXPECT_THAT(shown(finish()), ElementsAre());
    EXPECT_EQ(std::ranges::any_of(worker_.lines, [](const std::string& one) { return one.contains("may differ"); }),
              !rows.empty());
    start(reading, before);
    EXPECT_EQ(shown(finish()), rows);
    start(reading, last_offset_);
    EXPECT_THAT(shown(finish()), ElementsAre());
  }
}

TEST_F(IncrementalSnapshot, AnAttachedPartitionsRowsAreReadOnce) {
  run("CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1); "
      "CREATE TABLE old (LIKE t); INSERT INTO old VALUES (2)");
  start_streaming({{"status.update.interval.ms", "1"}});
  finish();
  // While the task is down; the second table is created, filled and attached in one transaction.
  start(config_, last_offset_);
  run("ALTER TABLE t ATTACH PARTITION old FOR VALUES IN (2)");
  run("CREATE TABLE t3 (LIKE t); INSERT INTO t3 VALUES (3); ALTER TABLE t ATTACH PARTITION t3 FOR VALUES IN (3)");
  EXPECT_THAT(shown(changes()), ElementsAre(R"(old r {"id":2})", R"(t3 r {"id":3})"));
  start(config_, last_offset_);
  EXPECT_THAT(shown(changes()), ElementsAre());
}

TEST_F(IncrementalSnapshot, AnAttachedPartitionsRowsGoToTheRootsTopic) {
  run("CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE p1 PARTITION OF t FOR VALUES FROM (1) "
      "TO (2); INSERT INTO t VALUES (1); CREATE TABLE p2 (LIKE t); INSERT INTO p2 VALUES (2), (3), (4)");
  start_streaming({{"publish.via.partition.root", "true"}, {"signal.data.collection", ""}});
  finish();
  start(config_, last_offset_);
  run("ALTER TABLE t ATTACH PARTITION p2 FOR VALUES FROM (2) TO (9)");
  EXPECT_THAT(shown(finish()), ElementsAre(R"(t r {"id":2})", R"(t r {"id":3})", R"(t r {"id":4})"));
  start(config_, last_offset_);
  EXPECT_THAT(shown(finish()), ElementsAre());
}

TEST_F(PostgresCapture, ADeleteWithoutItsKeyFailsTheTask) {
  run("CREATE TABLE t (id int PRIMARY KEY, code int NOT NULL)");
  start({{"message.key.columns", "public.t:code"}});
  snapshot();
  run("INSERT INTO t VALUES (1, 5); DELETE FROM t");
  EXPECT_THAT(failure(), HasSubstr("A delete from public.t doesn't have the key column code"));
}

TEST_F(PostgresCapture, APartitionedTableIsCapturedByItsRootOrRefused) {
  run("CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE t1 PARTITION OF t DEFAULT; INSERT "
      "INTO t VALUES (1)");
  connect::properties config = {{"table.include.list", "public.t,public.marker"},
                                {"publication.autocreate.mode", "filtered"}};
  start(config);
  EXPECT_THAT(failure(), HasSubstr("publish.via.partition.root=true"));
  run("DELETE FROM marker");
  config["publish.via.partition.root"] = "true";
  start(config);
  EXPECT_THAT(shown(snapshot()), ElementsAre(R"(t r {"id":1})"));
  run("INSERT INTO t VALUES (2)");
  EXPECT_THAT(shown(changes()), ElementsAre(R"(t c {"id":2})"));
}

TEST_F(PostgresCapture, TheSnapshotHasThePublicationsRowsAndColumns) {
  run("CREATE TABLE t (id int PRIMARY KEY, secret text, twice int GENERATED ALWAYS AS (2 * id) STORED); CREATE TABLE u "
      "(id int PRIMARY KEY); INSERT INTO t VALUES (1, 'a'), (2, 'b'); CREATE PUBLICATION dbz_publication FOR TABLE "
      "marker, "
      "t (id) WHERE (id > 1)");
  start();
  EXPECT_THAT(shown(snapshot()), ElementsAre(R"(t r {"id":2})"));
  EXPECT_THAT(worker_.lines, Contains(HasSubstr("doesn't have them: public.u")));
  start({{"publication.autocreate.mode", "filtered"}}, last_offset_);
  changes();
  run("INSERT INTO t VALUES (0, 'c'), (3, 'd'); INSERT INTO u VALUES (1)");
  EXPECT_THAT(shown(changes()), ElementsAre(R"(t c {"id":3})", R"(u c {"id":1})"));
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

TEST_F(PostgresCapture, SendsHeartbeatsAndRunsTheirStatement) {
  start({{"heartbeat.interval.ms", "1"}, {"heartbeat.action.query", "INSERT INTO marker DEFAULT VALUES"}});
  snapshot();
  EXPECT_THAT(shown(read_to_marker("1")), Contains(R"(p  {"serverName":"p"})"));
}

TEST_F(PostgresCapture, AFailingHeartbeatStatementDoesNotEndTheCapture) {
  start({{"heartbeat.interval.ms", "1"}, {"heartbeat.action.query", "BEGIN; SELECT 1 / 0; COMMIT"}});
  snapshot();
  poll_until([](const record& one) { return one.topic == "__debezium-heartbeat.p"; });
  run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
  EXPECT_THAT(shown(changes()), Contains(R"(t c {"id":1})"));
  EXPECT_THAT(worker_.lines, Contains(HasSubstr("has failed 1 time(s) in a row: PostgreSQL: division by zero")));
}

TEST_F(PostgresCapture, ASettingIsHonouredOrRefusedByName) {
  const auto refused = [&](const char* key, const char* text) {
    std::string out;
    for (const auto& one : postgres_source::check(settings_with({{key, text}}))) out += one.name;
    return out;
  };
  for (const auto& [key, text] : connect::properties{{"signal.data.collection", "s"},
                                                     {"signal.kafka.topic", "s"},
                                                     {"converters", "x"},
                                                     {"column.mask.hash.SHA-256.with.salt.s", "a"},
                                                     {"column.mask.with.many.chars", "a"},
                                                     {"table.include.list", "("},
                                                     {"message.key.columns", "t"},
                                                     {"database.socketFactory", "x"},
                                                     {"driver.ssl_mode", "require"},
                                                     {"topic.prefix", "a b"}}) {
    EXPECT_EQ(refused(key.c_str(), text.c_str()), key);
  }
  EXPECT_EQ(refused("database.sslmode", "require"), "database.hostname") << "the server has no TLS";
  EXPECT_EQ(refused("database.ssl", "true"), "database.hostname");
  EXPECT_EQ(refused("xmin.fetch.interval.ms", "0"), "");

  run("CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int); INSERT INTO t VALUES (1); INSERT INTO u VALUES "
      "(1)");
  start({{"table.whitelist", "public.T{1,2}"}, {"max.queue.size", "1"}});
  EXPECT_THAT(shown(snapshot()), ElementsAre(R"(t r {"id":1})"));
  EXPECT_THAT(worker_.lines, Contains(HasSubstr("max.queue.size is ignored")));
}

}  // namespace
}  // namespace moldau::connectors::cdc
