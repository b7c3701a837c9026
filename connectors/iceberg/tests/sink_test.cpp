#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <ranges>

#include "common/tests/random_values.hpp"
#include "core/values/inferred_types.hpp"
#include "fake_lake.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connectors::iceberg::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class IcebergSink : public testing::Test {
 protected:
  void start(connect::properties given) {
    given.insert({{"iceberg.tables.auto-create-enabled", "true"}, {"iceberg.control.commit.interval-ms", "1000"}});
    options = read_options(sink_settings(std::move(given))).value();
    running = std::make_unique<running_task>(lake, options);
  }
  result<void> put(const value& content, const value& key = {}) {
    return running->task.put(std::vector{record_at(0, next_offset++, content, key)});
  }
  void send(std::string_view content, std::string_view key = "null") { ASSERT_TRUE(put(json(content), json(key))); }
  /// Returns the offset that is safe after the interval.
  std::int64_t commit() {
    lake->now_ms += 1000;
    return running->task.pre_commit({{"t", 0, next_offset}}).value()[0].offset;
  }
  std::multiset<std::string> committed(const std::string& table = "db.t") {
    EXPECT_EQ(commit(), next_offset);
    return lake->rows(table);
  }
  std::vector<std::string> refusals() {
    std::vector<std::string> out;
    for (const auto& [record, why] : std::exchange(running->worker.reported, {})) out.push_back(why.message);
    return out;
  }

  std::shared_ptr<fake_lake> lake = std::make_shared<fake_lake>();
  sink_options options;
  std::unique_ptr<running_task> running;
  std::int64_t next_offset = 0;
};

TEST_F(IcebergSink, OffsetsAreSafeOnlyOnceTheSnapshotHasThem) {
  start({});
  send(R"({"id":1})");
  send("null");
  EXPECT_EQ(running->task.pre_commit({{"t", 0, 2}}).value()[0].offset, 0);
  EXPECT_THAT(lake->rows("db.t"), IsEmpty());
  EXPECT_THAT(committed(), ElementsAre("id=1"));
  EXPECT_EQ(lake->tables["db.t"].snapshots.back()["summary"]["moldau.connect.offsets.sink"].text(), R"({"t":{"0":1}})");
}

TEST_F(IcebergSink, ANewTableFitsAllRowsOfTheFirstPoll) {
  start({});
  std::vector<connect::record> poll;
  for (const char* row : {R"({"n":12,"s":null})", R"({"n":"bad","s":1})", R"({"n":11.5,"s":"a"})"}) {
    poll.push_back(record_at(0, next_offset++, json(row), {}));
  }
  ASSERT_TRUE(running->task.put(poll));
  EXPECT_EQ(refusals().size(), 1);
  EXPECT_EQ(committed().size(), 2);
}

TEST_F(IcebergSink, WithTypedValuesAWholeNumbersColumnTakesLaterFractionsAndIdsStayExact) {
  start({{"iceberg.tables.evolve-schema-enabled", "true"}, {"iceberg.tables.upsert-mode-enabled", "true"}});
  send(R"({"no":1,"paid":5,"userId":2,"at":1700000000000})", R"({"no":1})");
  commit();
  ASSERT_TRUE(put(value::map({{"no", 2}, {"visits", values::declare_number(std::int64_t{3})}}), json(R"({"no":2})")));
  send(R"({"no":3,"paid":4.5,"userId":9007199254740993,"new":1})", R"({"no":3})");
  send(R"({"no":4,"new":0.5})", R"({"no":4})");
  EXPECT_THAT(refusals(), IsEmpty());
  EXPECT_EQ(committed().size(), 4);
  EXPECT_EQ(lake->columns("db.t"), "no long required, paid double, userId long, at long, visits long, new double");
  send(R"({"no":5,"at":0.5})", R"({"no":5})");
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("the type double")));
}

TEST_F(IcebergSink, EnvelopesInsertUpdateAndDelete) {
  start({{"iceberg.tables.upsert-mode-enabled", "true"}, {"iceberg.tables.default-partition-by", "v"}});
  const auto event = [&](const std::string& rest, int id) {
    send(R"({"source":{},)" + rest + "}", R"({"id":)" + std::to_string(id) + "}");
  };
  event(R"("op":"d","before":{"id":9})", 9);
  for (int id = 1; id <= 3; ++id) event(R"("op":"r","after":{"id":)" + std::to_string(id) + R"(,"v":"a"})", id);
  EXPECT_THAT(committed(), ElementsAre("id=1 v=a", "id=2 v=a", "id=3 v=a"));
  event(R"("op":"u","before":null,"after":{"id":1,"v":"b"})", 1);
  event(R"("op":"d","before":null,"after":null)", 2);
  event(R"("op":"t","before":null,"after":null)", 0);
  event(R"("op":"u","after":{"id":3,"v":"__debezium_unavailable_value"})", 3);
  send(R"({"id":3,"v":"c"})", R"({"id":3,"v":"c"})");
  EXPECT_THAT(refusals(),
              ElementsAre(HasSubstr("TRUNCATE"), HasSubstr("REPLICA IDENTITY FULL"), HasSubstr("other fields")));
  EXPECT_THAT(committed(), ElementsAre("id=1 v=b", "id=3 v=a"));
  EXPECT_EQ(lake->columns("db.t"), "id long required, v string");
}

