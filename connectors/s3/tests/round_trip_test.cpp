// The sink writes records to a bucket, and the source restores them.
#include <gmock/gmock.h>

#include <limits>

#include "common/tests/random_values.hpp"
#include "core/values/written_numbers.hpp"
#include "drivers.hpp"

namespace moldau::connectors::s3::testing {
namespace {

using connect::value;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class S3RoundTrip : public ::testing::Test {
 protected:
  void add(value key, value content, std::vector<connect::header> headers = {}) {
    connect::record& one = logs_[0].emplace_back(sink_record(std::ssize(logs_[0]), std::move(content)));
    one.key = std::move(key);
    one.headers = std::move(headers);
  }
  static connect::properties with_stores(connect::properties given) {
    given.insert({{"format.class", "JsonFormat"}, {"store.kafka.keys", "true"}, {"store.kafka.headers", "true"}});
    return given;
  }
  /// Returns the records that the sink didn't refuse.
  std::vector<connect::record> back_up(connect::properties given = {}) {
    given.insert({{"keys.format.class", "JsonFormat"},
                  {"headers.format.class", "JsonFormat"},
                  {"flush.size", "7"},
                  {"rotate.interval.ms", "1"}});
    bucket_ = {};
    std::int64_t now_ms = 0;
    sink_driver sink(bucket_, now_ms, options_of<confluent_sink_keys>(with_stores(given)), logs_, {0});
    sink.put_all();
    now_ms = 1;
    EXPECT_THAT(sink.pre_commit(), ElementsAre(std::ssize(logs_[0])));
    warnings_ = sink.worker.lines;
    std::vector<connect::record> out = logs_[0];
    for (const auto& refused : sink.worker.reported) {
      std::erase_if(out, [&](const connect::record& one) { return one.offset == refused.first.offset; });
    }
    return out;
  }
  result<std::vector<connect::record>> restore(const connect::properties& given = {}) {
    source_driver source(bucket_, options_of<confluent_source_keys>(with_stores(given)));
    MOLDAU_TRY(source.read_all());
    return source.records;
  }
  /// The names, kinds and contents, also of NaN.
  static std::vector<std::string> describe(const std::vector<connect::header>& headers) {
    std::vector<std::string> out;
    for (const connect::header& one : headers) {
      out.push_back(one.name + " " + std::to_string(static_cast<int>(one.value.kind())) + " " +
                    values::to_json(one.value));
    }
    return out;
  }

  connect::properties with_avro(connect::properties given = {}) const {
    for (const char* key : {"format.class", "keys.format.class", "headers.format.class"}) given[key] = "AvroFormat";
    given.insert(byte_headers_.begin(), byte_headers_.end());
    return given;
  }
  static connect::schema schema_of(const value& scalar) {
    using connect::schema;
    using connect::value_kind;
    if (scalar.is_null()) return schema::string().optional();
    if (scalar.kind() == value_kind::decimal) return schema::decimal(scalar.scale());
    if (scalar.kind() == value_kind::date) return schema::date();
    if (scalar.kind() == value_kind::time) return schema::time();
    if (scalar.kind() == value_kind::timestamp) return schema::timestamp();
    return schema::of(static_cast<connect::schema_type>(scalar.kind()));
  }
  /// Two generated scalars: alone, in an array, in a map and in a nested structure.
  static value random_row(test_support::random_values& random) {
    using connect::schema;
    const value a = random.scalar();
    const value b = random.scalar();
    const schema inner = schema::structure("shop.Inner").field("b", schema_of(b).optional());
    const schema row = schema::structure("shop.Row")
                           .field("a", schema_of(a))
                           .field("list", schema::array(schema_of(a).optional()))
                           .field("map", schema::map(schema_of(a), schema_of(b)))
                           .field("inner", inner);
    return value::structure(row, {a, value::array({a, {}}), value::map({{a, b}}), value::structure(inner, {b})});
  }

  const connect::properties byte_headers_ = {
      {"header.converter", "org.apache.kafka.connect.converters.ByteArrayConverter"}};
  const value binary_ = value::bytes(as_bytes(std::string_view("\0\n\xff", 3)));
  fake_bucket bucket_;
  sink_driver::partition_logs logs_{1};
  std::vector<std::string> warnings_;
};

TEST_F(S3RoundTrip, HeadersKeepTheirTypes) {
  std::vector<connect::header> headers;
  for (const value& one :
       {binary_, value("AQ=="), value(), value(std::int8_t{-128}), value(std::int16_t{5}), value(5),
        value(std::int64_t{5}), value(7.038531e-26F), value(std::numeric_limits<float>::denorm_min()),
        value(std::numeric_limits<double>::quiet_NaN()), value(-std::numeric_limits<float>::infinity()),
        *connect::parse_decimal("12.50"), value::date(19723), value::time(1), value::timestamp(-1)}) {
    headers.push_back({.name = "h", .value = one});
  }
  add("k", 1, headers);
  ASSERT_EQ(back_up().size(), 1U);
  EXPECT_THAT(bucket_.objects.at("topics/t/partition=0/t+0+0000000000.headers.json"),
              ::testing::StartsWith(R"([{"key":"h","value":"AAr/","type":"bytes"},{"key":"h","value":"AQ=="},)"));
  EXPECT_EQ(describe(restore(byte_headers_).value().at(0).headers), describe(headers));
  // The default converter would write bytes in base64.
  EXPECT_EQ(restore().value().at(0).headers.at(0).value.text(), as_text(binary_.bytes()));
}

TEST_F(S3RoundTrip, JsonStringsWithoutATypeAreBytesOnlyOnRequest) {
  add(binary_, binary_, {{.name = "h", .value = "AAr/"}});
  back_up();
  EXPECT_EQ(restore(byte_headers_).value().at(0).key, value("AAr/"));
  connect::properties given = byte_headers_;
  given["format.json.base64"] = "keys,values,headers";
  const connect::record read = restore(given).value().at(0);
  EXPECT_TRUE(read.key == binary_ && read.value == binary_ && read.headers.at(0).value == binary_);
  add("not base64", binary_);
  back_up();
  EXPECT_THAT(restore(given).error().message, HasSubstr("record 2: its key isn't base64"));
  given["format.json.base64"] = "key";
  EXPECT_THROW(static_cast<void>(restore(given)), std::runtime_error);
}

TEST_F(S3RoundTrip, UnreadableHeadersAreNotDropped) {
  add("k", 1);
  back_up();
  for (const char* line :
       {R"({"h":1})", "[1]", R"([{"key":"h","value":300,"type":"int8"}])", R"([{"key":"h","value":1,"type":"new"}])"}) {
    bucket_.objects.at("topics/t/partition=0/t+0+0000000000.headers.json") = line;
    EXPECT_FALSE(restore()) << line;
  }
}

TEST_F(S3RoundTrip, ASeparatorInAKeyOrValueShiftsNoOtherRecord) {
  add(binary_, "1");
  add("b", "2\n");
  add("c", "3");
  connect::properties given = {{"format.class", "ByteArrayFormat"}, {"keys.format.class", "ByteArrayFormat"}};
  EXPECT_EQ(back_up(given).size(), 1U);
  const std::vector<connect::record> read = restore(given).value();
  ASSERT_EQ(read.size(), 1U);
  EXPECT_TRUE(as_text(read[0].key.bytes()) == "c" && as_text(read[0].value.bytes()) == "3");

  given["format.bytearray.base64"] = "true";
  EXPECT_EQ(back_up(given).size(), 3U);
  EXPECT_EQ(restore(given).value().at(0).key, binary_);

  EXPECT_EQ(
      back_up({{"format.class", "ByteArrayFormat"}, {"store.kafka.keys", "false"}, {"store.kafka.headers", "false"}})
          .size(),
      3U);
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("The value contains format.bytearray.separator")));
}

