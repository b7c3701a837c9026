// Signals and incremental snapshots.

#include <atomic>
#include <fstream>
#include <thread>

#include "cdc/tests/postgres_fixture.hpp"

namespace moldau::connectors::cdc {
namespace {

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
    start(config_, or_throw(values::parse_json(values::to_json(sent->source_offset))));
    ASSERT_EQ(shown(finish()), shown({sent + 1, all.end()})) << values::to_json(sent->source_offset);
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

}  // namespace
}  // namespace moldau::connectors::cdc