TEST_F(IcebergSink, AnUpdateWithoutARecordKeyDeletesItsOldKey) {
  start({{"iceberg.tables.upsert-mode-enabled", "true"}, {"iceberg.tables.default-id-columns", "id"}});
  send(R"({"source":{},"op":"c","after":{"id":1}})");
  commit();
  send(R"({"source":{},"op":"u","before":{"id":1},"after":{"id":2}})");
  send(R"({"source":{},"op":"d","before":{"id":0}})", R"({"other":1})");
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("must be in the key")));
  EXPECT_THAT(committed(), ElementsAre("id=2"));
}

TEST_F(IcebergSink, ATombstoneWithoutAKeyIsDroppedOnlyAfterADeleteEvent) {
  start({{"iceberg.tables.upsert-mode-enabled", "true"}, {"iceberg.tables.default-id-columns", "id"}});
  for (const std::string id : {"1", "2"}) send(R"({"source":{},"op":"c","after":{"id":)" + id + "}}");
  send(R"({"source":{},"op":"d","before":{"id":1}})");
  EXPECT_EQ(commit(), next_offset - 1);
  send("null");
  EXPECT_THAT(refusals(), IsEmpty());
  send("null");
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("A tombstone's key must hold")));
  EXPECT_THAT(committed(), ElementsAre("id=2"));
}

TEST_F(IcebergSink, DeletesStayInThePartitionThatTheirKeyDecides) {
  start({{"iceberg.tables.upsert-mode-enabled", "true"}, {"iceberg.tables.default-partition-by", "bucket(id, 4), r"}});
  const auto key = [](int id) { return value::map({{"r", id % 2 == 0 ? "even" : "odd"}, {"id", std::int64_t{id}}}); };
  for (int id = 0; id < 8; ++id) ASSERT_TRUE(put(key(id), key(id)));
  commit();
  for (int id = 2; id < 8; ++id) ASSERT_TRUE(put({}, key(id)));
  ASSERT_TRUE(put(key(1), key(1)));
  EXPECT_THAT(committed(), ElementsAre("r=even id=0", "r=odd id=1"));
  EXPECT_EQ(lake->tables["db.t"].specs.size(), 1U);
  EXPECT_THAT(running->worker.lines, IsEmpty());
}

TEST_F(IcebergSink, DeletesBecomeGlobalWhenThePartitionSpecChanges) {
  start({{"iceberg.tables.upsert-mode-enabled", "true"}, {"iceberg.tables.default-partition-by", "bucket(id, 4)"}});
  send(R"({"id":1})", R"({"id":1})");
  commit();
  send("null", R"({"id":1})");
  // The spec changes just before the commit arrives. A compaction may then move the row out of its partition.
  std::vector<value>& specs = lake->tables["db.t"].specs;
  lake->deliver = [&](const auto& apply) {
    if (specs.size() == 1) specs.push_back(json(R"({"spec-id":1,"fields":[]})"));
    lake->tables["db.t"].default_spec = 1;
    return apply();
  };
  EXPECT_EQ(commit(), 1);
  ASSERT_TRUE(running->task.put({}));
  next_offset = 1;
  send("null", R"({"id":1})");
  EXPECT_THAT(committed(), IsEmpty());
  EXPECT_EQ(lake->manifests("db.t").front().spec_id, 1);
}

TEST_F(IcebergSink, ACapturedRowWithTheFieldNamesOfAnEnvelopeIsARow) {
  start({{"iceberg.tables.upsert-mode-enabled", "true"}});
  const schema audit = schema::structure("shop.public.audit.Value")
                           .field("id", schema::int64())
                           .field("op", schema::string())
                           .field("source", schema::string())
                           .field("after", schema::string().optional());
  ASSERT_TRUE(put(value::structure(audit, {std::int64_t{1}, "d", "web", value()}), json(R"({"id":1})")));
  EXPECT_THAT(committed(), ElementsAre("id=1 op=d source=web"));
}

