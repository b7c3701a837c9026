#include <algorithm>

#include "moldau/connect/test_worker.hpp"
#include "servers.hpp"
#include "sql/source/source.hpp"

namespace moldau::connectors::sql {
namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

class SqlSource : public SqlTest {
 protected:
  /// Starts a task for all chosen tables, which goes on where the last one stopped.
  void start(const properties& more) {
    for (const auto& [name, text] : more) properties_[name] = text;
    properties_.try_emplace("poll.interval.ms", "0");
    settings with(source_definition(), properties_);
    const auto tables = chosen_tables(admin(), with);
    ASSERT_TRUE(tables) << tables.error().message;
    put_tables(*tables, properties_);
    task_ = std::make_unique<sql_source_task>();
    const auto started = task_->start(settings(source_definition(), properties_), context_);
    ASSERT_TRUE(started) << started.error().message;
  }
  /// One round: what is new, and a worker would store.
  std::vector<record> read() {
    std::vector<record> out;
    while (true) {
      auto got = task_->poll();
      if (!got) {
        ADD_FAILURE() << got.error().message;
        return out;
      }
      if (got->empty()) return out;
      for (record& one : *got) {
        worker_.store(one.source_partition, one.source_offset);
        out.push_back(std::move(one));
      }
    }
  }
  static std::string names(const std::vector<record>& of) {
    std::string out;
    for (const record& one : of) out += text_of(one.value["name"]) + " ";
    return out;
  }

