#include "admin/operations/connect_cluster.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace moldau::operations {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

/// A worker that sends secrets in the clear, as Kafka Connect does.
class ClearTextWorker : public ::testing::Test {
 protected:
  ClearTextWorker() {
    const json status = json::parse(R"({"type": "sink", "connector": {"state": "RUNNING"},
        "tasks": [{"id": 0, "state": "FAILED", "trace": "bad pin SECRET-1 for jdbc:pg://ann:SECRET-2@db/x\nat Task"}]})");
    responses_["GET /connectors/c/config"] = stored_;
    responses_["GET /connectors/c/status"] = status;
    responses_["GET /connectors?expand=status&expand=info"]["c"] = {{"status", status},
                                                                    {"info", {{"config", stored_}}}};
    responses_["GET /connector-plugins/Sink/config"] = json::parse(R"([{"name": "pin", "type": "PASSWORD"}])");
    responses_["GET /connector-plugins/Cipher/config"] = json::parse(R"([{"name": "salt", "type": "PASSWORD"}])");
    responses_["PUT /connectors/c/config"] = json::object();
  }

  result<http::response> respond(const worker_request& request) {
    if (request.url == "http://down") return fail(errc::network_exception, "refused");
    last_request_ = request.verb + " " + request.target;
    if (!request.body.empty()) last_body_ = json::parse(request.body);
    const auto found = responses_.find(last_request_);
    if (found == responses_.end()) return http::response{.status = 404};
    return http::response{.status = found->second.contains("message") ? 400 : 200, .body = found->second.dump()};
  }
  connector_config shown_config() { return workers_.describe("c").value().at("config").get<connector_config>(); }

  connector_config stored_ = {{"name", "c"},
                              {"connector.class", "Sink"},
                              {"topics", "a, b"},
                              {"table", "orders"},
                              {"pin", "SECRET-1"},
                              {"url", "jdbc:pg://ann:SECRET-2@db/x"},
                              {"consumer.override.sasl.jaas.config", "SECRET-3"},
                              {"transforms", "t"},
                              {"transforms.t.type", "Cipher"},
                              {"transforms.t.salt", "SECRET-4"},
                              {"other.password", "${file:/run/s:password}"}};
  std::map<std::string, json> responses_;
  std::string last_request_;
  json last_body_;
  connect_cluster workers_{
      0, {"http://down", "http://up"}, [this](const worker_request& one) { return respond(one); }, 1};
};

TEST_F(ClearTextWorker, SecretsReachNoResponse) {
  EXPECT_THAT(workers_.describe("c").value().dump(), Not(HasSubstr("SECRET")));
  EXPECT_EQ(shown_config().at("url"), "jdbc:pg://ann:[hidden]@db/x");
  EXPECT_EQ(shown_config().at("table"), "orders");
  EXPECT_EQ(shown_config().at("other.password"), "${file:/run/s:password}");
  const connect_sample sample = workers_.take_sample().value();
  EXPECT_THAT(sample.at(0).problems,
              ElementsAre("Task 0 has failed: bad pin [hidden] for jdbc:pg://ann:[hidden]@db/x"));
  EXPECT_THAT(sample.at(0).topics, ElementsAre("a", "b"));

  responses_["PUT /connector-plugins/Sink/config/validate"] = json::parse(
      R"({"configs": [{"definition": {"name": "pin"}, "value": {"value": "SECRET-1", "errors": ["bad SECRET-1"]}}]})");
  const json checked = workers_.validate("c", shown_config()).value();
  EXPECT_EQ(last_body_.dump(), json(stored_).dump());
  EXPECT_EQ(checked.at("error_count").get<int>(), 1);
  EXPECT_THAT(checked.dump(), Not(HasSubstr("SECRET")));
  responses_["PUT /connectors/c/config"] = {{"message", "bad SECRET-1 and SECRET-4"}};
  EXPECT_EQ(workers_.update("c", shown_config()).error().message, "bad [hidden] and [hidden]");
}

TEST_F(ClearTextWorker, HidesAllSettingsOfAPluginWithoutADefinition) {
  responses_.erase("GET /connector-plugins/Cipher/config");
  EXPECT_EQ(shown_config().at("transforms.t.salt"), "[hidden]");
  responses_.erase("GET /connector-plugins/Sink/config");
  EXPECT_THAT(workers_.describe("c").value().dump(), Not(HasSubstr("SECRET")));
  EXPECT_EQ(shown_config().at("connector.class"), "Sink");
  // Workers before Kafka 3.2.
  responses_["PUT /connector-plugins/Sink/config/validate"] =
      json::parse(R"({"configs": [{"definition": {"name": "pin", "type": "PASSWORD"}}]})");
  EXPECT_EQ(shown_config().at("table"), "orders");
  EXPECT_EQ(shown_config().at("pin"), "[hidden]");
}