TEST_F(IcebergSink, ADocumentsIdAndDatesKeepTheirTypes) {
  start({{"iceberg.tables.upsert-mode-enabled", "true"}});
  const auto key = [](const schema& type, const value& id) {
    return value::structure(schema::structure("shop.orders.Key").field("_id", type), {id});
  };
  const auto put_document = [&](const schema& type, const value& paid) {
    const schema document = schema::structure("shop.orders").field("_id", schema::string()).field("paid", type);
    return put(value::structure(document, {"7", paid}), key(schema::string(), "7"));
  };
  ASSERT_TRUE(put_document(schema::date(), value::date(3)));
  ASSERT_TRUE(put_document(schema::int32(), 5));
  ASSERT_TRUE(put({}, key(schema::int32(), 7)));
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("paid of type date can't hold"), HasSubstr("this _id is not text")));
  EXPECT_THAT(committed(), ElementsAre("_id=7 paid=3"));
}

TEST_F(IcebergSink, FlattenedEventsDeleteByMarkerOperationOrTombstone) {
  start({{"iceberg.tables.cdc-field", "__op"}, {"iceberg.tables.default-id-columns", "id"}});
  for (int id = 1; id <= 4; ++id) send(R"({"__op":"I","__deleted":"false","id":)" + std::to_string(id) + "}");
  commit();
  send(R"({"id":1,"__deleted":"true"})");
  send(R"({"id":2,"__op":"D"})");
  send("null", R"("3")");
  send("null");
  send(R"({"id":4})");
  send(R"({"id":null,"__op":"u"})");
  EXPECT_THAT(refusals(),
              ElementsAre(HasSubstr("tombstone's key"), HasSubstr("no field __op"), HasSubstr("key is invalid")));
  EXPECT_THAT(committed(), ElementsAre("__op=I id=4"));
}

TEST_F(IcebergSink, ATombstonesKeyMayBeJsonText) {
  start({{"iceberg.tables.upsert-mode-enabled", "true"}, {"iceberg.tables.default-id-columns", "id"}});
  const std::pair<const char*, const char*> keys[] = {
      {"a", R"({"id":"a"})"}, {"b", R"( {"schema":{"type":"struct"},"payload":{"id":"b"}})"}, {"c", "c"}};
  for (const auto& [id, key] : keys) ASSERT_TRUE(put(value::map({{"id", id}}), key));
  send(R"({"id":"d"})");
  commit();
  for (const auto& [id, key] : keys) ASSERT_TRUE(put({}, key));
  EXPECT_THAT(refusals(), IsEmpty());
  for (const char* const key : {"Struct{id=d}", R"({"other":"d"})"}) ASSERT_TRUE(put({}, key));
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("tombstone's key"), HasSubstr("key is invalid")));
  EXPECT_THAT(committed(), ElementsAre("id=d"));
}

TEST_F(IcebergSink, TombstonesAreRefusedOnceARecordsKeyDiffersFromItsId) {
  const connect::properties settings = {{"iceberg.tables.upsert-mode-enabled", "true"},
                                        {"iceberg.tables.default-id-columns", "id"}};
  const std::pair<const char*, const char*> keys[] = {
      {R"("7")", R"("1")"}, {R"({"id":7})", R"({"id":1})"}, {R"("seven")", R"("1")"}};
  for (const auto& [first, second] : keys) {
    lake->tables.clear();
    start(settings);
    send(R"({"id":1})", first);
    send(R"({"id":2})", second);
    send("null", second);
    EXPECT_THAT(refusals(), ElementsAre(HasSubstr("differs from their id columns"))) << first;
    commit();
    start(settings);
    send("null", second);
    send(R"({"id":3})", first);
    send(R"({"id":2,"__deleted":true})", second);
    EXPECT_THAT(refusals(), ElementsAre(HasSubstr("moldau.connect.unrelated-keys.sink.t"))) << first;
    EXPECT_THAT(committed(), ElementsAre("id=1", "id=3")) << first;
  }
}

TEST_F(IcebergSink, ADeleteIsNeverAimedAtMadeUpValues) {
  start({{"iceberg.tables.upsert-mode-enabled", "true"}, {"iceberg.tables.default-id-columns", "mail"}});
  const schema row = schema::structure("t.Value")
                         .field("id", schema::int32())
                         .field("mail", schema::string().with_default("none"))
                         .field("__deleted", schema::string());
  const auto change = [&](int id, const char* mail, const char* deleted, const value& key) {
    ASSERT_TRUE(put(value::structure(row, {id, mail, deleted}), key));
  };
  int id = 0;
  for (const char* const mail : {"", "none", "a", "b"}) change(++id, mail, "false", {});
  for (const value& key : {json(R"({"id":3})"), value(R"({"id":3})"), value("Struct{id=3}"), value(3)}) {
    change(3, "", "true", key);
    change(3, "none", "true", key);
    ASSERT_TRUE(put(json(R"({"id":3,"mail":"none","__deleted":"true"})"), key));
    EXPECT_THAT(refusals(), testing::AllOf(testing::SizeIs(3), testing::Each(HasSubstr("may be made up"))));
  }
  send(R"({"source":{},"op":"d","before":{"id":3,"mail":""}})", R"("Struct{id=3}")");
  send(R"({"source":{},"op":"u","before":{"id":3,"mail":""},"after":{"id":3,"mail":"c"}})", R"("Struct{id=3}")");
  change(3, "__debezium_unavailable_value", "true", {});
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("made up"), HasSubstr("made up"), HasSubstr("placeholder")));
  // The whole old row, as with REPLICA IDENTITY FULL.
  change(4, "b", "true", json(R"({"id":4})"));
  EXPECT_THAT(committed(), ElementsAre("id=1 mail=", "id=2 mail=none", "id=3 mail=a"));
}

