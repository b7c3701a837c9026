#include "moldau/connect/test_worker.hpp"
#include "servers.hpp"
#include "sql/sink/sink.hpp"
#include "sql/source/column_mapping.hpp"
#include "sql/source/source.hpp"

namespace moldau::connectors::sql {
namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

class SqlServer : public SqlTest {
 protected:
  /// "name:TYPE=value" of the only row, as a record has it.
  std::string first_row(const std::string& query, const mapping_options& options = {}) {
    const auto cursor = admin().query(query, {}, 10);
    if (!cursor) return cursor.error().message;
    const row_mapping mapping("t", (*cursor)->columns(), options);
    const auto from = (*cursor)->next();
    if (!from) return from.error().message;
    const auto made = mapping.apply(*from);
    if (!made) return made.error().message;
    std::string out;
    for (std::size_t i = 0; i < mapping.type().field_count(); ++i) {
      const schema& type = mapping.type().field_type(i);
      constexpr const char* names[] = {"",        "boolean", "int8",   "int16", "int32", "int64",
                                       "float32", "float64", "string", "bytes", "array"};
      const std::string logical(type.name().substr(type.name().rfind('.') + 1));
      out += std::string(out.empty() ? "" : " ") + std::string(mapping.type().field_name(i)) + ":" +
             (logical.empty() ? names[static_cast<std::size_t>(type.type())] : logical) + "=" +
             text_of(made->items()[i]);
    }

    return out;
  }

