// The sink keeps a table equal to a materialized view.

#include "common/topic_lookup.hpp"
#include "moldau/connect/decimal.hpp"
#include "pipeline.hpp"

namespace moldau::connectors::sql {
namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

schema decimal_with_scale(std::int32_t scale) {
  return schema::decimal(scale).parameter("connect.decimal.precision", "38");
}

class SqlSinkOfView : public SqlPipeline {
 protected:
  void start_upserts(properties more = {}) {
    more.insert({{"auto.create", "true"}, {"insert.mode", "upsert"}, {"pk.mode", "record_key"}});
    start_sink(more);
  }
  void write_row(const std::string& view, std::int32_t id, const std::string& column, const schema& type,
                 const value& content) {
    const schema key = schema::structure().field("id", schema::int32());
    record one = next_record(view, value::structure(key.field(column, type.optional()), {id, content}));
    one.key_schema = key;
    one.key = value::structure(key, {id});
    one.headers.push_back({.name = "moldau.view"});
    write({one});
  }
};

TEST_P(SqlSinkOfView, ANumberColumnTakesFractionsOnceTheViewHasThem) {
  const std::pair<schema, value> earlier[] = {{schema::int64(), std::int64_t{7}},
                                              {decimal_with_scale(0), parse_decimal("7").value()},
                                              {decimal_with_scale(1), parse_decimal("7.0").value()}};
  const std::pair<schema, value> later[] = {{schema::float64(), 1.25},
                                            {decimal_with_scale(2), parse_decimal("1.25").value()}};
  int count = 0;
  for (const char* const keeps_types : {"true", "false"}) {
    start_upserts({{"moldau.typed.values", keeps_types}});
    for (const auto& [whole_type, whole] : earlier) {
      for (const auto& [fraction_type, fraction] : later) {
        const std::string view = "v" + std::to_string(++count);
        write_row(view, 1, "total", whole_type, whole);
        write_row(view, 2, "total", fraction_type, fraction);
        EXPECT_EQ(rows("SELECT id FROM " + view + " WHERE total * 4 IN (28, 5) ORDER BY id"), "1;2") << view;
      }
    }
  }
  EXPECT_EQ(refusals(), "");
}

TEST_P(SqlSinkOfView, TheTableGetsTheViewsNewColumn) {
  start_upserts();
  write_row("v", 1, "a", schema::int32(), 7);
  write_row("v", 2, "b", schema::int32(), 8);
  EXPECT_EQ(refusals(), "");
  EXPECT_EQ(rows("SELECT id FROM v WHERE b = 8"), "2");
}

TEST_P(SqlSinkOfView, ATextColumnGetsALaterTimestampInIso8601) {
  start_upserts();
  write_row("v", 1, "seen", schema::string(), "2026-01-31T05:00:00");
  write_row("v", 2, "seen", schema::int64().named("io.debezium.time.MicroTimestamp"), std::int64_t{86'400'000'001});
  EXPECT_EQ(refusals(), "");
  EXPECT_EQ(rows("SELECT seen FROM v ORDER BY id"), "2026-01-31T05:00:00;1970-01-02T00:00:00.000001");
}

TEST_P(SqlSinkOfView, ATableWithTheKeyOfAnEarlierViewIsRefused) {
  run("CREATE TABLE v (id INT, paid INT, a INT, UNIQUE (id, paid))");
  start_upserts();
  EXPECT_THROW(write_row("v", 1, "a", schema::int32(), 7), std::runtime_error);
  EXPECT_EQ(rows("SELECT id FROM v"), "");
}

TEST_P(SqlSinkOfView, AutoEvolveFalseKeepsTheTableAndTheErrorNamesTheColumnsDigits) {
  run("CREATE TABLE v (id INT PRIMARY KEY, total DECIMAL(10,0))");
  start_upserts({{"auto.evolve", "false"}});
  write_row("v", 1, "total", decimal_with_scale(2), parse_decimal("1.25").value());
  EXPECT_EQ(admin().columns(admin().table_from("v")).value().back().scale, 0);
  // SQLite's columns hold any number.
  EXPECT_EQ(refusals().contains("(10,0)) can't hold"), !is("sqlite")) << refusals();
}

TEST_P(SqlSinkOfView, ANewDatabaseGetsAllRowsOfAnIdleViewAlthoughTheGroupHasReadThem) {
  worker_.store(topic_lookup::query("group_offset", "v", 0), 2);
  worker_.store(topic_lookup::record_query("v", 0, 0), value::map({{"offset", 0}, {"is_from_view", true}}));
  start_upserts();
  const topic_offset assigned{"v", 0, -1};
  ASSERT_TRUE(sink_->open({&assigned, 1}));
  ASSERT_EQ(worker_.positions.size(), 1U);
  EXPECT_EQ(std::exchange(worker_.positions, {}).back().offset, 0);
  write_row("v", 1, "a", schema::int32(), 7);
  write_row("v", 2, "a", schema::int32(), 8);
  EXPECT_EQ(rows("SELECT id, a FROM v ORDER BY id"), "1|7;2|8");
  EXPECT_TRUE(worker_.positions.empty());
}

INSTANTIATE_TEST_SUITE_P(Databases, SqlSinkOfView, testing::Values("sqlite", "postgres", "mariadb"),
                         [](const auto& of) { return std::string(of.param); });

}  // namespace
}  // namespace moldau::connectors::sql
