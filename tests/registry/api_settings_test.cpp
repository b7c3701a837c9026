// The settings of subjects, rules, and the details of the REST API on which Confluent's Java client depends.

#include <fmt/format.h>

#include "api_fixture.hpp"
#include "server/registry/registrations.hpp"

namespace moldau::registry_tests {
namespace {

using enum http::method;

class RegistrySettings : public RegistryApi {
 protected:
  static std::string body_with(const schema::definition& schema, std::string_view more) {
    return fmt::format("{{{},{}", more, schema::definition_json(schema).substr(1));
  }
  /// The id, or the error code.
  std::string add_with(const std::string& subject, const schema::definition& schema, std::string_view more) {
    const std::string body = call(post, "/subjects/" + subject + "/versions", body_with(schema, more));
    return body.starts_with('{') ? values::to_json(must(values::parse_json(body))["id"]) : body;
  }
  static std::string property(std::string_view name, std::string_view text) {
    return fmt::format(R"("metadata":{{"properties":{{"{}":"{}"}}}})", name, text);
  }

  const std::string rules_ = R"("ruleSet":{"domainRules":[{"name":"hide","type":"ENCRYPT","tags":["b","a"]}]})";
  const std::string stored_rules_ =
      R"({"domainRules":[{"disabled":false,"kind":"TRANSFORM","mode":"WRITEREAD","name":"hide","tags":["a","b"],)"
      R"("type":"ENCRYPT"}]})";
};

TEST_F(RegistrySettings, AChangeKeepsOtherSettingsAndNullRemovesOne) {
  call(put, "/config/a", R"({"compatibility":"FULL","compatibilityGroup":"g","validateFields":true})");
  EXPECT_EQ(call(put, "/config/a", R"({"compatibilityGroup":null,"validateRules":false})"),
            R"({"validateFields":true,"compatibility":"FULL"})");
  restart();
  EXPECT_EQ(call(get, "/config/a"), R"({"compatibilityLevel":"FULL","validateFields":true})");
  for (const char* body : {"{}", R"({"validateFields":"yes"})", R"({"validateRules":true})",
                           R"({"compatibilityPolicy":"LENIENT"})", R"({"compatibilty":"NONE"})"}) {
    EXPECT_EQ(call(put, "/config/a", body), "42203") << body;
  }
  EXPECT_EQ(call(put, "/config/a", R"({"compatibility":null,"validateFields":true})"), R"({"validateFields":true})");
}

TEST_F(RegistrySettings, TheDefaultContextIsTheGlobalScope) {
  state_.set_default_compatibility("NONE");
  call(put, "/config/:.:", R"({"compatibility":"FULL"})");
  EXPECT_EQ(call(get, "/config"), R"({"compatibilityLevel":"FULL"})");
  call(del, "/config/:.:");
  state_.clear();
  EXPECT_EQ(call(get, "/config"), R"({"compatibilityLevel":"NONE"})");
  EXPECT_EQ(call(get, "/contexts?offset=1"), "[]");
}

TEST_F(RegistrySettings, ModesAreRemovedByAnEmptyRequestOrRecursively) {
  for (const char* target : {"/mode/:.:", "/mode/a", "/mode/b"}) call(put, target, R"({"mode":"READONLY"})");
  EXPECT_EQ(call(put, "/mode/a", R"({"mod":"READWRITE"})"), "42204");
  EXPECT_EQ(call(put, "/mode/a", "{}"), "{}");
  EXPECT_EQ(call(get, "/mode/a"), "40409");
  EXPECT_EQ(call(del, "/mode?recursive=true"), R"({"mode":"READONLY"})");
  EXPECT_EQ(call(get, "/mode/b?defaultToGlobal=true"), R"({"mode":"READWRITE"})");
}

TEST_F(RegistrySettings, AnAliasLeadsToItsSubjectOnEveryRoute) {
  add("real", first_);
  call(put, "/config/orders-value", R"({"alias":"real"})");
  EXPECT_EQ(add("orders-value", second_), "2");
  EXPECT_EQ(call(get, "/subjects"), R"(["real"])");
  EXPECT_EQ(call(get, "/subjects/orders-value/versions"), "[1,2]");
  EXPECT_EQ(member_of("/schemas/ids/2?subject=orders-value", "version"), "2");
  EXPECT_EQ(call(post, "/compatibility/subjects/orders-value/versions/1", schema::definition_json(third_)),
            R"({"is_compatible":false})");
  EXPECT_EQ(registry::explain_unregistered(state_, {.topic = "orders", .id = 2}), "");
  EXPECT_EQ(call(get, "/schemas?subjectPrefix=ord"), "[]");
  EXPECT_THAT(call(get, "/schemas?subjectPrefix=ord&aliases=true"), HasSubstr(R"("aliases":["orders-value"])"));
  EXPECT_EQ(call(put, "/config/b", R"({"alias":":.other:real"})"), "42208");
  call(del, "/config/orders-value");
  EXPECT_EQ(call(get, "/subjects/orders-value/versions"), "40401");
}

TEST_F(RegistrySettings, AnAliasGivesNoRightsOnItsSubject) {
  add("secret", first_);
  rights_ = registry::subject_rights{
      .allows = [](registry::subject_right, const registry::scope& of) { return of == "mine"; },
      .denial = [](registry::subject_right, const registry::scope&) { return std::string("denied"); }};
  EXPECT_EQ(call(put, "/config/mine", R"({"alias":"secret"})"), R"({"alias":"secret"})");
  EXPECT_EQ(add("mine", second_), "40301");
  EXPECT_EQ(call(post, "/subjects/mine", schema::definition_json(first_)), "40301");
  EXPECT_EQ(call(del, "/subjects/mine"), "40301");
  for (const char* target : {"/subjects/mine/versions", "/subjects/mine/versions/1", "/subjects/mine/metadata"}) {
    EXPECT_EQ(call(get, target), "40301") << target;
  }
  EXPECT_EQ(call(get, "/schemas?aliases=true"), "[]");
  EXPECT_EQ(call(put, "/config/:.:", R"({"compatibility":"NONE"})"), "40301");
}

TEST_F(RegistrySettings, OnlyVersionsOfOneCompatibilityGroupAreCompared) {
  call(put, "/config", R"({"compatibilityGroup":"major"})");
  add_with("a", first_, property("major", "1"));
  EXPECT_EQ(add("a", third_), "40901");
  EXPECT_EQ(add_with("a", third_, property("major", "2")), "2");
  EXPECT_EQ(add_with("a", third_, property("major", "1")), "40901");
}

TEST_F(RegistrySettings, ValidatingFieldsKeepsReservedNamesOutOfEachFormat) {
  call(put, "/config", R"({"validateFields":true,"compatibility":"NONE"})");
  const schema::definition json{.type = format::json, .text = R"({"properties":{"a":{}}})"};
  const schema::definition proto{.type = format::protobuf, .text = "syntax='proto3'; message M { int32 a = 1; }"};
  for (const schema::definition& each : {first_, json, proto}) {
    EXPECT_EQ(add_with("a", each, property("confluent:reserved", "x, a")), "40901");
    EXPECT_THAT(message_, HasSubstr("has the reserved field 'a'"));
  }
  EXPECT_EQ(add_with("a", second_, property("confluent:reserved", "x, a")), "1");
  EXPECT_EQ(add("a", first_), "40901");
  EXPECT_EQ(add_with("a", second_, property("confluent:reserved", "a")), "40901");
  EXPECT_EQ(add("b", {.type = format::json, .text = R"({"properties":{"$$a":{}}})"}), "42201");
}

TEST_F(RegistrySettings, ValidatingNewSchemasCoversDefaultsAndOnRequestNamespaces) {
  const schema::definition bad_default{.text = avro_record(R"({"name":"a","type":"int","default":null})")};
  const schema::definition bad_namespace{
      .text = avro_record(R"({"name":"a","type":["null",{"type":"fixed","name":"a-b.F","size":1}]})")};
  const std::string check = "/compatibility/subjects/a/versions/latest";
  EXPECT_EQ(call(post, check, schema::definition_json(bad_default)), "42201");
  EXPECT_THAT(call(post, check + "?verbose=true", schema::definition_json(bad_default)),
              HasSubstr(R"({"is_compatible":false,"messages":["Invalid schema)"));
  EXPECT_EQ(add("b", bad_namespace), "1");
  call(put, "/config/a", R"({"validateNewSchemas":false})");
  EXPECT_EQ(add("a", bad_default), "2");
  call(put, "/config/c", R"({"validateNewSchemas":true})");
  EXPECT_EQ(add("c", bad_namespace), "42201");
  EXPECT_EQ(add("c", first_), "3");
}

TEST_F(RegistrySettings, ARefusalEndsWithConfluentsDetails) {
  add("a", second_);
  EXPECT_EQ(add("a", first_), "40901");
  EXPECT_THAT(message_,
              ::testing::EndsWith("(READER_FIELD_MISSING_DEFAULT_VALUE); {oldSchemaVersion: 1}; {oldSchema: '" +
                                  second_.text + "'}; {validateFields: 'false', compatibility: 'BACKWARD'}"));
}

TEST_F(RegistrySettings, RulesAreStoredInheritedAndRemoved) {
  add("a", first_);
  EXPECT_THAT(call(post, "/subjects/a/versions", "{" + rules_ + "}"), HasSubstr(R"("id":2)"));
  EXPECT_EQ(add_with("a", first_, rules_), "2");
  EXPECT_EQ(add("a", first_), "2");
  EXPECT_EQ(add("a", second_), "3");
  restart();
  EXPECT_EQ(member_of("/schemas/ids/3", "ruleSet"), stored_rules_);
  EXPECT_EQ(call(get, "/schemas?ruleType=CEL"), "[]");
  EXPECT_THAT(call(get, "/schemas?ruleType=ENCRYPT&limit=1"), HasSubstr(R"("id":2)"));
  for (int i = 0; i < 2; ++i) EXPECT_EQ(add_with("a", first_, R"("ruleSet":{})"), "40901");
  call(put, "/config", R"({"compatibility":"NONE"})");
  for (int i = 0; i < 2; ++i) EXPECT_EQ(add_with("a", first_, R"("ruleSet":{})"), "1");
  EXPECT_EQ(member_of("/subjects/a/versions/latest", "version"), "4");
  EXPECT_EQ(member_of("/subjects/a/versions/latest", "ruleSet"), "null");
}

TEST_F(RegistrySettings, ConfiguredAndImportedRulesReachClients) {
  call(put, "/config/a", R"({"overrideRuleSet":)" + stored_rules_ + "}");
  for (int i = 0; i < 2; ++i) EXPECT_EQ(add_with("a", first_, R"("ruleSet":{})"), "1");
  EXPECT_EQ(member_of("/schemas/ids/1", "ruleSet"), stored_rules_);
  call(put, "/mode/b", R"({"mode":"IMPORT"})");
  EXPECT_EQ(add_with("b", second_, rules_ + R"(,"id":7)"), "7");
  EXPECT_EQ(member_of("/schemas/ids/7", "ruleSet"), stored_rules_);
  EXPECT_EQ(member_of("/schemas/ids/7", "guid"),
            '"' + registry::guid_of(second_, {}, must(values::parse_json(stored_rules_))) + '"');
  EXPECT_EQ(add_with("b", second_, R"("ruleSet":{},"id":7)"), "42205");
}

TEST_F(RegistrySettings, ASubjectsOwnSettingsReplaceTheGlobalOnesButForTheLevelAndNormalize) {
  call(put, "/config", R"({"compatibility":"FULL","normalize":true,"overrideRuleSet":)" + stored_rules_ + "}");
  call(put, "/config/own", R"({"validateFields":false})");
  EXPECT_EQ(call(get, "/config/own"), R"({"compatibilityLevel":"FULL","normalize":true,"validateFields":false})");
  EXPECT_EQ(member_of("/schemas/ids/" + add("own", first_), "ruleSet"), "null");
  EXPECT_EQ(member_of("/schemas/ids/" + add("other", first_), "ruleSet"), stored_rules_);
}

TEST_F(RegistrySettings, MalformedRulesAreRefused) {
  for (const char* rules :
       {R"([])", R"({"domainRule":[]})", R"({"domainRules":[{"name":"a"}]})",
        R"({"domainRules":[{"name":"1","type":"T"}]})", R"({"migrationRules":[{"name":"a","type":"T"}]})",
        R"({"domainRules":[{"name":"a","type":"T","tag":["x"]}]})",
        R"({"domainRules":[{"name":"a","type":"T","mode":"READ","onFailure":"DLQ,ERROR"}]})",
        R"({"domainRules":[{"name":"a","type":"T"}],"encodingRules":[{"name":"a","type":"T"}]})"}) {
    EXPECT_EQ(add_with("a", first_, fmt::format(R"("ruleSet":{})", rules)), "42210") << rules;
    EXPECT_EQ(call(put, "/config", fmt::format(R"({{"defaultRuleSet":{}}})", rules)), "42210") << rules;
  }
}

TEST_F(RegistrySettings, ARequestThatNamesAVersionMustNameTheNextOrRepeatAnId) {
  add("a", first_);
  EXPECT_EQ(add_with("a", first_, R"("version":1)"), "42201");
  EXPECT_EQ(add_with("a", first_, R"("version":1,"id":1)"), "1");
  EXPECT_EQ(add_with("a", first_, R"("version":-1)"), "1");
  add_with("a", first_, property("owner", "me"));
  for (int i = 0; i < 2; ++i) EXPECT_EQ(add_with("a", first_, R"("version":-1)"), "3");
}

TEST_F(RegistrySettings, RegisteringAgainReplacesADeletedVersionUnlessItIsReferenced) {
  add("r", first_);
  add("user", {.text = R"(["null","R"])", .references = {{.name = "R", .subject = "r", .version = 1}}});
  call(del, "/subjects/user");
  for (int i = 0; i < 2; ++i) {
    call(del, "/subjects/r");
    EXPECT_EQ(add("r", first_), "1");
  }
  EXPECT_EQ(call(get, "/subjects/r/versions?deleted=true"), "[1,3]");
  EXPECT_EQ(call(get, "/subjects/r/versions/1/referencedby"), "[]");
  EXPECT_EQ(call(get, "/subjects/r/versions/1/referencedby?deleted=true"), "[2]");
}

TEST_F(RegistrySettings, AListShowsWhenAVersionWasWrittenAndWhetherItIsDeleted) {
  registry::log_record record =
      registry::version_record({.subject = "a", .version = 1, .id = 1, .schema = first_, .is_deleted = true});
  record.timestamp_ms = 1234;
  append(record);
  EXPECT_THAT(call(get, "/schemas?deleted=true"), HasSubstr(R"("ts":1234,"deleted":true)"));
}

TEST_F(RegistrySettings, AvroReferencesMayRepeatATypeIfTheDefinitionsAgree) {
  const auto holder = [](std::string_view name, const schema::definition& inner) {
    return fmt::format(R"({{"type":"record","name":"{}","fields":[{{"name":"r","type":{}}}]}})", name, inner.text);
  };
  add("a", {.text = holder("A", first_)});
  add("b", {.text = holder("B", first_)});
  add("c", {.text = holder("B", third_)});
  schema::definition both{
      .text = R"(["A","B"])",
      .references = {{.name = "A", .subject = "a", .version = 1}, {.name = "B", .subject = "b", .version = 1}}};
  EXPECT_EQ(add("both", both), "4");
  EXPECT_EQ(call(get, "/schemas/ids/4/schema?format=resolved"),
            fmt::format("[{},{}]", holder("A", first_), holder("B", {.text = R"("R")"})));
  both.references[1].subject = "c";
  EXPECT_EQ(add("other", both), "42201");
  EXPECT_THAT(message_, HasSubstr("'R' is defined twice, in different ways"));
  EXPECT_EQ(add("other", {.text = fmt::format("[{},{}]", holder("A", first_), holder("B", first_))}), "42201");
}

TEST_F(RegistrySettings, UndeclaredProtobufOptionsAreKeptAndCompared) {
  const auto with_link = [](std::string_view link) {
    return schema::definition{
        .type = format::protobuf,
        .text =
            fmt::format("syntax = 'proto3'; message M {{ int32 a = 1 [(link) = '{}', deprecated = true]; }}", link)};
  };
  EXPECT_EQ(add("a", with_link("x")), "1");
  EXPECT_EQ(add("a", with_link("y")), "2");
  EXPECT_EQ(add("a", {.type = format::protobuf, .text = " " + with_link("x").text}), "1");
  EXPECT_EQ(call(get, "/schemas/ids/2/schema"), with_link("y").text);
  EXPECT_EQ(add("a", with_link("z"), "?normalize=true"), "42201");
  EXPECT_THAT(message_, HasSubstr("M.a: (link)"));
}

}  // namespace
}  // namespace moldau::registry_tests