  test_worker worker_;
};

TEST_P(SqlServer, AWrongPasswordIsAMistakeOfTheConfigurationAndStaysSecret) {
  properties_["connection.password"] = "wr0ng";
  properties_["mode"] = "bulk";
  const auto mistakes = check_source(settings(source_definition(), properties_));
  ASSERT_EQ(mistakes.size(), 1U);
  EXPECT_EQ(mistakes[0].name, "connection.url");
  EXPECT_NE(mistakes[0].message.find("ada"), std::string::npos) << mistakes[0].message;
  EXPECT_EQ(mistakes[0].message.find("wr0ng"), std::string::npos);
  const auto opened = open(*access_from(settings(connection_keys(), properties_)));
  ASSERT_FALSE(opened);
  EXPECT_FALSE(opened.error().retriable()) << "trying again would change nothing";
}

TEST_P(SqlServer, ARestartOfTheDatabaseLosesNothingAndRepeatsNothing) {
  run("CREATE TABLE people (id INTEGER NOT NULL PRIMARY KEY, name VARCHAR(20))");
  run("INSERT INTO people VALUES (1, 'Ada')");
  source_context source_worker(worker_.host());
  sink_context sink_worker(worker_.host());
  properties from = properties_;
  from.insert({{"mode", "incrementing"}, {"incrementing.column.name", "id"}, {"poll.interval.ms", "0"}});
  put_tables({{.schema = "", .name = "people"}}, from);
  properties to = properties_;
  to.insert({{"table.name.format", "copies"}, {"auto.create", "true"}});
  sql_source_task source;
  sql_sink_task sink;
  ASSERT_TRUE(source.start(settings(source_definition(), from), source_worker));
  ASSERT_TRUE(sink.start(settings(sink_definition(), to), sink_worker));

  std::int64_t offset = 0;
  // As a worker does: what can't be written is tried again, and so is reading.
  const auto copy_until = [&](std::int64_t end) {
    for (int round = 0; offset < end && round < 100; ++round) {
      auto got = source.poll();
      ASSERT_TRUE(got) << got.error().message;
      if (got->empty()) continue;
      for (record& one : *got) {
        one.original_topic = one.topic;
        one.original_partition = 0;
        one.original_offset = one.offset = offset++;
      }
      result<void> written = sink.put(*got);
      for (int again = 0; !written && written.error().retriable() && again < 5; ++again) written = sink.put(*got);
      ASSERT_TRUE(written) << written.error().message;
    }
  };
  copy_until(1);
  admin_.reset();
  server(GetParam()).restart(false);
  run("INSERT INTO people VALUES (2, 'Bob')");
  copy_until(2);
  EXPECT_EQ(rows("SELECT id, name FROM copies ORDER BY id"), "1|Ada;2|Bob");
  source.stop();
}

TEST_P(SqlServer, LongAndOddTextStaysAsItIs) {
  run("CREATE TABLE texts (id INTEGER NOT NULL PRIMARY KEY, body TEXT)");
  const std::string odd = "'; DROP TABLE texts; -- \\' \" ` \xc3\xa4 \xf0\x9f\x8e\x84 " + std::string(5000, 'x');
  const std::vector<row> both = {{1, odd}, {2, value()}};
  const auto done = admin().run_each(admin().insert({.schema = "", .name = "texts"}, {"id", "body"}), both);
  ASSERT_TRUE(done) << done.error().message;
  EXPECT_EQ(rows("SELECT id, body FROM texts ORDER BY id"), "1|" + odd + ";2|null");
}

TEST_P(SqlServer, ColumnsBecomeTheTypesOfJavasConnector) {
  const std::string kind = GetParam();
  if (kind == "postgres") {
    run("CREATE TYPE mood AS ENUM ('calm')");
    run("CREATE TABLE t (a bool NOT NULL, b int2, c int4, d int8, e float4, f float8, g numeric(6,2), h numeric, i "
        "text, "
        "j jsonb, k uuid, l bytea, m date, n time, o timestamptz, p mood, q bit(9), r money, s inet)");
    run("INSERT INTO t VALUES (true, -2, 3, 4, 1.5, 2.25, 1234.5, 7, 'x', '{\"a\": 1}', "
        "'00000000-0000-0000-0000-000000000001', '\\x0102', '1970-01-03', '00:00:01.5', '1970-01-01 01:00:00+01', "
        "'calm', B'100000001', 1234.5, '::1')");
    EXPECT_EQ(first_row("SELECT a, b, c, d, e, f, g, i, j, k, l, m, n, o, p, q, r, s FROM t"),
              "a:boolean=1 b:int16=-2 c:int32=3 d:int64=4 e:float32=1.5 f:float64=2.25 g:Decimal=1234.5 i:string=x "
              "j:string={\"a\": 1} k:string=00000000-0000-0000-0000-000000000001 l:bytes=2 bytes m:Date=2 n:Time=1500 "
              "o:Timestamp=0 p:string=calm q:bytes=2 bytes r:float64=1234.5 s:string=::1");
    EXPECT_EQ(first_row("SELECT g, h FROM t", {.numeric = numeric_mapping::best_fit}), "g:float64=1234.5 h:float64=7.");
  } else {
    run("CREATE TABLE t (a TINYINT(1) NOT NULL, b SMALLINT, c INT, d BIGINT, e FLOAT, f DOUBLE, g DECIMAL(6,2), "
        "h INT UNSIGNED, i VARCHAR(9), j JSON, k ENUM('calm'), l VARBINARY(9), m DATE, n TIME(1), o DATETIME(3), p "
        "YEAR, "
        "q BIT(9), r TEXT)");
    run("INSERT INTO t VALUES (1, -2, 3, 4, 1.5, 2.25, 1234.5, 4294967295, 'x', '{\"a\": 1}', 'calm', X'0102', "
        "'1970-01-03', '00:00:01.5', '1970-01-01 00:00:00.5', 1971, b'100000001', 'y')");
    EXPECT_EQ(first_row("SELECT * FROM t"),
              "a:boolean=1 b:int16=-2 c:int32=3 d:int64=4 e:float32=1.5 f:float64=2.25 g:Decimal=1234.5 "
              "h:int64=4294967295 i:string=x j:string={\"a\": 1} k:string=calm l:bytes=2 bytes m:Date=2 n:Time=1500 "
              "o:Timestamp=500 p:Date=365 q:int64=257 r:string=y");
  }
}

INSTANTIATE_TEST_SUITE_P(Databases, SqlServer, testing::Values("postgres", "mariadb"),
                         [](const auto& of) { return std::string(of.param); });

}  // namespace
}  // namespace moldau::connectors::sql
