// A value that goes through the sink and back through the source is unchanged, or its record is refused.

#include <bit>
#include <cmath>
#include <limits>
#include <random>

#include "core/values/json.hpp"
#include "core/values/written_numbers.hpp"
#include "moldau/connect/decimal.hpp"
#include "numbers.hpp"
#include "pipeline.hpp"

namespace moldau::connectors::sql {
namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

value decimal_of(std::string_view text) {
  return parse_decimal(text).value();
}

std::int64_t ms_of(std::string_view text) {
  return floor_divide(parse_timestamp_us(text).value(), 1000);
}

class SqlValues : public SqlPipeline {
 protected:
  using comparison = bool (*)(const value& written, const value& read);
  static bool is_equal(const value& written, const value& read) { return written == read; }

  static schema schema_of(const value& one) {
    if (one.kind() == value_kind::decimal) return schema::decimal(one.scale());
    if (one.kind() == value_kind::date) return schema::date();
    if (one.kind() == value_kind::time) return schema::time();
    if (one.kind() == value_kind::timestamp) return schema::timestamp();
    return one.is_null() ? schema::string() : schema::of(static_cast<schema_type>(one.kind()));
  }
  /// Writes each value into a column of that type, with and without a schema. Returns the number of refused values.
  std::size_t round_trip(const std::string& type, const std::vector<value>& values, comparison is_same = is_equal) {
    SCOPED_TRACE(type + " in " + properties_["db.timezone"]);
    const std::string table = "t" + std::to_string(++table_count_);
    run("CREATE TABLE " + table + " (id INTEGER NOT NULL, v " + type + " NULL)");
    std::vector<value> contents;
    for (const value& one : values) {
      const auto id = static_cast<std::int32_t>(contents.size());
      const schema row_type = schema::structure().field("id", schema::int32()).field("v", schema_of(one).optional());
      contents.push_back(value::structure(row_type, {id, one}));
      contents.push_back(value::map({{"id", id + 1}, {"v", one}}));
    }
    worker_.reported.clear();
    if (!sink_) start_sink();
    write(table, contents);
    const auto read = read_table(table);
    if (!read) throw std::runtime_error(type + ": " + read.error().message);
    for (const record& one : *read) {
      const value& written = values.at(static_cast<std::size_t>(one.value["id"].integer()) / 2);
      EXPECT_TRUE(is_same(written, one.value["v"]))
          << values::to_json(written) << " became " << values::to_json(one.value["v"]);
    }
    EXPECT_EQ(read->size() + worker_.reported.size(), contents.size());
    return (worker_.reported.size() + 1) / 2;
  }
  void expect_all_arrive(const std::string& type, const std::vector<value>& values, comparison is_same = is_equal) {
    EXPECT_EQ(round_trip(type, values, is_same), 0U) << type << "\n" << refusals();
  }
  void use_zone(const char* name) {
    properties_["db.timezone"] = name;
    sink_.reset();
  }

