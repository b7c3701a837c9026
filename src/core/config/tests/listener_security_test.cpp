#include "core/config/listener_security.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>

namespace moldau::config {
namespace {

loaded_broker_config secured(const std::string& more, const settings& environment = {}) {
  const auto variable = [&](const std::string& name) {
    return environment.contains(name) ? std::optional(environment.at(name)) : std::nullopt;
  };
  return broker_config::load(
      "node.id=1\nprocess.roles=broker,controller\ncontroller.quorum.bootstrap.servers=a:3\n"
      "listeners=IN-1://:1,OUT://:2,CONTROLLER://:3\ncontroller.listener.names=CONTROLLER\n"
      "listener.security.protocol.map=IN-1:SSL,OUT:SASL_SSL,CONTROLLER:PLAINTEXT\ninter.broker.listener.name=IN-1\n" +
          more,
      {}, {.environment = variable});
}

TEST(ListenerSecurity, TheMostSpecificPropertyWins) {
  const auto loaded = secured(
      "connections.max.reauth.ms=1\nlistener.name.out.connections.max.reauth.ms=2\n"
      "listener.name.OUT.scram-sha-256.connections.max.reauth.ms=3\n"
      "listener.name.out.oauthbearer.sasl.oauthbearer.expected.issuer=i\nlistener.name.in-1.ssl.keystore.location=/"
      "a\n");
  EXPECT_EQ(to_text(loaded.warnings, "f"), "");
  broker_config config = loaded.config.value();
  EXPECT_EQ(security_settings(config, "IN-1").at("connections.max.reauth.ms"), "1");
  EXPECT_EQ(security_settings(config, "OUT", "PLAIN"), (settings{{"connections.max.reauth.ms", "2"}}));
  EXPECT_EQ(security_settings(config, "OUT", "SCRAM-SHA-256").at("connections.max.reauth.ms"), "3");
  EXPECT_EQ(security_settings(config, "OUT", "OAUTHBEARER").at("sasl.oauthbearer.expected.issuer"), "i");
  EXPECT_TRUE(config.apply_dynamic({}, {{"listener.name.in-1.ssl.keystore.location", "/b"}}).empty());
  EXPECT_EQ(security_settings(config, "IN-1").at("ssl.keystore.location"), "/b");
}

TEST(ListenerSecurity, SaslListenersTakeClientAuthOnlyWithTheirPrefix) {
  const auto loaded = secured("ssl.client.auth=required\n");
  EXPECT_TRUE(security_settings(loaded.config.value(), "IN-1").contains("ssl.client.auth"));
  EXPECT_FALSE(security_settings(*loaded.config, "OUT").contains("ssl.client.auth"));
  EXPECT_THAT(to_text(loaded.warnings, "f"), ::testing::HasSubstr("doesn't apply to the SASL_SSL listener OUT"));
}

TEST(ListenerSecurity, MisspeltPropertiesAreNamed) {
  EXPECT_THAT(to_text(secured("ssl.client.auht=required\n").errors, "f"),
              ::testing::HasSubstr("ssl.client.auht isn't a known security property"));
  const auto loaded = secured("ssl.keystore.filename=a\nlistener.name.out.scram.sha.256.sasl.jaas.config=a\n");
  EXPECT_TRUE(loaded.config);
  EXPECT_THAT(to_text(loaded.warnings, "f"), ::testing::HasSubstr("there is no SASL mechanism SCRAM.SHA.256"));
}

TEST(ListenerSecurity, AMisspeltListenerOrPrefixStopsTheStart) {
  EXPECT_THAT(to_text(secured("listener.name.uot.ssl.client.auth=required\n").errors, "f"),
              ::testing::HasSubstr("there is no listener UOT"));
  for (const std::string name :
       {"listener.name.in.1.ssl.client.auth", "listener.names.out.ssl.client.auth", "listener.out.ssl.client.auth",
        "listener.name.ssl.client.auth", "listener.name.uot.plain.sasl.jaas.config",
        "listener.name.out.oauth.sasl.oauthbearer.expected.issuer", "moldau.admin.ssl.client.auht",
        "moldau.schema.registry.user.file"}) {
    EXPECT_THAT(to_text(secured(name + "=required\n").errors, "f"), ::testing::HasSubstr(name));
  }
}

TEST(ListenerSecurity, LeftoversOfARemovedListenerAreIgnoredWithoutTlsAndSasl) {
  for (const std::string name : {"listener.name.out.ssl.client.auth", "listener.name.out.plain.sasl.jaas.config"}) {
    const auto loaded = broker_config::default_standalone({{name, "required"}});
    EXPECT_TRUE(loaded.config);
    EXPECT_THAT(to_text(loaded.warnings, "f"), ::testing::HasSubstr(name + " has no effect"));
  }
}

TEST(ListenerSecurity, AKeyWithoutBackslashesStaysOutOfTheLog) {
  const auto loaded = secured("ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nMIIsecret\n-----END PRIVATE KEY-----\n");
  EXPECT_THAT(to_text(loaded.errors, "f"), ::testing::HasSubstr("ends in the middle of its PEM text"));
  EXPECT_EQ(to_text(loaded.warnings, "f"), "");
}

TEST(ListenerSecurity, ReadsTheJaasFileFromKafkaOptsAndWarnsOfDockersVariables) {
  const auto loaded = secured("", {{"KAFKA_OPTS", "-Xmx1g -Djava.security.auth.login.config=/etc/jaas.conf -Da=b"},
                                   {"KAFKA_CFG_SSL_CLIENT_AUTH", "required"}});
  EXPECT_EQ(loaded.config.value().string("moldau.jaas.file"), "/etc/jaas.conf");
  EXPECT_THAT(to_text(loaded.warnings, "f"), ::testing::HasSubstr("KAFKA_CFG_SSL_CLIENT_AUTH has no effect"));
}

}  // namespace
}  // namespace moldau::config
