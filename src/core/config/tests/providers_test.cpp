#include "core/config/providers.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "core/config/broker_config.hpp"

namespace moldau::config {
namespace {

using ::testing::HasSubstr;

constexpr const char* three_providers = R"(
config.providers=env, file,dir
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
)";

/// An environment of one variable and two files.
provider_sources small_sources() {
  return {.environment =
              [](const std::string& name) {
                return name == "DATA" ? std::optional<std::string>("/srv/data") : std::nullopt;
              },
          .read_file = [](const std::string& path) -> result<std::string> {
            if (path == "/etc/secrets.properties") return "password = a\\u0062c\nurl=jdbc:x\r\n";
            if (path == "/run/secrets/token") return "t0ken\n";
            return fail(errc::not_found, path + ": No such file or directory");
          }};
}

config_providers made(config_providers::settings more = {}) {
  more.insert({{"config.providers", "env,file,dir"},
               {"config.providers.env.class", "org.apache.kafka.common.config.provider.EnvVarConfigProvider"},
               {"config.providers.file.class", "org.apache.kafka.common.config.provider.FileConfigProvider"},
               {"config.providers.dir.class", "org.apache.kafka.common.config.provider.DirectoryConfigProvider"}});
  auto out = config_providers::make(more, small_sources());
  EXPECT_TRUE(out) << out.error().message;
  return out ? *std::move(out) : config_providers();
}

std::string why_not(const config_providers& from, std::string_view text) {
  const auto out = from.resolve(text);
  return out ? "resolved to " + *out : out.error().message;
}

TEST(ConfigProviders, ReplaceEveryReferenceInAText) {
  EXPECT_EQ(made().resolve("${env:DATA}/a,${env:DATA}/b"), "/srv/data/a,/srv/data/b");
  EXPECT_EQ(made().resolve("x ${file:/etc/secrets.properties:password} y"), "x abc y");
  EXPECT_EQ(made().resolve("${file:/etc/secrets.properties:url}"), "jdbc:x");
  EXPECT_EQ(made().resolve("${dir:/run/secrets:token}"), "t0ken\n") << "the file as it is, its line end too";
}

TEST(ConfigProviders, LeaveOtherTextAsItIs) {
  for (const char* text : {"", "a$b", "${", "${DATA}", "${env:DATA", "$env:DATA}", "a}b:c"}) {
    EXPECT_EQ(made().resolve(text), text);
    EXPECT_FALSE(config_providers::has_reference(text)) << text;
  }
}

TEST(ConfigProviders, SayWhyAReferenceCannotBeResolved) {
  EXPECT_EQ(why_not(made(), "${env:OTHER}"),
            "${env:OTHER} can't be resolved: the environment variable OTHER isn't set.");
  EXPECT_EQ(why_not(made(), "${vault:a:b}"),
            "${vault:a:b} can't be resolved: config.providers doesn't name a provider vault.");
  EXPECT_EQ(why_not(made(), "${file:/etc/secrets.properties:user}"),
            "${file:/etc/secrets.properties:user} can't be resolved: /etc/secrets.properties has no property user.");
  EXPECT_EQ(why_not(made(), "${file:/none:user}"),
            "${file:/none:user} can't be resolved: /none: No such file or directory.");
  EXPECT_THAT(why_not(made(), "${dir:/run/secrets:../token}"), HasSubstr("isn't the name of a file"));
  EXPECT_THAT(why_not(made(), "${env:/a:DATA}"), HasSubstr("write ${env:DATA}"));
}

TEST(ConfigProviders, LeaveMissingReferencesInTheTextForConnect) {
  using enum config_providers::missing;
  EXPECT_EQ(made().resolve("${env:DATA} ${env:OTHER} ${vault:a:b}", stays), "/srv/data ${env:OTHER} ${vault:a:b}");
  EXPECT_FALSE(made().resolve("${file:/none:user}", stays)) << "an unreadable file fails the connector";
}

TEST(ConfigProviders, ReadOnlyWhatIsAllowed) {
  const auto some = made({{"config.providers.env.param.allowlist.pattern", "DA|ATA"},
                          {"config.providers.file.param.allowed.paths", "/srv,/etc/other"},
                          {"config.providers.dir.param.allowed.paths", "/run"}});
  EXPECT_THAT(why_not(some, "${env:DATA}"), HasSubstr("allowlist.pattern doesn't allow the variable DATA"));
  EXPECT_THAT(why_not(some, "${file:/etc/secrets.properties:url}"), HasSubstr("allowed.paths doesn't allow /etc"));
  EXPECT_THAT(why_not(some, "${file:/srv/../etc/secrets.properties:url}"), HasSubstr("doesn't allow"));
  EXPECT_EQ(some.resolve("${dir:/run/secrets:token}"), "t0ken\n");
}

TEST(ConfigProviders, AreRefusedWithoutAKnownClass) {
  const auto why = [](config_providers::settings with) {
    with.emplace("config.providers", "x");
    const auto out = config_providers::make(with, {});
    return out ? std::string("made") : out.error().message;
  };
  EXPECT_THAT(why({}), HasSubstr("config.providers.x.class is missing"));
  EXPECT_THAT(why({{"config.providers.x.class", "com.example.Vault"}}), HasSubstr("Java classes such as com.example"));
}

TEST(BrokerConfig, ResolvesReferencesBeforeItReadsTheValues) {
  const auto loaded = broker_config::default_standalone({{"log.dirs", "${env:DATA}"},
                                                         {"config.providers", "env"},
                                                         {"config.providers.env.class", "EnvVarConfigProvider"}},
                                                        small_sources());
  ASSERT_TRUE(loaded.config) << to_text(loaded.errors, "test");
  EXPECT_THAT(loaded.config->log_dirs(), ::testing::ElementsAre("/srv/data"));
  EXPECT_TRUE(loaded.warnings.empty()) << to_text(loaded.warnings, "test");
}

TEST(BrokerConfig, DoesNotStartWithAReferenceThatCannotBeResolved) {
  const std::string node =
      "node.id=1\nprocess.roles=broker,controller\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093\n"
      "controller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers=localhost:9093\n";
  const auto without = broker_config::load(node + "log.dirs=${env:DATA}\n");
  ASSERT_EQ(without.errors.size(), 1U) << to_text(without.errors, "test");
  EXPECT_EQ(without.errors.front(),
            (mistake{6, "log.dirs",
                     "log.dirs: ${env:DATA} can't be resolved: config.providers doesn't name a provider env."}));
  const auto unset = broker_config::load(node + "num.partitions=${env:OTHER}" + three_providers, {}, small_sources());
  ASSERT_EQ(unset.errors.size(), 1U) << to_text(unset.errors, "test");
  EXPECT_THAT(unset.errors.front().message, HasSubstr("the environment variable OTHER isn't set"));
}

}  // namespace
}  // namespace moldau::config
