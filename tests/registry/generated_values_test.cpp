// Generated values through every built-in converter and transform. MOLDAU_SIM_SEEDS gives a longer run, and
// MOLDAU_SIM_FIRST its first seed.

#include <cstdlib>
#include <map>

#include "connect/data/guess.hpp"
#include "connect/stock.hpp"
#include "served_registry.hpp"
#include "value_generator.hpp"

namespace moldau::registry_tests {
namespace {

using connect::properties;
using connect::typed_value;
using connect::value;
using connect::value_kind;
using plugin_kind = connect::abi::plugin_kind;

void for_each_seed(const std::function<void(std::uint64_t)>& run) {
  const auto setting = [](const char* name, std::uint64_t otherwise) -> std::uint64_t {
    const char* const text = std::getenv(name);
    return text != nullptr ? std::strtoull(text, nullptr, 10) : otherwise;
  };
  const std::uint64_t first = setting("MOLDAU_SIM_FIRST", 1);
  const std::uint64_t count = std::max<std::uint64_t>(setting("MOLDAU_SIM_SEEDS", 0), 30);
  for (std::uint64_t seed = first; seed < first + count && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("MOLDAU_SIM_FIRST=" + std::to_string(seed));
    run(seed);
  }
}

/// "Cast" for org.apache.kafka.connect.transforms.Cast$Key.
std::string short_name(const connect::plugin& of) {
  const std::string name = of.class_name.substr(of.class_name.rfind('.') + 1);
  return name.substr(0, name.find('$'));
}

std::vector<connect::plugin> stock_of(plugin_kind kind) {
  std::vector<connect::plugin> out = connect::stock_plugins();
  std::erase_if(out, [&](const connect::plugin& each) { return each.kind != kind; });
  return out;
}

properties converter_settings(const std::string& name, value_generator& random) {
  const auto flag = [&] { return random.pick({"true", "false"}); };
  const std::string decimals = random.pick({"BASE64", "NUMERIC"});
  if (name == "JsonConverter") return {{"decimal.format", decimals}, {"replace.null.with.default", "false"}};
  if (name == "StringConverter") return {{"converter.encoding", random.pick({"UTF-8", "ISO-8859-1", "US-ASCII"})}};
  if (name == "AvroConverter") return {{"connect.meta.data", flag()}, {"normalize.schemas", flag()}};
  if (name == "JsonSchemaConverter") {
    return {{"decimal.format", decimals}, {"object.additional.properties", flag()}, {"normalize.schemas", flag()}};
  }
  if (name != "ProtobufConverter") return {};
  return {{"wrapper.for.nullables", flag()}, {"connect.meta.data", flag()}, {"normalize.schemas", flag()}};
}

/// The part of a value that the converter's format can express.
std::string expressed_text(const std::string& converter, const value& of) {
  if (converter == "StringConverter") return values::java_text(of);
  if (converter == "SimpleHeaderConverter") return connect::plain_text(of);
  const bool is_narrow = of.kind() == value_kind::int8 || of.kind() == value_kind::int16;
  if (converter == "ProtobufConverter" && is_narrow) return exact_text(static_cast<std::int32_t>(of.integer()));
  return exact_text(of);
}

class GeneratedValues : public RegistryClients {
 protected:
  struct tally {
    int sent = 0;
    int arrived = 0;
  };

  std::unique_ptr<connect::converter> make(const connect::plugin& type, properties with) const {
    if (type.class_name.starts_with("io.confluent.")) with.merge(login());
    auto out = type.make_converter();
    must(out->configure(connect::settings(type.definition(), with), false));
    return out;
  }