TEST_F(S3RoundTrip, GeneratedRecordsComeBackOrAreRefused) {
  test_support::for_each_seed([&](test_support::random_values& random) {
    logs_[0].clear();
    for (int i = 0; i < 60; ++i) {
      const value key = random.any();
      const value content = random.any();
      add(key, content, {{.name = "a", .value = random.scalar()}, {.name = "a", .value = random.scalar()}});
    }
    const std::vector<connect::record> written = back_up();
    const std::vector<connect::record> read = restore(byte_headers_).value();
    EXPECT_FALSE(written.empty());
    ASSERT_EQ(read.size(), written.size());
    for (std::size_t i = 0; i < read.size(); ++i) {
      EXPECT_EQ(values::to_json(read[i].key), values::to_json(written[i].key));
      EXPECT_EQ(values::to_json(read[i].value), values::to_json(written[i].value));
      EXPECT_EQ(describe(read[i].headers), describe(written[i].headers));
    }
    // These partitioners look into the values. `back_up` checks that the task gets through all of them.
    back_up({{"partitioner.class", "FieldPartitioner"}, {"partition.field.name", "a.b"}});
    back_up({{"partitioner.class", "DailyPartitioner"},
             {"timezone", "UTC"},
             {"timestamp.extractor", "RecordField"},
             {"timestamp.field", "a"}});
  });
}

