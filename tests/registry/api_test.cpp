// The REST API's rules, without a server or a broker.

#include <fmt/format.h>

#include "api_fixture.hpp"

namespace moldau::registry_tests {
namespace {

using enum http::method;

TEST_F(RegistryApi, ASchemaHasOneIdInAllSubjectsWhateverItsWhiteSpace) {
  EXPECT_EQ(add("a", first_), "1");
  EXPECT_EQ(add("a", second_), "2");
  EXPECT_EQ(add("a", {.text = " " + first_.text}), "1");
  EXPECT_EQ(add("b%2Fc", first_), "1");
  EXPECT_EQ(call(get, "/subjects"), R"(["a","b/c"])");
  EXPECT_EQ(call(get, "/subjects?offset=1&limit=-1&unknown=1"), R"(["b/c"])");
  EXPECT_EQ(call(get, "/subjects/a/versions"), "[1,2]");
  EXPECT_EQ(call(get, "/schemas/ids/1/versions"), R"([{"subject":"a","version":1},{"subject":"b/c","version":1}])");
  EXPECT_EQ(call(get, "/schemas/ids/1/subjects"), R"(["a","b/c"])");
  EXPECT_EQ(call(get, "/subjects/a/versions/latest/schema"), second_.text);
  EXPECT_EQ(call(get, "/schemas/guids/" + registry::guid_of(first_)), call(get, "/schemas/ids/1"));
  EXPECT_THAT(call(post, "/subjects/a", schema::definition_json(first_)), HasSubstr(R"("version":1,"id":1)"));
  EXPECT_EQ(log_.front().key, R"({"keytype":"SCHEMA","subject":"a","version":1,"magic":1})");
}

TEST_F(RegistryApi, MistakesHaveConfluentsCodes) {
  add("a", first_);
  EXPECT_EQ(call(get, "/subjects/b/versions/1"), "40401");
  EXPECT_EQ(call(get, "/subjects/a/versions/2"), "40402");
  EXPECT_EQ(call(get, "/schemas/ids/2"), "40403");
  EXPECT_EQ(call(post, "/subjects/a", schema::definition_json(second_)), "40403");
  EXPECT_EQ(call(del, "/subjects/a?permanent=true"), "40405");
  EXPECT_EQ(call(del, "/subjects/a/versions/1?permanent=True"), "40407");
  EXPECT_EQ(call(get, "/config/a"), "40408");
  EXPECT_EQ(call(get, "/mode/a"), "40409");
  EXPECT_EQ(add("a", {.text = "{"}), "42201");
  EXPECT_EQ(call(post, "/subjects/a/versions", R"({"schema":"\"int\"","ruleSet":{"domainRules":[{}]}})"), "42210");
  EXPECT_EQ(call(get, "/subjects/a/versions/0"), "42202");
  EXPECT_EQ(call(put, "/config", R"({"compatibility":"SOME"})"), "42203");
  EXPECT_EQ(call(put, "/config", R"({"compatibility":"FULL","aliasForDeks":"b"})"), "42203");
  EXPECT_EQ(call(put, "/mode", R"({"mode":"SOME"})"), "42204");
  EXPECT_EQ(add(":.context:a", first_), "42208");
  EXPECT_EQ(add("a", {.text = std::string(2 << 20, ' ')}), "42209");
}

TEST_F(RegistryApi, TheLevelSaysWhichVersionsASchemaMustFit) {
  add("a", first_);
  add("a", second_);
  const auto verdict = [&](std::string_view version) {
    return call(post, "/compatibility/subjects/a/versions" + std::string(version), schema::definition_json(third_));
  };
  EXPECT_EQ(verdict(""), R"({"is_compatible":true})");
  EXPECT_THAT(verdict("/1?verbose=true"), HasSubstr("at /a: the writer's int can't be read as string"));
  EXPECT_EQ(call(put, "/config", R"({"compatibility":"backward_transitive"})"),
            R"({"compatibility":"BACKWARD_TRANSITIVE"})");
  EXPECT_EQ(add("a", third_), "40901");
  call(put, "/config/a", R"({"compatibility":"NONE"})");
  restart();
  EXPECT_EQ(add("a", third_), "3");
  call(del, "/config/a");
  EXPECT_EQ(call(get, "/config/a?defaultToGlobal=true"), R"({"compatibilityLevel":"BACKWARD_TRANSITIVE"})");
  EXPECT_EQ(add("a", {.type = format::json, .text = "{}"}), "40901");
  call(put, "/config/b", R"({"compatibility":"FORWARD"})");
  add("b", first_);
  EXPECT_EQ(add("b", second_), "40901");
}

TEST_F(RegistryApi, ASoftDeleteKeepsTheIdAndAPermanentOneNeverFreesIt) {
  add("a", first_);
  add("a", second_);
  EXPECT_EQ(call(del, "/subjects/a/versions/latest"), "2");
  EXPECT_EQ(call(del, "/subjects/a/versions/2"), "40406");
  EXPECT_EQ(call(del, "/subjects/a"), "[1]");
  restart();
  EXPECT_EQ(call(del, "/subjects/a"), "40404");
  EXPECT_EQ(call(get, "/subjects"), "[]");
  EXPECT_EQ(call(get, "/schemas/ids/2/schema"), second_.text);
  EXPECT_EQ(add("a", first_), "1");
  restart();
  EXPECT_EQ(call(get, "/subjects/a/versions"), "[3]");
  call(del, "/subjects/a");
  EXPECT_EQ(call(del, "/subjects/a?permanent=true"), "[2,3]");
  restart();
  EXPECT_EQ(call(get, "/schemas/ids/2"), "40403");
  EXPECT_EQ(add("a", third_), "3");
  restart();
  EXPECT_EQ(call(get, "/subjects/a/versions"), "[1]");
}

TEST_F(RegistryApi, AReferencedSchemaOutlastsItsUsers) {
  const schema::definition user{.text = R"(["null","R"])", .references = {{.name = "R", .subject = "r", .version = 1}}};
  EXPECT_EQ(add("user", user), "42201");
  add("r", first_);
  EXPECT_EQ(add("user", user), "2");
  EXPECT_EQ(call(get, "/schemas/ids/2/schema"), user.text);
  EXPECT_EQ(call(get, "/subjects/r/versions/1/referencedby"), "[2]");
  EXPECT_EQ(call(del, "/subjects/r"), "42206");
  call(del, "/subjects/user");
  EXPECT_EQ(call(del, "/subjects/r"), "[1]");
  EXPECT_EQ(call(del, "/subjects/r?permanent=true"), "42206");
  EXPECT_EQ(add("other", user), "42201");
}

TEST_F(RegistryApi, ImportModeTakesIdsButNeverOverwritesOne) {
  const auto import = [&](std::string_view text, int id) {
    return call(post, "/subjects/a/versions",
                fmt::format(R"({{"schema":"\"{}\"","id":{},"version":{}}})", text, id, id));
  };
  EXPECT_EQ(import("int", 40), "42205");
  call(put, "/mode", R"({"mode":"IMPORT"})");
  EXPECT_THAT(import("int", 40), HasSubstr(R"("version":40,"id":40)"));
  EXPECT_THAT(import("string", 7), HasSubstr(R"("version":7,"id":7)"));
  EXPECT_EQ(import("long", 40), "42205");
  call(put, "/mode", R"({"mode":"READONLY"})");
  EXPECT_EQ(add("a", {.text = R"("int")"}), "40");
  EXPECT_EQ(add("b", first_), "42205");
  EXPECT_EQ(call(put, "/mode", R"({"mode":"IMPORT"})"), "42205");
  call(del, "/mode");
  EXPECT_EQ(add("b", first_), "41");
}

TEST_F(RegistryApi, ReadsTheTopicOfConfluentsServer) {
  append({R"({"keytype":"NOOP","magic":0})", std::nullopt});
  append({R"({"keytype":"SCHEMA","subject":"a","version":1,"magic":1})",
          R"({"subject":"a","version":1,"id":9,"schemaType":"PROTOBUF","deleted":false,)"
          R"("schema":"syntax = \"proto3\";\n\nmessage M {\n  M next = 1;\n}\n"})"});
  append({R"({"keytype":"CONFIG","subject":null,"magic":0})", R"({"compatibilityLevel":"FULL"})"});
  EXPECT_FALSE(state_.apply({R"({"keytype":"SCHEMA","subject":":.other:a","version":1,"magic":1})", "{}"}));
  EXPECT_FALSE(state_.apply({"no JSON", "{}"}));
  EXPECT_EQ(add("a", {.type = format::protobuf, .text = "syntax='proto3'; message M { M next = 1; }"}), "9");
  EXPECT_EQ(call(get, "/config"), R"({"compatibilityLevel":"FULL"})");
  const std::string serialized = call(get, "/schemas/ids/9/schema?format=serialized");
  EXPECT_FALSE(serialized.contains(' '));
  EXPECT_EQ(add("a", {.type = format::protobuf, .text = serialized}), "9");
}

TEST_F(RegistryApi, ANewVersionInheritsRulesAndMetadata) {
  const std::string rules = R"({"domainRules":[{"name":"hide","type":"ENCRYPT"}]})";
  const std::string terms = R"("ruleSet":)" + rules + R"(,"metadata":{"properties":{"confluent:version":"1"}},)";
  store_version("a", 1, first_, terms);
  EXPECT_EQ(add("plain", second_), "2");
  EXPECT_EQ(add("a", first_), "1");
  EXPECT_EQ(add("a", second_), "3");
  EXPECT_EQ(add("other", first_), "4");
  restart();
  EXPECT_EQ(add("a", second_), "3");
  EXPECT_EQ(member_of("/schemas/ids/3", "metadata"), R"({"properties":{"confluent:version":"2"}})");
  for (const int id : {1, 2, 3, 4}) {
    const std::string guid = member_of(fmt::format("/schemas/ids/{}", id), "guid");
    EXPECT_EQ(member_of("/schemas/guids/" + guid.substr(1, 36), "ruleSet"), id % 2 == 1 ? rules : "null") << id;
  }
  const std::string with_terms = "{" + terms + schema::definition_json(first_).substr(1);
  EXPECT_THAT(call(post, "/subjects/a", with_terms), HasSubstr(R"("id":1)"));
  EXPECT_EQ(call(post, "/subjects/other", with_terms), "40403");
  EXPECT_THAT(call(post, "/subjects/twin/versions", with_terms), HasSubstr(R"("id":1)"));
  call(put, "/mode/copy", R"({"mode":"IMPORT"})");
  call(post, "/subjects/copy/versions", R"({"id":1,)" + schema::definition_json(first_).substr(1));
  EXPECT_EQ(member_of("/subjects/copy/versions/1", "ruleSet"), rules);
}

TEST_F(RegistryApi, ConfiguredRulesLieBelowAndAboveInheritedOnes) {
  store_version("a", 1, first_, R"("ruleSet":{"domainRules":[{"name":"x","n":1},{"name":"y","n":1}]},)");
  append({R"({"keytype":"CONFIG","subject":"a","magic":0})",
          R"({"defaultRuleSet":{"domainRules":[{"name":"w"},{"name":"x","n":0}]},)"
          R"("overrideRuleSet":{"domainRules":[{"name":"y","n":2}]},"overrideMetadata":{"sensitive":["s"]}})"});
  call(put, "/config/a", R"({"compatibility":"FULL"})");
  EXPECT_EQ(add("a", first_), "2");
  EXPECT_EQ(add("a", first_), "2");
  EXPECT_EQ(member_of("/schemas/ids/2", "ruleSet"),
            R"({"domainRules":[{"name":"w"},{"name":"x","n":1},{"name":"y","n":2}]})");
  EXPECT_EQ(member_of("/schemas/ids/2", "metadata"), member_of("/config/a", "overrideMetadata"));
}

TEST_F(RegistryApi, FindsASchemaWithReferencesByItsResolvedForm) {
  add("r", first_);
  const std::string start = R"({"type":"record","name":"User","fields":[{"name":"one","type":)";
  const std::string end = R"(},{"name":"two","type":"R"}]})";
  schema::definition user{.text = start + R"("R")" + end, .references = {{.name = "R", .subject = "r", .version = -1}}};
  const schema::definition resolved{.text = start + first_.text + end};
  store_version("user", 2, user);
  user.references[0].version = 1;
  for (const schema::definition& each : {user, resolved}) {
    EXPECT_THAT(call(post, "/subjects/user", schema::definition_json(each)), HasSubstr(R"("id":2)"));
    EXPECT_EQ(add("user", each), "2");
  }
  EXPECT_EQ(call(get, "/schemas/ids/2/schema?format=resolved"), resolved.text);
  EXPECT_EQ(call(post, "/subjects/user", schema::definition_json({.text = start + second_.text + end})), "40403");
}

TEST_F(RegistryApi, ProtobufTextOfEarlierReleasesKeepsItsId) {
  store_version("a", 5, {.type = format::protobuf, .text = R"(syntax = "proto3";

enum State {
  OPEN = 0;
}

message Order {
  message CountsEntry {
    option map_entry = true;
    string key = 1;
    int32 value = 2;
  }
  message Line {
  }
  repeated .Order.CountsEntry counts = 1;
}

)"});
  const schema::definition source{.type = format::protobuf, .text = R"(syntax = "proto3";
      message Order { map<string, int32> counts = 1; message Line {} } enum State { OPEN = 0; })"};
  const std::string shown = call(get, "/schemas/ids/5/schema");
  EXPECT_THAT(shown, ::testing::ContainsRegex("message Order.*message CountsEntry.*message Line.*enum State"));
  EXPECT_THAT(call(post, "/subjects/a?normalize=true", schema::definition_json(source)), HasSubstr(R"("id":5)"));
  EXPECT_EQ(add("a", source), "5");
  EXPECT_EQ(add("b", {.type = format::protobuf, .text = shown}), "5");
}

/// One schema in several forms. Its records name `Cart.Added` by a position that depends on the form.
class ProtobufRegistry : public RegistryApi {
 protected:
  static schema::definition cart(std::string_view body) {
    return {.type = format::protobuf,
            .text = fmt::format("syntax = \"proto3\";\npackage shop;\n\nmessage Cart {{\n{}}}\n", body)};
  }

  /// The declarations inside Cart, which Java's client counts.
  std::string declared(int id) {
    const std::string text = call(get, fmt::format("/schemas/ids/{}/schema", id));
    std::string out;
    for (std::size_t at = 0; (at = text.find(" message ", at)) != std::string::npos;) {
      at += std::string_view(" message ").size();
      out += text.substr(at, text.find(' ', at) + 1 - at);
    }
    return out;
  }

  /// The message that other clients find at this position inside Cart.
  std::string compiled(int id, int position) {
    const std::string path = {'\4', '\0', static_cast<char>(2 * position)};
    return parsed(format::protobuf, call(get, fmt::format("/schemas/ids/{}/schema?format=serialized", id)))
        ->message_name(as_bytes(path));
  }

  /// The id, or the error code.
  std::string look_up(const schema::definition& schema, std::string_view query = "") {
    const std::string body = call(post, "/subjects/a" + std::string(query), schema::definition_json(schema));
    return body.starts_with('{') ? values::to_json(must(values::parse_json(body))["id"]) : body;
  }

  const std::string events_ = "  message Added { string item = 1; }\n  message Removed { string item = 1; }\n";
  const schema::definition file_ = cart("  // A comment.\n  map<string, string> tags = 1;\n" + events_);
  const schema::definition from_java_ = cart(
      "  repeated .shop.Cart.TagsEntry tags = 1;\n"
      "  message TagsEntry { option map_entry = true; string key = 1; string value = 2; }\n" +
      events_);
  const schema::definition descriptor_{.type = format::protobuf,
                                       .text = parsed(format::protobuf, from_java_.text)->serialized()};
  /// As release 0.5 stored all three.
  const schema::definition folded_{.type = format::protobuf, .text = parsed(format::protobuf, file_.text)->text(false)};
};

TEST_F(ProtobufRegistry, ServesAndHashesATextAsItWasRegistered) {
  for (const schema::definition& each : {from_java_, file_}) {
    const std::string target = "/schemas/ids/" + add("a", each);
    restart();
    EXPECT_EQ(call(get, target + "/schema"), each.text);
    EXPECT_EQ(member_of(target, "guid"), '"' + registry::guid_of(each) + '"');
  }
  EXPECT_EQ(add("b", cart("map<string, string> tags = 1;" + events_)), "2");
}

TEST_F(ProtobufRegistry, ADescriptorsMessagesHaveOnePositionForAllClients) {
  for (const std::string_view query : {"", "?normalize=true"}) {
    EXPECT_EQ(add("a", descriptor_, query), "1");
    EXPECT_EQ(declared(1), "TagsEntry Added Removed ");
    EXPECT_EQ(compiled(1, 1), "shop.Cart.Added");
  }
  EXPECT_EQ(add("b", from_java_), "1");
}

TEST_F(ProtobufRegistry, EntriesDoNotCountForASerializerThatNormalizes) {
  EXPECT_EQ(add("a", from_java_, "?normalize=true"), "1");
  EXPECT_EQ(declared(1), "Added Removed ");
  EXPECT_EQ(compiled(1, 0), "shop.Cart.Added");
  EXPECT_EQ(look_up(file_, "?normalize=true"), "1");
  EXPECT_EQ(look_up(descriptor_, "?normalize=true"), "40403");
  // The serializer doesn't know of this setting.
  call(put, "/config/b", R"({"normalize":true})");
  EXPECT_EQ(add("b", from_java_), "2");
  EXPECT_EQ(declared(2), "TagsEntry Added Removed ");
}

TEST_F(ProtobufRegistry, AFoldedSchemaKeepsItsIdUntilARegistrationReplacesIt) {
  store_version("a", 1, folded_, R"("guid":"old",)");
  EXPECT_EQ(add("a", file_), "1");
  EXPECT_THAT(message_, HasSubstr("the nested message shop.Cart.Added"));
  EXPECT_EQ(compiled(1, 1), "shop.Cart.Added");
  EXPECT_EQ(add("b", file_), "2");
  EXPECT_EQ(look_up(descriptor_), "40403");
  EXPECT_EQ(look_up(from_java_, "?normalize=true"), "40403");
  EXPECT_EQ(look_up(from_java_), "40403");
  call(put, "/mode", R"({"mode":"READONLY"})");
  EXPECT_EQ(add("a", descriptor_), "42205");
  call(del, "/mode");
  EXPECT_EQ(add("a", descriptor_), "3");
  EXPECT_EQ(look_up(descriptor_), "3");
  EXPECT_EQ(look_up(from_java_), "3");
  EXPECT_EQ(message_, "");
  EXPECT_EQ(call(get, "/schemas/ids/1/schema"), folded_.text);
  EXPECT_EQ(add("a", cart(events_ + "map<string, string> tags = 1;")), "4");
  EXPECT_EQ(call(get, "/schemas/guids/old"), call(get, "/schemas/ids/1"));
}

TEST_F(ProtobufRegistry, ATextsPositionsCountItsDeclarationsForEveryReaderAndWriter) {
  for (const std::string_view query : {"", "?normalize=true"}) {
    const int id = std::stoi(add(query.empty() ? "a" : "b", file_, query));
    EXPECT_EQ(compiled(id, 1), "shop.Cart.Removed");
    const auto served = parsed(format::protobuf, call(get, fmt::format("/schemas/ids/{}/schema", id)));
    std::string record;
    must(served->from_json(R"({"item":"t"})", "Cart.Removed", record));
    EXPECT_EQ(record, std::string("\4\0\2\n\1t", 6));
    EXPECT_EQ(served->message_name(as_bytes(record)), "shop.Cart.Removed");
  }
  // Java's printer has moved the map of a file that declares it last.
  const auto map_last = parsed(format::protobuf, cart(events_ + "map<string, string> tags = 1;").text);
  EXPECT_EQ(look_up({.type = format::protobuf, .text = map_last->serialized()}), "1");
  EXPECT_EQ(message_, "");
}

TEST_F(ProtobufRegistry, ARecordWhoseWriterCountedAMapIsRefusedIfItShows) {
  const auto text = parsed(
      format::protobuf, cart("map<int32, int32> m = 1; message A { int32 a = 1; } message B { string b = 1; }").text);
  EXPECT_EQ(must(text->to_json(as_bytes(std::string("\4\0\2\n\1t", 6)))), R"({"b":"t"})");
  EXPECT_THAT(failure_of(text->to_json(as_bytes(std::string("\4\0\2\10\1", 5)))), HasSubstr("looks like shop.Cart.A"));
  EXPECT_THAT(failure_of(text->to_connect(as_bytes(std::string("\4\0\2\10\1", 5)), {})), HasSubstr("looks like"));
  EXPECT_THAT(failure_of(text->to_json(as_bytes(std::string("\4\0\4\n\1t", 6)))), HasSubstr("before the maps"));
}

TEST_F(ProtobufRegistry, LookupsIgnoreThePositionsOfMessagesThatAreFieldTypes) {
  const std::string value = "message Value { string text = 1; }";
  const schema::definition file = cart("map<string, Value> tags = 1; " + value);
  const schema::definition java = cart(
      "repeated TagsEntry tags = 1; message TagsEntry { option map_entry = true; string key = 1; Value value = 2; } " +
      value);
  const schema::definition python{.type = format::protobuf, .text = parsed(format::protobuf, java.text)->serialized()};
  for (const schema::definition& registered : {file, java, python}) {
    state_ = {};
    add("a", registered);
    for (const schema::definition& sent : {file, java, python}) EXPECT_EQ(look_up(sent, "?normalize=true"), "1");
  }
  state_ = {};
  for (const char* subject : {"a", "shop.Cart.Value"}) add(subject, file);
  EXPECT_EQ(look_up(python), "1");
  EXPECT_THAT(message_, HasSubstr("shop.Cart.Value"));
  EXPECT_EQ(call(post, "/subjects/shop.Cart.Value", schema::definition_json(python)), "40403");
  EXPECT_EQ(add("a", python), "2");
}

TEST_F(ProtobufRegistry, ADescriptorWhoseGroupDisplacesATypeOfRecordsIsRefused) {
  const auto descriptor = [](std::string_view body) {
    // The text of release 0.5 keeps protoc's order.
    const std::string text = parsed(format::protobuf, fmt::format("message A {{ {} }}", body))->text(false);
    return schema::definition{.type = format::protobuf, .text = parsed(format::protobuf, text)->serialized()};
  };
  EXPECT_EQ(add("a", descriptor("optional group G = 1 {} message N {}")), "42201");
  EXPECT_EQ(add("a", descriptor("message N {} optional group G = 1 {}")), "1");
}

TEST_F(ProtobufRegistry, GosDeserializerGetsMapsInPlaceOfTheirEntries) {
  add("a", from_java_);
  add("b", cart("repeated MEntry m = 1; message MEntry { option map_entry = true; int32 key = 1; int32 value = 2; }"));
  add("c", file_);
  headers_ = {{"User-Agent", "Go-http-client/1.1"}};
  EXPECT_EQ(call(get, "/schemas/ids/1/schema"), from_java_.text);
  headers_.emplace_back("Confluent-Client-Version", "go/2.14.1");
  EXPECT_EQ(call(get, "/schemas/ids/1/schema"), folded_.text);
  EXPECT_EQ(member_of("/schemas/ids/1", "guid"), '"' + registry::guid_of(from_java_) + '"');
  EXPECT_THAT(call(get, "/subjects/b/versions/1?deleted=true"), HasSubstr("map<int32, int32> m = 1"));
  EXPECT_EQ(call(get, "/subjects/a/versions/1/schema?deleted=true"), folded_.text);
  EXPECT_EQ(call(get, "/subjects/a/versions/1/schema"), from_java_.text);
  EXPECT_THAT(call(get, "/schemas/ids/3/schema"), ::testing::ContainsRegex("message Added.*message Removed.*map<"));
  EXPECT_EQ(call(get, "/subjects/c/versions/1/schema?deleted=true"), file_.text);
  const std::string copy = call(get, "/subjects/a/versions/1?deleted=true");
  state_ = {};
  call(put, "/mode", R"({"mode":"IMPORT"})");
  EXPECT_EQ(call(post, "/subjects/a/versions", copy), "42201");
}

TEST_F(ProtobufRegistry, GosSerializerNeedsAVersionWhosePositionsAreKnown) {
  store_version("old", 1, folded_);
  EXPECT_EQ(add("a", file_), "2");
  const std::vector<http::name_value> go = {{"User-Agent", "Go-http-client/1.1"}};
  headers_ = go;
  EXPECT_EQ(add("old", file_), "1");
  EXPECT_EQ(look_up(file_), "40403");
  for (const char* subject : {"a", "new"}) EXPECT_EQ(add(subject, file_), "42201");
  EXPECT_THAT(message_, HasSubstr("the position of shop.Cart.Added"));
  headers_.clear();
  const schema::definition map_last = cart(events_ + "map<string, string> tags = 1;");
  for (const char* subject : {"a", "a", "new"}) EXPECT_EQ(add(subject, map_last), "3");
  headers_ = go;
  EXPECT_EQ(look_up(file_), "3");
  EXPECT_EQ(add("new", file_), "3");
  EXPECT_EQ(add("values", cart("map<string, Value> tags = 1; message Value {}")), "4");
  EXPECT_THAT(message_, HasSubstr("shop.Cart.Value"));
}

TEST_F(ProtobufRegistry, KeepsStandardOptionsOfNewerCompilers) {
  const schema::definition file = cart(
      "string a = 1 [debug_redact = true, retention = RETENTION_SOURCE, targets = TARGET_TYPE_FILE]; "
      "enum E { X = 0 [debug_redact = true]; }");
  EXPECT_EQ(add("b", {.type = format::protobuf, .text = parsed(format::protobuf, file.text)->serialized()}), "1");
  EXPECT_THAT(
      call(get, "/schemas/ids/1/schema"),
      ::testing::ContainsRegex("debug_redact.*RETENTION_SOURCE.*TARGET_TYPE_FILE|TARGET_TYPE_FILE.*debug_redact"));
  EXPECT_EQ(add("a", file, "?normalize=true"), "1");
  EXPECT_EQ(add("a", cart("string a = 1; enum E { X = 0; }")), "2");
}

TEST_F(RegistryApi, AnIdOfAnotherContextIsNeverTakenForOneOfTheDefaultContext) {
  add("orders", first_);
  for (const char* subject : {"stock", "orders"}) {
    EXPECT_FALSE(state_.apply(registry::version_record(
        {.subject = std::string(":.staging:") + subject, .version = 1, .id = 1, .schema = second_})));
  }
  for (const char* target : {"/schemas/ids/1?subject=:.staging:orders",
                             "/schemas/ids/1/schema?subject=:.staging:", "/schemas/ids/1/versions?subject=stock",
                             "/schemas?subjectPrefix=:.staging:", "/subjects?subjectPrefix=:.staging:"}) {
    EXPECT_EQ(call(get, target), "42208") << target;
  }
  for (const std::string subject : {"orders", ":.:orders", "other"}) {
    EXPECT_EQ(call(get, "/schemas/ids/1/schema?subject=" + subject), first_.text);
  }
}

TEST_F(RegistryApi, AnImportedVersionStaysDeleted) {
  call(put, "/mode", R"({"mode":"IMPORT"})");
  const auto import = [&](int version, const schema::definition& schema, bool is_deleted) {
    call(post, "/subjects/a/versions",
         fmt::format(R"({{"id":{0},"version":{0},"deleted":{1},{2})", version, is_deleted,
                     schema::definition_json(schema).substr(1)));
  };
  import(1, first_, false);
  import(2, second_, true);
  // A release that ignored the mark has imported this one.
  import(3, third_, false);
  import(3, third_, true);
  restart();
  EXPECT_EQ(call(get, "/subjects/a/versions"), "[1]");
  EXPECT_EQ(call(get, "/schemas/ids/2/schema"), second_.text);
}

TEST_F(ProtobufRegistry, MapsStayMapsWhereNoPositionDependsOnThem) {
  const auto map_last = parsed(format::protobuf, cart(events_ + "map<string, string> tags = 1;").text);
  add("a", {.type = format::protobuf, .text = map_last->serialized()});
  EXPECT_EQ(declared(1), "Added Removed ");
  // KafkaJS takes the first definition for the message.
  add("b", {.type = format::protobuf, .text = "enum E { X = 0; } message M { map<int32, E> m = 1; message N {} }"});
  EXPECT_THAT(call(get, "/schemas/ids/2/schema"), ::testing::ContainsRegex("message M.*message N.*map<.*enum E"));
}

TEST_F(ProtobufRegistry, KeepsTheEntryOfAMapWhoseNameDiffersFromAnotherOnlyInCase) {
  const auto given = parsed(format::protobuf, cart("int32 id = 1; map<string, int32> ID = 2;\n" + events_).text);
  // The text of release 0.5 keeps protoc's order.
  const auto compiled = parsed(format::protobuf, given->text(false));
  EXPECT_EQ(add("a", {.type = format::protobuf, .text = compiled->serialized()}), "1");
  EXPECT_EQ(declared(1), "IDEntry Added Removed ");
}

TEST_F(ProtobufRegistry, FindsASchemaInTheOrderThatAClientPrintsIt) {
  const auto file = [](std::string_view imports, std::string_view body) {
    return schema::definition{.type = format::protobuf,
                              .text = fmt::format(R"(syntax = "proto3"; {} message M {{ {} }})", imports, body)};
  };
  const std::string any = R"(import public "google/protobuf/any.proto";)";
  const std::string empty = R"(import "google/protobuf/empty.proto";)";
  add("a", file(any + empty,
                "enum E { X = 0; Z = 2; Y = 1; } message N {} oneof o { N n = 1; } map<string, E> m = 3; "
                "optional int32 i = 2; reserved 9, 7;"));
  const auto reprinted = file(empty + any,
                              "reserved 7; reserved 9; map<string, .M.E> m = 3; optional int32 i = 2; "
                              "oneof o { M.N n = 1; } message N {} enum E { X = 0; Z = 2; Y = 1; }");
  EXPECT_EQ(look_up(reprinted), "1");
  EXPECT_EQ(add("b", reprinted), "1");
  const auto sorted = file(empty + any,
                           "reserved 7, 9; optional int32 i = 2; map<string, E> m = 3; "
                           "oneof o { N n = 1; } message N {} enum E { X = 0; Y = 1; Z = 2; }");
  EXPECT_EQ(look_up(sorted), "40403");
  EXPECT_EQ(look_up(sorted, "?normalize=true"), "1");
  add("c", cart("message A {} message B {}"));
  EXPECT_EQ(add("c", cart("message B {} message A {}"), "?normalize=true"), "3");
}

TEST_F(ProtobufRegistry, ImportingAgainRestoresAFoldedTextAndItsGuid) {
  for (const char* subject : {"a", "b"}) store_version(subject, 7, folded_);
  call(put, "/mode?force=true", R"({"mode":"IMPORT"})");
  call(post, "/subjects/a/versions", R"({"id":7,"version":1,)" + schema::definition_json(from_java_).substr(1));
  restart();
  EXPECT_EQ(call(get, "/subjects/b/versions/1/schema"), from_java_.text);
  for (const schema::definition& each : {from_java_, folded_}) {
    EXPECT_EQ(call(get, "/schemas/guids/" + registry::guid_of(each) + "/ids"), R"([{"context":".","id":7}])");
  }
}

TEST_F(RegistryApi, AnImportedSchemaKeepsItsTextAndItsGuid) {
  call(put, "/mode", R"({"mode":"IMPORT"})");
  const auto import = [&](int id, const schema::definition& schema, std::string_view more = "") {
    return call(post, fmt::format("/subjects/s{}/versions", id),
                fmt::format(R"({{"id":{},{}{})", id, more, schema::definition_json(schema).substr(1)));
  };
  int id = 0;
  for (const schema::definition& each :
       std::vector<schema::definition>{{.text = R"({"type": "int"})"},
                                       {.type = format::json, .text = R"({"minimum":1.0E3})"},
                                       {.type = format::protobuf, .text = "message M {}"}}) {
    import(++id, each);
    EXPECT_EQ(member_of("/schemas/guids/" + registry::guid_of(each), "schema"),
              values::to_json(connect::value(each.text)));
  }
  const std::string_view guid = R"("guid":"0123ABCD-0000-0000-0000-000000000000",)";
  import(4, first_, guid);
  restart();
  EXPECT_EQ(call(get, "/schemas/guids/0123abcd-0000-0000-0000-000000000000"), call(get, "/schemas/ids/4"));
  EXPECT_EQ(import(5, second_, guid), "42205");
  EXPECT_EQ(import(1, {.text = R"("int")"}, R"("guid":"ffffffff-0000-0000-0000-000000000000",)"), "42205");
  EXPECT_EQ(import(5, second_, R"("guid":"1",)"), "42201");
}

TEST_F(RegistryApi, AnAdoptedSchemaHasConfluentsGuidAndThatOfEarlierReleases) {
  const schema::definition text{.text = R"("int")"};
  store_version(
      "a", 1, text,
      R"("metadata":{"properties":{"b":"2","a":"1"},"tags":{"f":["PII"]}},)"
      R"("ruleSet":{"domainRules":[{"type":"CEL","name":"r","kind":"CONDITION","mode":"WRITE","disabled":true}]},)");
  store_version("b", 2, first_, R"("md5":"AAECAwQFBgcICQoLDA0ODw==",)");
  EXPECT_EQ(member_of("/schemas/ids/2", "guid"), R"("00010203-0405-0607-0809-0a0b0c0d0e0f")");
  const std::string guid = registry::guid_of({.text = "\"int\"\1fPIIa1b2\1rCONDITIONWRITECEL\1"});
  EXPECT_EQ(member_of("/schemas/ids/1", "guid"), '"' + guid + '"');
  EXPECT_EQ(add("plain", text), "3");
  call(del, "/subjects/a/versions/1");
  restart();
  for (const std::string& each : {guid, registry::guid_of(text)}) {
    EXPECT_EQ(call(get, "/schemas/guids/" + each), call(get, "/schemas/ids/1"));
  }
}

TEST_F(RegistryApi, StoresMetadataAndFindsVersionsByIt) {
  const auto post_with = [&](std::string_view target, std::string_view more) {
    const std::string body =
        call(post, target, fmt::format("{{{},{}", more, schema::definition_json(first_).substr(1)));
    return body.starts_with('{') ? values::to_json(must(values::parse_json(body))["id"]) : body;
  };
  const std::string owned = R"("metadata":{"properties":{"owner":"ab"},"sensitive":["b","a"]})";
  add("a", first_);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(post_with("/subjects/a/versions", owned), "2");
  EXPECT_EQ(add("a", first_), "1");
  EXPECT_EQ(add("a", second_), "3");
  restart();
  EXPECT_EQ(member_of("/schemas/ids/3", "metadata"), R"({"properties":{"owner":"ab"},"sensitive":["a","b"]})");
  EXPECT_EQ(post_with("/subjects/b/versions", owned), "2");
  // This has the same MD5.
  EXPECT_EQ(post_with("/subjects/b/versions", R"("metadata":{"properties":{"ownera":"b"},"sensitive":["a","b"]})"),
            "4");
  EXPECT_NE(member_of("/schemas/ids/4", "guid"), member_of("/schemas/ids/2", "guid"));
  EXPECT_THAT(call(post, "/subjects/a/versions", R"({"metadata":{"properties":{"owner":"c"}}})"),
              HasSubstr(R"("id":5)"));
  EXPECT_EQ(call(get, "/schemas/ids/5/schema"), second_.text);
  EXPECT_EQ(member_of("/subjects/a/metadata?key=owner&value=ab", "version"), "3");
  EXPECT_EQ(call(get, "/subjects/a/metadata?key=owner&value=d"), "40403");
  EXPECT_EQ(post_with("/subjects/a", R"("metadata":{"properties":{"owner":"c"}})"), "40403");
  EXPECT_EQ(post_with("/subjects/a/versions", R"("metadata":{"properties":{"owner":1}})"), "42201");
  EXPECT_EQ(post_with("/subjects/b/versions", R"("version":3,"metadata":{})"), "6");
  EXPECT_EQ(member_of("/schemas/ids/6", "metadata"), R"({"properties":{"confluent:version":"3"}})");
  EXPECT_EQ(post_with("/subjects/b/versions", R"("version":-1)"), "6");
  call(put, "/config/c", R"({"defaultMetadata":{"properties":{"team":"t"}}})");
  for (int i = 0; i < 2; ++i) EXPECT_EQ(post_with("/subjects/c/versions", owned), "7");
  EXPECT_EQ(member_of("/subjects/c/metadata?key=team&value=t&key=owner&value=ab", "id"), "7");
}

TEST_F(RegistryApi, ASchemaByIdNamesItsVersionInTheSubjectOfTheQuery) {
  add("a", second_);
  add("b", first_);
  add("b", second_);
  EXPECT_EQ(member_of("/schemas/ids/1?subject=b", "subject"), R"("b")");
  EXPECT_EQ(member_of("/schemas/ids/1?subject=b", "version"), "2");
  EXPECT_EQ(call(get, "/schemas/ids/2?subject=a"), call(get, "/schemas/ids/2"));
  EXPECT_EQ(member_of("/schemas/ids/2", "subject"), "null");
}

TEST_F(RegistryApi, NormalizingOrdersReferencesBySubject) {
  add("y", first_);
  add("x", {.text = R"({"type":"fixed","name":"S","size":1})"});
  schema::definition user{
      .text = R"(["R","S"])",
      .references = {{.name = "R", .subject = "y", .version = 1}, {.name = "S", .subject = "x", .version = 1}}};
  EXPECT_EQ(add("user", user, "?normalize=true"), "3");
  std::swap(user.references[0], user.references[1]);
  EXPECT_EQ(must(schema::read_definition(must(values::parse_json(call(get, "/schemas/ids/3"))))), user);
  EXPECT_EQ(add("user", user, "?normalize=true"), "3");
}

TEST_F(RegistryApi, NormalizingIgnoresTheOrderOfProperties) {
  EXPECT_EQ(add("a", {.type = format::json, .text = R"({"type":"string","title":"t"})"}), "1");
  const schema::definition reordered{.type = format::json, .text = R"({"title":"t","type":"string"})"};
  EXPECT_EQ(add("a", reordered, "?normalize=true"), "1");
  EXPECT_EQ(add("a", reordered), "2");
}

}  // namespace
}  // namespace moldau::registry_tests
