#include <gtest/gtest.h>

#include <set>
#include <tuple>

#include "connect/data/date_format.hpp"
#include "connect/plugins.hpp"
#include "connect/tasks/chain.hpp"
#include "core/values/java_text.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/drop.hpp"
#include "moldau/connect/plugin.hpp"

namespace moldau::connect {
namespace {

plugins& stock() {
  static plugins all({}, {});
  return all;
}

/// Runs a stock transform by its Java name.
result<std::optional<record>> transformed(std::string_view type, properties with, record in) {
  const auto found =
      stock().find(abi::plugin_kind::transform, "org.apache.kafka.connect.transforms." + std::string(type));
  if (!found) return std::unexpected(found.error());
  const auto made = (*found)->make_transform();
  if (const auto ready = made->configure(settings((*found)->definition(), std::move(with))); !ready) {
    return std::unexpected(ready.error());
  }
  return made->apply(std::move(in));
}

const schema order = schema::structure("order")
                         .field("id", schema::int64())
                         .field("note", schema::string().optional())
                         .field("customer", schema::structure("customer").field("name", schema::string()).optional());

record ordered() {
  return {.topic = "orders",
          .partition = 3,
          .value_schema = order,
          .value = value::structure(order, {std::int64_t{300}, "n", value::structure(order.field_type(2), {"Ada"})}),
          .timestamp_ms = 1'577'836'800'000,
          .offset = 9};
}
record plain(value of) {
  return {.topic = "t", .value = std::move(of)};
}

std::string shown(const result<std::optional<record>>& of) {
  if (!of) return "error: " + of.error().message;
  return *of ? values::java_text((*of)->value) : "dropped";
}

TEST(StockTransforms, ChangeFieldsOfStructures) {
  EXPECT_EQ(shown(transformed("ReplaceField$Value", {{"exclude", "note"}, {"renames", "id:key"}}, ordered())),
            "Struct{key=300,customer=Struct{name=Ada}}");
  EXPECT_EQ(
      shown(transformed("ExtractField$Value", {{"field", "customer.name"}, {"field.syntax.version", "V2"}}, ordered())),
      "Ada");
  EXPECT_EQ(shown(transformed("Flatten$Value", {{"delimiter", "_"}}, ordered())),
            "Struct{id=300,note=n,customer_name=Ada}");
  EXPECT_EQ(shown(transformed("MaskField$Value", {{"fields", "note,id"}}, ordered())),
            "Struct{id=0,note=,customer=Struct{name=Ada}}");
  EXPECT_EQ(shown(transformed("InsertField$Value", {{"topic.field", "t!"}, {"offset.field", "o"}}, ordered())),
            "Struct{id=300,note=n,customer=Struct{name=Ada},t=orders,o=9}");
  EXPECT_EQ(shown(transformed("Cast$Value", {{"spec", "id:int16,note:string"}}, ordered())),
            "Struct{id=300,note=n,customer=Struct{name=Ada}}");
}

TEST(StockTransforms, ChangeMapsWithoutSchemas) {
  const value map = value::map({{"a", 1}, {"b", value::map({{"c", "x"}})}});
  EXPECT_EQ(shown(transformed("Flatten$Value", {}, plain(map))), "{a=1, b.c=x}");
  EXPECT_EQ(shown(transformed("Cast$Value", {{"spec", "a:string,d:int32"}}, plain(map))), "{a=1, b={c=x}, d=null}");
  EXPECT_EQ(shown(transformed("HoistField$Value", {{"field", "f"}}, plain(1))), "{f=1}");
  EXPECT_EQ(shown(transformed("Cast$Value", {{"spec", "int32"}}, plain("1.5"))), "error: '1.5' isn't a whole number");
}

TEST(StockTransforms, RouteAndMakeKeys) {
  EXPECT_EQ(transformed("RegexRouter", {{"regex", "(ord).*"}, {"replacement", "x-$1"}}, ordered()).value()->topic,
            "x-ord");
  EXPECT_EQ(transformed("TimestampRouter", {}, ordered()).value()->topic, "orders-20200101");
  EXPECT_EQ(values::java_text(transformed("ValueToKey", {{"fields", "id"}}, ordered()).value()->key), "Struct{id=300}");
  EXPECT_EQ(transformed("HeaderFrom$Value", {{"fields", "id"}, {"headers", "h"}, {"operation", "move"}}, ordered())
                .value()
                ->headers.front()
                .value.integer(),
            300);
  EXPECT_EQ(shown(transformed("Filter", {}, ordered())), "dropped");
}

TEST(StockTransforms, ConvertTimes) {
  const properties to_text = {{"target.type", "string"}, {"format", "yyyy-MM-dd'T'HH:mm:ss.SSSZ"}};
  EXPECT_EQ(shown(transformed("TimestampConverter$Value", to_text, plain(std::int64_t{1'577'836'800'123}))),
            "2020-01-01T00:00:00.123+0000");
  const properties to_unix = {{"target.type", "unix"}, {"format", "dd.MM.yyyy"}, {"unix.precision", "seconds"}};
  EXPECT_EQ(shown(transformed("TimestampConverter$Value", to_unix, plain("01.05.2020"))), "1588291200");
  EXPECT_EQ(date_format::compile("yyyyMMdd HH:mm X")->parse("20200101 01:00 +01:00", 0).value(), 1'577'836'800'000);
}

TEST(StockTransforms, RouteWithJavasWeekYearsAndPatterns) {
  record new_years_eve = ordered();
  *new_years_eve.timestamp_ms -= 1;
  EXPECT_EQ(transformed("TimestampRouter", {{"timestamp.format", "YYYY.ww.u-yyyy"}}, new_years_eve).value()->topic,
            "orders-2020.01.2-2019");
  EXPECT_EQ(transformed("RegexRouter", {{"regex", "(?i)ORD(?<rest>.*)"}, {"replacement", "${rest} "}}, ordered())
                .value()
                ->topic,
            "ers");
}

TEST(StockTransforms, RefuseRecordsThatWouldLoseAValue) {
  const auto cast_to = [](const char* type, const value& from) {
    return transformed("Cast$Value", {{"spec", type}}, plain(from));
  };
  EXPECT_EQ(shown(cast_to("int64", parse_decimal("9007199254740993.0").value())), "9007199254740993");
  EXPECT_FALSE(cast_to("int64", parse_decimal("1.9").value()));
  EXPECT_EQ(shown(cast_to("int8", 300)), "error: Value (300) was out of range for int8");
  EXPECT_FALSE(cast_to("int32", "3000000000"));
  EXPECT_FALSE(cast_to("int64", 1e19));
  EXPECT_FALSE(cast_to("float32", 1e39));
  const record both = plain(value::map({{"a.b", 1}, {"a", value::map({{"b", 2}})}}));
  EXPECT_FALSE(transformed("Flatten$Value", {}, both));
  EXPECT_FALSE(transformed("ReplaceField$Value", {{"renames", "a.b:a"}}, both));
  EXPECT_FALSE(transformed("InsertField$Value", {{"topic.field", "id"}}, ordered()));
}

TEST(StockTransforms, RefuseToRenameAMissingFieldToAnExistingName) {
  const auto renamed = [](std::string renames) {
    return shown(transformed("ReplaceField$Value", {{"exclude", "customer"}, {"renames", renames}}, ordered()));
  };
  EXPECT_EQ(renamed("key:id"), "error: key is not a valid field name");
  EXPECT_EQ(renamed("key:other"), "Struct{id=300,note=n}");
  EXPECT_EQ(renamed("key:customer"), "Struct{id=300,note=n}");
  EXPECT_EQ(renamed("key:id,id:key"), "Struct{key=300,note=n}");
}

TEST(StockTransforms, HonourOrRefuseSettingsThatProtectFields) {
  EXPECT_EQ(shown(transformed("ReplaceField$Value", {{"blacklist", "note,customer"}}, ordered())), "Struct{id=300}");
  EXPECT_EQ(shown(transformed("ReplaceField$Value", {{"whitelist", "id"}}, ordered())), "Struct{id=300}");
  EXPECT_FALSE(
      transformed("MaskField$Value", {{"fields", "customer.name"}, {"field.syntax.version", "V2"}}, ordered()));
  EXPECT_FALSE(transformed("MaskField$Value", {{"fields", ""}}, ordered()));
}

TEST(TransformChain, PredicatesChooseTheRecords) {
  const properties config = {{"transforms", "drop"},
                             {"transforms.drop.type", "org.apache.kafka.connect.transforms.Filter"},
                             {"transforms.drop.predicate", "gone"},
                             {"predicates", "gone"},
                             {"predicates.gone.type", "RecordIsTombstone"}};
  auto chain = transform_chain::make(stock(), config).value();
  environment env;
  task_status status(env);
  error_handler errors(env, status);
  EXPECT_FALSE(chain.apply(plain({}), errors, {}).value());
  EXPECT_TRUE(chain.apply(plain(1), errors, {}).value());
  EXPECT_FALSE(transform_chain::make(stock(), {{"transforms", "a"}, {"transforms.a.type", "None"}}));
}

class drop_nulls final : public transform {
 public:
  static config_definition definition() { return {}; }
  result<void> configure(const settings&) override { return {}; }
  result<std::optional<record>> apply(record in) override {
    if (in.value.is_null()) return drop_with_warning("It is null");
    return in;
  }
};

struct warning_lines final : base::log_sink {
  void write(base::log_level level, std::string_view, std::string_view message) override {
    if (level == base::log_level::warn) lines.emplace_back(message);
  }
  std::vector<std::string> lines;
};

/// The warnings of a chain of one transform without typed values, after it has changed the value twice.
std::string warnings_of(const std::string& type, const properties& with, const value& given) {
  properties config = {{"transforms", "a"},
                       {"transforms.a.type", "org.apache.kafka.connect.transforms." + type},
                       {"moldau.typed.values", "false"}};
  for (const auto& [name, text] : with) config["transforms.a." + name] = text;
  auto chain = transform_chain::make(stock(), config).value();
  warning_lines log;
  environment env;
  env.log = base::logger(log, "connect");
  env.hide_secrets = [](std::string line) { return line; };
  task_status status(env);
  error_handler errors(env, status);
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(chain.apply(plain(value::map({{"v", given}})), errors, {}).value());
  std::string out;
  for (const std::string& line : log.lines) out += line + "\n";
  EXPECT_EQ(std::set(log.lines.begin(), log.lines.end()).size(), log.lines.size()) << out;
  return out;
}

TEST(TransformChain, WarnsOnceOfACastThatChangesAValuesMeaning) {
  const std::tuple<value, std::string, std::string> cases[] = {{"yes", "boolean", "became false"},
                                                               {"1", "boolean", "became false"},
                                                               {0.5, "boolean", "became false"},
                                                               {"FALSE", "boolean", ""},
                                                               {0, "boolean", ""},
                                                               {19.99, "int32", "fraction"},
                                                               {20.0, "int32", ""},
                                                               {"007", "int32", "leading zeros"},
                                                               {"-7", "int8", ""},
                                                               {16'777'217, "float32", "rounded"},
                                                               {"9007199254740993", "float64", "rounded"},
                                                               {"0.1", "float32", ""},
                                                               {0.1, "float32", ""},
                                                               {0.1F, "float64", ""},
                                                               {parse_decimal("1.50").value(), "float64", ""},
                                                               {parse_decimal("1.50").value(), "int64", "fraction"}};
  for (const auto& [given, type, expected] : cases) {
    const std::string got = warnings_of("Cast$Value", {{"spec", "v:" + type}}, given);
    EXPECT_TRUE(expected.empty() ? got.empty() : got.contains(expected) && got.contains("field v"))
        << values::java_text(given) << " as " << type << ": " << got;
  }
}

TEST(TransformChain, WarnsOnceOfATimeThatIsReadLeniently) {
  const std::tuple<value, std::string, std::string> cases[] = {
      {"13/02/2024", "MM/dd/yyyy", "out of range"},     {"13/02/24", "dd/MM/yy", ""},
      {"13/02/24", "dd/MM/yyyy", "two digits"},         {"2024-02-01 10:30+02", "yyyy-MM-dd HH:mm", "was ignored"},
      {"2024-02-01 00:30+02", "yyyy-MM-dd HH:mmX", ""}, {"10:30:00.5", "HH:mm:ss.SSS", "three digits"},
      {"12:30:00.005 AM", "hh:mm:ss.SSS a", ""},        {"12:30", "hh:mm", "no AM or PM"},
      {"2024-02-01", "YYYY-MM-dd", "year of the week"}, {std::int64_t{1'700'000'000}, "", "unix.precision"},
      {std::int64_t{1'700'000'000'000}, "", ""}};
  for (const auto& [given, format, expected] : cases) {
    const std::string got = warnings_of("TimestampConverter$Value",
                                        {{"field", "v"}, {"target.type", "Timestamp"}, {"format", format}}, given);
    EXPECT_TRUE(expected.empty() ? got.empty() : got.contains(expected)) << format << ": " << got;
  }
}

/// The readable JSON that one transform makes, or its error.
std::string apply_in_chain(const std::string& type, const properties& with, const value& given) {
  properties config = {{"transforms", "a"},
                       {"transforms.a.type", "org.apache.kafka.connect.transforms." + type + "$Value"}};
  for (const auto& [name, text] : with) config["transforms.a." + name] = text;
  auto chain = transform_chain::make(stock(), config);
  if (!chain) return "error: " + chain.error().message;
  warning_lines log;
  environment env;
  env.now = [] { return executor::time_point(); };
  env.wall_ms = [] { return std::int64_t{0}; };
  env.log = base::logger(log, "connect");
  env.hide_secrets = [](std::string line) { return line; };
  task_status status(env);
  error_handler errors(env, status);
  const auto out = chain->apply({.topic = "t", .value_schema = given.type(), .value = given}, errors, {});
  if (!out) return "error: " + out.error().message;
  return values::to_json(values::to_readable((*out)->value_schema, (*out)->value));
}

/// `expected` is the field's JSON, or a part of the error.
void expect_field(const std::string& got, const std::string& expected) {
  EXPECT_TRUE(got.starts_with("error: ") ? expected.contains(' ') && got.contains(expected)
                                         : got == R"({"v":)" + expected + "}")
      << got << " instead of " << expected;
}

TEST(TypedTransforms, CastGivesTheRightValueOrRefusesTheRecord) {
  const std::tuple<value, std::string, std::string> cases[] = {{"Y", "boolean", "true"},
                                                               {"n", "boolean", "false"},
                                                               {"1", "boolean", "true"},
                                                               {0.5, "boolean", "true"},
                                                               {0, "boolean", "false"},
                                                               {"maybe", "boolean", "isn't a boolean"},
                                                               {19.99, "int32", "would change"},
                                                               {20.0, "int32", "20"},
                                                               {"007", "int32", "7"},
                                                               {"19.99", "float64", "19.99"},
                                                               {"9007199254740993", "float64", "would change"}};
  for (const auto& [given, type, expected] : cases) {
    expect_field(apply_in_chain("Cast", {{"spec", "v:" + type}}, value::map({{"v", given}})), expected);
  }
}

TEST(TypedTransforms, TimestampConverterKeepsFractionsAndRefusesImpossibleTimes) {
  const std::tuple<std::string, std::string, std::string, std::string> cases[] = {
      {"2024-05-01 10:00:00.123456", "yyyy-MM-dd HH:mm:ss.SSSSSS", "Timestamp", R"("2024-05-01T10:00:00.123456")"},
      {"1969-05-01 10:00:00.5", "yyyy-MM-dd HH:mm:ss.SSSSSS", "Timestamp", R"("1969-05-01T10:00:00.500")"},
      {"2024-05-01 10:00:00.0001+02", "yyyy-MM-dd HH:mm:ss.SSSSX", "Timestamp", R"("2024-05-01T08:00:00.000100Z")"},
      {"10:00:00.123456", "HH:mm:ss.SSSSSS", "Time", R"("10:00:00.123456")"},
      {"10:00:00.123456", "HH:mm:ss.SSSSSS", "string", R"("10:00:00.123456")"},
      {"00:00:01.5Z", "HH:mm:ss.SSS", "unix", "1500"},
      {"10:00:00.123456", "HH:mm:ss.SSS", "Timestamp", "one S for each"},
      {"2024-02-30", "yyyy-MM-dd", "Date", "out of range"},
      {"13/02/24", "dd/MM/yyyy", "Date", "two digits"},
      {"2024-02-01 10:30+02", "yyyy-MM-dd HH:mm", "Timestamp", "after the end"},
      {"2024-02-01", "YYYY-MM-dd", "Date", "year of the week"}};
  const schema row = schema::structure().field("v", schema::string());
  for (const auto& [given, format, target, expected] : cases) {
    const properties with = {{"field", "v"}, {"target.type", target}, {"format", format}};
    expect_field(apply_in_chain("TimestampConverter", with, value::map({{"v", given}})), expected);
    expect_field(apply_in_chain("TimestampConverter", with, value::structure(row, {given})), expected);
  }
  const schema captured = schema::structure().field("v", schema::int64().named("io.debezium.time.MicroTimestamp"));
  expect_field(apply_in_chain("TimestampConverter", {{"field", "v"}, {"target.type", "Timestamp"}},
                              value::structure(captured, {std::int64_t{1'000'001}})),
               R"("1970-01-01T00:00:01.000001")");
}

TEST(TypedTransforms, MasksReachNestedFields) {
  const value document = values::parse_json(R"({"c":{"ssn":"S","n":1},"l":[{"ssn":"S"},{}]})").value();
  EXPECT_EQ(apply_in_chain("MaskField", {{"fields", "c.ssn,l.ssn,absent"}}, document),
            R"({"c":{"ssn":"","n":1},"l":[{"ssn":""},{}]})");
  EXPECT_EQ(apply_in_chain("ReplaceField", {{"exclude", "c.ssn,l.ssn"}}, document), R"({"c":{"n":1},"l":[{},{}]})");
  EXPECT_EQ(apply_in_chain("MaskField", {{"fields", "customer.name"}}, ordered().value),
            R"({"id":300,"note":"n","customer":{"name":""}})");
  EXPECT_EQ(apply_in_chain("ReplaceField", {{"exclude", "customer.name"}}, ordered().value),
            R"({"id":300,"note":"n","customer":{}})");
}

TEST(TypedTransforms, AMaskThatMissesAFieldOfTheRecordFailsTheTask) {
  const std::tuple<std::string, std::string, std::string> cases[] = {
      {R"({"Email":"S"})", "email", "have Email"},
      {R"({"c":{"ssn":"S"}})", "ssn", "have c.ssn"},
      {R"({"c":{"SSN":"S"}})", "c.ssn", "another case"},
      {R"({"c":"{\"ssn\":1}"})", "c.ssn", "inside a text"},
      {R"({"op":"u","source":{"connector":"postgresql"},"before":{"ssn":"S"},"after":{"ssn":"S"}})", "after.ssn",
       "ExtractNewRecordState before"},
      {R"({"op":"c","source":{"connector":"mongodb"},"after":"{\"ssn\":1}"})", "ssn",
       "ExtractNewDocumentState before"}};
  for (const auto& [given, name, expected] : cases) {
    expect_field(apply_in_chain("MaskField", {{"fields", name}}, values::parse_json(given).value()), expected);
    expect_field(apply_in_chain("ReplaceField", {{"exclude", name}}, values::parse_json(given).value()), expected);
  }
}

TEST(TransformChain, LogsRecordsThatALibrarysTransformDropsWithAWarning) {
  library offered = library().transform<drop_nulls>({.class_name = "org.example.DropNulls"});
  plugins known({.list = [](const std::string& path) { return std::vector{path}; },
                 .open = [&](const std::string&) -> result<const abi::library*> { return offered.raw(); }},
                {"tests"});
  auto chain = transform_chain::make(known, {{"transforms", "a"}, {"transforms.a.type", "DropNulls"}}).value();
  warning_lines log;
  executor::time_point now;
  environment env;
  env.log = base::logger(log, "connect");
  env.now = [&] { return now; };
  env.hide_secrets = [](std::string line) { return line; };
  task_status status(env);
  error_handler errors(env, status);
  EXPECT_TRUE(chain.apply(plain(1), errors, {}).value());
  for (const int seconds : {0, 9, 1}) {
    now += std::chrono::seconds(seconds);
    EXPECT_FALSE(chain.apply(plain({}), errors, {}).value());
  }
  ASSERT_EQ(log.lines.size(), 2U);
  EXPECT_TRUE(log.lines[0].ends_with("transform 'a' has dropped 1 record(s) so far. It is null")) << log.lines[0];
  EXPECT_TRUE(log.lines[1].contains("dropped 3 record(s)")) << log.lines[1];
  EXPECT_EQ(env.counts->failures.load(), 0);
}

}  // namespace
}  // namespace moldau::connect