  /// A value that is written must be read as it was.
  static void send(const std::string& name, connect::converter& by, const std::string& topic, const typed_value& given,
                   tally& counts) {
    SCOPED_TRACE(name + ": " + exact_text(given.value));
    ++counts.sent;
    const auto bytes = by.to_bytes(topic, given.schema, given.value);
    if (!bytes) {
      EXPECT_EQ(bytes.error().code, errc::invalid_record) << bytes.error().message;
      return;
    }
    ++counts.arrived;
    const auto read = by.from_bytes(topic, *bytes ? std::optional((*bytes)->view()) : std::nullopt);
    ASSERT_TRUE(read) << read.error().message;
    EXPECT_EQ(expressed_text(name, read->value), expressed_text(name, given.value));
  }
};

TEST_F(GeneratedValues, PassThroughEveryConverterUnchangedOrAreRefused) {
  const auto converters = stock_of(plugin_kind::converter);
  std::map<std::string, tally> rows;
  std::map<std::string, tally> scalars;
  std::map<std::string, tally> documents;
  for_each_seed([&](std::uint64_t seed) {
    for (const connect::plugin& type : converters) {
      const std::string name = short_name(type);
      const std::string topic = name + std::to_string(seed);
      value_generator random(seed, name == "JsonSchemaConverter" ? json_union_name
                                   : name == "AvroConverter"     ? avro_union_name
                                                                 : "");
      properties with = converter_settings(name, random);
      auto converter = make(type, with);
      const connect::schema row = random.row_schema();
      for (int i = 0; i < 8; ++i) send(name, *converter, topic, {row, random.value_of(row)}, rows[name]);
      // Each schema costs a registry several requests.
      for (int i = type.class_name.starts_with("io.confluent.") ? 1 : 30; i > 0; --i) {
        const connect::schema scalar = random.scalar_schema();
        for (int j = 0; j < 4; ++j)
          send(name, *converter, topic + "s", {scalar, random.value_of(scalar)}, scalars[name]);
      }
      for (int i = 0; i < 8; ++i) {
        static_cast<void>(converter->to_bytes(topic, row, random.misfit_of(row)));
        static_cast<void>(converter->to_bytes(name, {}, random.misfit_of(connect::schema::string())));
      }
      if (name == "JsonConverter") converter = make(type, {{"schemas.enable", random.pick({"true", "false"})}});
      for (int i = 0; i < 8; ++i) send(name, *converter, name, {{}, random.document(3)}, documents[name]);
    }
  });
  // Refusing everything would pass too.
  for (const connect::plugin& type : converters) EXPECT_GT(scalars[short_name(type)].arrived, 0) << type.class_name;
  for (const char* name : {"JsonConverter", "AvroConverter", "JsonSchemaConverter", "ProtobufConverter"}) {
    EXPECT_GT(rows[name].arrived * 2, rows[name].sent) << name;
  }
  for (const char* name : {"JsonConverter", "AvroConverter", "JsonSchemaConverter"}) {
    EXPECT_GT(documents[name].arrived * 2, documents[name].sent) << name;
  }
}

properties transform_settings(const std::string& name, value_generator& random) {
  const std::string field = random.pick({"a", "a", "b", "id"});
  const std::string type = random.pick({"int8", "int32", "int64", "float32", "float64", "boolean", "string"});
  const std::map<std::string, properties> all = {
      {"Cast", {{"spec", random.one_in(3) ? type : field + ":" + type}}},
      {"DropHeaders", {{"headers", "h"}}},
      {"ExtractField", {{"field", random.one_in(3) ? "a.b" : field}, {"field.syntax.version", "V2"}}},
      {"Filter", {}},
      {"Flatten", {{"delimiter", "_"}}},
      {"HeaderFrom", {{"fields", field}, {"headers", "h"}, {"operation", random.pick({"move", "copy"})}}},
      {"HoistField", {{"field", field}}},
      {"InsertField", {{"timestamp.field", field}, {"offset.field", "offset!"}}},
      {"InsertHeader", {{"header", "h"}, {"value.literal", random.pick({"1", "[1.5]", "2020-01-01"})}}},
      {"MaskField", {{"fields", field}, {"replacement", random.pick({"", "300", "x"})}}},
      {"RegexRouter", {{"regex", "(.*)"}, {"replacement", "$1-x"}}},
      {"ReplaceField", {{"exclude", "key"}, {"renames", field + ":value"}}},
      {"SetSchemaMetadata",
       {{"schema.name", std::string(random.pick<std::string_view>({"a.B", connect::decimal_name}))}}},
      {"TimestampConverter",
       {{"field", random.one_in(3) ? "" : field},
        {"target.type", random.pick({"string", "unix", "Date", "Time", "Timestamp"})},
        {"format", "yyyy-MM-dd"},
        {"unix.precision", random.pick({"nanoseconds", "milliseconds", "seconds"})}}},
      {"TimestampRouter", {}},
      {"ValueToKey", {{"fields", field}}}};
  properties out = all.at(name);
  out["replace.null.with.default"] = random.pick({"true", "false"});
  return out;
}

typed_value any_part(value_generator& random) {
  if (random.one_in(4)) return {{}, random.document(2)};
  const connect::schema type = random.one_in(4) ? random.any_schema(1) : random.row_schema();
  if (random.one_in(10)) return {type, nullptr};
  return {type, random.one_in(4) ? random.misfit_of(type) : random.value_of(type)};
}

TEST(GeneratedRecords, PassThroughChainsOfEveryTransformOrAreRefused) {
  auto transforms = stock_of(plugin_kind::transform);
  // It needs the SQL engine, which the unit tests don't download. Its own tests are in tests/sql.
  std::erase_if(transforms, [](const connect::plugin& each) { return short_name(each) == "Sql"; });
  std::map<std::string, int> passed;
  for_each_seed([&](std::uint64_t seed) {
    value_generator random(seed);
    const auto make = [&](const connect::plugin& type) {
      auto out = type.make_transform();
      must(out->configure(connect::settings(type.definition(), transform_settings(short_name(type), random))));
      return out;
    };
    for (const connect::plugin& type : transforms) {
      const auto first = make(type);
      const auto second = make(transforms[random.below(transforms.size())]);
      for (int i = 0; i < 6; ++i) {
        const typed_value part = any_part(random);
        auto out = first->apply({.topic = "t",
                                 .key_schema = part.schema,
                                 .key = part.value,
                                 .value_schema = part.schema,
                                 .value = part.value,
                                 .timestamp_ms = random.value_of(connect::schema::timestamp()).integer(),
                                 .offset = 1});
        if (out) ++passed[type.class_name];
        if (out && *out) out = second->apply(**std::move(out));
        EXPECT_TRUE(out || out.error().code == errc::invalid_record) << type.class_name << exact_text(part.value);
      }
    }
  });
  for (const connect::plugin& type : transforms) EXPECT_GT(passed[type.class_name], 0) << type.class_name;
}

TEST(GeneratedRecords, AStructWithOtherFieldsThanItsSchemaIsRefused) {
  const connect::schema narrow = connect::schema::structure().field("b", connect::schema::int64());
  const connect::schema wide = narrow.field("a", connect::schema::int64()).field("id", connect::schema::int64());
  value_generator random(1);
  for (const connect::plugin& type : stock_of(plugin_kind::transform)) {
    if (!type.class_name.ends_with("$Value") || short_name(type) == "HoistField") continue;
    const auto transform = type.make_transform();
    must(transform->configure(connect::settings(type.definition(), transform_settings(short_name(type), random))));
    EXPECT_FALSE(transform->apply({.value_schema = wide, .value = random.value_of(narrow), .offset = 1}))
        << type.class_name;
  }
}

}  // namespace
}  // namespace moldau::registry_tests