TEST_F(IcebergSink, ADeleteIsNotRoutedByAMadeUpValue) {
  start({{"iceberg.tables.upsert-mode-enabled", "true"},
         {"iceberg.tables.route-field", "region"},
         {"iceberg.table.db.t.route-regex", "eu"}});
  send(R"({"id":1,"region":"eu"})", R"({"id":1})");
  send(R"({"id":1,"region":"","__deleted":"true"})", R"({"id":1})");
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("delete can't be routed")));
}

TEST_F(IcebergSink, ATombstoneWithoutARouteIsDroppedOnlyAfterItsDeleteEvent) {
  start({{"iceberg.tables.cdc-field", "__op"},
         {"iceberg.tables.route-field", "__table"},
         {"iceberg.table.db.t.route-regex", "t"}});
  for (const std::string id : {"1", "2"}) send(R"({"__op":"c","__table":"t","id":)" + id + "}", R"({"id":)" + id + "}");
  send("null", R"({"id":1})");
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("no delete event precedes it")));
  send(R"({"__op":"d","__table":"t","id":2})", R"({"id":2})");
  // Another task would have to see the event again.
  EXPECT_EQ(commit(), next_offset - 1);
  send("null", R"({"id":2})");
  EXPECT_THAT(refusals(), IsEmpty());
  EXPECT_THAT(committed(), ElementsAre("__op=c __table=t id=1"));

  send(R"({"__op":"d","__table":"t","id":1})", R"({"id":1})");
  running->worker.store(topic_lookup::query("end_offset", "t", 0), next_offset);
  EXPECT_THAT(committed(), IsEmpty());
  send("null", R"({"id":2})");
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("no delete event precedes it")));
}

TEST_F(IcebergSink, AFieldWhoseNameIcebergForbidsRefusesOnlyItsRecord) {
  start({{"iceberg.tables.evolve-schema-enabled", "true"}, {"iceberg.tables.default-partition-by", "day(ts)"}});
  const std::string start = R"({"ts":"2024-01-05","log":{"level":"info"},)";
  for (int round = 0; round < 2; ++round) {
    send(start + R"("log.level":"warn"})");
    send(start + R"("ts_day":"Friday"})");
    send(start + R"("log.other":"fine"})");
    EXPECT_THAT(refusals(), ElementsAre(HasSubstr("both would be log.level"), HasSubstr("partition fields")));
  }
  EXPECT_EQ(committed().size(), 2U);
}

TEST_F(IcebergSink, ARefusedSchemaIsTheRecordsFaultOnlyIfTheCatalogTakesOtherUpdates) {
  start({{"iceberg.tables.evolve-schema-enabled", "true"}});
  send(R"({"id":1})");
  commit();
  lake->deliver = [](const auto&) -> result<void> { return fail(internal_error, "status 500"); };
  EXPECT_TRUE(put(json(R"({"id":2,"odd":1})")).error().retriable());
  EXPECT_THAT(refusals(), IsEmpty());
  int update_count = 0;
  lake->deliver = [&](const auto& apply) -> result<void> {
    // Probes come between the changes of the schema.
    return update_count < 5 && update_count++ % 2 == 0 ? fail(internal_error, "status 500") : apply();
  };
  send(R"({"id":2,"odd":1})");
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("refuses the columns")));
  send(R"({"id":3})");
  EXPECT_THAT(committed(), ElementsAre("id=1", "id=3"));
}

TEST_F(IcebergSink, ANumberThatReplacesACapturedDateIsRefused) {
  start({});
  for (const schema& day : {schema::int32().named("io.debezium.time.Date"), schema::int32()}) {
    ASSERT_TRUE(put(value::structure(schema::structure("t.Value").field("day", day), {2024})));
  }
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("day of type date can't hold this int32")));
}

