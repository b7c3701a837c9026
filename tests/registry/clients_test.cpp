// The serdes and the converters against a registry on a real socket.

#include <google/protobuf/api.pb.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/wrappers.pb.h>

#include "core/values/json.hpp"
#include "moldau/schema/avro_serde.hpp"
#include "moldau/schema/protobuf_serde.hpp"
#include "moldau/streams_testing/topology_driver.hpp"
#include "served_registry.hpp"

namespace moldau::registry_tests {

struct order {
  std::int64_t id = 0;
  std::optional<std::string> note;
  std::vector<double> weights;
  std::map<std::string, bool> flags;

  friend bool operator==(const order&, const order&) = default;
};

}  // namespace moldau::registry_tests

template <>
struct moldau::schema::avro_fields<moldau::registry_tests::order> {
  using order = registry_tests::order;
  static constexpr std::tuple all{std::pair("id", &order::id), std::pair("note", &order::note),
                                  std::pair("weights", &order::weights), std::pair("flags", &order::flags)};
};

namespace moldau::registry_tests {
namespace {

static_assert(serde_for<schema::avro_serde<order>, order>);
static_assert(serde_for<schema::protobuf_serde<google::protobuf::Method>, google::protobuf::Method>);

TEST_F(RegistryClients, TheAvroSerdeResolvesOlderDataToItsSchema) {
  const auto old = must(schema::generic_avro_serde::make(
      client(), {.text = avro_record(R"({"name":"gone","type":"string"},{"name":"key","type":"int"})")},
      {.subject = "s"}));
  const auto orders = must(schema::avro_serde<order>::make(client(), {.text = avro_record(R"(
      {"name":"id","type":"long","aliases":["key"]},{"name":"note","type":["null","string"],"default":null},
      {"name":"weights","type":{"type":"array","items":"double"},"default":[1.5]},
      {"name":"flags","type":{"type":"map","values":"boolean"},"default":{}})")},
                                                           {.subject = "s"}));
  std::vector<std::byte> bytes;
  must(old.write(connect::value::map({{"gone", "x"}, {"key", 7}}), bytes));
  EXPECT_EQ(as_text(bytes), std::string_view("\0\0\0\0\1\2x\x0e", 8));
  EXPECT_EQ(must(orders.read(bytes)), (order{.id = 7, .weights = {1.5}}));

  const order full{.id = -1, .note = "n", .weights = {0.1, 2}, .flags = {{"gift", true}}};
  bytes.clear();
  must(orders.write(full, bytes));
  EXPECT_EQ(must(orders.read(bytes)), full);
  EXPECT_THAT(failure_of(old.read(bytes)), HasSubstr("field 'gone'"));
  EXPECT_EQ(values::to_json(must(must(schema::generic_avro_serde::make(client(), {})).read(bytes))),
            R"({"id":-1,"note":"n","weights":[0.1,2.0],"flags":{"gift":true}})");
}

TEST_F(RegistryClients, AConverterReadsWhatTheProtobufSerdeWrites) {
  const schema::protobuf_serde<google::protobuf::Method> methods(client(), {.subject = "s"});
  google::protobuf::Method method;
  method.set_name("get");
  std::vector<std::byte> bytes;
  must(methods.write(method, bytes));
  EXPECT_EQ(must(methods.read(bytes)).name(), "get");
  const auto read = must(must(converter(format::protobuf))->from_bytes("t", bytes));
  EXPECT_EQ(read.schema.name(), "Method");
  EXPECT_EQ(read.value["name"].text(), "get");
}

TEST_F(RegistryClients, StreamsTurnsAvroIntoProtobufAndSkipsNothingWithoutItsRegistry) {
  using google::protobuf::Method;
  const auto names =
      must(schema::avro_serde<std::string>::make(client(), {.text = R"("string")"}, {.subject = "in-value"}));
  const schema::protobuf_serde<Method> methods(client(), {.subject = "out-value"});
  streams::builder flow;
  flow.stream<std::string, std::string>("in", serde<std::string>(), names)
      .map_values([](const std::string& name) {
        Method out;
        out.set_name(name);
        return out;
      })
      .to("out", serde<std::string>(), methods);
  streams_testing::topology_driver driver(
      flow, {.on_error = [](const streams::failed_record&) { return streams::on_error::skip; }});
  driver.send_bytes("in", {.key = "k", .value = "no Avro", .timestamp_ms = 0});
  driver.send("in", std::string("k"), std::string("get"), 0, serde<std::string>(), names);
  const auto written = driver.take<std::string, Method>("out", serde<std::string>(), methods);
  ASSERT_EQ(written.size(), 1U);
  EXPECT_EQ(written.front().value.name(), "get");
  stop_registry();
  EXPECT_THAT(
      [&] { driver.send_bytes("in", {.key = "k", .value = std::string("\0\0\0\0\x09\0", 6), .timestamp_ms = 0}); },
      ::testing::ThrowsMessage<std::exception>(HasSubstr("schema registry")));
}

TEST_F(RegistryClients, ConvertersNameSubjectsByTheirStrategy) {
  const std::string strategy = "io.confluent.kafka.serializers.subject.";
  const auto dry = must(converter(format::avro));
  dry->set_dry_run();
  must(dry->to_bytes("dry", row_, one_));
  for (const auto& [type, name] :
       {std::pair(format::avro, "TopicName"), {format::json, "RecordName"}, {format::protobuf, "TopicRecordName"}}) {
    const auto each = must(converter(type, {{"value.subject.name.strategy", strategy + name + "Strategy"}}));
    const auto bytes = must(each->to_bytes("t", row_, one_));
    EXPECT_EQ(values::to_json(must(each->from_bytes("t", bytes->view())).value), R"({"a":1})");
    EXPECT_EQ(must(each->to_bytes("t", row_.optional(), nullptr)), std::nullopt);
    EXPECT_TRUE(must(each->from_bytes("t", std::nullopt)).value.is_null());
  }
  EXPECT_EQ(must(client().request("GET", "/subjects")), R"(["shop.Row","t-shop.Row","t-value"])");
}

/// A source's row with the parts in which the layouts of Protobuf schemas differ.
connect::typed_value item_row(bool has_note = false) {
  using shape = connect::schema;
  const shape block = shape::structure("event.block").field("id", shape::string());
  shape row = shape::structure("shop.public.items")
                  .field("shelf", shape::int16())
                  .field("tags", shape::map(shape::string(), shape::int32()))
                  .field("transaction", block);
  if (has_note) row = row.field("note", shape::string().optional());
  return {row, connect::value::structure(row, {std::int16_t{7}, connect::value::map({{"b", 1}, {"a", 2}}),
                                               connect::value::structure(block, {"x"})})};
}

/// Writes the row, checks what is read back, and returns the schema's id.
int write_items(connect::converter& by, std::string_view topic, const connect::typed_value& row) {
  const auto bytes = must(by.to_bytes(topic, row.schema, row.value));
  EXPECT_EQ(values::to_json(must(by.from_bytes(topic, bytes->view())).value), values::to_json(row.value));
  return std::to_integer<int>(bytes->view()[4]);
}

TEST_F(RegistryClients, TheProtobufConverterContinuesTheSubjectsOfConfluentsConverter) {
  must(client().register_schema("t-value", {.type = format::protobuf, .text = R"(syntax = "proto3"; package shop.public;
      message items {
        int32 shelf = 1 [(confluent.field_meta) = { params: [{ key: "connect.type", value: "int16" }] }];
        repeated ConnectDefault1Entry tags = 2;
        block transaction = 3;
        message ConnectDefault1Entry { string key = 1; int32 value = 2; }
        message block { string id = 1; }
      })"}));
  const auto exact =
      must(converter(format::protobuf, {{"auto.register.schemas", "false"}, {"connect.meta.data", "false"}}));
  EXPECT_EQ(write_items(*exact, "t", item_row()), 1);
  EXPECT_EQ(write_items(*must(converter(format::protobuf)), "t", item_row(true)), 2);

  const auto wrappers = schema::protobuf_definition([] {
    google::protobuf::FileDescriptorProto file;
    google::protobuf::StringValue::descriptor()->file()->CopyTo(&file);
    return file.SerializeAsString();
  }());
  must(client().register_schema("keys-value", wrappers));
  write_items(*must(converter(format::protobuf)), "keys", {connect::schema::string(), "a key"});
}

TEST_F(RegistryClients, TheProtobufConverterContinuesTheSubjectsOfEarlierReleases) {
  const schema::definition released{.type = format::protobuf,
                                    .text = R"(syntax = "proto3"; import "confluent/meta.proto";
      message itemsMessage {
        option (confluent.message_meta) = {params: [{key: "connect.name", value: "shop.public.items"}]};
        message blockMessage {
          option (confluent.message_meta) = {params: [{key: "connect.name", value: "event.block"}]};
          string id = 1;
        }
        int32 shelf = 1 [(confluent.field_meta) = {params: [{key: "connect.type", value: "int16"}]}];
        map<string, int32> tags = 2;
        blockMessage transaction = 3;
      })"};
  for (const std::string name : {"TopicName", "TopicRecordName"}) {
    must(client().register_schema(name == "TopicName" ? "t-value" : "t-itemsMessage", released));
    const auto with = [&](connect::properties more) {
      more["value.subject.name.strategy"] = "io.confluent.kafka.serializers.subject." + name + "Strategy";
      return must(converter(format::protobuf, more));
    };
    EXPECT_EQ(write_items(*with({}), "t", item_row()), 1);
    EXPECT_EQ(write_items(*with({{"auto.register.schemas", "false"}}), "t", item_row()), 1);
    EXPECT_EQ(write_items(*with({}), "t", item_row(true)), 2);
    EXPECT_EQ(
        write_items(*with({{"auto.register.schemas", "false"}, {"use.latest.version", "true"}}), "t", item_row(true)),
        2);
  }
  EXPECT_EQ(must(client().request("GET", "/subjects")), R"(["t-itemsMessage","t-value"])");
}

TEST_F(RegistryClients, AConverterCanWriteWithARegisteredSchema) {
  EXPECT_THAT(
      failure_of(must(converter(format::avro, {{"auto.register.schemas", "false"}}))->to_bytes("t", row_, one_)),
      HasSubstr("t-value"));
  must(client().register_schema(
      "t-value", {.text = avro_record(R"({"name":"b","type":"int","default":2},{"name":"a","type":"long"})")}));
  for (const auto& [name, text] : {std::pair("use.latest.version", "true"), {"use.schema.id", "1"}}) {
    const auto each = must(converter(format::avro, {{"auto.register.schemas", "false"}, {name, text}}));
    EXPECT_EQ(as_text(must(each->to_bytes("t", row_, one_))->view()), std::string_view("\0\0\0\0\1\4\2", 7));
    const connect::schema wider = row_.field("c", connect::schema::int32());
    EXPECT_THAT(failure_of(each->to_bytes("t", wider, connect::value::structure(wider, {1, 2}))),
                HasSubstr("no field 'c'"));
  }
}

TEST_F(RegistryClients, OnlyARecordsOwnFaultIsBadData) {
  const std::string_view unknown("\0\0\0\0\x09\2", 6);
  const auto code_of = [](const auto& outcome) { return outcome ? errc::none : outcome.error().code; };
  const auto avro = must(converter(format::avro));
  EXPECT_EQ(code_of(avro->from_bytes("t", as_bytes("{}"))), errc::invalid_record);
  EXPECT_EQ(code_of(avro->from_bytes("t", as_bytes(unknown))), errc::invalid_record);
  for (const std::string& url : {"http://ada:secret@" + address_, "http://ada:p%40ss@" + address_ + "/wrong/path"}) {
    const auto refused =
        must(converter(format::avro, {{"schema.registry.url", url}}))->from_bytes("t", as_bytes(unknown));
    EXPECT_EQ(code_of(refused), errc::network_exception);
    EXPECT_THAT(failure_of(refused), ::testing::Not(HasSubstr("ada")));
  }
  const std::string second_works = "http://" + address_ + "," + login()["schema.registry.url"];
  const auto known =
      must(must(converter(format::avro, {{"schema.registry.url", second_works}}))->to_bytes("t", row_, one_));
  must(avro->from_bytes("t", known->view()));
  must(client().request("PUT", "/mode", R"({"mode":"READONLY"})"));
  EXPECT_EQ(code_of(avro->to_bytes("other", row_, one_)), errc::network_exception);
  stop_registry();
  EXPECT_EQ(code_of(avro->from_bytes("t", as_bytes(unknown))), errc::network_exception);
  EXPECT_EQ(code_of(avro->from_bytes("t", known->view())), errc::none);
}

TEST_F(RegistryClients, AConverterRefusesSettingsThatItWouldIgnore) {
  for (const auto& [name, text] : {std::pair("rule.executors", "encrypt"),
                                   {"basic.auth.credentials.source", "SASL_INHERIT"},
                                   {"value.subject.name.strategy", "com.example.Own"},
                                   {"generalized.sum.type.support", "true"}}) {
    EXPECT_THAT(failure_of(converter(format::avro, {{name, text}})), HasSubstr(name));
  }
  EXPECT_TRUE(converter(format::avro, {{"schemas.enable", "true"}}));
}

}  // namespace
}  // namespace moldau::registry_tests
