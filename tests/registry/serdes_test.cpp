// The registry serdes with programs' own types, and in Streams.

#include <google/protobuf/api.pb.h>
#include <google/protobuf/wrappers.pb.h>

#include <chrono>

#include "core/values/json.hpp"
#include "moldau/schema/avro_serde.hpp"
#include "moldau/schema/protobuf_serde.hpp"
#include "moldau/streams_testing/topology_driver.hpp"
#include "served_registry.hpp"

namespace serde_samples {

enum class stage { placed, paid };
struct shop {
  std::string name;
  bool operator==(const shop&) const = default;
};
struct sale {
  std::string shop;
  std::int64_t cents = 0;
  bool operator==(const sale&) const = default;
};
struct parcel {
  stage now = stage::placed;
  std::optional<std::chrono::sys_time<std::chrono::milliseconds>> sent;
  std::chrono::sys_days due;
  std::vector<parcel> parts;
  bool operator==(const parcel&) const = default;
};
struct single {
  std::int64_t cents = 0;
};

}  // namespace serde_samples

MOLDAU_AVRO_ENUM(serde_samples::stage, "Stage", placed, paid);
MOLDAU_AVRO_RECORD(serde_samples::shop, "Shop", name);
MOLDAU_AVRO_RECORD(serde_samples::sale, "Sale", shop, cents);
MOLDAU_AVRO_RECORD(serde_samples::parcel, "post.Parcel", now, sent, due, parts);

template <>
struct moldau::schema::avro_fields<serde_samples::single> {
  static constexpr std::tuple all{std::pair("cents", &serde_samples::single::cents)};
};