TEST_F(IcebergSink, MicrosecondsWithoutASchemaAreRefused) {
  start({{"iceberg.tables.upsert-mode-enabled", "true"}, {"iceberg.tables.default-id-columns", "id"}});
  ASSERT_TRUE(put(value::map({{"id", 1}, {"at", value::timestamp(1)}})));
  send(R"({"source":{},"op":"c","after":{"id":2,"at":157766400000000}})");
  send(R"({"id":3,"at":157809600000000,"__deleted":"false"})");
  send(R"({"id":4,"at":157766400000000})");
  send(R"({"id":5,"at":2})");
  send(R"({"source":{},"op":"c","after":{"id":6,"at":1700000000123}})");
  EXPECT_THAT(refusals(), testing::AllOf(testing::SizeIs(3), testing::Each(HasSubstr("may not be in milliseconds"))));
  EXPECT_THAT(committed(), ElementsAre("id=1 at=1000", "id=5 at=2000", "id=6 at=1700000000123000"));
  EXPECT_THAT(running->worker.lines, testing::IsEmpty());
}

TEST_F(IcebergSink, DistantTimesInMillisecondsAreWrittenWithOneWarning) {
  start({{"iceberg.tables.upsert-mode-enabled", "true"}, {"iceberg.tables.default-id-columns", "id"}});
  ASSERT_TRUE(put(value::map({{"id", 1}, {"at", value::timestamp(1)}})));
  // The years 1753, 2999 and 4712.
  send(R"({"source":{},"op":"c","after":{"id":1,"at":-6847804800000}})");
  send(R"({"id":2,"at":32503593600000,"__deleted":"false"})");
  send(R"({"id":3,"at":86560790400000})");
  EXPECT_THAT(committed(),
              ElementsAre("id=1 at=-6847804800000000", "id=2 at=32503593600000000", "id=3 at=86560790400000000"));
  EXPECT_THAT(running->worker.lines, ElementsAre(HasSubstr("column at may not be in milliseconds")));
}

TEST_F(IcebergSink, FieldsFindTheirColumnsThroughTheNameMapping) {
  start({{"iceberg.tables.evolve-schema-enabled", "true"}});
  send(R"({"id":1})");
  commit();
  lake->tables["db.t"].properties["schema.name-mapping.default"] = R"([{"field-id":1,"names":["id","legacy_id"]}])";
  send(R"({"legacy_id":2})");
  EXPECT_THAT(committed(), ElementsAre("id=1", "id=2"));
}

TEST_F(IcebergSink, WarnsOfRoutesThatDifferOnlyInCase) {
  start({{"iceberg.tables", ""}, {"iceberg.tables.dynamic-enabled", "true"}, {"iceberg.tables.route-field", "to"}});
  for (const std::string route : {"db.a", "db.A", "db.a"}) send(R"({"to":")" + route + R"("})");
  EXPECT_THAT(running->worker.lines, ElementsAre(HasSubstr("db.a and db.A both become the table db.a")));
}

TEST_F(IcebergSink, NanosecondsAreRoundedDownOnlyOnRequest) {
  const schema row = schema::structure()
                         .field("n", schema::int64().named("io.debezium.time.NanoTimestamp"))
                         .field("z", schema::string().named("io.debezium.time.ZonedTimestamp"));
  const value precise = value::structure(row, {std::int64_t{-1}, "1970-01-01T01:00:00.000002999+01:00"});
  start({});
  ASSERT_TRUE(put(precise));
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("round-nanoseconds")));
  start({{"iceberg.tables.round-nanoseconds", "true"}});
  ASSERT_TRUE(put(precise));
  EXPECT_THAT(committed(), ElementsAre("n=-1 z=2"));
}

TEST_F(IcebergSink, ADeferredColumnGetsTheTypeOfItsFirstValue) {
  start({{"iceberg.tables.evolve-schema-enabled", "true"}, {"iceberg.tables.defer-null-columns", "true"}});
  const auto row = [](const schema& paid) {
    return schema::structure().field("id", schema::int32()).field("paid", paid.optional());
  };
  ASSERT_TRUE(put(value::structure(row(schema::string()), {1, nullptr})));
  ASSERT_TRUE(put(value::structure(row(schema::timestamp()), {2, value::timestamp(5)})));
  ASSERT_TRUE(put(value::structure(row(schema::string()), {3, nullptr})));
  EXPECT_THAT(committed(), ElementsAre("id=1", "id=2 paid=5000", "id=3"));
  EXPECT_EQ(lake->columns("db.t"), "id int required, paid timestamptz");
}

TEST_F(IcebergSink, ARequestedResetFailsIfTheCatalogHidesTables) {
  start({{"iceberg.tables.dynamic-enabled", "true"}, {"iceberg.tables.route-field", "to"}});
  lake->listing_refusal = fatal("status 403").error();
  const std::vector<connect::topic_offset> partitions = {{"t", 0, -1}};
  EXPECT_THAT(reset_tables(services_of(lake), options, partitions).error().message, HasSubstr("status 403"));
  EXPECT_TRUE(reset_tables(services_of(lake), options, partitions, true));
}

