#include <algorithm>

#include "moldau/connect/decimal.hpp"
#include "moldau/connect/test_worker.hpp"
#include "servers.hpp"
#include "sql/sink/sink.hpp"

namespace moldau::connectors::sql {
namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

const schema& person_type() {
  static const schema type = schema::structure("person")
                                 .field("id", schema::int64())
                                 .field("name", schema::string().optional())
                                 .field("paid", schema::decimal(2).optional())
                                 .field("born", schema::date().optional());
  return type;
}

class SqlSink : public SqlTest {
 protected:
  void start(const properties& more) {
    for (const auto& [name, text] : more) properties_[name] = text;
    task_ = make();
  }
  std::unique_ptr<sql_sink_task> make() {
    auto out = std::make_unique<sql_sink_task>();
    const auto started = out->start(settings(sink_definition(), properties_), context_);
    EXPECT_TRUE(started) << started.error().message;
    return out;
  }
  record person(std::int64_t offset, std::int64_t id, const value& name) const {
    return {.topic = "people",
            .partition = 0,
            .key_schema = schema::int64(),
            .key = id,
            .value_schema = person_type(),
            .value = value::structure(person_type(), {id, name, parse_decimal("12.50").value(), value::date(0)}),
            .offset = offset,
            .original_topic = "people",
            .original_partition = 0,
            .original_offset = offset};
  }
  void put(const std::vector<record>& records) {
    const auto done = task_->put(records);
    ASSERT_TRUE(done) << done.error().message;
  }

  test_worker worker_;
  sink_context context_{worker_.host()};
  std::unique_ptr<sql_sink_task> task_;
};

TEST_P(SqlSink, CreatesATableAndHoldsEachRecordOnceWhenTheyComeAgain) {
  start({{"auto.create", "true"}});
  const std::vector<record> all = {person(0, 1, "Ada"), person(1, 2, "Robert'); DROP TABLE people;--")};
  put(all);
  // The worker was killed before it stored its offsets, so another task gets the same records and more.
  task_ = make();
  const topic_offset known{"people", 0, -1};
  ASSERT_TRUE(task_->open({&known, 1}));
  ASSERT_EQ(worker_.positions.size(), 1U);
  EXPECT_EQ(worker_.positions[0].offset, 2);
  put({person(2, 3, value())});
  EXPECT_EQ(rows("SELECT id, name, paid FROM people ORDER BY id"),
            "1|Ada|12.5;2|Robert'); DROP TABLE people;--|12.5;3|null|12.5");
}

TEST_P(SqlSink, OfTwoTasksWithOnePartitionEachRecordIsWrittenByOne) {
  start({{"auto.create", "true"}});
  const auto other = make();
  put({person(0, 1, "Ada")});
  ASSERT_TRUE(other->put(std::vector{person(0, 1, "Ada"), person(1, 2, "Bob")}));
  put({person(1, 2, "Bob"), person(2, 3, "Cem")});
  EXPECT_EQ(rows("SELECT id, name FROM people ORDER BY id"), "1|Ada;2|Bob;3|Cem");
}

TEST_P(SqlSink, ATaskThatIsOvertakenTwiceRepeatsNoRecord) {
  start({{"auto.create", "true"}});
  const auto other = make();
  put({person(0, 1, "Ada")});
  ASSERT_TRUE(other->put(std::vector{person(0, 1, "Ada"), person(1, 2, "Bob"), person(2, 3, "Cem")}));
  put({person(1, 2, "Bob")});
  ASSERT_TRUE(other->put(std::vector{person(3, 4, "Dee")}));
  put({person(2, 3, "Cem"), person(3, 4, "Dee"), person(4, 5, "Eve")});
  EXPECT_EQ(rows("SELECT id FROM people ORDER BY id"), "1;2;3;4;5");
}

TEST_P(SqlSink, ANewTaskDoesNotRepeatTheLastRecordWhenThePreviousTaskWritesOnceMore) {
  start({{"auto.create", "true"}});
  std::vector<record> all = {person(0, 1, "Ada"), person(1, 2, "Bob"), person(2, 3, "Cem")};
  for (record& one : all) one.timestamp_ms = 1000 + one.offset;
  put({all[0]});
  const auto successor = make();
  const topic_offset committed{"people", 0, 0};
  ASSERT_TRUE(successor->open({&committed, 1}));
  // The successor reads the last written record again, to recognise the topic.
  ASSERT_EQ(worker_.positions.size(), 1U);
  ASSERT_EQ(worker_.positions[0].offset, 0);
  put({all[1]});
  ASSERT_TRUE(successor->put(all));
  EXPECT_EQ(rows("SELECT id FROM people ORDER BY id"), "1;2;3");
}

TEST_P(SqlSink, UpsertChangesRowsAndATombstoneDeletesThem) {
  run("CREATE TABLE people (id INTEGER NOT NULL PRIMARY KEY, name VARCHAR(20), note VARCHAR(20) DEFAULT 'kept')");
  start({{"insert.mode", "upsert"},
         {"pk.mode", "record_key"},
         {"pk.fields", "id"},
         {"fields.whitelist", "name"},
         {"delete.enabled", "true"}});
  put({person(0, 1, "Ada"), person(1, 2, "Bob")});
  run("UPDATE people SET note = 'mine' WHERE id = 1");
  record gone = person(3, 2, "");
  gone.value = value();
  gone.value_schema = schema();
  put({person(2, 1, "Ada L."), gone, person(4, 3, "Cem")});
  EXPECT_EQ(rows("SELECT id, name, note FROM people ORDER BY id"), "1|Ada L.|mine;3|Cem|kept");
}

TEST_P(SqlSink, ARecordThatTheTableRefusesIsReportedAndTheOthersAreWritten) {
  run("CREATE TABLE people (id INTEGER NOT NULL PRIMARY KEY, name VARCHAR(20) NOT NULL)");
  start({{"fields.whitelist", "id,name"}, {"pk.mode", "record_value"}, {"pk.fields", "id"}});
  put({person(0, 1, "Ada"), person(1, 2, value()), person(2, 1, "again"), person(3, 3, "Cem")});
  EXPECT_EQ(rows("SELECT id, name FROM people ORDER BY id"), "1|Ada;3|Cem");
  ASSERT_EQ(worker_.reported.size(), 2U);
  EXPECT_EQ(worker_.reported[0].first.offset, 1);
  EXPECT_NE(worker_.reported[0].second.message.find("people-0 offset 1"), std::string::npos);
  EXPECT_EQ(worker_.reported[1].first.offset, 2);
  // Where nothing is tolerated the task fails, and nothing of the batch stays.
  worker_.tolerates = false;
  EXPECT_FALSE(task_->put(std::vector{person(4, 4, "Dee"), person(5, 1, "again")}));
  EXPECT_EQ(rows("SELECT count(*) FROM people"), "2");
}

TEST_P(SqlSink, AddsColumnsForNewFieldsOnlyWhereItMay) {
  run("CREATE TABLE people (id INTEGER NOT NULL PRIMARY KEY)");
  start({});
  worker_.tolerates = false;
  const auto refused = task_->put(std::vector{person(0, 1, "Ada")});
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().message.find("auto.evolve"), std::string::npos) << refused.error().message;
  start({{"auto.evolve", "true"}});
  put({person(0, 1, "Ada")});
  EXPECT_EQ(rows("SELECT id, name FROM people"), "1|Ada");
}

