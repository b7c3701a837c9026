// Tests against ClickHouse's engine. tests/connect/connectors/test_clickhouse.py starts it and runs them.
#include <gmock/gmock.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cmath>
#include <cstdlib>
#include <limits>
#include <memory>
#include <random>
#include <set>
#include <vector>

#include "common/deferred_put.hpp"
#include "common/tests/random_values.hpp"
#include "common/tests/scripted_server.hpp"
#include "common/topic_lookup.hpp"
#include "core/values/base64.hpp"
#include "core/values/written_numbers.hpp"
#include "fixture.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connectors::clickhouse {
namespace {

using connect::record;
using connect::topic_offset;
using connect::value;
using test_support::scripted_server;
using testing::Contains;
using testing::HasSubstr;

class AgainstClickHouse : public testing::Test {
 protected:
  static std::string url() {
    const char* const given = std::getenv("MOLDAU_CLICKHOUSE_URL");  // NOLINT(concurrency-mt-unsafe)
    return given != nullptr ? given : "";
  }
  static http_options login() {
    return {.urls = {url()}, .user = "default", .password = "secret", .read_timeout_ms = 120'000};
  }

  void SetUp() override {
    ASSERT_NE(url(), "") << "MOLDAU_CLICKHOUSE_URL isn't set";
    for (const char* name : {"t", "u", "moldau_connect_state"})
      sql(std::string("DROP TABLE IF EXISTS ") + name + " SYNC");
  }

  std::string sql(const std::string& statement) {
    const http_response response = client_.send("POST", "/", statement).value();
    EXPECT_EQ(response.status, 200) << response.body;
    return std::string(connect::detail::trim(response.body));
  }
  void create(const std::string& columns, const std::string& name = "t") {
    sql("CREATE TABLE " + name + " (" + columns +
        ") ENGINE = MergeTree ORDER BY tuple() SETTINGS non_replicated_deduplication_window = 1000");
  }
  static std::vector<record> numbered(std::int64_t from, std::int64_t to) {
    std::vector<record> out;
    for (std::int64_t i = from; i < to; ++i) out.push_back(row_at(i, value::map({{"id", i}})));
    return out;
  }
  static std::string outcome(const result<void>& done) { return done ? "ok" : done.error().message; }

  http_client client_{login()};
};

TEST_F(AgainstClickHouse, EveryTypeArrivesUnchanged) {
  struct sample {
    std::string type;
    value given;
    /// An SQL expression.
    std::string expected;
  };
  const auto pair =
      connect::schema::structure().field("b", connect::schema::string()).field("a", connect::schema::int32());
  const std::string most_256 = "115792089237316195423570985008687907853269984665640564039457584007913129639935";
  std::vector<sample> samples = {
      {"Int8", -128, "-128"},
      {"UInt8", true, "1"},
      {"UInt8", "false", "0"},
      {"Int16", "-32768", "-32768"},
      {"UInt32", 4294967295.0, "4294967295"},
      {"Int64", std::int64_t{INT64_MIN}, "-9223372036854775808"},
      {"UInt64", json("18446744073709551615"), "18446744073709551615"},
      {"Int128", "-170141183460469231731687303715884105728", "'-170141183460469231731687303715884105728'"},
      {"Int256", -2, "-2"},
      {"UInt256", json(most_256), "'" + most_256 + "'"},
      {"Float32", 0.1, "0.1"},
      {"Float64", 0.1F, "toFloat32(0.1)"},
      {"Float64", -std::numeric_limits<double>::infinity(), "-inf"},
      {"Float64", *connect::parse_decimal("12.50"), "12.5"},
      {"Decimal(9, 2)", -9999999.99, "'-9999999.99'"},
      {"Decimal(18, 4)", *connect::parse_decimal("-0.0001"), "'-0.0001'"},
      {"Decimal(38, 20)", json("123456789012345678.12345678901234567890"), "'123456789012345678.1234567890123456789'"},
      {"Decimal(76, 40)", -7, "'-7'"},
      {"Bool", "true", "true"},
      {"String", value::bytes(as_bytes(std::string_view("\0\xff", 2))), "unhex('00ff')"},
      {"String", json(R"({"a":[1.5]})"), R"('{"a":[1.5]}')"},
      {"LowCardinality(Nullable(String))", std::string(300, 'x'), "repeat('x', 300)"},
      {"FixedString(3)", "ab", "'ab'"},
      {"UUID", "61f0c404-5cb3-11e7-907b-a6006ad3dba0", "'61f0c404-5cb3-11e7-907b-a6006ad3dba0'"},
      {"IPv4", "127.0.0.2", "'127.0.0.2'"},
      {"IPv6", "::1", "'::1'"},
      {"Enum16('a\\', (' = -300, 'b' = 2)", "a', (", "-300"},
      {"Date", value::date(65535), "'2149-06-06'"},
      {"Date32", "1900-01-01", "'1900-01-01'"},
      {"DateTime", value::timestamp(4294967295000), "4294967295"},
      {"DateTime('UTC')", 189302400, "'1976-01-01 00:00:00'"},
      {"DateTime('UTC')", 0, "0"},
      {"DateTime('UTC')", "1970-08-23", "'1970-08-23 00:00:00'"},
      {"DateTime('Asia/Tokyo')", "2040-01-01 09:00:00", "2208988800"},
      {"DateTime('America/New_York')", "2024-11-03 01:30:00", "'2024-11-03 01:30:00'"},
      {"DateTime64(3, 'UTC')", value::timestamp(-1), "'1969-12-31 23:59:59.999'"},
      {"DateTime64(3, 'UTC')", std::int64_t{1700000000123}, "'2023-11-14 22:13:20.123'"},
      {"DateTime64(6, 'UTC')", 1700000000.25, "'2023-11-14 22:13:20.25'"},
      {"DateTime64(9, 'UTC')", "2024-02-29T23:00:00.123456789-05:30", "'2024-03-01 04:30:00.123456789'"},
      {"Time", "23:59:59", "'23:59:59'"},
      {"Time64(6)", value::time(1500), "'00:00:01.5'"},
      {"Array(DateTime64(9, 'UTC'))", value::array({value::timestamp(1)}), "['1970-01-01 00:00:00.001']"},
      {"Array(Array(Nullable(Int8)))", json("[[1,null],[]]"), "[[1,NULL],[]]"},
      {"Map(UInt16, Array(String))", json(R"({"7":["x"]})"), "map(7, ['x'])"},
      {"Tuple(a Int8, `b` String)", value::structure(pair, {"x", 1}), "(1, 'x')"},
      {"Tuple(`a b` Int8, c Decimal(9, 2))", json(R"({"a b":1})"), "(1, 0)"},
      {"Point", json("[1,2.5]"), "(1, 2.5)"},
      {"SimpleAggregateFunction(max, Int32)", 5, "5"},
      {"Variant(Int64, String)", "7", "CAST('7', 'String')"},
      {"Variant(Array(Int8), Int64, String)", 7, "toInt64(7)"},
      {"Variant(Int64, String)", value(), "NULL"},
      {"JSON", json(R"({"a":{"b":18446744073709551615}})"), R"('{"a":{"b":18446744073709551615}}')"},
      {"Nullable(JSON)", value(), "NULL"}};
  for (const char* type : {"Int8", "Decimal(40, 1)", "String", "UUID", "Enum8('a' = 1)", "DateTime64(3)"}) {
    samples.push_back({std::string("Nullable(") + type + ")", value(), "NULL"});
  }
  std::string columns = "id Int8";
  std::string differences = "''";
  std::vector<value::entry> fields = {{"id", 1}};
  for (const sample& one : samples) {
    const std::string name = "c" + std::to_string(fields.size());
    fields.emplace_back(name, one.given);
    columns.append(", ").append(name).append(" " + one.type);
    const std::string stored = "ifNull(toString(" + name + "), 'NULL')";
    differences.append(", if(").append(stored).append(" = ifNull(toString(CAST(" + one.expected + ", ");
    differences.append(quote_text(one.type) + ")), 'NULL'), '', concat(" + quote_text(one.type + " has ") + ", ");
    differences.append(stored).append(", '; '))");
  }
  create(columns);
  running_task sink(settings_for(url()));
  sink.worker.tolerates = false;
  ASSERT_EQ(outcome(sink.task.put(std::vector{row_at(0, value::map(fields)), row_at(1, json(R"({"id":2})"))})), "ok");
  EXPECT_EQ(sql("SELECT concat('differences: ', " + differences + ") FROM t WHERE id = 1"), "differences:");
  // Omitted fields get what the server would give them.
  sql("INSERT INTO t (id) VALUES (3)");
  EXPECT_EQ(sql("SELECT * EXCEPT id FROM t WHERE id = 2"), sql("SELECT * EXCEPT id FROM t WHERE id = 3"));
}

/// Whether a column's text is the value that was given, judged without the sink's own conversions.
bool is_same_scalar(std::string_view type, const value& given, const value& stored) {
  using connect::value_kind;
  if (given == value("") && type.starts_with("Nullable") && !type.contains("String")) return stored.is_null();
  if (given.is_null() || stored.is_null()) return given.is_null() && stored.is_null();
  const bool is_text = given.kind() == value_kind::string || given.kind() == value_kind::bytes;
  std::string text(is_text ? as_text(given.bytes()) : "");
  if (!is_text && !values::append_json(text, given)) return false;
  if (type.contains("String")) return values::to_base64(as_bytes(text)) == stored.text();
  if (given.kind() == value_kind::boolean || text == "true") text = text == "true" ? "1" : "0";
  if (type.contains("Date32") && text == "2024-02-29") text = "19782";
  if (type.contains("Float") && (given.kind() == value_kind::float32 || given.kind() == value_kind::float64)) {
    const std::string read(stored.text());
    const double number = type.contains("32") ? std::strtof(read.c_str(), nullptr) : std::strtod(read.c_str(), nullptr);
    if (std::isnan(number)) return std::isnan(given.number());
    return (number == given.number() || std::strtod(read.c_str(), nullptr) == given.number()) &&
           std::signbit(number) == std::signbit(given.number());
  }
  // A float may equal a whole number although its shortest text doesn't.
  if (type.contains("Float") && given.kind() >= value_kind::int8 && given.kind() <= value_kind::int64) {
    const std::string read(stored.text());
    const long double number =
        type.contains("32") ? std::strtof(read.c_str(), nullptr) : std::strtod(read.c_str(), nullptr);
    return number == static_cast<long double>(given.integer());
  }
  const auto left = connect::parse_decimal(text, 400);
  return left && left == connect::parse_decimal(stored.text(), 400);
}

bool is_same_value(std::string_view type, value given, const value& stored) {
  const bool is_map = type.starts_with("Map");
  if (!is_map && !type.starts_with("Array")) return is_same_scalar(type, given, stored);
  if (given.kind() == connect::value_kind::string) given = json(given.text());
  if (stored.items().size() != (is_map ? given.map_size() : given.items().size())) return false;
  for (std::size_t i = 0; i < stored.items().size(); ++i) {
    const value& item = stored.items()[i];
    const bool is_same = is_map ? is_same_scalar(type, given.map_key(i), item.items()[0]) &&
                                      is_same_scalar(type, given.map_value(i), item.items()[1])
                                : is_same_scalar(type, given.items()[i], item);
    if (!is_same) return false;
  }
  return true;
}

TEST_F(AgainstClickHouse, GeneratedValuesAreReadBackUnchangedOrRefused) {
  // Each type, and the expression that reads its column `c` as text.
  const std::pair<std::string, std::string> types[] = {
      {"Nullable(String)", "base64Encode(c)"},
      {"Nullable(Int8)", "toString(c)"},
      {"Nullable(Int64)", "toString(c)"},
      {"Nullable(UInt256)", "toString(c)"},
      {"Nullable(Float32)", "toString(c)"},
      {"Nullable(Float64)", "toString(c)"},
      {"Nullable(Decimal(9, 2))", "toString(c)"},
      {"Nullable(Decimal(76, 30))", "toString(c)"},
      {"Nullable(Bool)", "toString(toInt8(c))"},
      {"Nullable(Date32)", "toString(toInt32(c))"},
      {"Array(Nullable(String))", "arrayMap(x -> base64Encode(x), c)"},
      {"Array(Nullable(Decimal(76, 30)))", "arrayMap(x -> toString(x), c)"},
      {"Map(String, Nullable(String))",
       "arrayMap((k, v) -> [base64Encode(k), base64Encode(v)], mapKeys(c), mapValues(c))"}};
  std::vector<value> given;
  test_support::for_each_seed([&](test_support::random_values& random) {
    for (int i = 0; i < 10; ++i) {
      given.push_back(random.scalar());
      given.push_back(random.any());
      given.push_back(values::parse_record_json(random.number_text()).value());
    }
  });
  given.push_back(values::parse_record_json("0.10000000000000001").value());
  given.push_back(values::parse_record_json("[1.50,1e3]").value());
  given.push_back(values::parse_record_json(R"({"a":1.50})").value());
  given.push_back(value::date(-1));
  given.emplace_back(true);
  std::vector<record> records;
  for (const value& one : given) {
    const std::int64_t id = std::ssize(records);
    records.push_back(row_at(id, value::map({{"id", id}, {"c", one}})));
  }
  for (const auto& [type, expression] : types) {
    SCOPED_TRACE(type);
    sql("DROP TABLE IF EXISTS t SYNC");
    create("id Int32, c " + type);
    running_task sink(settings_for(url()));
    ASSERT_EQ(outcome(sink.task.put(records)), "ok");
    const value rows = json(sql("SELECT id, " + expression + " FROM t FORMAT JSONCompact"))["data"];
    EXPECT_FALSE(rows.items().empty());
    std::set<std::int64_t> seen;
    for (const auto& refused : sink.worker.reported) seen.insert(refused.first.original_offset);
    for (const value& row : rows.items()) {
      const std::int64_t id = row.items()[0].integer();
      const value& one = given.at(static_cast<std::size_t>(id));
      EXPECT_TRUE(seen.insert(id).second);
      ASSERT_TRUE(is_same_value(type, one, row.items()[1]))
          << values::to_json(one) << " became " << values::to_json(row);
    }
    EXPECT_EQ(seen.size(), given.size());
  }
}

TEST_F(AgainstClickHouse, FillsDefaultsAndNestedColumns) {
  create(
      "id Int8, d Int8 DEFAULT id + 1, n Nullable(Int8) DEFAULT 9, m Int8 MATERIALIZED 3, x Dynamic,"
      " items Nested(a Int8, b Nullable(String))");
  running_task sink(settings_for(url()));
  ASSERT_EQ(outcome(sink.task.put(std::vector{
                row_at(0, json(R"({"id":1,"items":[{"a":1,"b":"x"},{"a":2}],"extra":1})")),
                row_at(1, R"({"n":null,"d":null,"id":2})"), row_at(2, value()), row_at(3, json(R"({"id":3,"x":1})"))})),
            "ok");
  EXPECT_EQ(sql("SELECT id, d, n, m, items.a, items.b FROM t ORDER BY id"),
            "1\t2\t9\t3\t[1,2]\t['x',NULL]\n2\t3\t\\N\t3\t[]\t[]");
  EXPECT_THAT(sink.worker.lines, Contains(HasSubstr("The field extra isn't written")));
  ASSERT_EQ(sink.worker.reported.size(), 1U);
  EXPECT_THAT(sink.worker.reported[0].second.message, HasSubstr("t-0 offset 3"));
}

TEST_F(AgainstClickHouse, ReadsCsvAndTsvLines) {
  create("id Int8, text Nullable(String), list Array(Int8)");
  EXPECT_EQ(outcome(running_task(settings_for(url(), {{"insertFormat", "csv"}}))
                        .task.put(std::vector{row_at(0, "1,\"a,\"\"b\n\",\"[1,2]\"\r\n"), row_at(1, "2,\\N,")})),
            "ok");
  EXPECT_EQ(outcome(running_task(settings_for(url(), {{"insertFormat", "TSV"}}))
                        .task.put(std::vector{row_at(0, "3\ta\\tb\\\\\t[]")})),
            "ok");
  EXPECT_EQ(sql("SELECT * FROM t ORDER BY id"), "1\ta,\"b\\n\t[1,2]\n2\t\\N\t[]\n3\ta\\tb\\\\\t[]");
}

TEST_F(AgainstClickHouse, SettingsForParsingGiveTheServersOwnRows) {
  for (const char* table : {"t", "u"}) create("id Int8, a Nullable(String), b String DEFAULT 'd', c Int8", table);
  const std::array<std::array<std::string, 3>, 6> cases = {
      {{"CSV", "format_csv_null_representation=NULL", "1,NULL,\"NULL\",1"},
       {"CSV", "format_csv_delimiter=;", "2;a,b;;2"},
       {"CSV", "input_format_csv_trim_whitespaces=1", "3, a b , \" c \" ,3"},
       {"CSV", "input_format_csv_empty_as_default=0", "4,x,,4"},
       {"TSV", "format_tsv_null_representation=nil,input_format_null_as_default=1", "5\tnil\tnil\tnil"},
       {"TSV", "input_format_tsv_empty_as_default=1", "6\t\t\t"}}};
  for (const auto& [format, given, line] : cases) {
    const connect::settings with = settings_for(url(), {{"insertFormat", format}, {"clickhouseSettings", given}});
    running_task sink(with);
    sink.worker.tolerates = false;
    ASSERT_EQ(outcome(sink.task.put(std::vector{row_at(0, line)})), "ok") << given;
    ASSERT_EQ(
        outcome(server(sink_options::from(with).server).insert("INSERT INTO u FORMAT " + format, {line, "\n"}, {})),
        "ok");
  }
  EXPECT_EQ(sql("SELECT * FROM t ORDER BY id"), sql("SELECT * FROM u ORDER BY id"));
  EXPECT_EQ(sql("SELECT count() FROM t"), "6");
}

TEST_F(AgainstClickHouse, FollowsChangesOfColumns) {
  create("id Int32, a Int32, gone Int8 DEFAULT 1");
  running_task sink(settings_for(url()));
  const auto put = [&](std::int64_t offset, const char* text) {
    return outcome(sink.task.put(std::vector{row_at(offset, json(text))}));
  };
  EXPECT_EQ(put(0, R"({"id":0,"a":1})"), "ok");
  sql("ALTER TABLE t MODIFY COLUMN a Float32");
  EXPECT_EQ(put(1, R"({"id":1,"a":2})"), "ok");
  sql("ALTER TABLE t ADD COLUMN b String DEFAULT 'old'");
  EXPECT_EQ(put(2, R"({"id":2,"a":3,"b":"new"})"), "ok");
  sql("ALTER TABLE t DROP COLUMN gone");
  EXPECT_EQ(put(3, R"({"id":3,"a":4})"), "ok");
  EXPECT_EQ(sql("SELECT * FROM t ORDER BY id"), "0\t1\told\n1\t2\told\n2\t3\tnew\n3\t4\told");
  EXPECT_TRUE(sink.worker.reported.empty());
}

TEST_F(AgainstClickHouse, BuffersUntilTheCountOrACommit) {
  create("id Int64");
  running_task sink(settings_for(url(), {{"bufferCount", "5"}}));
  ASSERT_TRUE(sink.task.put(numbered(0, 3)));
  EXPECT_EQ(sql("SELECT count() FROM t"), "0");
  ASSERT_TRUE(sink.task.put(numbered(3, 6)));
  ASSERT_TRUE(sink.task.put(numbered(6, 7)));
  EXPECT_EQ(sql("SELECT count() FROM t"), "6");
  EXPECT_EQ(sink.task.pre_commit({{"t", 0, 7}})->at(0).offset, 7);
  EXPECT_EQ(sql("SELECT count() FROM t"), "7");
}

TEST_F(AgainstClickHouse, ValidationNamesTheCause) {
  const auto mistake = [](const connect::properties& given) {
    const auto found = check_sink(settings_for(url(), given));
    return found.empty() ? "" : found[0].name + ": " + found[0].message;
  };
  const connect::properties once = {{"topics", "t"}, {"exactlyOnce", "true"}};
  EXPECT_THAT(mistake({{"password", "wrong"}}), HasSubstr("username: Could not connect: ClickHouse: Code: 516"));
  EXPECT_THAT(mistake({{"database", "it's"}}), HasSubstr("The database it's doesn't exist"));
  EXPECT_THAT(mistake(once), HasSubstr("`default`.`t` doesn't exist"));
  sql("CREATE TABLE t (id Int8) ENGINE = MergeTree ORDER BY id");
  sql("CREATE TABLE u (id Int8) ENGINE = Memory");
  EXPECT_EQ(mistake({{"topics", "t,u"}}), "");
  EXPECT_THAT(mistake({{"topics", "u"}, {"exactlyOnce", "true"}}), HasSubstr("has the engine Memory"));
  const std::string advice = mistake(once);
  EXPECT_THAT(outcome(running_task(settings_for(url(), once)).task.put(numbered(0, 1))), HasSubstr("Run: ALTER TABLE"));
  sql(advice.substr(advice.find("ALTER TABLE")));
  EXPECT_EQ(mistake(once), "");
}

TEST_F(AgainstClickHouse, OffsetsAreOnlyWrittenAgainAfterAReset) {
  create("id Int64");
  const connect::settings with = settings_for(url(), {{"exactlyOnce", "true"}});
  ASSERT_EQ(outcome(running_task(with).task.put(numbered(0, 4))), "ok");
  ASSERT_EQ(outcome(running_task(with).task.put(numbered(0, 6))), "ok");
  EXPECT_EQ(sql("SELECT count() FROM t"), "6");
  std::vector<record> replaced = numbered(0, 4);
  for (record& one : replaced) one.timestamp_ms = 9000;
  EXPECT_THAT(outcome(running_task(with).task.put(replaced)), HasSubstr("the topic was probably replaced"));
  const std::vector<topic_offset> forgotten = {{"t", 0, -1}};
  ASSERT_TRUE(clickhouse_sink().alter_offsets(with, std::span<const topic_offset>(forgotten)));
  ASSERT_EQ(outcome(running_task(with).task.put(replaced)), "ok");
  EXPECT_EQ(sql("SELECT count() FROM t"), "10");
}

TEST_F(AgainstClickHouse, TheOffsetsOfAnotherTopicHideNoRecord) {
  create("id Int64");
  const connect::settings with = settings_for(url(), {{"exactlyOnce", "true"}});
  const auto put_from = [&](const char* topic_id) {
    running_task running(with);
    running.worker.store(topic_lookup::query("topic_id", "t", 0), topic_id);
    return outcome(running.task.put(numbered(0, 4)));
  };
  ASSERT_EQ(put_from("first"), "ok");
  ASSERT_EQ(put_from("first"), "ok");
  EXPECT_THAT(put_from("second"), HasSubstr("belong to another topic"));
  EXPECT_EQ(sql("SELECT count() FROM t"), "4");
}

TEST_F(AgainstClickHouse, ARowThatFailsAnExpressionIsRefusedWhateverTheErrorCode) {
  // The codes are PARAMETER_OUT_OF_BOUND and CANNOT_COMPILE_REGEXP.
  create(
      "id UInt8, bit UInt8 MATERIALIZED bitTest(1, if(id = 3, 99, 0)), "
      "CONSTRAINT c CHECK match('a', if(id = 6, '(', 'a'))");
  running_task sink(settings_for(url(), {{"exactlyOnce", "true"}}));
  ASSERT_EQ(outcome(sink.task.put(numbered(1, 8))), "ok");
  EXPECT_EQ(sql("SELECT arraySort(groupArray(id)) FROM t"), "[1,2,4,5,7]");
  EXPECT_EQ(sink.worker.reported.size(), 2U);
}

TEST_F(AgainstClickHouse, AnExpressionThatAlsoFailsWithoutRowsFailsTheTask) {
  create("id UInt8");
  http_client forward(login());
  const scripted_server proxy([&](const scripted_server::request& got) -> scripted_server::response {
    if (got.line.contains("RowBinary")) return {500, "Code: 36. No such table: while executing 'FUNCTION joinGet"};
    const http_response response = forward.send("POST", got.target(), got.body).value();
    return {response.status, response.body};
  });
  running_task sink(settings_for(proxy.url()));
  EXPECT_THAT(outcome(sink.task.put(numbered(1, 3))), HasSubstr("No such table"));
  EXPECT_TRUE(sink.worker.reported.empty());
}

TEST_F(AgainstClickHouse, ARefusedRowRepeatsNoOtherIfTheServerParsesSmallBlocks) {
  create("id UInt8, CONSTRAINT c CHECK id != 7");
  // Validation refuses these settings. Here they stand for the user's profile on the server.
  running_task sink(settings_for(
      url(), {{"exactlyOnce", "true"},
              {"clickhouseSettings",
               "input_format_max_block_size_bytes=2,min_insert_block_size_rows=0,min_insert_block_size_bytes=0"}}));
  ASSERT_EQ(outcome(sink.task.put(numbered(1, 11))), "ok");
  EXPECT_EQ(sql("SELECT arraySort(groupArray(id)) FROM t"), "[1,2,3,4,5,6,8,9,10]");
}

// Two tasks both believe that they own the partition, get batches of random sizes, and are replaced at random. Requests
// and responses get lost. The records go to two tables, and the server refuses some of them.
TEST_F(AgainstClickHouse, EachRowArrivesOnceThroughKillsZombiesAndLostResponses) {
  constexpr std::int64_t total = 120;
  for (const unsigned seed : {1U, 2U, 3U, 4U}) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SetUp();
    create("id Int64, CONSTRAINT lucky CHECK id % 50 != 13");
    create("id Int64", "u");
    std::mt19937 network(seed);
    std::atomic<int> lost_responses = 0;
    http_client forward(login());
    const scripted_server proxy([&](const scripted_server::request& got) -> scripted_server::response {
      const auto fate = network() % (got.line.contains("RowBinary") ? 4 : 24);
      if (fate == 0) return 0;
      const http_response response = forward.send("POST", got.target(), got.body).value();
      lost_responses += fate == 1 ? 1 : 0;
      return {fate == 1 ? 0 : response.status, response.body};
    });
    const connect::settings with = settings_for(proxy.url(), {{"exactlyOnce", "true"}, {"name", "it's"}});

    struct member {
      std::unique_ptr<running_task> sink;
      std::int64_t position = 0;
      /// The end of the records that `put` has failed for.
      std::int64_t retry_end = 0;
    };
    std::mt19937 random(seed);
    std::vector<member> members(2);
    std::set<std::int64_t> reported;
    for (std::int64_t committed = 0, step = 0; committed < total; ++step) {
      ASSERT_LT(step, 2000);
      member& one = members[random() % 2];
      if (!one.sink || random() % 8 == 0) one = {std::make_unique<running_task>(with), committed};
      // With the later seeds, most inserts are still in flight when `put` returns.
      one.sink->worker.store(deferred_put::query("defer"), seed > 2 && random() % 4 != 0);
      if (one.retry_end == 0)
        one.retry_end = std::min(total, one.position + 1 + static_cast<std::int64_t>(random() % 25));
      std::vector<record> records = numbered(one.position, one.retry_end);
      for (record& each : records) each.topic = each.offset % 3 == 2 ? "u" : "t";
      const auto done = one.sink->task.put(records);
      ASSERT_TRUE(done || done.error().retriable()) << done.error().message;
      if (done) one.position = std::exchange(one.retry_end, 0);
      if (random() % 3 == 0) {
        const auto safe = one.sink->task.pre_commit({{"t", 0, one.position}});
        ASSERT_TRUE(safe || safe.error().retriable()) << safe.error().message;
        if (safe) committed = std::max(committed, safe->at(0).offset);
      }
      for (const auto& [which, why] : one.sink->worker.reported) reported.insert(which.offset);
    }
    EXPECT_EQ(reported, (std::set<std::int64_t>{13, 63}));
    EXPECT_EQ(sql("SELECT count(), uniqExact(id) FROM (SELECT id FROM t UNION ALL SELECT id FROM u)"), "118\t118");
    EXPECT_GT(lost_responses, 0);
  }
}

}  // namespace
}  // namespace moldau::connectors::clickhouse
