#include "connect/converters/auto_converter.hpp"
#include "core/values/json.hpp"
#include "moldau/client/typed.hpp"
#include "moldau/schema/avro_serde.hpp"
#include "moldau/schema/framing.hpp"
#include "served_registry.hpp"
#include "sql/records/column_reader.hpp"

namespace moldau::registry_tests {
namespace {

TEST_F(RegistryClients, TheReaderDetectsEachFormatAlsoWithItsIdInAHeader) {
  records::reader values({.registry = client()});
  for (const auto& [type, form] :
       {std::pair(format::avro, records::form::avro), std::pair(format::json, records::form::json_schema),
        std::pair(format::protobuf, records::form::protobuf)}) {
    const shared_bytes stored = *must(must(converter(type))->to_bytes(name_of(form), row_, one_));
    const bytes_view bytes = stored;
    const std::size_t prefix = type == format::protobuf ? 6 : 5;
    const header_view header{"__value_schema_id", bytes.first(prefix)};
    for (const record_view& record :
         {record_view{.value = bytes}, record_view{.value = bytes.subspan(prefix), .headers = {&header, 1}}}) {
      const records::decoded got = must(values.read(record));
      EXPECT_EQ(got.form, form);
      EXPECT_EQ(values::to_json(got.content.value), R"({"a":1})");
      EXPECT_EQ(got.content.schema, must(values.schema_by_id(got.schema_id.value())));
    }
  }
}

TEST_F(RegistryClients, TheReaderTellsAnUnknownIdFromAnUnavailableRegistry) {
  records::reader values({.registry = client()});
  std::string bytes;
  schema::detail::append_schema_id(bytes, 77);
  EXPECT_THAT(must(values.read({.value = as_bytes(bytes)})).note, HasSubstr("schema id 77"));
  stop_registry();
  EXPECT_EQ(must(values.read({.value = as_bytes(bytes)})).form, records::form::bytes);
  ++bytes.back();
  EXPECT_EQ(values.read({.value = as_bytes(bytes)}).error().code, errc::network_exception);
}

TEST_F(RegistryClients, TheDetectingConverterAsksForARegistryAndThenUsesIt) {
  const shared_bytes stored = *must(must(converter(format::avro))->to_bytes("t", row_, one_));
  connect::auto_converter by;
  must(by.configure(connect::settings(connect::auto_converter::definition(), {}), false));
  EXPECT_THAT(failure_of(by.from_bytes("t", stored.view())), HasSubstr("value.converter.schema.registry.url="));
  must(by.configure(connect::settings(connect::auto_converter::definition(), login()), false));
  EXPECT_EQ(must(by.from_bytes("t", stored.view())).value, one_);
  const header_view header{"__value_schema_id", stored.view().first(5)};
  EXPECT_EQ(must(by.from_record("t", {.value = stored.view().subspan(5), .headers = {&header, 1}})).value, one_);
}

TEST_F(RegistryClients, ATypedReadTakesTheSchemaIdFromAHeader) {
  const auto names = must(schema::avro_serde<std::string>::make(client(), {.text = R"("string")"}, {.subject = "s"}));
  std::vector<std::byte> bytes;
  must(names.write("hi", bytes));
  auto cluster = must(moldau::testing::fake_broker::start({.topics = {{.name = "t"}}}));
  const topic_partition first{"t", partition_id(0)};
  must(cluster.append(first, {.key = "k", .value = std::string(as_text(bytes))}));
  auto consumer = must(client::consumer::make(must(client::consumer_options::from_properties(
      {{"bootstrap.servers", cluster.bootstrap_servers().front()}, {"auto.offset.reset", "earliest"}}))));
  must(consumer.assign({first}).get());
  const client::record_batch batch = must(consumer.poll(std::chrono::seconds(60)).get()).batches.at(0);
  record_view record = *batch.begin();
  const auto read = [&] { return client::read<std::string, std::string>(batch, record, serde<std::string>(), names); };
  EXPECT_EQ(read().value().value, "hi");
  const header_view header{"__value_schema_id", record.value->first(5)};
  record.headers = {&header, 1};
  EXPECT_FALSE(read());
  record.value = record.value->subspan(5);
  EXPECT_EQ(read().value().value, "hi");
}

TEST_F(RegistryClients, ColumnsFollowEachRecordsSchemaVersion) {
  const auto wider = connect::schema::structure("shop.Row")
                         .field("b", connect::schema::string().optional())
                         .field("a", connect::schema::int32());
  const auto writer = must(converter(format::avro));
  const shared_bytes older = *must(writer->to_bytes("t", row_, one_));
  const shared_bytes newer = *must(writer->to_bytes("t", wider, connect::value::structure(wider, {"x", 2})));
  records::column_reader columns({.registry = client()}, {"a", "b"});
  for (const records::cell_kind text_kind : {records::cell_kind::value, records::cell_kind::text}) {
    auto cells = must(columns.read({.value = bytes_view(newer)})).cells;
    EXPECT_EQ(cells[0].value.integer(), 2);
    EXPECT_EQ(cells[1].kind, text_kind);
    cells = must(columns.read({.value = bytes_view(older)})).cells;
    EXPECT_EQ(cells[0].value.integer(), 1);
    EXPECT_EQ(cells[1].kind, records::cell_kind::missing);
  }
}

}  // namespace
}  // namespace moldau::registry_tests
