// Publications, partitions, inheritance and new tables.

#include "cdc/tests/postgres_fixture.hpp"

namespace moldau::connectors::cdc {
namespace {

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

TEST_F(PostgresCapture, ASnapshotThatCannotSeeAllRowsFailsAndLeavesNoSlot) {
  run("CREATE TABLE t (id int PRIMARY KEY); ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE ROLE " + name_ +
      " LOGIN REPLICATION; GRANT SELECT ON t, marker TO " + name_ +
      "; CREATE PUBLICATION dbz_publication FOR ALL TABLES");
  start({{"database.user", name_}});
  EXPECT_THAT(failure(), HasSubstr("row-level security"));
  EXPECT_EQ(run("SELECT count(*) FROM pg_replication_slots WHERE database = current_database()"), "0");
}

TEST_F(PostgresCapture, AUserWhoMayNotCreateThePublicationLearnsOfTheGrant) {
  run("CREATE ROLE " + name_ + " LOGIN REPLICATION; ALTER TABLE marker OWNER TO " + name_);
  const connect::properties as_owner = {{"database.user", name_}, {"publication.autocreate.mode", "filtered"}};
  start(as_owner);
  const std::string refusal = failure();
  ASSERT_THAT(refusal, HasSubstr("GRANT CREATE ON DATABASE"));
  run(refusal.substr(refusal.find("GRANT")));
  start(as_owner);
  snapshot();
  EXPECT_EQ(run("SELECT count(*) FROM pg_publication"), "1");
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

}  // namespace
}  // namespace moldau::connectors::cdc
