#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <limits>

#include "common/tests/scripted_server.hpp"
#include "core/values/marked_times.hpp"
#include "fake_lake.hpp"
#include "iceberg/conversion.hpp"
#include "iceberg/evolution.hpp"
#include "iceberg/rest_catalog.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connectors::iceberg::test {
namespace {

using namespace std::string_literals;

field column_of_type(const std::string& type) {
  return parse_schema(json(R"({"type":"struct","fields":[{"id":1,"name":"c","type":")" + type + R"("}]})"))
      .value()
      .root.children[0];
}

/// The converted value as text, or "refused".
std::string converted(const std::string& type, const value& one, const schema& own = {}) {
  std::string scratch;
  const field column = column_of_type(type);
  const auto out = to_scalar(column, own, one, scratch);
  if (!out) return "refused";
  if (column.is_floating()) return values::to_json(out->real);
  return has_bytes(column.kind) ? std::string(out->bytes) : std::to_string(static_cast<std::int64_t>(out->integer));
}

TEST(IcebergValues, APolledNumericWithoutAScaleBecomesText) {
  const schema type = schema::decimal(127);
  const value number = connect::parse_decimal("1.5", 127).value();
  EXPECT_EQ(infer_column(type, number, {}).value().value_or(field()).kind, type_kind::string);
  EXPECT_EQ(converted("string", number, type), "1.5");
  EXPECT_EQ(converted("decimal(9, 2)", number, type), "150");
}

TEST(IcebergValues, AMarkedTimeGetsAColumnOfItsType) {
  const auto kind_of = [](const value& one) { return infer_column({}, one, {}).value().value_or(field()).kind; };
  const value text("1970-01-01T00:00:01.000002Z");
  const value instant = values::mark_time(values::logical_kind::instant, text);
  EXPECT_EQ(kind_of(text), type_kind::string);
  EXPECT_EQ(kind_of(instant), type_kind::timestamptz);
  EXPECT_EQ(converted("timestamptz", instant, {}), "1000002");
  EXPECT_EQ(kind_of(values::mark_time(values::logical_kind::date, value("1970-01-03"))), type_kind::date);
}

TEST(IcebergValues, TheShortcutWritesTheBytesOfTheFullConversion) {
  std::vector<value> values = {true,
                               false,
                               std::int8_t{-7},
                               std::int16_t{300},
                               70'000,
                               0.1F,
                               -0.0,
                               1e300,
                               "",
                               "007",
                               "Grüße",
                               "\xff",
                               value::bytes(as_bytes("a")),
                               value::date(1),
                               value::time(1),
                               std::numeric_limits<double>::quiet_NaN(),
                               connect::parse_decimal("1.50").value()};
  // The ends of int, of the years 1 to 9999, and of long.
  for (const std::int64_t end : {std::int64_t{INT32_MIN}, std::int64_t{INT32_MAX}, -62'135'596'800'000,
                                 253'402'300'799'999, INT64_MIN + 1, INT64_MAX - 1}) {
    for (const std::int64_t step : {-1, 0, 1}) values.insert(values.end(), {end + step, value::timestamp(end + step)});
  }
  const schema types[] = {{},
                          schema::int64(),
                          schema::timestamp(),
                          schema::int64().named("io.debezium.time.MicroTimestamp"),
                          schema::int32().named("io.debezium.time.Date")};
  int shortcuts = 0;
  for (const char* const name : {"boolean", "int", "long", "float", "double", "date", "time", "timestamp",
                                 "timestamptz", "string", "uuid", "binary", "decimal(9, 2)"}) {
    const field column = column_of_type(name);
    for (const schema& type : types) {
      for (const value& one : values) {
        std::string quick = "before";
        std::string full = quick;
        if (append_if_native(quick, column, type, one)) {
          ++shortcuts;
          std::string scratch;
          const auto out = to_scalar(column, type, one, scratch);
          ASSERT_TRUE(out) << name << " " << values::to_json(one);
          append_scalar(full, column.kind, *out);
        }
        EXPECT_EQ(quick, full) << name << " " << values::to_json(one);
      }
    }
  }
  EXPECT_GT(shortcuts, 200);
}

TEST(IcebergValues, ArriveExactlyOrAreRefused) {
  const std::array<const char*, 3> cases[] = {
      {"int", "2147483647", "2147483647"},
      {"int", "2147483648", "refused"},
      {"int", "2.0", "2"},
      {"int", "2.5", "refused"},
      {"int", "true", "refused"},
      {"long", R"("-7")", "-7"},
      {"long", R"("007")", "refused"},
      {"long", R"("+7")", "refused"},
      {"long", R"(" 7")", "refused"},
      {"long", R"("7.0")", "refused"},
      {"long", R"("7e0")", "refused"},
      {"long", R"("-0")", "refused"},
      {"long", R"("0")", "0"},
      {"decimal(9, 2)", R"("01.50")", "refused"},
      {"decimal(9, 2)", R"("0.50")", "50"},
      {"long", "9223372036854775808", "refused"},
      {"double", "9007199254740993", "refused"},
      {"double", "0.12345678901234567890123", "refused"},
      {"double", R"("1.5")", "1.5"},
      {"float", "0.1", "0.1"},
      {"float", "16777217", "refused"},
      {"float", "1e39", "refused"},
      {"decimal(4, 2)", "-99.99", "-9999"},
      {"decimal(4, 2)", "100", "refused"},
      {"decimal(4, 2)", "0.001", "refused"},
      {"decimal(38, 0)", "1e60", "refused"},
      {"boolean", "1", "refused"},
      {"date", R"("1969-12-31")", "-1"},
      {"date", R"("2023-02-29")", "refused"},
      {"date", "2147483647", "refused"},
      {"time", R"("24:00:00")", "refused"},
      {"timestamp", "1500", "1500000"},
      {"timestamptz", R"("2016-12-31T23:59:60Z")", "refused"},
      {"time", R"("10:00:60")", "refused"},
      {"timestamptz", R"("+12000-01-01T00:00:00.000000Z")", "316516204800000000"},
      {"date", R"("+12000-01-01")", "3663382"},
      {"date", R"("+-2000-01-01")", "refused"},
      {"timestamp", "1700000000000000", "refused"},
      {"timestamptz", R"("1970-01-01T01:00:00.000001000+01:00")", "1"},
      {"timestamptz", R"("1970-01-01T00:00:00.0000001Z")", "refused"},
      {"string", R"({"a":[1]})", R"({"a":[1]})"},
      {"binary", R"("YWJj")", "abc"},
      {"fixed[2]", R"("YWJj")", "refused"},
      {"uuid", R"("61616161-6161-6161-6161-616161616161")", "aaaaaaaaaaaaaaaa"},
      {"uuid", R"("61616161-6161-6161-6161-61616161616x")", "refused"}};
  for (const auto& [type, text, expected] : cases)
    EXPECT_EQ(converted(type, json(text)), expected) << type << " " << text;
  EXPECT_EQ(converted("string", "\xff"), "refused");
}

TEST(IcebergValues, DebeziumsTimesKeepTheirUnits) {
  const auto named = [](const std::string& name) { return schema::int64().named("io.debezium.time." + name); };
  EXPECT_EQ(converted("timestamp", 7, named("Timestamp")), "7000");
  EXPECT_EQ(converted("timestamptz", 7, named("MicroTimestamp")), "7");
  const schema in_utc = named("MicroTimestamp").parameter("moldau.utc", "true");
  EXPECT_EQ(logical_column_kind(in_utc), type_kind::timestamptz);
  EXPECT_EQ(converted("timestamp", -7, in_utc), "-7");
  EXPECT_EQ(converted("time", 7, named("MicroDuration")), "refused");
  EXPECT_EQ(converted("time", 7000, named("NanoTime")), "7");
  EXPECT_EQ(converted("timestamp", 7, named("NanoTimestamp")), "refused");
  EXPECT_EQ(converted("timestamp", 7, named("Date")), "refused");
  EXPECT_EQ(converted("timestamp", std::numeric_limits<std::int64_t>::max(), named("MicroTimestamp")), "refused");
}

TEST(IcebergValues, AValueOfAnotherTypeIsNotReinterpreted) {
  const auto named = [](const std::string& name) {
    return (name == "Date" ? schema::int32() : schema::int64()).named("io.debezium.time." + name);
  };
  for (const char* const column : {"string", "long", "double", "decimal(20, 2)"}) {
    for (const char* const name : {"Date", "MicroTime", "Timestamp", "MicroTimestamp"}) {
      EXPECT_EQ(converted(column, 19755, named(name)), "refused") << column << " " << name;
    }
  }
  EXPECT_EQ(converted("string", 7, named("MicroDuration")), "refused");
  EXPECT_EQ(converted("long", 7, named("MicroDuration")), "7");
  EXPECT_EQ(converted("long", std::int64_t{7}, named("NanoTimestamp")), "7");
  EXPECT_EQ(converted("binary", "YWJj", schema::string()), "refused");
  EXPECT_EQ(converted("float", 0.1, schema::float64()), "refused");
  EXPECT_EQ(converted("float", 0.5, schema::float64()), "0.5");
}

TEST(IcebergCatalog, AForbiddenListingIsNotTakenForAnEmptyOne) {
  using test_support::scripted_server;
  const scripted_server server([](const scripted_server::request& one) -> scripted_server::response {
    if (one.target().ends_with("/tables")) return {403, R"({"error":{"code":403}})"};
    return {200, R"({"namespaces":[["a"]]})"};
  });
  const table_listing listed = make_rest_catalog({{"uri", server.url()}}, {})->list_tables().value();
  EXPECT_THAT(listed.refusal.value().message, testing::HasSubstr("status 403"));
}

TEST(IcebergPartitions, BucketsMatchTheSpecificationsExamples) {
  const auto hash = [](const std::string& type, const value& one) {
    std::string scratch;
    const field column = column_of_type(type);
    const partition_transform all{transform_kind::bucket, std::numeric_limits<std::int32_t>::max()};
    return static_cast<std::int64_t>(all.apply(column, to_scalar(column, {}, one, scratch).value()).value().integer);
  };
  EXPECT_EQ(hash("int", 34), 2017239379);
  EXPECT_EQ(hash("decimal(9, 2)", "14.20"), -500754589 & 0x7fffffff);
  EXPECT_EQ(hash("date", "2017-11-16"), -653330422 & 0x7fffffff);
  EXPECT_EQ(hash("string", "iceberg"), 1210000089);
  EXPECT_EQ(hash("uuid", "f79c3e09-677c-4bbd-a479-3f349cb785e7"), 1488055340);
}

TEST(IcebergBounds, ShortenedBoundsStillEncloseTheValues) {
  const auto upper = [](type_kind kind, std::string_view bytes) {
    value_range range(kind);
    range.add({.bytes = bytes});
    EXPECT_LE(range.lower_bound(2), bytes);
    return range.upper_bound(2).value_or("none");
  };
  EXPECT_EQ(upper(type_kind::string, "ab"), "ab");
  EXPECT_EQ(upper(type_kind::string, "abc"), "ac");
  EXPECT_EQ(upper(type_kind::string, "aäc"), "aå");
  EXPECT_EQ(upper(type_kind::string, "a\U0010ffffc"), "b");
  EXPECT_EQ(upper(type_kind::string, "\x7f\x7f\x7f"), "none");
  EXPECT_EQ(upper(type_kind::binary, "\x01\xff\x01"), "\x02");
}

TEST(IcebergBounds, ExcludeNanAndOrderZeros) {
  value_range range(type_kind::float64);
  for (const double one : {std::numeric_limits<double>::quiet_NaN(), 0.0, -0.0}) range.add({.real = one});
  EXPECT_EQ(range.nan_count(), 1);
  EXPECT_EQ(range.lower_bound(16), "\0\0\0\0\0\0\0\x80"s);
  EXPECT_EQ(range.upper_bound(16), std::string(8, '\0'));
}

TEST(IcebergManifests, ADamagedListIsNeverReadAsAShorterOne) {
  const std::vector<manifest_file> manifests = {
      {.location = "a", .added_files = 1, .partitions = {{{.lower_bound = "x"}}}},
      {.location = "b", .sequence_number = 7}};
  const std::string list = encode_manifest_list(manifests, {}).value();
  const std::vector<manifest_file> read = decode_manifest_list(list).value();
  ASSERT_EQ(read.size(), 2U);
  EXPECT_EQ(read[0].partitions.value()[0].lower_bound, "x");
  EXPECT_EQ(read[1].sequence_number, 7);
  for (std::size_t cut = 1; cut < 30; ++cut) EXPECT_FALSE(decode_manifest_list(list.substr(0, list.size() - cut)));
}

TEST(IcebergCatalog, FollowsAWorkingUriOverrideAndCommitsWithTheTablesToken) {
  using test_support::scripted_server;
  const scripted_server second([](const scripted_server::request& one) -> scripted_server::response {
    if (one.target().starts_with("/wrong")) return {404};
    if (one.line.starts_with("GET")) return {200, R"({"config":{"token":"table"}})"};
    return {one.has("Authorization: Bearer table") ? 200 : 403, "{}"};
  });
  for (const std::string path : {"", "/wrong"}) {
    const scripted_server first([&](const scripted_server::request&) -> scripted_server::response {
      return {200, R"({"overrides":{"uri":")" + second.url() + path + R"("}})"};
    });
    const auto tables = make_rest_catalog({{"uri", first.url()}, {"token", "own"}}, {});
    EXPECT_EQ(tables->load_table("a.t", snapshot_scope::all).value()["config"].is_null(), !path.empty());
    EXPECT_TRUE(tables->update_table("a.t", value::map({{"updates", 1}})));
  }
}

TEST(IcebergCatalog, SecretsThatTheServerEchoesAreMasked) {
  using test_support::scripted_server;
  const scripted_server server([](const scripted_server::request& one) -> scripted_server::response {
    return {400, values::to_json(value::map({{"error", value::map({{"message", one.headers + one.body}})}}))};
  });
  const connect::properties cases[] = {
      {{"token", "SECRET"}}, {{"credential", "id:SECRET &1"}}, {{"header.X-Api-Key", "SECRET-KEY"}}};
  for (connect::properties given : cases) {
    given["uri"] = server.url();
    const std::string message = make_rest_catalog(given, {})->properties().error().message;
    EXPECT_THAT(message, testing::HasSubstr("[hidden]"));
    EXPECT_THAT(message, testing::Not(testing::HasSubstr("SECRET")));
  }
}

TEST(IcebergCatalog, FollowsThePrefixSeparatorPagesAndVendedCredentials) {
  using test_support::scripted_server;
  const scripted_server store([](const scripted_server::request& one) -> scripted_server::response {
    const bool is_right = one.target() == "/bucket/t/a%20b" && one.headers.contains("Credential=vended/");
    return {is_right ? 200 : 403};
  });
  const std::map<std::string, std::string> responses = {
      {"/api/v1/config?warehouse=a%2Fb", R"({"overrides":{"prefix":"w/1","namespace-separator":"%2E"}})"},
      {"/api/v1/w/1/namespaces", R"({"namespaces":[["a","b c"]]})"},
      {"/api/v1/w/1/namespaces/a.b%20c/tables", R"({"identifiers":[],"next-page-token":"x&y"})"},
      {"/api/v1/w/1/namespaces/a.b%20c/tables?pageToken=x%26y", R"({"identifiers":[{"name":"t?"}]})"},
      {"/api/v1/w/1/namespaces/a.b%20c/tables/t%3F?snapshots=refs",
       R"({"config":{"s3.path-style-access":"true","s3.endpoint":")" + store.url() + R"("},"storage-credentials":[
         {"prefix":"s3://bucket/t","config":{"s3.access-key-id":"vended","s3.secret-access-key":"s"}},
         {"prefix":"s3://","config":{"s3.access-key-id":"general","s3.secret-access-key":"s"}}],
         "metadata":{"format-version":2,"schemas":[{"type":"struct"}],"partition-specs":[{}]}})"}};
  const scripted_server server([&](const scripted_server::request& one) -> scripted_server::response {
    if (!one.has("Authorization: Bearer abc") || !one.has("X-Realm: r")) return {401};
    if (one.target().contains("%25")) return {400};
    if (one.target().ends_with("/gone") || one.target().contains("parent=")) return {404, R"({"error":{"code":404}})"};
    return responses.contains(one.target()) ? scripted_server::response(200, responses.at(one.target())) : 404;
  });
  const services with{
      .tables = make_rest_catalog(
          {{"uri", server.url() + "/api/"}, {"warehouse", "a/b"}, {"token", "abc"}, {"header.X-Realm", "r"}}, {}),
      .files = make_file_store(nullptr)};
  EXPECT_THAT(with.tables->list_tables().value().names, testing::ElementsAre("a.b c.t?"));
  EXPECT_EQ(with.tables->load_table("a.gone", snapshot_scope::all).error().code, errc::not_found);
  EXPECT_EQ(with.tables->load_table("a.b%c", snapshot_scope::all).error().code, bad_request);
  EXPECT_TRUE(with.tables->load_table("a.behind_a_proxy", snapshot_scope::all).error().retriable());
  const table_state state = table_client{with, "sink", "a.b c.t?", "main"}.load().value();
  EXPECT_TRUE(with.files->write(state.storage, "s3://bucket/t/a b", "x"));
  EXPECT_THAT(with.files->write(state.storage, "gs://bucket/t", "x").error().message,
              testing::HasSubstr("neither in S3"));
}

}  // namespace
}  // namespace moldau::connectors::iceberg::test
