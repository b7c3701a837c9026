// Types, defaults and large values.

#include "cdc/tests/postgres_fixture.hpp"

namespace moldau::connectors::cdc {
namespace {

TEST_F(PostgresCapture, FieldsOutsideTheKeyCanBeOptionalAndVarbitsKeepTheirLength) {
  run("CREATE TABLE t (id int PRIMARY KEY, n int GENERATED ALWAYS AS IDENTITY, v varbit NOT NULL, one varbit(1), list "
      "varbit[]);"
      "INSERT INTO t (id, v, one, list) VALUES (1, '0010', '', '{01,1}')");
  start({{"all.fields.optional", "true"}, {"varbit.handling.mode", "string"}});
  const value row = snapshot().at(0).value["after"];
  EXPECT_EQ(values::to_json(row), R"({"id":1,"n":1,"v":"0010","one":"","list":["01","1"]})");
  for (std::size_t i = 0; i < row.items().size(); ++i) EXPECT_EQ(row.type().field_type(i).is_optional(), i > 0);
  EXPECT_THAT(worker_.lines, testing::Not(Contains(HasSubstr("is a varbit"))));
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
    EXPECT_EQ(values::to_json(row.type().field_type(i).default_value().value_or(value())),
              i < 6 ? values::to_json(row.items()[i]) : "null")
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

TEST_F(PostgresCapture, ADeleteWithoutItsKeyFailsTheTask) {
  run("CREATE TABLE t (id int PRIMARY KEY, code int NOT NULL)");
  start({{"message.key.columns", "public.t:code"}});
  snapshot();
  run("INSERT INTO t VALUES (1, 5); DELETE FROM t");
  EXPECT_THAT(failure(), HasSubstr("A delete from public.t doesn't have the key column code"));
}

}  // namespace
}  // namespace moldau::connectors::cdc