TEST_F(IcebergSink, MergedManifestsKeepTheirRowsDeletesAndPartitionBounds) {
  start({{"iceberg.tables.upsert-mode-enabled", "true"}, {"iceberg.tables.default-partition-by", "v"}});
  std::map<int, std::string> expected;
  for (int i = 0; i < 115; ++i) {
    const int id = i * 7 % 30;
    ASSERT_TRUE(put(i % 4 == 3 ? value() : value::map({{"id", id}, {"v", 300 - 5 * i}}), value::map({{"id", id}})));
    expected[id] = "id=" + std::to_string(id) + " v=" + std::to_string(300 - 5 * i);
    if (i % 4 == 3) expected.erase(id);
    commit();
  }
  const auto rows = expected | std::views::values;
  EXPECT_EQ(lake->rows("db.t"), std::multiset<std::string>(rows.begin(), rows.end()));
  const std::vector<manifest_file> manifests = lake->manifests("db.t");
  EXPECT_LT(manifests.size(), 30U);
  for (const manifest_file& one : manifests) {
    if (one.content != 0) continue;
    std::set<std::int64_t> values;
    for (const avro_record& entry : read_avro_file(lake->files.at(one.location)).value()) {
      values.insert(entry.at(2)["partition"]["v"].integer());
    }
    const partition_summary& summary = one.partitions.value().at(0);
    const char* lower = summary.lower_bound.value().data();
    const char* upper = summary.upper_bound.value().data();
    EXPECT_EQ(take_number<std::int32_t>(lower), *values.begin());
    EXPECT_EQ(take_number<std::int32_t>(upper), *values.rbegin());
  }
}

TEST_F(IcebergSink, TheCostOfACommitDoesNotGrowWithTheTablesAge) {
  const char* const wanted = std::getenv("MOLDAU_ICEBERG_COMMITS");
  const int fifth = (wanted == nullptr ? 500 : std::stoi(wanted)) / 5;
  start({{"iceberg.tables.upsert-mode-enabled", "true"}});
  std::vector<std::size_t> costs;
  for (int part = 0; part < 5; ++part) {
    lake->moved_bytes = lake->loaded_snapshots = 0;
    for (int i = 0; i < fifth; ++i) {
      ASSERT_TRUE(put(value::map({{"id", next_offset}}), value::map({{"id", next_offset}})));
      const std::int64_t safe = commit();
      ASSERT_EQ(safe, next_offset);
    }
    EXPECT_LE(lake->loaded_snapshots, 3U * static_cast<std::size_t>(fifth));
    // Ten of data and ten of deletes for each power of ten.
    EXPECT_LE(lake->manifests("db.t").size(), 20 * std::to_string(next_offset).size());
    costs.push_back(lake->moved_bytes / static_cast<std::size_t>(fifth));
  }
  RecordProperty("bytes_per_commit", testing::PrintToString(costs));
  EXPECT_LT(costs.back(), costs.front() * 5 / 4);
}

TEST_F(IcebergSink, ANestedPlaceholderIsRefused) {
  start({{"iceberg.tables.upsert-mode-enabled", "true"}, {"iceberg.tables.default-id-columns", "id"}});
  send(R"({"id":1,"s":{"t":"a"},"l":[{"t":"a"}]})");
  send(R"({"id":1,"s":{"t":"__debezium_unavailable_value"}})");
  send(R"({"id":1,"l":[{"t":"a"},{"t":"__debezium_unavailable_value"}]})");
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("field s holds unavailable"), HasSubstr("field l holds unavailable")));
}

TEST_F(IcebergSink, TheDeletedMarkerIsTrueOrFalseInAnyCase) {
  start({{"iceberg.tables.upsert-mode-enabled", "true"}, {"iceberg.tables.default-id-columns", "id"}});
  send(R"({"id":1,"__deleted":"FALSE"})");
  send(R"({"id":2,"__deleted":null})");
  send(R"({"id":1,"__deleted":"True"})");
  send(R"({"id":3,"__deleted":1})");
  send(R"({"id":3,"__deleted":"yes"})");
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("true or false"), HasSubstr("true or false")));
  EXPECT_THAT(committed(), ElementsAre("id=2"));
}

TEST_F(IcebergSink, AListWhoseItemsShowNoTypeIsRefused) {
  start({{"iceberg.tables.evolve-schema-enabled", "true"}});
  send(R"({"id":1,"a":[],"b":{},"c":{"d":null}})");
  for (const std::string list : {"[null,null]", "[{}]", "[[]]", R"({"a":[null]})"}) {
    send(R"({"id":2,"z":)" + list + "}");
    EXPECT_THAT(refusals(), ElementsAre(HasSubstr("show no type"))) << list;
  }
  EXPECT_THAT(committed(), ElementsAre("id=1"));
}

