// Snapshot modes, heartbeats and refused settings.

#include "cdc/tests/postgres_fixture.hpp"

namespace moldau::connectors::cdc {
namespace {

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
    // As in `moldau connect check`, a failed connection is a mistake, not an outage.
    const settings with = settings_with({{key, text}, {"connection.attempts", "1"}});
    for (const auto& one : postgres_source::check(with)) out += one.name;
    return out;
  };
  for (const auto& [key, text] : connect::properties{{"signal.data.collection", "s"},
                                                     {"signal.kafka.topic", "s"},
                                                     {"converters", "x"},
                                                     {"column.mask.hash.SHA-3000.with.salt.s", "a"},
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
  EXPECT_EQ(refused("column.propagate.source.type", ".*"), "");

  run("CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int); INSERT INTO t VALUES (1); INSERT INTO u VALUES "
      "(1)");
  start({{"table.whitelist", "public.T{1,2}"}, {"max.queue.size", "1"}});
  EXPECT_THAT(shown(snapshot()), ElementsAre(R"(t r {"id":1})"));
  EXPECT_THAT(worker_.lines, Contains(HasSubstr("max.queue.size is ignored")));
}

}  // namespace
}  // namespace moldau::connectors::cdc