TEST_F(S3RoundTrip, GeneratedNumberTextsComeBackAsTheyWere) {
  test_support::for_each_seed([&](test_support::random_values& random) {
    logs_[0].clear();
    std::vector<std::string> texts;
    for (int i = 0; i < 100; ++i) {
      add("k", values::parse_record_json(texts.emplace_back("[" + random.number_text() + "]")).value());
    }
    back_up();
    std::vector<std::string> read;
    for (const auto records = restore().value(); const connect::record& one : records) {
      read.push_back(values::to_json(one.value));
    }
    EXPECT_EQ(read, texts);
  });
}

TEST_F(S3RoundTrip, GeneratedRecordsComeBackFromAvroOrAreRefused) {
  test_support::for_each_seed([&](test_support::random_values& random) {
    for (const char* codec : {"null", "deflate", "snappy", "zstandard"}) {
      logs_[0].clear();
      for (int i = 0; i < 18; ++i) {
        const value key = random.scalar();
        const value content = i < 6 ? random.any() : i < 12 ? random.scalar() : random_row(random);
        add(key, content, {{.name = "a", .value = random.scalar()}});
        logs_[0].back().key_schema = schema_of(key);
        if (i >= 6 && i < 12) logs_[0].back().value_schema = schema_of(content);
      }
      const auto written = back_up(with_avro({{"avro.codec", codec}, {"behavior.on.null.values", "keep"}}));
      const std::vector<connect::record> read = restore(with_avro()).value();
      EXPECT_GT(written.size(), 6U);
      ASSERT_EQ(read.size(), written.size());
      for (std::size_t i = 0; i < read.size(); ++i) {
        EXPECT_EQ(describe({{.value = read[i].key}}), describe({{.value = written[i].key}}));
        EXPECT_EQ(values::to_json(read[i].value), values::to_json(written[i].value));
        EXPECT_TRUE(read[i].key_schema == written[i].key_schema) << values::to_json(read[i].key);
        EXPECT_TRUE(read[i].value.is_null() || read[i].value_schema == written[i].value_schema)
            << values::to_json(read[i].value);
        EXPECT_EQ(describe(read[i].headers), describe(written[i].headers));
      }
    }
  });
}