TEST_F(IcebergSink, ARouteThatTheCatalogRejectsRefusesOnlyItsRecord) {
  start({{"iceberg.tables.dynamic-enabled", "true"}, {"iceberg.tables.route-field", "to"}});
  lake->before_call = []() -> result<void> { return fail(bad_request, "status 400"); };
  send(R"({"to":"db.a%b"})");
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("status 400")));
  EXPECT_FALSE(put(json(R"({"to":"db.plain_1"})")));
}

TEST_F(IcebergSink, PartitionColumnsOfANewTableMayBeNullOrIsoText) {
  start({{"iceberg.tables.default-partition-by", "r, day(a), month(b), hour(c), year(d), bucket(16, id)"}});
  send(R"({"id":1,"r":null,"a":"2024-01-02T03:04:05Z","b":"2024-01-02","c":"2024-01-02T03:04:05","d":null})");
  send(R"({"id":2,"r":"eu"})");
  ASSERT_THAT(refusals(), IsEmpty());
  EXPECT_EQ(lake->columns("db.t"), "id long, a timestamptz, b date, c timestamp, r string, d timestamptz");
  EXPECT_EQ(lake->tables["db.t"].specs[0]["fields"].items()[5]["transform"].text(), "bucket[16]");
  EXPECT_EQ(committed().size(), 2U);
  lake->tables.clear();
  start({{"iceberg.tables.default-partition-by", "day(a)"}});
  EXPECT_THAT(put(json(R"({"a":1704164645})")).error().message, HasSubstr("TimestampConverter"));
}

TEST_F(IcebergSink, ALargerScaleIsRefusedWithARemedy) {
  start({{"iceberg.tables.evolve-schema-enabled", "true"}});
  for (const auto& [text, scale] : {std::pair("1.25", 2), std::pair("1.2345", 4)})
    ASSERT_TRUE(put(value::map({{"m", connect::parse_decimal(text, scale).value()}})));
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("rename the column")));
}

TEST(IcebergSettings, ATableInS3HasNoLocalFolders) {
  for (const char* const name : {"write.data.path", "write.metadata.path"}) {
    for (const char* const folder : {"/tmp/x", "file:/tmp/x"}) {
      EXPECT_FALSE(read_write_options({{name, folder}}, "s3://bucket/t", {})) << name << folder;
      EXPECT_TRUE(read_write_options({{name, folder}}, "file:///lake/t", {})) << name << folder;
    }
    EXPECT_TRUE(read_write_options({{name, "s3://other/t"}}, "s3://bucket/t", {}));
  }
}

TEST_F(IcebergSink, TheSchemaEvolvesOnlyForRecordsThatThenFit) {
  start({{"iceberg.tables.evolve-schema-enabled", "true"}});
  const schema row = schema::structure().field("id", schema::int32()).field("name", schema::string());
  ASSERT_TRUE(put(value::structure(row, {1, "a"})));
  EXPECT_EQ(lake->columns("db.t"), "id int required, name string required");
  send(R"({"id":1.5,"junk":1})");
  send(R"({"id":5000000000,"note":"b","later":null})");
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("id of type int can't hold")));
  EXPECT_EQ(lake->columns("db.t"), "id long required, name string, note string");
  EXPECT_THAT(committed(), ElementsAre("id=1 name=a", "id=5000000000 note=b"));
}

TEST_F(IcebergSink, UnknownFieldsAreRefusedUntilSomeoneAddsTheirColumn) {
  start({{"iceberg.tables.schema-case-insensitive", "true"}});
  send(R"({"id":1})");
  send(R"({"ID":2,"a":null})");
  send(R"({"id":3,"a":"x"})");
  send(R"({"id":3,"ID":4})");
  EXPECT_THAT(refusals(), ElementsAre(HasSubstr("no column for the field a"), HasSubstr("Two fields")));
  const services with = services_of(lake);
  const table_client other{with, "other", "db.t", "main"};
  table_schema wider = other.load().value().columns;
  wider.root.children.push_back({.name = "a", .kind = type_kind::string});
  ASSERT_TRUE(other.change_schema(other.load().value(), wider));
  send(R"({"id":5,"a":"x"})");
  EXPECT_THAT(committed(), ElementsAre("id=1", "id=2", "id=5 a=x"));
  start({{"iceberg.tables.ignore-unknown-fields", "true"}});
  send(R"({"id":6,"b":"x"})");
  EXPECT_EQ(committed().count("id=6"), 1U);
}

TEST_F(IcebergSink, DynamicRoutesMustNameATable) {
  start({{"iceberg.tables.dynamic-enabled", "true"},
         {"iceberg.tables.route-field", "to"},
         {"iceberg.tables.upsert-mode-enabled", "true"}});
  for (const std::string to : {R"("DB.A")", R"("db./../a")", R"("a")", "null"})
    send(R"({"id":1,"to":)" + to + "}", R"({"id":1})");
  send("null", R"({"id":1})");
  EXPECT_THAT(refusals(),
              ElementsAre(HasSubstr("isn't NAMESPACE.TABLE"), HasSubstr("isn't NAMESPACE.TABLE"),
                          HasSubstr("no value in the route field"), HasSubstr("tombstone can't be routed")));
  EXPECT_THAT(committed("db.a"), ElementsAre("id=1 to=DB.A"));
}