TEST_F(ClearTextWorker, DefinitionsTellTheSecrets) {
  responses_["GET /connector-plugins/Sink/config"] = json::parse(R"([
      {"name": "http.*", "type": "STRING"}, {"name": "http.header.*", "type": "PASSWORD"},
      {"name": "use.token", "type": "BOOLEAN"}, {"name": "query", "type": "STRING"},
      {"name": "endpoint", "type": "STRING"}, {"name": "db.password", "type": "STRING"}])");
  const connector_config plain = {{"connector.class", "Sink"},
                                  {"http.version", "2"},
                                  {"use.token", "true"},
                                  {"query", "select id from visits where token = 5"}};
  connector_config stored = plain;
  connector_config expected = plain;
  for (const char* name : {"http.header.X-Tenant", "db.password", "endpoint"}) {
    stored[name] = std::string_view(name) == "endpoint" ? "User Id=ann;Password=SECRET" : "SECRET";
    expected[name] = "[hidden]";
  }
  responses_["GET /connectors/c/config"] = stored;
  EXPECT_EQ(shown_config(), expected);
}

TEST_F(ClearTextWorker, MasksNeverOverwriteSecrets) {
  connector_config edited = shown_config();
  edited["url"] = "jdbc:pg://ann:[hidden]@db/y";
  edited["transforms.t.salt"] = stored_["transforms.t.salt"] = "new";
  stored_["url"] = "jdbc:pg://ann:SECRET-2@db/y";
  ASSERT_TRUE(workers_.update("c", edited));
  EXPECT_EQ(last_body_.dump(), json(stored_).dump());

  last_body_ = nullptr;
  for (const auto& [name, value] : connector_config{{"pin", "[hidden]x"},
                                                    {"table", "[hidden]"},
                                                    {"new.password", "[hidden]"},
                                                    {"url", "jdbc:pg://bob:[hidden]@db/x"},
                                                    {"name", "d"}}) {
    edited = shown_config();
    edited[name] = value;
    EXPECT_EQ(workers_.update("c", edited).error().code, errc::invalid_argument) << name;
  }
  EXPECT_EQ(workers_.create("c", shown_config()).error().code, errc::invalid_argument);
  EXPECT_TRUE(last_body_.is_null());
}

TEST_F(ClearTextWorker, RefusesToOverwriteANewerConfiguration) {
  const std::string revision = workers_.describe("c").value().at("revision");
  const connector_config loaded = shown_config();
  EXPECT_TRUE(workers_.update("c", loaded, revision));
  responses_["GET /connectors/c/config"]["table"] = "other";
  EXPECT_EQ(workers_.update("c", loaded, revision).error().code, errc::already_exists);
}

TEST_F(ClearTextWorker, KeepsNullSettingsUnlessTheyGetAValue) {
  responses_["GET /connectors/c/config"].update({{"kept", nullptr}, {"filled", nullptr}});
  connector_config edited = shown_config();
  edited["filled"] = "x";
  ASSERT_TRUE(workers_.update("c", edited));
  json expected = stored_;
  expected.update({{"kept", nullptr}, {"filled", "x"}});
  EXPECT_EQ(last_body_.dump(), expected.dump());
}

TEST(Secrets, AreHiddenInConnectionStringsOfManyDialects) {
  for (const char* value : {"jdbc:oracle:thin:scott/SECRET@db", "jdbc:db2://h:50000/d:password=SECRET;",
                            "jdbc:sqlserver://h;password={a;SECRET}", "https://h/c?sv=1&sig=SECRET",
                            "Endpoint=sb://h/;SharedAccessKey=SECRET", "host=h password=SECRET"}) {
    const connector_config stored = {
        {"url", value}, {"aws_secret_access_key", "SECRET"}, {"camel.accessKey", "SECRET"}};
    const connector_config shown = hide_secrets(stored, {});
    EXPECT_THAT(json(shown).dump(), Not(HasSubstr("SECRET"))) << value;
    EXPECT_EQ(restore_secrets(shown, stored).value(), stored);
  }
  const connector_config plain = {{"url", "jdbc:oracle:thin:@//h:1521/x"}, {"query", "select 1 where a = b"}};
  EXPECT_EQ(hide_secrets(plain, {}), plain);
  EXPECT_EQ(hide_secrets_in("bad SECRET-1, SECRET-2", {{"url", "pg://ann:SECRET-1@db/x?token=SECRET-2"}}, {}),
            "bad [hidden], [hidden]");
}

TEST_F(ClearTextWorker, CreatesNoConnectorThatItCouldNotDelete) {
  responses_["POST /connectors"] = json::object();
  responses_["GET /connectors/a%2Fb/config"] = {{"message", "Ambiguous URI path separator"}};
  for (const char* name : {"a/b", ".."}) EXPECT_FALSE(workers_.create(name, {{"connector.class", "Sink"}})) << name;
  EXPECT_TRUE(last_body_.is_null());
  EXPECT_TRUE(workers_.create("a b", {{"connector.class", "Sink"}}));
}

TEST_F(ClearTextWorker, EscapesNamesAndRepeatsNoChange) {
  EXPECT_EQ(workers_.change("PUT", "c", "/pause").error().code, errc::network_exception);
  EXPECT_EQ(last_request_, "");
  ASSERT_TRUE(workers_.take_sample());
  EXPECT_FALSE(workers_.change("PUT", "../a b?%#\r\n\xc3\xa9", "/pause"));
  EXPECT_EQ(last_request_, "PUT /connectors/..%2Fa%20b%3F%25%23%0D%0A%C3%A9/pause");
  for (const char* name : {"", ".", ".."})
    EXPECT_EQ(workers_.change("DELETE", name, "").error().code, errc::invalid_argument);
}

}  // namespace
}  // namespace moldau::operations