TEST_P(SqlSink, RecordsWithoutASchemaAreWrittenByTheirNames) {
  // In the forms that Aiven's connector has.
  start({{"auto.create", "true"},
         {"auto.evolve", "true"},
         {"insert.mode", "multi"},
         {"topics.to.tables.mapping", "people:all.people"},
         {"table.name.normalize", "true"}});
  record plain = person(0, 1, "");
  plain.value_schema = schema();
  plain.value = value::map({{"id", std::int64_t{1}}, {"name", "Ada"}, {"none", value()}});
  record more = person(1, 1, "");
  more.value_schema = schema();
  more.value = value::map({{"name", "Bob"}, {"age", std::int64_t{40}}});
  put({plain, more});
  EXPECT_EQ(rows("SELECT name, id, age FROM all_people ORDER BY name"), "Ada|1|null;Bob|null|40");
}

TEST_P(SqlSink, OffsetsSetByHandAreThoseOfTheDatabase) {
  start({{"auto.create", "true"}});
  put({person(0, 1, "Ada"), person(1, 2, "Bob")});
  sql_sink connector;
  const topic_offset back{"people", 0, 1};
  ASSERT_TRUE(connector.alter_offsets(settings(sink_definition(), properties_), std::span(&back, 1)));
  task_ = make();
  const topic_offset known{"people", 0, 2};
  ASSERT_TRUE(task_->open({&known, 1}));
  ASSERT_FALSE(worker_.positions.empty());
  EXPECT_EQ(worker_.positions.back().offset, 1);
  put({person(1, 2, "Bob")});
  EXPECT_EQ(rows("SELECT count(*) FROM people"), "3");
}

TEST_P(SqlSink, TimesWithoutAZoneAreInThatOfTheDatabase) {
  properties_["db.timezone"] = "+02:00";
  run("CREATE TABLE times (id INTEGER NOT NULL PRIMARY KEY, at TIMESTAMP NOT NULL)");
  run("INSERT INTO times VALUES (1, '1970-01-02 02:00:00')");
  EXPECT_EQ(rows("SELECT at FROM times"), "86400000000");
  const column at = admin().columns({.schema = "", .name = "times"}).value().at(1);
  const row since = {admin().time_parameter(86'400'000'000, at)};
  const auto same = admin().query(
      "SELECT id FROM times WHERE " + admin().time_expression("at", at) + " = " + admin().parameter(1), since, 0);
  ASSERT_TRUE(same) << same.error().message;
  EXPECT_EQ((*same)->next()->size(), 1U);
  // What the sink writes reads as the same time.
  const schema type = schema::structure("t").field("id", schema::int32()).field("at", schema::timestamp());
  record one = person(0, 1, "");
  one.topic = "times";
  one.value_schema = type;
  one.value = value::structure(type, {2, value::timestamp(3'600'000)});
  start({});
  put({one});
  EXPECT_EQ(rows("SELECT at FROM times WHERE id = 2"), "3600000000");
}

TEST_P(SqlSink, AllMistakesAreReportedAtOnce) {
  properties_.insert({{"insert.mode", "upsert"}, {"pk.mode", "none"}, {"table.name.format", ""}});
  const auto mistakes = check_sink(settings(sink_definition(), properties_));
  ASSERT_EQ(mistakes.size(), 2U);
  EXPECT_EQ(mistakes[0].name, "pk.mode");
  EXPECT_EQ(mistakes[1].name, "table.name.format");
}

INSTANTIATE_TEST_SUITE_P(Databases, SqlSink, testing::Values("sqlite", "postgres", "mariadb"),
                         [](const auto& of) { return std::string(of.param); });

}  // namespace
}  // namespace moldau::connectors::sql
