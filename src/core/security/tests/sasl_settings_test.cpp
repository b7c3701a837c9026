#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "core/security/sasl/client_settings.hpp"
#include "core/security/sasl/jaas.hpp"

namespace moldau::security::sasl {
namespace {

using ::testing::HasSubstr;

const std::string scram_module = "org.apache.kafka.common.security.scram.ScramLoginModule required ";
const std::string bearer_module = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required ";

TEST(Jaas, ReadsQuotesEscapesAndComments) {
  const auto entries = parse_jaas_entries(R"(a.B REQUIRED /* x */ one = "a\"b\\c; //d" // y
      two='\351\t' three=bare-1 "user_a@b"="";)");
  ASSERT_TRUE(entries) << entries.error().message;
  const jaas_entry expected{"a.B", {{"one", R"(a"b\c; //d)"}, {"two", "é\t"}, {"three", "bare-1"}, {"user_a@b", ""}}};
  EXPECT_EQ(*entries, std::vector{expected});
  EXPECT_EQ(parse_jaas_entries(to_string(expected)).value(), std::vector{expected});
}

TEST(Jaas, ErrorsGiveAPositionAndQuoteNothing) {
  for (const char* text :
       {R"(a.B required password="hunter2")", R"(a.B required password="hunter2;)",
        R"(a.B required password="a"hunter2";)", "a.B hunter2;", "a.B required password=hunter2!;"}) {
    const auto entries = parse_jaas_entries(text);
    ASSERT_FALSE(entries) << text;
    EXPECT_THAT(entries.error().message, HasSubstr("at line 1, column "));
    EXPECT_THAT(entries.error().message, ::testing::Not(HasSubstr("hunter2")));
  }
}

TEST(Jaas, ReadsTheSectionsOfAFile) {
  const auto file =
      parse_jaas_file("\xEF\xBB\xBFKafkaServer {\r\n a.B required x=\"1\";\r\n c.D optional;\r\n};\nClient {};");
  ASSERT_TRUE(file) << file.error().message;
  EXPECT_EQ(file->at("KafkaServer").size(), 2U);
  EXPECT_TRUE(file->at("Client").empty());
  EXPECT_THAT(parse_jaas_file(R"(A { a.B required x="${secret}"; };)").error().message, HasSubstr("aren't expanded"));
}

TEST(SaslSettings, JavaAndLibrdkafkaNamesAgree) {
  std::vector<std::string> ignored;
  for (const property_map& properties :
       {property_map{{"sasl.mechanism", "SCRAM-SHA-512"},
                     {"sasl.jaas.config", scram_module + R"(username="a" password="b";)"}},
        property_map{{"sasl.mechanisms", "SCRAM-SHA-512"},
                     {"sasl.username", "a"},
                     {"sasl.password", "b"},
                     {"sasl.kerberos.service.name", "kafka"},
                     {"acks", "all"}}}) {
    const client_settings read = read_client_settings(properties, &ignored).value();
    EXPECT_EQ(read.mechanism, mechanism::scram_sha_512);
    EXPECT_EQ(read.username + read.password, "ab");
    EXPECT_TRUE(check(read));
  }
  EXPECT_THAT(ignored, ::testing::ElementsAre("sasl.kerberos.service.name"));
}

TEST(SaslSettings, ReadsAClientCredentialsGrant) {
  const auto read = read_client_settings(
      {{"sasl.mechanism", "OAUTHBEARER"},
       {"sasl.login.callback.handler.class",
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler"},
       {"sasl.oauthbearer.token.endpoint.url", "https://idp.test/token"},
       {"sasl.oauthbearer.extensions", "b=2"},
       {"sasl.login.refresh.window.factor", "0.6"},
       {"sasl.jaas.config", bearer_module + R"(clientId="id" clientSecret="s" scope="x" extension_a="1";)"}});
  ASSERT_TRUE(read) << read.error().message;
  EXPECT_EQ(read->oauth.client_id + read->oauth.client_secret + read->oauth.scope, "idsx");
  EXPECT_EQ(read->oauth.extensions, (oauth::extension_map{{"a", "1"}, {"b", "2"}}));
  EXPECT_EQ(read->oauth.refresh_window_factor, 0.6);
  EXPECT_TRUE(check(*read));
}

const std::string kerberos_module = "com.sun.security.auth.module.Krb5LoginModule required ";

TEST(SaslSettings, AKerberosLoginModuleImpliesGssapi) {
  const auto read = read_client_settings(
      {{"sasl.jaas.config", kerberos_module + R"(useKeyTab=true keyTab="file:/k" principal="a@B" serviceName=bus;)"}});
  ASSERT_TRUE(read) << read.error().message;
  EXPECT_EQ(read->mechanism, mechanism::gssapi);
  EXPECT_EQ(read->kerberos.keytab + read->kerberos.principal + read->kerberos.service_name, "/ka@Bbus");
  EXPECT_FALSE(read->kerberos.uses_ticket_cache);
}

TEST(SaslSettings, RefusesWhatItCannotHonour) {
  const auto refusal = [](const char* chosen, const char* key, const std::string& value) {
    const auto read = read_client_settings({{"sasl.mechanism", chosen}, {"sasl.username", "a"}, {key, value}});
    if (!read) return read.error().message;
    const auto checked = check(*read);
    return checked ? "accepted" : checked.error().message;
  };
  EXPECT_THAT(refusal("", "a", ""), HasSubstr("set sasl.mechanism"));
  EXPECT_THAT(refusal("NTLM", "a", ""), HasSubstr("NTLM isn't supported"));
  EXPECT_THAT(refusal("GSSAPI", "sasl.kerberos.keytab", "/k"), HasSubstr("needs sasl.kerberos.principal"));
  EXPECT_THAT(refusal("GSSAPI", "sasl.kerberos.service.name", "kafka/a@B"), HasSubstr("only the first part"));
  EXPECT_THAT(refusal("GSSAPI", "sasl.jaas.config", kerberos_module + "keyTab=k;"), HasSubstr("needs useKeyTab=true"));
  EXPECT_THAT(refusal("GSSAPI", "sasl.jaas.config", kerberos_module + "useKeyTab=yes;"), HasSubstr("true or false"));
  EXPECT_THAT(refusal("GSSAPI", "sasl.jaas.config", scram_module + ";"), HasSubstr("doesn't fit"));
  EXPECT_THAT(refusal("PLAIN", "a", ""), HasSubstr("needs a user name and a password"));
  EXPECT_THAT(refusal("PLAIN", "sasl.jaas.config", scram_module + "username=b;"), HasSubstr("disagree"));
  EXPECT_THAT(refusal("PLAIN", "sasl.jaas.config", bearer_module + ";"), HasSubstr("doesn't fit"));
  EXPECT_THAT(refusal("PLAIN", "sasl.client.callback.handler.class", "a.B"), HasSubstr("Java class a.B"));
  EXPECT_THAT(refusal("SCRAM-SHA-256", "sasl.jaas.config", scram_module + "tokenauth=true;"), HasSubstr("delegation"));
  EXPECT_THAT(refusal("OAUTHBEARER", "a", ""), HasSubstr("or a token function"));
  EXPECT_THAT(refusal("OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url", "idp.test"), HasSubstr("must begin with"));
  EXPECT_THAT(refusal("OAUTHBEARER", "sasl.oauthbearer.assertion.file", "a"), HasSubstr("isn't supported"));
  EXPECT_THAT(refusal("OAUTHBEARER", "sasl.login.refresh.window.factor", "nan"), HasSubstr("must be a number"));
}

}  // namespace
}  // namespace moldau::security::sasl