TEST_F(IcebergSink, AResetFencesATaskThatStillHoldsRecordsOfTheOldTopic) {
  start({});
  send(R"({"id":1})");
  ASSERT_TRUE(reset_tables(services_of(lake), options, std::vector<connect::topic_offset>{{"t", 0, -1}}));
  EXPECT_EQ(commit(), 0);
  start({});
  next_offset = 0;
  send(R"({"id":2})");
  EXPECT_THAT(committed(), ElementsAre("id=2"));
}

TEST_F(IcebergSink, UncommittedRecordsOfADroppedTableAreReadAgain) {
  start({});
  send(R"({"id":1})");
  lake->tables.clear();
  EXPECT_EQ(commit(), 0);
  EXPECT_THAT(running->worker.positions, ElementsAre(connect::topic_offset{"t", 0, 0}));
}

TEST_F(IcebergSink, AMissingTableOrARefusedCommitFailsTheTask) {
  start({{"iceberg.tables.auto-create-enabled", "false"}});
  EXPECT_THAT(put(json(R"({"id":1})")).error().message, HasSubstr("db.t doesn't exist"));
  start({{"iceberg.control.commit.interval-ms", "0"}});
  lake->deliver = [](const auto&) -> result<void> { return fatal("403"); };
  EXPECT_EQ(put(json(R"({"id":1})")).error(), fatal("403").error());
}

TEST_F(IcebergSink, MemoryIsBoundedWithManyKeysPartitionsAndTables) {
  for (const char* const upserts : {"false", "true"}) {
    lake->tables.clear();
    start({{"iceberg.tables.dynamic-enabled", "true"},
           {"iceberg.tables.route-field", "to"},
           {"iceberg.tables.default-partition-by", "id"},
           {"iceberg.tables.default-id-columns", "id"},
           {"iceberg.tables.upsert-mode-enabled", upserts},
           {"iceberg.buffer.bytes", "40000"}});
    for (int id = 0; id < 300; ++id) {
      ASSERT_TRUE(put(value::map({{"id", id}, {"to", "db.t" + std::to_string(id / 10)}})));
      ASSERT_LT(running->task.held_bytes(), 45000U);
    }
    EXPECT_EQ(committed("db.t7").size(), 10U);
  }
}

TEST_F(IcebergSink, AnyValueIsWrittenOrRefusedWithoutFailingTheTask) {
  for (std::uint64_t seed = 0; seed < 30; ++seed) {
    lake->tables.clear();
    start({{"iceberg.tables.evolve-schema-enabled", "true"}});
    test_support::random_values values(seed);
    for (int id = 0; id < 12; ++id) {
      const auto done = put(value::map({{"id", id}, {"v" + std::to_string(id % 4), values.any()}}));
      ASSERT_TRUE(done) << seed << ": " << done.error().message;
    }
    EXPECT_EQ(committed().size() + refusals().size(), 12U) << seed;
  }
}

TEST(IcebergSettings, UnsupportedAndContradictorySettingsAreRefused) {
  const std::pair<std::string, std::string> cases[] = {
      {"iceberg.catalog.catalog-impl", "org.apache.iceberg.aws.glue.GlueCatalog"},
      {"iceberg.catalog.rest.sigv4-enabled", "true"},
      {"iceberg.catalog.uri", "thrift://hive:9083"},
      {"iceberg.catalog.s3.acl", "public-read"},
      {"iceberg.hadoop.fs.s3a.endpoint", "x"},
      {"iceberg.tables", "no_namespace"},
      {"iceberg.tables.write-props.write.format.default", "orc"},
      {"iceberg.tables.auto-create-props.format-version", "3"},
      {"iceberg.tables.default-partition-by", "bucket(id, 0)"},
      {"iceberg.tables.default-partition-by", "day(a"},
      {"iceberg.table.db.other.id-columns", "id"},
      {"iceberg.table.db.t.route-regex", "a"}};
  for (const auto& [key, text] : cases) {
    const auto options = read_options(sink_settings({{key, text}}));
    ASSERT_FALSE(options) << key;
    EXPECT_THAT(options.error().message, HasSubstr(key));
  }
  EXPECT_TRUE(read_options(sink_settings({{"iceberg.catalog", "lake"},
                                          {"iceberg.control.topic", "control"},
                                          {"iceberg.catalog.io-impl", "org.apache.iceberg.aws.s3.S3FileIO"},
                                          {"iceberg.tables.default-partition-by", "days(a), bucket(b, 4),c"}})));
}

}  // namespace
}  // namespace moldau::connectors::iceberg::test