TEST_F(S3RoundTrip, AnAvroEnumKeepsItsNameInFieldsWithDifferentDefaults) {
  using connect::schema;
  const std::string key = "io.confluent.connect.avro.Enum";
  const schema state = schema::string()
                           .named("shop.State")
                           .parameter(key, "shop.State")
                           .parameter(key + ".A", "A")
                           .parameter(key + ".B", "B");
  const schema row =
      schema::structure("shop.Row").field("now", state.with_default("A")).field("before", state.optional());
  add("k", value::structure(row, {"B", nullptr}), {});
  logs_[0].back().value_schema = row;
  ASSERT_EQ(back_up(with_avro()).size(), 1U);
  EXPECT_THAT(bucket_.objects.at("topics/t/partition=0/t+0+0000000000.avro"), HasSubstr(R"(["null","State"])"));
  const connect::record read = restore(with_avro()).value().at(0);
  EXPECT_EQ(values::to_json(read.value), R"({"now":"B","before":null})");
  EXPECT_EQ(read.value_schema.field_type(0).default_value().value_or(value()).text(), "A");
  EXPECT_FALSE(read.value_schema.field_type(1).default_value());
}

TEST_F(S3RoundTrip, AvroResumesInAnyBlockAndReportsDamage) {
  for (int i = 0; i < 5; ++i) add(i, std::string(40'000, static_cast<char>('a' + i)));
  const connect::properties given = with_avro({{"avro.codec", "snappy"}, {"record.batch.max.size", "1"}});
  back_up(given);
  source_driver source(bucket_, options_of<confluent_source_keys>(with_stores(given)));
  for (const connect::record& written : logs_[0]) {
    const auto polled = source.poll();
    ASSERT_TRUE(polled) << polled.error().message;
    EXPECT_TRUE(source.records.back().key == written.key && source.records.back().value == written.value);
    source.restart();
  }
  std::string& object = bucket_.objects.at("topics/t/partition=0/t+0+0000000000.avro");
  const std::string whole = object;
  for (const std::size_t cut : {std::size_t{1}, std::size_t{17}, whole.size() / 2, whole.size() - 10}) {
    object = whole.substr(0, whole.size() - cut);
    EXPECT_FALSE(restore(given)) << cut;
    object = whole;
    object[whole.size() - cut] ^= 1;
    EXPECT_FALSE(restore(given)) << cut;
  }
  object = whole;
  EXPECT_THAT(restore(with_avro({{"record.max.bytes", "50000"}})).error().message, HasSubstr("record.max.bytes"));
  EXPECT_THROW(back_up(with_avro({{"avro.codec", "bzip2"}})), std::runtime_error);
}

TEST_F(S3RoundTrip, KeptTombstonesComeBackInTheirPlace) {
  for (const value& content : {value(), binary_, value(), value(), binary_, value()}) {
    add("k", content);
    if (!content.is_null()) logs_[0].back().value_schema = connect::schema::bytes();
  }
  for (const char* format : {"JsonFormat", "AvroFormat", "ByteArrayFormat"}) {
    connect::properties given = {
        {"format.class", format}, {"format.bytearray.base64", "true"}, {"behavior.on.null.values", "keep"}};
    if (std::string_view(format) == "JsonFormat") given["format.json.base64"] = "values";
    back_up(given);
    EXPECT_EQ(bucket_.data().size(), 6U) << "only a leading tombstone has objects of its own";
    const std::vector<connect::record> read = restore(given).value();
    ASSERT_EQ(read.size(), logs_[0].size()) << format;
    for (std::size_t i = 0; i < read.size(); ++i) {
      EXPECT_TRUE(read[i].key == logs_[0][i].key && read[i].value == logs_[0][i].value &&
                  read[i].value_schema == logs_[0][i].value_schema)
          << format << " " << i;
    }
  }
  EXPECT_THROW(back_up({{"format.class", "ByteArrayFormat"}, {"behavior.on.null.values", "keep"}}), std::runtime_error);
}

}  // namespace
}  // namespace moldau::connectors::s3::testing