  std::mt19937_64 random_{30};
  int table_count_ = 0;
};

TEST_P(SqlValues, NumbersArriveUnchangedInEveryNumberColumnOrAreRefused) {
  using limits = std::numeric_limits<std::int64_t>;
  std::vector<value> all = {0,
                            -1,
                            std::int8_t{-128},
                            std::int16_t{32767},
                            16'777'217,
                            limits::max(),
                            limits::min(),
                            std::int64_t{9'007'199'254'740'993},
                            10.49,
                            0.5,
                            100000.0,
                            1e300,
                            5e-324,
                            0.1 + 0.2,
                            0.1F,
                            std::numeric_limits<float>::max(),
                            std::numeric_limits<double>::infinity(),
                            std::nan(""),
                            decimal_of("12.50"),
                            decimal_of("-0.001"),
                            decimal_of("12345678901234567890.12"),
                            "10.49",
                            "1e3"};
  for (int i = 0; i < 4; ++i) {
    all.emplace_back(static_cast<std::int64_t>(random_()) >> random_() % 64);
    all.emplace_back(std::ldexp(static_cast<double>(random_() >> 11U), static_cast<int>(random_() % 80) - 70));
    all.push_back(decimal_of(std::to_string(random_() % 100'000) + "." + std::to_string(random_() % 1000)));
  }
  // SQLite keeps any number in any column, and the source refuses those that contradict the declared type.
  std::vector<std::string> types = {"REAL", "TEXT", "NUMERIC"};
  if (is("postgres")) types = {"int2", "int8", "float4", "float8", "numeric(30,2)", "numeric(5,-2)", "money", "text"};
  if (is("mariadb"))
    types = {"TINYINT", "INT UNSIGNED", "BIGINT", "FLOAT", "DOUBLE", "DOUBLE(10,2)", "DECIMAL(30,2)", "TEXT"};
  for (const std::string& type : types) {
    std::vector<value> values = all;
    // The source reads these types as float64, so it refuses longer numbers.
    if (type == "NUMERIC" || type == "money")
      std::erase_if(values, [](const value& one) { return std::abs(one.number()) > 1e13; });
    // A Decimal has no NaN, and texts such as "NaN" are no numbers to compare.
    if (lower_case(type) == "text" || type.starts_with("numeric"))
      std::erase_if(values, [](const value& one) { return !std::isfinite(one.number()); });
    EXPECT_LT(round_trip(type, values, is_same_number), values.size()) << type;
  }
}

TEST_P(SqlValues, JsonNumbersKeepTheirDigits) {
  const auto read_json = [](std::string_view text) { return values::parse_record_json(text).value(); };
  const value long_tenth = read_json("0.10000000000000001");
  expect_all_arrive("TEXT", {read_json("1.50"), read_json("1e3"), long_tenth},
                    [](const value& written, const value& read) { return values::to_json(written) == read.text(); });
  expect_all_arrive("DOUBLE PRECISION", {read_json("1.50"), long_tenth});
  if (is("sqlite")) return;
  expect_all_arrive("DECIMAL(30,17)", {long_tenth}, [](const value& written, const value& read) {
    return values::to_json(written) == values::to_json(read);
  });
}

TEST_P(SqlValues, TheEdgesOfEachTypeArriveInItsOwnColumn) {
  using limits = std::numeric_limits<std::int64_t>;
  expect_all_arrive("BOOLEAN", {true, false, value()});
  expect_all_arrive("BIGINT", {limits::min(), limits::max(), 100000.0, decimal_of("7.00")}, is_same_number);
  expect_all_arrive("DOUBLE PRECISION", {std::numeric_limits<double>::max(), 5e-324, 0.1 + 0.2, -1e-7});
  expect_all_arrive(pick("REAL", "float4", "FLOAT"), {std::numeric_limits<float>::max(), 0.1F, -1.17549435e-38F},
                    is_same_number);
  expect_all_arrive("DECIMAL(20,2)", {decimal_of("-0.01"), decimal_of("1234567890123.45"), decimal_of("12.50")});
  expect_all_arrive("TEXT", {"", " a ", "NULL", "\\x00 ' \" \n", "\xf0\x9f\x8e\x84", "007", value()});
  expect_all_arrive(pick("BLOB", "bytea", "BLOB"),
                    {value::bytes({}), value::bytes(as_bytes(std::string_view("\0\xff\\x", 4)))});
  expect_all_arrive("TIME(3)", {value::time(0), value::time(86'399'999)});
  if (is("sqlite")) return;
  EXPECT_EQ(round_trip("VARCHAR(3)", {"abc", "\xc3\xa4\xc3\xa4\xc3\xa4", "abc ", "abcd"}), 2U);
  EXPECT_EQ(round_trip("TIME(0)", {value::time(1000), value::time(1500), 1500}), 2U);
  EXPECT_EQ(round_trip("BIT(8)", {std::int8_t{5}, std::int8_t{-128}, 256}), 1U);
  expect_all_arrive("BIT(1)", {true, false});
  if (is("mariadb")) expect_all_arrive("BIT(64)", {limits::min(), limits::max(), std::int64_t{300}});
  if (is("mariadb")) expect_all_arrive("TIME(3)", {value::time(-1500)});
  if (is("mariadb")) EXPECT_EQ(round_trip("YEAR", {value::date(365), value::date(400), 24}), 2U);
  if (is("mariadb")) EXPECT_EQ(round_trip("ENUM('a','b')", {"b", "c", 1}), 2U);
  if (is("postgres")) EXPECT_THROW(round_trip("numeric", {std::nan("")}), std::runtime_error);
  if (is("postgres")) expect_all_arrive("bit(9)", {value::bytes(as_bytes(std::string_view("\x01\x81")))});
  if (is("postgres")) expect_all_arrive("timetz", {value::time(1500)});
}

TEST_P(SqlValues, TimesArriveUnchangedInZonesEastAndWest) {
  for (const char* const name : {"UTC", "Europe/Berlin", "America/St_Johns", "Pacific/Kiritimati", "-09:30"}) {
    use_zone(name);
    const time_zone zone = time_zone::find(name).value();
    std::vector<value> recent = {value::timestamp(ms_of("2024-10-27 01:30:00.001")), value::timestamp(86'400'000)};
    std::vector<value> all = {value::timestamp(-1), value::timestamp(ms_of("2050-07-01 12:00:00")),
                              value::timestamp(ms_of("1000-01-02 00:00:00")),
                              value::timestamp(ms_of("9999-12-30 23:59:59.999"))};
    for (int i = 0; i < 8; ++i) {
      const auto ms = static_cast<std::int64_t>(random_() % 2'000'000'000'000) + 86'400'000;
      recent.push_back(value::timestamp(ms));
      // A column without a zone can't tell the two passes of a repeated hour apart.
      if (zone.to_utc_us(zone.to_local_us(ms * 2000)) == ms * 2000) all.push_back(value::timestamp(ms * 2));
    }
    expect_all_arrive(pick("TIMESTAMP", "timestamp", "DATETIME(3)"), all);
    recent.push_back(value::timestamp(ms_of("2024-10-27 00:30:00")));
    expect_all_arrive(pick("TIMESTAMP", "timestamptz", "TIMESTAMP(3)"), recent);
    expect_all_arrive("DATE", {value::date(0), value::date(-1), value::date(-354'285), value::date(2'932'896)});
  }
}

TEST_P(SqlValues, TimesThatAColumnCannotHoldAreRefused) {
  const std::vector<value> far = {value::timestamp(infinity_ms), value::timestamp(minus_infinity_ms),
                                  value::timestamp(ms_of("-0043-03-15 12:00:00")),
                                  value::timestamp(ms_of("12345-01-01 00:00:00"))};
  EXPECT_EQ(round_trip(pick("TIMESTAMP", "timestamp", "DATETIME(3)"), far), is("mariadb") ? 4U : 0U) << refusals();
  const std::vector<value> days = {value::date(-800'000), value::date(3'000'000)};
  EXPECT_EQ(round_trip("DATE", days), is("mariadb") ? 2U : 0U) << refusals();
  if (is("sqlite")) return;
  EXPECT_EQ(
      round_trip(pick("", "timestamp(0)", "DATETIME"), {value::timestamp(2000), value::timestamp(2500), 20240101}), 2U);
  EXPECT_EQ(round_trip("DATE", {value::timestamp(1), "2024-01-01 10:00:00", 110101}), 3U);
  if (is("postgres"))
    expect_all_arrive("date", {value::date(std::numeric_limits<std::int32_t>::min()),
                               value::date(std::numeric_limits<std::int32_t>::max())});
}

TEST_P(SqlValues, TextAndMicrosecondsNameTheSameInstantInEveryZone) {
  use_zone("America/New_York");
  for (const std::string& type :
       {pick("TIMESTAMP", "timestamp", "DATETIME(6)"), pick("DATETIME", "timestamptz", "TIMESTAMP(6)")}) {
    const std::string table = "t" + std::to_string(++table_count_);
    run("CREATE TABLE " + table + " (v " + type + " NULL)");
    start_sink({{"timestamp.fields.list", "v"}});
    write(table,
          {value::map({{"v", std::int64_t{1'720'000'000'000'001}}}),
           value::map({{"v", "2024-07-03T11:46:40.000001+02:00"}}), value::map({{"v", "2024-07-03 05:46:40.000001"}})});
    const auto read = read_table(table, {{"timestamp.granularity", "micros_long"}}).value();
    ASSERT_EQ(read.size(), 3U) << refusals();
    for (const record& one : read) EXPECT_EQ(one.value["v"].integer(), 1'720'000'000'000'001) << type;
  }
}

TEST_P(SqlValues, TextBecomesADateOrTimeOnlyIfItHasOneMeaning) {
  // SQLite stores the text itself.
  if (is("sqlite")) return;
  const auto is_february_first = [](const value&, const value& read) { return read == value::date(19'754); };
  expect_all_arrive(
      "DATE", {"2024-02-01", " 2024/2/1 ", "2024.02.01", "20240201", "1 February 2024", "Feb 1, 2024", "01-FEB-2024"},
      is_february_first);
  const std::vector<value> unclear = {"01.02.2024", "01/02/2024", "01-02-24", "24-02-01",   "240201",
                                      "01022024",   "1 Feb 24",   "today",    "2024-02-30", "2024/02/01 10:00"};
  EXPECT_EQ(round_trip("DATE", unclear), unclear.size());
  expect_all_arrive("DATE", {""}, [](const value&, const value& read) { return read.is_null(); });

  const std::string timestamp = pick("", "timestamp", "DATETIME(3)");
  expect_all_arrive(
      timestamp,
      {"2024/02/01 22:30", "20240201T223000Z", "Thu, 01 Feb 2024 23:30:00 +0100", "Feb 1, 2024 10:30 PM",
       "2024-02-01 23:30:00,0 CET", "Thu Feb  1 22:30:00 UTC 2024"},
      [](const value&, const value& read) { return read == value::timestamp(ms_of("2024-02-01 22:30")); });
  EXPECT_EQ(round_trip(timestamp, {"now", "01.02.2024 10:30", "2024-02-01 10:30 IST", "2024-02-01 10:30 GMT+2",
                                   "2024-02-01 10:30 Europe/Berlin"}),
            5U);
  expect_all_arrive("TIME", {"22:30", "10:30 pm", "223000", "22:30:00.0"},
                    [](const value&, const value& read) { return read == value::time(81'000'000); });
  EXPECT_EQ(round_trip("TIME", {"2230", "22.30", "now", "22:30+02"}), 4U);
  if (!is("postgres")) return;
  const auto is_anything = [](const value&, const value&) { return true; };
  expect_all_arrive("timestamptz", {"infinity", "0044-03-15 BC", "2024-02-01 10:30 Europe/Berlin"}, is_anything);
  EXPECT_EQ(round_trip("date[]", {"{2024-02-01, 2024-02-02,NULL}", "{}", "{01.02.2024}"}, is_anything), 1U);
  EXPECT_EQ(round_trip("daterange", {"[2024-02-01,)", "empty", "[01.02.2024,03.04.2024)"}, is_anything), 1U);
  EXPECT_EQ(round_trip("money", {"$1,500", "1,500.25", "1,50", "1,500"}, is_anything), 2U);
}

TEST_P(SqlValues, TextInsideOtherTypesHasOneMeaningOrIsRefused) {
  struct text_case {
    std::string type;
    /// Each text, and how the database shows it.
    std::vector<std::pair<value, std::string>> accepted;
    std::vector<value> refused;
  };
  std::vector<text_case> cases;
  if (is("mariadb")) {
    cases = {{"ENUM('b','a','3')", {{"3", "3"}, {"a", "a"}}, {"1", " 2"}},
             {"SET('x','1','2')", {{"2", "2"}, {"1,2", "1,2"}}, {"3"}}};
  } else if (is("postgres")) {
    run("CREATE TYPE period AS RANGE (subtype = date)");
    run("CREATE TYPE stay AS (note text, days period[], raw bytea, price numeric(5,2))");
    const std::string stay = R"x(("a ""b"", \\ 1.2.3","{""[2024-02-01,)""}","\\x41",))x";
    cases = {{"period",
              {{" [2024/02/01,\"1 Mar 2024\") ", "[2024-02-01,2024-03-01)"}, {"EMPTY", "empty"}},
              {"[01.02.2024,)", "[,"}},
             {"daterange[]", {{R"x({"[2024-02-01,)"})x", R"x({"[2024-02-01,)"})x"}}, {R"x({"[01.02.2024,)"})x"}},
             {"datemultirange",
              {{"{}", "{}"}, {"{(,2024-01-01), [2024-02-01,)}", "{(,2024-01-01),[2024-02-01,)}"}},
              {"{[1.2.24,)}"}},
             {"stay",
              {{stay, stay}, {R"(("",,,))", R"(("",,,))"}},
              {R"x((,"{""[01.02.2024,)""}",,))x", "(,,,1.239)", "(a)"}},
             {"numeric(5,2)[]", {{"{1.5}", "{1.50}"}}, {"{1.239}"}},
             {"money", {{"$1.230", "1.23"}}, {"$1.239"}},
             {"interval",
              {{"PT1M", "00:01:00"},
               {"1 02:03:04", "1 day 02:03:04"},
               {"-1 days +02:03:04.5", "-1 days +02:03:04.5"},
               {"1.5 hours", "01:30:00"},
               {"0", "00:00:00"}},
              {"1.02:03:04", "1:30", "90", 90, "1-2", "00:00:01.1234567"}}};
  }
  start_sink();
  for (const auto& [type, accepted, refused] : cases) {
    const std::string table = "t" + std::to_string(++table_count_);
    run("CREATE TABLE " + table + " (id INTEGER, v " + type + ")");
    int id = 0;
    std::string expected;
    for (const auto& [one, shown] : accepted) {
      expected += (id == 0 ? "" : ";") + shown;
      write(table, {value::map({{"id", ++id}, {"v", one}})});
    }
    for (const value& one : refused) write(table, {value::map({{"id", ++id}, {"v", one}})});
    EXPECT_EQ(
        rows("SELECT concat(v" + std::string(type == "money" ? "::numeric" : "") + ") FROM " + table + " ORDER BY id"),
        expected)
        << refusals();
    EXPECT_EQ(std::exchange(worker_.reported, {}).size(), refused.size()) << type;
  }
}

TEST_P(SqlValues, AnIntegerColumnRoundsOnlyIfAllowed) {
  run("CREATE TABLE prices (v BIGINT)");
  start_sink({{"auto.create", "true"}});
  write("prices", {value::map({{"v", std::int64_t{10}}}), value::map({{"v", 10.49}})});
  EXPECT_EQ(rows("SELECT count(*) FROM prices WHERE v = 10"), "1");
  if (is("sqlite")) return;
  EXPECT_TRUE(refusals().contains("allow.rounding")) << refusals();
  // A widened column is noticed at once.
  run(pick("", "ALTER TABLE prices ALTER v TYPE numeric(5,2)", "ALTER TABLE prices MODIFY v DECIMAL(5,2)"));
  write("prices", {value::map({{"v", 10.49}})});
  start_sink({{"allow.rounding", "true"}, {"offsets.table", ""}});
  write("prices", {value::map({{"v", 10.666}})});
  EXPECT_EQ(rows("SELECT v FROM prices ORDER BY v"), "10;10.49;10.67");
}

TEST_P(SqlValues, NestedValuesBecomeJsonOrAreRefused) {
  const value address = value::map({{"city", "Prague"}, {"tags", value::array({1, value()})}});
  run("CREATE TABLE people (address TEXT, age INTEGER)");
  start_sink({{"auto.create", "true"}});
  write("people", {value::map({{"address", address}})});
  EXPECT_EQ(rows("SELECT address FROM people"), R"({"city":"Prague","tags":[1,null]})");
  write("created", {value::map({{"address", address}})});
  EXPECT_EQ(values::parse_json(rows("SELECT address FROM created")).value()["city"], value("Prague"));
  write("people", {value::map({{"age", address}})});
  EXPECT_EQ(worker_.reported.size(), is("sqlite") ? 0U : 1U);
}

INSTANTIATE_TEST_SUITE_P(Databases, SqlValues, testing::Values("sqlite", "postgres", "mariadb"),
                         [](const auto& of) { return std::string(of.param); });

class SqlArrays : public SqlPipeline {};

TEST_P(SqlArrays, ArraysAreCopiedFromTableToTable) {
  properties_["db.timezone"] = "Asia/Tokyo";
  run("CREATE TYPE mood AS ENUM ('calm')");
  run("CREATE DOMAIN price AS numeric(6,2)");
  run("CREATE TABLE t (a int[], b text[], c bytea[], d timestamptz[], e timestamp[], f price[], g mood[], h int[][], i "
      "bool[], j date[], k float8[], l jsonb[])");
  run("CREATE TABLE copy (LIKE t)");
  run(R"(INSERT INTO t VALUES ('{1,NULL}', ARRAY['a,b', 'NULL', NULL, '', '"\{}'], ARRAY['\x00ff'::bytea], )"
      R"('{2024-01-01 00:00+00,infinity}', '{2024-01-01}', '{1.5}', '{calm}', '{{1,2},{3,4}}', '{t,f}', )"
      R"('{0044-03-15 BC}', '{NaN,0.1}', ARRAY['{"a": [1]}'::jsonb]))");
  run("INSERT INTO t (a, h) VALUES ('{}', '{}')");
  const auto read = read_table("t").value();
  ASSERT_EQ(read.size(), 2U);
  EXPECT_EQ(read[0].value["b"], value::array({"a,b", "NULL", value(), "", "\"\\{}"}));
  EXPECT_EQ(read[0].value["e"], value::array({value::timestamp(ms_of("2023-12-31 15:00:00"))}));
  EXPECT_EQ(read[0].value_schema.field_type(7).items().items().type(), schema_type::int32);
  start_sink();
  write("copy", {read[0].value, read[1].value});
  EXPECT_EQ(refusals(), "");
  EXPECT_EQ(rows("SELECT copy::text FROM copy"), rows("SELECT t::text FROM t"));
  run("INSERT INTO t (a) VALUES ('{{1}}')");
  const auto deeper = read_table("t");
  ASSERT_FALSE(deeper);
  EXPECT_TRUE(deeper.error().message.contains("dimensions")) << deeper.error().message;
}

TEST_P(SqlArrays, ArraysWithoutASchemaGoIntoArrayAndJsonColumns) {
  run("CREATE TABLE t (a text[], j jsonb)");
  start_sink();
  const value tags = value::array({"a", value(), "b"});
  write("t", {value::map({{"a", tags}, {"j", tags}}),
              value::map({{"a", value::array(std::vector(2, value::array(std::vector<value>())))}})});
  EXPECT_EQ(rows("SELECT a::text, j FROM t"), R"({a,NULL,b}|["a", null, "b"])");
  EXPECT_TRUE(refusals().contains("an empty inner array")) << refusals();
}

TEST_P(SqlArrays, ATypeOfAnotherSchemaIsNotTakenForTheBuiltInOne) {
  run("CREATE TYPE public.money AS (amount int, currency text)");
  run("CREATE TYPE public.bit AS ENUM ('on')");
  run("CREATE TABLE t (m public.money, b public.bit)");
  start_sink();
  write("t", {value::map({{"m", "(1,EUR)"}, {"b", "on"}})});
  const auto read = read_table("t");
  ASSERT_TRUE(read) << read.error().message;
  EXPECT_EQ(values::to_json(read->at(0).value), R"json({"m":"(1,EUR)","b":"on"})json");
}

INSTANTIATE_TEST_SUITE_P(Databases, SqlArrays, testing::Values("postgres"),
                         [](const auto& of) { return std::string(of.param); });

}  // namespace
}  // namespace moldau::connectors::sql