  test_worker worker_;
  source_context context_{worker_.host()};
  std::unique_ptr<sql_source_task> task_;
};

TEST_P(SqlSource, ListsOfTablesMayQuoteTheirNames) {
  run("CREATE TABLE people (id INTEGER)");
  run("CREATE TABLE secrets (id INTEGER)");
  const auto chosen = [&](const char* key, const std::string& name) {
    properties given = properties_;
    given[key] = name;
    return chosen_tables(admin(), settings(source_definition(), given)).value();
  };
  const table_name people = chosen("table.whitelist", "people").at(0);
  const table_name secrets = chosen("table.whitelist", "secrets").at(0);
  EXPECT_TRUE(chosen("table.whitelist", admin().quoted(people)) == std::vector{people});
  EXPECT_TRUE(chosen("table.blacklist", admin().quoted(secrets)) == std::vector{people});
}

TEST_P(SqlSource, AnOuterJoinMakesTheFieldOfANotNullColumnOptional) {
  run("CREATE TABLE orders (id INTEGER NOT NULL)");
  run("CREATE TABLE people (id INTEGER NOT NULL, name VARCHAR(9) NOT NULL)");
  run("INSERT INTO orders VALUES (1)");
  start({{"mode", "bulk"}, {"query", "SELECT o.id, p.name FROM orders o LEFT JOIN people p ON p.id = o.id"}});
  const auto got = read();
  ASSERT_EQ(names(got), "null ");
  EXPECT_TRUE(got[0].value_schema.field_type(1).is_optional());
  EXPECT_TRUE(got[0].value.type() == got[0].value_schema);
}

TEST_P(SqlSource, RowsWithTheOldestPossibleTimeComeOnce) {
  const std::string oldest = GetParam() == std::string_view("mariadb") ? "0000-00-00 00:00:00" : "0001-01-01 00:00:00";
  for (const std::string mode : {"timestamp", "timestamp+incrementing"}) {
    const std::string table = "t" + std::to_string(mode.size());
    run("CREATE TABLE " + table + " (id INTEGER NOT NULL, name VARCHAR(9), changed TIMESTAMP NOT NULL)");
    run("INSERT INTO " + table + " VALUES (1, 'Ada', '" + oldest + "'), (2, 'Bob', '" + oldest + "')");
    const properties config = {{"mode", mode},
                               {"table.whitelist", table},
                               {"incrementing.column.name", "id"},
                               {"timestamp.column.name", "changed"}};
    start(config);
    const auto first = read();
    ASSERT_EQ(first.size(), 2U);
    EXPECT_TRUE(!first[0].value["changed"].is_null() || first[0].value_schema.field_type(2).is_optional());
    EXPECT_EQ(names(read()), "");
    run("UPDATE " + table + " SET changed = '2020-01-01 00:00:00' WHERE id = 2");
    start(config);
    EXPECT_EQ(names(read()), "Bob ");
  }
}

TEST_P(SqlSource, IncrementingGivesEachNewRowOnceAndGoesOnAfterARestart) {
  run("CREATE TABLE people (id INTEGER NOT NULL PRIMARY KEY, name VARCHAR(20))");
  run("INSERT INTO people VALUES (1, 'Ada'), (2, 'Bob')");
  start({{"mode", "incrementing"}, {"incrementing.column.name", "ID"}, {"topic.prefix", "db-"}});
  const auto first = read();
  EXPECT_EQ(names(first), "Ada Bob ");
  ASSERT_EQ(first.size(), 2U);
  EXPECT_EQ(first[1].topic, "db-people");
  EXPECT_EQ(first[1].source_offset["incrementing"].integer(), 2);
  EXPECT_EQ(first[1].source_partition["protocol"].text(), "1");
  EXPECT_EQ(names(read()), "");
  run("INSERT INTO people VALUES (3, NULL)");
  EXPECT_EQ(names(read()), "null ");
  task_->stop();
  run("INSERT INTO people VALUES (4, 'Dee')");
  start({});
  EXPECT_EQ(names(read()), "Dee ");
  const auto count_warnings = [&] {
    return std::ranges::count_if(worker_.lines, [](const std::string& line) { return line.contains("of 4 or more"); });
  };
  start({});
  EXPECT_EQ(names(read()), "");
  EXPECT_EQ(count_warnings(), 0);
  // As after a restore.
  run("DELETE FROM people WHERE id > 2");
  start({});
  EXPECT_EQ(names(read()) + names(read()), "");
  // SQLite gives the next row the id 3, and the source has gone back to read it.
  const int restores = GetParam() == std::string_view("sqlite") ? 0 : 1;
  EXPECT_EQ(count_warnings(), restores);
  start({{"query", "SELECT * FROM people"}, {"incrementing.column.name", "id"}, {"incrementing.initial", "4"}});
  EXPECT_EQ(names(read()), "");
  EXPECT_EQ(count_warnings(), restores + 1);
}

TEST_P(SqlSource, AQueryMayHaveItsOwnConditionAndOrderButNoLimit) {
  run("CREATE TABLE people (id INTEGER PRIMARY KEY, name VARCHAR(20), credit_limit INTEGER)");
  run("INSERT INTO people VALUES (1, 'Ada', 5), (2, 'Bob', 0), (3, 'Cem', 0)");
  start({{"mode", "incrementing"},
         {"incrementing.column.name", "id"},
         {"query", "SELECT * FROM people WHERE credit_limit > 0 OR id > 2 ORDER BY name DESC;"}});
  EXPECT_EQ(names(read()), "Ada Cem ");
  run("INSERT INTO people VALUES (4, 'Dan', 0)");
  EXPECT_EQ(names(read()), "Dan ");
  start({{"query", "SELECT * FROM people LIMIT 2"}});
  const auto refused = task_->poll();
  ASSERT_FALSE(refused);
  EXPECT_TRUE(refused.error().message.contains("query.suffix")) << refused.error().message;
}

TEST_P(SqlSource, TimestampGivesChangedRowsAgainAndSplitsNoGroupOfEqualTimes) {
  run("CREATE TABLE people (name VARCHAR(20), changed TIMESTAMP NOT NULL)");
  run("INSERT INTO people VALUES ('Ada', '2024-01-01 10:00:00'), ('Bob', '2024-01-02 10:00:00'), "
      "('Cem', '2024-01-02 10:00:00')");
  start({{"mode", "timestamp"}, {"timestamp.column.name", "changed"}});
  const auto first = read();
  ASSERT_EQ(first.size(), 3U);
  // Only the last of equal times has stored that time: a restart in between reads both again.
  EXPECT_EQ(first[1].source_offset["timestamp"].integer(), 1704103200000);
  EXPECT_EQ(first[2].source_offset["timestamp"].integer(), 1704189600000);
  EXPECT_EQ(first[2].source_offset["timestamp_nanos"].integer(), 0);
  run("UPDATE people SET changed = '2024-01-03 10:00:00' WHERE name = 'Ada'");
  EXPECT_EQ(names(read()), "Ada ");
  EXPECT_EQ(names(read()), "");
}

TEST_P(SqlSource, TimestampAndNumberTogetherReadEqualTimesByTheirNumbers) {
  run("CREATE TABLE people (id INTEGER NOT NULL PRIMARY KEY, name VARCHAR(20), changed TIMESTAMP NOT NULL)");
  run("INSERT INTO people VALUES (1, 'Ada', '2024-01-01 10:00:00'), (2, 'Bob', '2024-01-01 10:00:00')");
  start({{"mode", "timestamp+incrementing"}, {"timestamp.column.name", "changed"}, {"incrementing.column.name", "id"}});
  EXPECT_EQ(names(read()), "Ada Bob ");
  run("INSERT INTO people VALUES (3, 'Cem', '2024-01-01 10:00:00')");
  run("UPDATE people SET changed = '2024-01-05 10:00:00' WHERE id = 1");
  EXPECT_EQ(names(read()), "Cem Ada ");
}

TEST_P(SqlSource, BulkGivesTheWholeTableEveryTimeAndAQueryGoesToItsTopic) {
  run("CREATE TABLE people (id INTEGER NOT NULL PRIMARY KEY, name VARCHAR(20))");
  run("INSERT INTO people VALUES (1, 'Ada'), (2, 'Bob'), (3, 'Cem')");
  start({{"mode", "bulk"}, {"batch.max.rows", "2"}});
  EXPECT_EQ(names(read()), "Ada Bob Cem ");
  EXPECT_EQ(names(read()), "Ada Bob Cem ");
  task_->stop();
  start({{"query", "SELECT upper(name) AS name FROM people WHERE id > 1"}, {"topic.prefix", "loud"}});
  const auto loud = read();
  EXPECT_EQ(names(loud), "BOB CEM ");
  ASSERT_EQ(loud.size(), 2U);
  EXPECT_EQ(loud[0].topic, "loud");
}

TEST_P(SqlSource, ATableThatChangesUnderWayGivesItsNewColumns) {
  run("CREATE TABLE people (id INTEGER NOT NULL PRIMARY KEY, name VARCHAR(20))");
  run("INSERT INTO people VALUES (1, 'Ada')");
  start({{"mode", "incrementing"}, {"incrementing.column.name", "id"}});
  EXPECT_EQ(read().size(), 1U);
  run("ALTER TABLE people ADD age INTEGER");
  run("INSERT INTO people VALUES (2, 'Bob', 40)");
  const auto more = read();
  ASSERT_EQ(more.size(), 1U);
  EXPECT_EQ(more[0].value["age"].integer(), 40);
}

TEST_P(SqlSource, AllMistakesAreReportedAtOnce) {
  admin();
  properties_.insert({{"mode", "timestamp+incrementing"}, {"query", "SELECT 1"}, {"table.whitelist", "a"}});
  std::vector<std::string> wrong;
  for (const auto& one : check_source(settings(source_definition(), properties_))) wrong.push_back(one.name);
  EXPECT_EQ(wrong, (std::vector<std::string>{"table.whitelist", "topic.prefix", "timestamp.column.name",
                                             "incrementing.column.name"}));
}

TEST_P(SqlSource, AColumnThatMayBeNullIsRefusedOnRequest) {
  run("CREATE TABLE people (id INTEGER, name VARCHAR(20))");
  properties_.insert({{"mode", "incrementing"}, {"incrementing.column.name", "id"}, {"validate.non.null", "true"}});
  const auto mistakes = check_source(settings(source_definition(), properties_));
  ASSERT_EQ(mistakes.size(), 1U);
  EXPECT_NE(mistakes[0].message.find("may be null"), std::string::npos) << mistakes[0].message;
}

TEST_P(SqlSource, TablesAreSharedAmongTasks) {
  for (const char* const name : {"a", "b", "c"}) {
    run("CREATE TABLE " + std::string(name) + " (id INTEGER NOT NULL PRIMARY KEY)");
  }
  properties_["mode"] = "bulk";
  sql_source connector;
  connector_context context(worker_.host());
  ASSERT_TRUE(connector.start(settings(source_definition(), properties_), context));
  const auto tasks = connector.task_configs(2);
  connector.stop();
  ASSERT_TRUE(tasks);
  ASSERT_EQ(tasks->size(), 2U);
  EXPECT_EQ(get_tables(settings({}, tasks->at(0))).size(), 2U);
  EXPECT_EQ(get_tables(settings({}, tasks->at(1))).at(0).name, "c");
}

TEST_P(SqlSource, WarnsOfTablesThatShareATopic) {
  run("CREATE TABLE a (id INTEGER)");
  if (std::string_view(GetParam()) == "postgres") run("CREATE SCHEMA other CREATE TABLE a (id INTEGER)");
  properties_["mode"] = "bulk";
  sql_source connector;
  connector_context context(worker_.host());
  ASSERT_TRUE(connector.start(settings(source_definition(), properties_), context));
  EXPECT_TRUE(connector.task_configs(2));
  connector.stop();
  EXPECT_EQ(std::ranges::any_of(worker_.lines, [](const std::string& one) { return one.contains("share the topic"); }),
            std::string_view(GetParam()) == "postgres");
}

INSTANTIATE_TEST_SUITE_P(Databases, SqlSource, testing::Values("sqlite", "postgres", "mariadb"),
                         [](const auto& of) { return std::string(of.param); });

}  // namespace
}  // namespace moldau::connectors::sql