namespace moldau::registry_tests {
namespace {
namespace own_types {

using namespace serde_samples;
using namespace std::chrono_literals;
using schema::avro_serde;
using streams_testing::topology_driver;
using text = std::string;

const serde<text> texts;
const sale tea{"brno", 250};

schema::registry_client mock_registry() {
  static int count = 0;
  return must(schema::registry_client::make({{"schema.registry.url", "mock://" + std::to_string(++count)}}));
}

template <typename T>
avro_serde<T> avro(const schema::registry_client& registry, schema::serde_options options = {}) {
  return must(avro_serde<T>::make(registry, must(schema::avro_schema_of<T>()), std::move(options)));
}

template <typename S>
text written(const S& with, const typename S::value_type& value) {
  std::vector<std::byte> bytes;
  must(with.write(value, bytes, {.topic = "sales"}));
  return text(as_text(bytes));
}

void add_sale(sale& sum, const sale& each) {
  sum.cents += each.cents;
}

/// Writes the input's values to a repartition topic, a store, the buffers of a join, and two outputs.
streams::builder use_everywhere(const avro_serde<sale>& sales) {
  streams::builder flow({.watermarks = false});
  const auto in = flow.stream<text, sale>("sales", texts, sales);
  in.to("copy");
  in.group_by([](const sale& each) { return each.shop; })
      .aggregate(sale{}, add_sale, sales, {.name = "sums"})
      .to_stream()
      .to("sums");
  const auto both = [](const sale& left, const sale& right) { return left.cents + right.cents; };
  in.join(flow.stream<text, sale>("returns", texts, sales), both, streams::within(1s)).to("pairs");
  return flow;
}

TEST_F(RegistryClients, StreamsLeavesTheSubjectOfItsInputAlone) {
  const auto owner = must(schema::generic_avro_serde::make(client(), {.text = R"({"type":"record","name":"Sale",
      "fields":[{"name":"shop","type":"string"},{"name":"cents","type":"long"},{"name":"tax","type":"long"}]})"}));
  const text record = written(owner, connect::value::map({{"shop", "brno"}, {"cents", 250}, {"tax", 1}}));
  const auto sales = avro<sale>(client(), {.subject = "sales-value"});
  topology_driver driver(use_everywhere(sales));
  driver.send_bytes("sales", {.key = "k", .value = record, .timestamp_ms = 0});
  driver.restart();
  driver.send_bytes("sales", {.key = "k", .value = record, .timestamp_ms = 0});
  EXPECT_EQ((driver.take<text, sale>("sums", texts, sales).at(1).value.cents), 500);
  EXPECT_EQ(must(client().version_of("sales-value")).version, 1);
  EXPECT_EQ(must(client().request("GET", "/subjects")),
            R"(["copy-value","sales-value","sums-value","test-sales-store-value","test-sums-changelog-value",)"
            R"("test-sums-repartition-value"])");
}

TEST_F(RegistryClients, StreamsKeepsItsSchemaIdWhenItMayNotRegister) {
  const text record = written(avro<sale>(client()), tea);
  for (const bool tries : {false, true}) {
    if (tries) must(client().request("PUT", "/mode", R"({"mode":"READONLY"})"));
    topology_driver driver(use_everywhere(avro<sale>(client(), {.subject = "sales-value", .auto_register = tries})));
    driver.send_bytes("sales", {.key = "k", .value = record, .timestamp_ms = 0});
    EXPECT_EQ(driver.take_bytes("test-sums-repartition").at(0).value, record);
    EXPECT_EQ(driver.take_bytes("copy").at(0).value, record);
    EXPECT_EQ(must(client().request("GET", "/subjects")), R"(["sales-value"])");
  }
}

TEST_F(RegistryClients, StreamsReadsASchemaIdInAHeaderAndDoesNotForwardIt) {
  const auto sales = avro<sale>(client());
  const text record = written(sales, tea);
  const auto version = must(values::parse_json(must(client().request("GET", "/subjects/sales-value/versions/1"))));
  const uuid guid = must(serde<uuid>().read(as_bytes(version["guid"].text())));
  topology_driver driver(use_everywhere(sales));
  streams::builder global;
  static_cast<void>(global.global_table<text, sale>("sales", texts, sales));
  for (const text& id : {record.substr(0, 5), "\1" + text(as_text(guid.bytes()))}) {
    const streams_testing::topic_record in{"k", record.substr(5), 0, {{"__value_schema_id", id}, {"trace", "1"}}};
    driver.send_bytes("sales", in);
    EXPECT_EQ(driver.take_bytes("copy").at(0), (streams_testing::topic_record{"k", record, 0, {{"trace", "1"}}}));
    EXPECT_THAT([&] { topology_driver(global).send_bytes("sales", in); },
                ::testing::ThrowsMessage<std::exception>(HasSubstr("in a header")));
  }
}

TEST(RegistrySerdes, AnOutputUsesTheSubjectThatItsSerdeNames) {
  const auto registry = mock_registry();
  streams::builder flow;
  flow.stream<text, sale>("sales", texts, avro<sale>(registry, {.subject = "theirs"}))
      .repartition("r")
      .to("out", texts, avro<sale>(registry, {.subject = "ours"}));
  topology_driver(flow).send("sales", text("k"), tea, 0, texts, avro<sale>(registry));
  EXPECT_EQ(must(registry.request("GET", "/subjects")), R"(["ours","sales-value","test-r-repartition-value"])");
}

TEST(RegistrySerdes, WorkAsKeysOfWindowsAndWithTombstones) {
  const auto registry = mock_registry();
  const auto shops = must(avro_serde<shop>::make(registry));
  const auto sales = must(avro_serde<sale>::make(registry));
  streams::builder flow({.watermarks = false});
  const auto in = flow.stream<shop, sale>("sales", shops, sales);
  in.to_table().filter([](const sale& each) { return each.cents > 0; }).to_stream().to("last");
  const auto grouped = in.group_by_key();
  const auto minutes = grouped.windowed(streams::tumbling(1min)).aggregate(sale{}, add_sale, sales);
  minutes.suppress(streams::until_window_closes()).to_stream().to("minutes");
  grouped.windowed(streams::sessions(1s)).aggregate(sale{}, add_sale, add_sale, sales).to_stream().to("sessions");
  grouped.cogroup<sale>(add_sale).aggregate(sale{}, sales).to_stream().to("all");

  topology_driver driver(flow);
  const shop brno{"brno"};
  for (const std::int64_t time_ms : {60'000, 60'001, 180'000}) driver.send("sales", brno, tea, time_ms, shops, sales);
  const auto minute =
      driver.take<streams::windowed<text>, sale>("minutes", serde<streams::windowed<text>>(), sales).at(0);
  EXPECT_EQ(must(shops.read(as_bytes(minute.key.key))), brno);
  EXPECT_EQ(minute.key.start_ms, 60'000);
  EXPECT_EQ(minute.value.cents, 500);
  using session = streams::session<text>;
  const auto merged = driver.take<session, std::optional<sale>>("sessions", serde<session>(), nullable(sales)).at(2);
  EXPECT_EQ(merged.key, (session{minute.key.key, 60'000, 60'001}));
  EXPECT_EQ(merged.value, minute.value);
  EXPECT_EQ((driver.take<shop, sale>("all", shops, sales).at(2).value.cents), 750);
  driver.send("sales", brno, std::optional<sale>(), 180'000, shops, nullable(sales));
  EXPECT_EQ((driver.take<shop, std::optional<sale>>("last", shops, nullable(sales)).at(3).value), std::nullopt);
}

TEST(RegistrySerdes, AMissingSerdeIsAMistakeOfTheTopology) {
  streams::builder flow({.watermarks = false});
  const auto in = flow.stream<text, text>("in").map([](const text&) { return std::pair(shop{}, tea); });
  in.to("out");
  in.repartition().to_table().suppress(streams::until_time_limit(1s)).to_stream().to("rows");
  const auto counts = in.group_by_key().windowed(streams::tumbling(1s)).count();
  counts.join(counts, std::plus<std::int64_t>()).to_stream().to("counts");
  in.group_by_key().reduce([](const sale& first, const sale&) { return first; }).to_stream().to("first");
  flow.optimize();
  EXPECT_THAT(failure_of(flow.graph()->check()), HasSubstr("need serdes"));
}

TEST(RegistrySerdes, EnumsAndTimesComeBack) {
  EXPECT_EQ(must(schema::avro_schema_of<parcel>()).text,
            R"({"name":"post.Parcel","type":"record","fields":[)"
            R"({"name":"now","type":{"name":"Stage","type":"enum","symbols":["placed","paid"]}},)"
            R"({"name":"sent","type":["null",{"type":"long","logicalType":"timestamp-millis"}],"default":null},)"
            R"({"name":"due","type":{"type":"int","logicalType":"date"}},)"
            R"({"name":"parts","type":{"type":"array","items":"post.Parcel"}}]})");
  const auto registry = mock_registry();
  const auto parcels = avro<parcel>(registry);
  const std::chrono::sys_days day(1969y / 7 / 20);
  const parcel sent{stage::paid, day + 5ms, day, {parcel{}}};
  EXPECT_EQ(must(avro<parcel>(registry).read(as_bytes(written(parcels, sent)))), sent);
  EXPECT_THROW(written(parcels, {.now = static_cast<stage>(7)}), std::runtime_error);
}

TEST(RegistrySerdes, ATimeOfAnotherUnitIsRefused) {
  const auto registry = mock_registry();
  schema::definition micros = must(schema::avro_schema_of<parcel>());
  micros.text.replace(micros.text.find("millis"), 6, "micros");
  const auto refusal = HasSubstr("field 'sent' is a timestamp-micros in the schema");
  EXPECT_THAT(failure_of(avro_serde<parcel>::make(registry, micros)), refusal);
  const text record =
      written(must(schema::generic_avro_serde::make(registry, micros)), schema::detail::to_avro_value(parcel{}));
  EXPECT_THAT(failure_of(avro<parcel>(registry).read(as_bytes(record))), refusal);
  EXPECT_THAT(failure_of(must(avro_serde<parcel>::make(registry, {})).read(as_bytes(record))), refusal);
}

TEST(RegistrySerdes, AStructMayHaveOneMember) {
  const auto registry = mock_registry();
  const text record = written(avro<sale>(registry), tea);
  EXPECT_EQ(must(must(avro_serde<single>::make(registry, {})).read(as_bytes(record))).cents, 250);
  EXPECT_THAT(failure_of(avro_serde<single>::make(registry)), HasSubstr("give the serde a schema"));
}

TEST_F(RegistryClients, TheProtobufSerdeRefusesAnotherMessage) {
  namespace pb = google::protobuf;
  text api;
  text mixin;
  for (const auto& registry : {mock_registry(), client()}) {
    const schema::protobuf_serde<pb::Api> apis(registry);
    api = written(apis, {});
    mixin = written(schema::protobuf_serde<pb::Mixin>(registry), {});
    EXPECT_TRUE(apis.read(as_bytes(api)));
    EXPECT_THAT(failure_of(apis.read(as_bytes(mixin))), HasSubstr("is a Mixin"));
    // Both are the first message of their file.
    EXPECT_THAT(failure_of(schema::protobuf_serde<pb::DoubleValue>(registry).read(as_bytes(api))), HasSubstr("Api"));
  }
  text renamed;
  schema::detail::append_schema_id(
      renamed, must(client().register_schema(
                   "s", {.type = format::protobuf, .text = R"(syntax = "proto3"; message Own { int32 value = 1; })"})));
  renamed.push_back('\0');
  const header_view id{"__value_schema_id", as_bytes(renamed)};
  const schema::protobuf_serde<pb::Int32Value> numbers(client());
  EXPECT_EQ(must(numbers.read(as_bytes("\x08\x07"), {.headers = {&id, 1}})).value(), 7);

  stop_registry();
  const schema::protobuf_serde<pb::Api> alone(client());
  EXPECT_TRUE(alone.read(as_bytes(api)));
  EXPECT_FALSE(alone.read(as_bytes(mixin)));
}

}  // namespace own_types
}  // namespace
}  // namespace moldau::registry_tests
