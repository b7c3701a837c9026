#include <gmock/gmock.h>

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "../row_binary.hpp"
#include "common/tests/random_values.hpp"
#include "common/tests/scripted_server.hpp"
#include "fixture.hpp"

namespace moldau::connectors::clickhouse {
namespace {

using connect::value;
using test_support::scripted_server;
using testing::HasSubstr;

TEST(RowBinary, RefusesValuesThatWouldChange) {
  const std::vector<std::pair<const char*, std::vector<value>>> cases = {
      {"Int8", {128, -129, 1.5, "x", "", "007", "+7", value(), value::array({1})}},
      {"UInt8", {-1, 256, std::int8_t{-1}}},
      {"Int64", {json("9223372036854775808"), 1e19, "1e999999"}},
      {"UInt64", {-1, json("18446744073709551616")}},
      {"Int128", {"170141183460469231731687303715884105728", "-170141183460469231731687303715884105729"}},
      {"UInt128", {"340282366920938463463374607431768211456", "-18446744073709551616"}},
      {"Float32", {16777217, 3.141592653589793, 1e39, 1e-60, "0.1234567890123"}},
      {"Float64", {std::int64_t{9007199254740993}, std::int64_t{INT64_MAX}, json("0.12345678901234567890123"), true}},
      {"Decimal(5, 2)", {1000, 1.001, "-1000.00", true}},
      {"Decimal(20, 0)", {"100000000000000000000"}},
      {"Bool", {2, "yes", 0.5}},
      {"String", {value(), value::timestamp(1)}},
      {"FixedString(2)", {"abc", 1}},
      {"UUID", {"1", "61f0c404-5cb3-11e7-907b-a6006ad3dbaz", "61f0c404-5cb3-11e7-907b-a6006ad3db-0"}},
      {"IPv4", {"1.2.3", "::1"}},
      {"Enum8('a' = 1)", {"b", 2, "1"}},
      {"Date", {"1969-12-31", "2149-06-07", "2023-02-29", "2024-01-01T01:00:00Z", value::timestamp(1), value::time(0)}},
      {"Date32", {"1899-12-31", "2300-01-01", 1.5}},
      {"DateTime",
       {value::timestamp(1500), -1, std::int64_t{1700000000000}, "2024-01-01T00:00:00.5Z", "", "today", true}},
      {"DateTime", {"20260301", 20513, 1, 189302399}},
      {"DateTime64(1)", {1772366400}},
      {"DateTime64(2)", {1772366400}},
      {"DateTime('Europe/Berlin')", {"2024-03-31 02:30:00"}},
      {"DateTime64(3)", {"2024-01-01T00:00:00.0001Z", 1700000000, std::int64_t{1700000000000000}}},
      {"DateTime64(9)", {std::int64_t{1700000000000}, "2263-01-01T00:00:00Z", "2024-01-01T00:00:00.0000000001Z"}},
      {"Time", {value::time(1), "24:00:00", value::timestamp(0)}},
      {"Array(Int8)", {value::array({1, value()}), 1, "[300]"}},
      {"Map(Int8, Int8)", {json(R"({"a":1})"), json("[]"), json(R"({"7":1,"07":2})")}},
      {"Map(String, Int8)", {value::map({{"7", 1}, {7, 2}})}},
      {"Tuple(a Int8)", {json(R"({"a":1,"b":2})"), json("[1,2]"), value()}},
      {"Variant(Date, Int8)", {"x", 1.5}},
      {"JSON", {json("[1]"), json(R"({"a":[0.12345678901234567890123]})"), "{"}},
      {"Dynamic", {1}}};
  for (const auto& [type, values] : cases) {
    for (const value& one : values) {
      std::string bytes;
      EXPECT_FALSE(append_value(bytes, parse_type(type), one)) << type << " took " << values::to_json(one);
    }
  }
}

/// The bytes of a row whose only column is `n`, or the error's message.
std::string write_one_column(const char* type, const value& row) {
  std::string out;
  std::set<std::string> unknown;
  const auto done =
      row_writer({{.name = "n", .type = parse_type(type)}}, {.opens_events = true}).append(out, row, unknown);
  return done ? out : done.error().message;
}

TEST(RowWriter, GivesANullItsFieldsDefaultOnlyIfTheColumnCannotHoldIt) {
  const auto null_of = [](const connect::schema& type) {
    return value::structure(connect::schema::structure("t.Value").field("n", type.optional()), {value()});
  };
  EXPECT_EQ(write_one_column("Int8", null_of(connect::schema::int32().with_default(7))), "\7");
  EXPECT_EQ(write_one_column("Nullable(Int8)", null_of(connect::schema::int32().with_default(7))), "\1");
  EXPECT_THAT(write_one_column("Int8", null_of(connect::schema::int32())), HasSubstr("column n"));
}

std::string write_typed(const std::string& column_type, const connect::schema& type, const value& field) {
  row_writer rows({{.name = "n", .type = parse_type(column_type)}}, {.keeps_types = true});
  std::string out;
  std::set<std::string> unknown;
  const value row = type ? value::structure(connect::schema::structure("t.Value").field("n", type), {field})
                         : value::map({{"n", field}});
  const auto done = rows.append(out, row, unknown);
  EXPECT_TRUE(done) << column_type << ": " << done.error().message;
  return out;
}

TEST(RowWriter, WritesALogicalValueLikeItsTextAlsoInsideOtherTypes) {
  using connect::schema;
  const schema unscaled = schema::structure("io.debezium.data.VariableScaleDecimal")
                              .field("scale", schema::int32())
                              .field("value", schema::bytes());
  const value one_and_a_half = value::structure(unscaled, {1, value::bytes(as_bytes("\x0f"))});
  const auto micros = [](const char* name) { return schema::int64().named(std::string("io.debezium.time.") + name); };
  struct example {
    schema type;
    value given;
    std::string text;
    std::vector<std::string> columns;
  };
  const std::vector<example> examples = {
      {unscaled, one_and_a_half, "1.5", {"Decimal(18, 4)", "Float64", "Float32"}},
      {schema::int32().named("io.debezium.time.Date"), 19723, "2024-01-01", {"Date", "Date32", "DateTime"}},
      {schema::date(), value::date(19723), "2024-01-01", {"Date", "FixedString(10)"}},
      {schema::timestamp(), value::timestamp(1500), "1970-01-01T00:00:01.500Z", {"DateTime64(6)"}},
      {micros("MicroTime"), std::int64_t{36'000'000'000}, "10:00:00", {"Time", "Time64(6)"}},
      {micros("MicroTimestamp"), std::int64_t{1'000'001}, "1970-01-01T00:00:01.000001", {"DateTime64(9)"}}};
  for (auto [type, given, text, columns] : examples) {
    columns.insert(columns.end(), {"String", "LowCardinality(Nullable(String))"});
    for (const std::string& name : columns) {
      SCOPED_TRACE(text + " in " + name);
      const std::string wanted = write_typed(name, {}, text);
      const schema pair = schema::structure("t.Pair").field("k", type);
      EXPECT_EQ(write_typed(name, type, given), wanted);
      EXPECT_EQ(write_typed("Array(" + name + ")", schema::array(type), value::array({given})), "\1" + wanted);
      EXPECT_EQ(write_typed("Tuple(k " + name + ")", pair, value::structure(pair, {given})), wanted);
      EXPECT_EQ(
          write_typed("Map(String, " + name + ")", schema::map(schema::string(), type), value::map({{"k", given}})),
          "\1\1k" + wanted);
    }
  }
}

TEST(RowWriter, TakesAnEmptyCellForNullUnlessTheColumnHoldsText) {
  EXPECT_EQ(write_one_column("Nullable(Date)", json(R"({"n":""})")), "\1");
  EXPECT_EQ(write_one_column("Nullable(String)", json(R"({"n":""})")), std::string(2, '\0'));
  EXPECT_THAT(write_one_column("Int8", json(R"({"n":""})")), HasSubstr("column n"));
}

TEST(RowWriter, WritesTheRowOfAnEventAndRefusesADeletion) {
  EXPECT_EQ(write_one_column("Int8", R"({"_id":1,"ns":{},"operationType":"insert","fullDocument":{"n":7}})"), "\7");
  EXPECT_THAT(write_one_column("Int8", R"({"_id":1,"ns":{},"operationType":"delete","documentKey":{"n":7}})"),
              HasSubstr("only adds rows"));
}

/// Removes one value from the front of `bytes`, as the server reads it. Throws if they end too early.
void skip_value(std::string_view& bytes, const column_type& type) {
  const auto take_byte = [&] {
    const auto one = static_cast<unsigned char>(bytes.at(0));
    bytes.remove_prefix(1);
    return std::size_t{one};
  };
  const auto take_varint = [&] {
    std::size_t number = 0;
    for (std::size_t shift = 0, one = 128; one >= 128; shift += 7) number |= ((one = take_byte()) & 127U) << shift;
    return number;
  };
  if (type.kind == type_kind::nullable) {
    if (take_byte() == 0) skip_value(bytes, type.children[0]);
  } else if (type.kind == type_kind::variant) {
    if (const std::size_t branch = take_byte(); branch != 255) skip_value(bytes, type.children.at(branch));
  } else if (!type.children.empty()) {
    for (std::size_t count = type.kind == type_kind::tuple ? 1 : take_varint(); count > 0; --count) {
      for (const column_type& child : type.children) skip_value(bytes, child);
    }
  } else {
    const std::size_t size = type.size > 0 ? type.size : take_varint();
    bytes = bytes.substr(size);
  }
}

TEST(RowWriter, GeneratedValuesGiveWholeRowsOrAreRefused) {
  std::vector<std::vector<column>> tables;
  for (const char* type : {"Int8",
                           "UInt256",
                           "Float32",
                           "Decimal(20, 2)",
                           "Bool",
                           "String",
                           "FixedString(2)",
                           "UUID",
                           "IPv6",
                           "Enum8('a' = 1)",
                           "Date32",
                           "DateTime64(3)",
                           "Time",
                           "JSON",
                           "Array(Array(Nullable(String)))",
                           "Map(Int8, Nullable(String))",
                           "Map(String, Array(String))",
                           "Tuple(a Nullable(String), b Array(Int64))",
                           "Tuple(String, String)",
                           "Variant(Array(String), Date, Int64, Map(String, String))"}) {
    tables.push_back({{"a", parse_type(type)}, {"b", parse_type("Nullable(String)")}});
  }
  tables.push_back({{"a.a", parse_type("Array(Nullable(String))")}, {"a.b", parse_type("Array(String)")}});
  test_support::for_each_seed([&](test_support::random_values& random) {
    std::vector<value> rows;
    for (int i = 0; i < 20; ++i) {
      rows.push_back(random.any());
      rows.push_back(value::map({{"a", random.any()}}));
    }
    std::size_t written = 0;
    for (const std::vector<column>& columns : tables) {
      row_writer writer(columns, {});
      for (const value& row : rows) {
        std::string bytes;
        std::set<std::string> unknown;
        const auto done = writer.append(bytes, row, unknown);
        std::string_view rest = bytes;
        for (std::size_t i = 0; done && i < columns.size(); ++i) skip_value(rest, columns[i].type);
        EXPECT_EQ(rest, "") << columns[0].type.name << " with " << values::to_json(row);
        EXPECT_TRUE(done || done.error().code == errc::invalid_record);
        written += done ? 1U : 0U;
      }
    }
    EXPECT_GT(written, 0U);
  });
}

TEST(RowWriter, RefusesRecordsThatAreNoRowOfTheTable) {
  const std::vector<column> columns = {{"a", parse_type("Int8")}, {"b", parse_type("String")}};
  const auto refusal = [&](row_writer::options with, const value& row) {
    std::string bytes;
    std::set<std::string> unknown;
    const auto done = row_writer(columns, with).append(bytes, row, unknown);
    EXPECT_EQ(bytes.empty(), !done);
    return done ? "" : done.error().message;
  };
  const auto only_a = connect::schema::structure().field("a", connect::schema::int32());
  EXPECT_THAT(refusal({}, json(R"({"payload":{"a":1}})")),
              HasSubstr("none of its fields has a column, such as payload"));
  EXPECT_THAT(refusal({}, json(R"({"a":1,"b":null})")), HasSubstr("column b: the null value"));
  EXPECT_THAT(refusal({}, value::structure(only_a, {1})), HasSubstr("column b: the record has no such field"));
  EXPECT_THAT(refusal({}, 7), HasSubstr("neither a struct nor a JSON object"));
  EXPECT_THAT(refusal({.skips_unknown_fields = false}, json(R"({"a":1,"c":1})")), HasSubstr("no column c"));
  for (const char* line : {"1", "1,x,y", "1,x\n2,y", "1,\"x", "1,\"x\"y", "300,x"}) {
    EXPECT_NE(refusal({.text = text_format::csv}, line), "") << line;
  }
}

TEST(RowWriter, FindsTheColumnsWhenRecordsChangeTheOrderOfTheirFields) {
  const auto number = connect::schema::int32();
  const value forward = value::structure(connect::schema::structure().field("a", number).field("b", number), {1, 2});
  const value backward = value::structure(connect::schema::structure().field("b", number).field("a", number), {2, 1});
  row_writer writer({{"a", parse_type("Int8")}, {"b", parse_type("Int8")}}, {});
  for (const value& row : {forward, forward, backward, backward, forward, json(R"({"b":2,"a":1})"), forward}) {
    std::string bytes;
    std::set<std::string> unknown;
    ASSERT_TRUE(writer.append(bytes, row, unknown));
    EXPECT_EQ(bytes, "\1\2");
  }
}

TEST(Server, TellsTemporaryErrorsFromRefusedRowsAndOthers) {
  const auto outcome = [](const scripted_server::response& given) -> std::string {
    const scripted_server peer([&](const auto&) { return given; });
    const auto done = server({.http = {.urls = {peer.url()}}}).insert("INSERT", {"x"}, {});
    if (done) return "written";
    if (done.error().retriable()) return "retry";
    return done.error().code == errc::invalid_record ? "rows" : "fatal";
  };
  EXPECT_EQ(outcome({200}), "written");
  EXPECT_EQ(outcome({0}), "retry");
  EXPECT_EQ(outcome({503, "<html>"}), "retry");
  EXPECT_EQ(outcome({500, "Code: 252. DB::Exception: Too many parts"}), "retry");
  EXPECT_EQ(outcome({500, "Code: 499. DB::Exception: Please reduce your request rate"}), "retry");
  EXPECT_EQ(outcome({200, "Code: 241. DB::Exception: Memory limit exceeded"}), "retry");
  EXPECT_EQ(outcome({500, "Code: 252. DB::Exception: Too many partitions for single INSERT block"}), "rows");
  EXPECT_EQ(outcome({500, "", "X-ClickHouse-Exception-Code: 469\r\n"}), "rows");
  EXPECT_EQ(outcome({500, "Code: 395. DB::Exception: while pushing to view v"}), "fatal");
  EXPECT_EQ(outcome({500, "Code: 497. DB::Exception: Not enough privileges"}), "fatal");
  EXPECT_EQ(outcome({200, "<html>Please log in</html>"}), "fatal");
}

TEST(SinkConfig, RefusesSettingsThatItCannotHonour) {
  const scripted_server peer([](const auto&) { return scripted_server::response(200, "[\"default\"]\n"); });
  const connect::properties refused = {{"auto.evolve", "true"},
                                       {"dateTimeFormats", "a=yyyy"},
                                       {"debeziumCDCEnabled", "true"},
                                       {"jdbcConnectionProperties", "?ssl=true&sslmode=none"},
                                       {"clickhouseSettings", "async_insert=1,wait_for_async_insert=0"},
                                       {"proxyType", "HTTP"}};
  EXPECT_TRUE(check_sink(settings_for(peer.url())).empty());
  for (const auto& [key, text] : refused) {
    const auto mistakes = check_sink(settings_for(peer.url(), {{key, text}}));
    ASSERT_EQ(mistakes.size(), 1U) << key;
    EXPECT_EQ(mistakes[0].name, key);
  }
}

TEST(SinkConfig, RefusesSettingsThatSplitABatch) {
  for (const std::string name : {"min_insert_block_size_rows", "min_insert_block_size_bytes",
                                 "input_format_max_block_size_bytes", "input_format_max_block_wait_ms"}) {
    const auto mistakes = check_sink(settings_for(":1", {{"clickhouseSettings", name + "=2"}}));
    ASSERT_EQ(mistakes.size(), 1U) << name;
    EXPECT_THAT(mistakes[0].message, HasSubstr(name + " can't be changed"));
  }
}

TEST(SinkConfig, RefusesSettingsForParsingThatWouldChangeARow) {
  const scripted_server peer([](const auto&) { return scripted_server::response(200, "[\"default\"]\n"); });
  const auto with = [&](const std::string& format, const std::string& given) {
    return settings_for(peer.url(), {{"insertFormat", format}, {"clickhouseSettings", given}});
  };
  for (const std::string given :
       {"format_csv_allow_single_quotes=1", "format_csv_delimiter=ab", "input_format_csv_skip_first_lines=1",
        "input_format_csv_of_a_later_version=1", "input_format_json_empty_as_default=true",
        "input_format_defaults_for_omitted_fields=0", "input_format_null_as_default=maybe",
        "input_format_column_name_matching_mode=ignore_case", "bool_true_representation=yes",
        "session_timezone=Mars/Olympus"}) {
    const auto mistakes = check_sink(with("CSV", given));
    ASSERT_EQ(mistakes.size(), 1U) << given;
    EXPECT_THAT(mistakes[0].message, HasSubstr(given.substr(0, given.find('='))));
  }
  EXPECT_TRUE(check_sink(with("JSON",
                              "date_time_input_format=best_effort,input_format_json_read_objects_as_strings=true,"
                              "input_format_json_try_infer_numbers_from_strings=1,format_csv_allow_single_quotes=1,"
                              "session_timezone=Asia/Tokyo,insert_quorum=2"))
                  .empty());
  const connect::test_worker worker;
  connect::sink_context context(worker.host());
  EXPECT_FALSE(clickhouse_sink_task().start(with("TSV", "input_format_tsv_skip_first_lines=1"), context));
}

TEST(SinkConfig, AppliesTheSessionsZoneAndTheTreatmentOfNulls) {
  const scripted_server peer([](const scripted_server::request& got) -> scripted_server::response {
    if (got.body.contains("system.tables")) return {200, R"(["Memory","Memory","UTC","1"])"};
    return {200, "[\"a\",\"DateTime\",\"\"]\n[\"b\",\"DateTime('UTC')\",\"\"]"};
  });
  const auto bytes_of = [&](const std::string& given, const char* row) {
    const auto options = sink_options::from(settings_for(peer.url(), {{"clickhouseSettings", given}}));
    server database(options.server);
    std::string bytes;
    std::set<std::string> unknown;
    const auto done =
        row_writer(read_table(database, {"d", "t"}).value().columns, options.rows).append(bytes, row, unknown);
    return done ? bytes : "refused";
  };
  EXPECT_EQ(bytes_of("session_timezone=Asia/Tokyo", R"({"a":"2024-03-01 10:00:00","b":"2024-03-01 10:00:00"})"),
            bytes_of("", R"({"a":1709254800,"b":1709287200})"));
  EXPECT_EQ(bytes_of("", R"({"a":null})"), "refused");
  EXPECT_EQ(bytes_of("input_format_null_as_default=1", R"({"a":null})"), std::string(8, '\0'));
  std::string bytes;
  std::set<std::string> unknown;
  EXPECT_FALSE(row_writer({{"a", parse_type("Int8"), true}}, {.null_as_default = false})
                   .append(bytes, json(R"({"a":null})"), unknown));
}

TEST(SinkConfig, HonoursJdbcTimeouts) {
  const scripted_server peer([](const auto&) { return scripted_server::response(200, "[\"default\"]\n"); });
  connect::properties given = {{"jdbcConnectionProperties", "?socket_timeout=300000&connection_timeout=45000"}};
  EXPECT_TRUE(check_sink(settings_for(peer.url(), given)).empty());
  const server_options options = sink_options::from(settings_for(peer.url(), given)).server;
  EXPECT_EQ(options.http.connect_timeout_ms, 45'000);
  EXPECT_EQ(options.http.read_timeout_ms, 300'000);
  EXPECT_EQ(options.insert_timeout_ms, 300'000);
  given["clickhouseClientInsertTimeoutMs"] = "500000";
  EXPECT_EQ(sink_options::from(settings_for(peer.url(), given)).server.insert_timeout_ms, 500'000);
  given["jdbcConnectionProperties"] = "socket_timeout=5m";
  EXPECT_EQ(check_sink(settings_for(peer.url(), given)).size(), 1U);
}

TEST(StateTable, IsCreatedAsTheDatabaseAndTheMacrosRequire) {
  const auto statement = [](const std::string& database_engine, bool has_shards) {
    std::string created;
    {
      const scripted_server peer([&](const scripted_server::request& got) -> scripted_server::response {
        if (got.body.starts_with("CREATE")) created = got.body;
        if (got.body.contains("system.databases")) return {200, "[\"" + database_engine + "\"]"};
        return {200, got.body.contains("system.macros") && has_shards ? "[\"shard\"]" : ""};
      });
      const auto options = sink_options::from(settings_for(peer.url(), {{"keeperOnCluster", "c"}}));
      server database(options.server);
      // This peer never shows the table.
      EXPECT_FALSE(state_table(database, options).prepare(true));
    }
    return created;
  };
  EXPECT_THAT(statement("Atomic", false),
              testing::AllOf(HasSubstr("ON CLUSTER `c`"), HasSubstr(", '{replica}', step)")));
  EXPECT_THAT(statement("Atomic", true), HasSubstr(", '{shard}-{replica}', step)"));
  EXPECT_THAT(statement("Replicated", true),
              testing::AllOf(testing::Not(HasSubstr("ON CLUSTER")), HasSubstr("ReplicatedReplacingMergeTree(step)")));
}

TEST(SinkConfig, MapsTopicsToTables) {
  const auto options = sink_options::from(settings_for(
      ":1", {{"topic2TableMap", "a = x, b=y"}, {"enableDbTopicSplit", "true"}, {"dbTopicSplitChar", "."}}));
  EXPECT_EQ(options.table_for("a").sql(), "`default`.`x`");
  EXPECT_EQ(options.table_for("shop.b").sql(), "`shop`.`y`");
  EXPECT_EQ(options.table_for("a.b.c`").sql(), "`default`.`a.b.c\\``");
}

}  // namespace
}  // namespace moldau::connectors::clickhouse
