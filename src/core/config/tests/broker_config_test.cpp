#include "core/config/broker_config.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "core/config/topic_config.hpp"

namespace moldau::config {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Pair;

constexpr std::string_view combined =
    "process.roles=broker,controller\n"
    "node.id=1\n"
    "controller.quorum.bootstrap.servers=localhost:9093\n"
    "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n"
    "inter.broker.listener.name=PLAINTEXT\n"
    "advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\n"
    "controller.listener.names=CONTROLLER\n"
    "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL\n"
    "log.dirs=/tmp/kraft-combined-logs\n";

std::string with(std::string_view more) {
  return std::string(combined) + std::string(more);
}

broker_config good(std::string_view text) {
  auto loaded = broker_config::load(text);
  EXPECT_TRUE(loaded.config) << to_text(loaded.errors, "file");
  return loaded.config ? *std::move(loaded.config) : *broker_config::default_standalone().config;
}

std::string errors(std::string_view text) {
  const auto loaded = broker_config::load(text);
  EXPECT_EQ(loaded.config.has_value(), loaded.errors.empty());
  return to_text(loaded.errors, "f");
}

std::string warnings(std::string_view text) {
  return to_text(broker_config::load(text).warnings, "f");
}

TEST(BrokerConfig, AControllerOnEveryAddressAdvertisesItsVotersAddressOrItsHostName) {
  const std::string node =
      "process.roles=broker,controller\nnode.id=2\ncontroller.listener.names=CONTROLLER\n"
      "listeners=PLAINTEXT://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093\nadvertised.listeners=PLAINTEXT://kafka:9092\n";
  const auto advertised = [](const std::string& text) { return good(text).advertised_controller_listeners(); };
  const auto at = [](const std::string& host, std::uint16_t port) {
    return std::vector<endpoint>{{"CONTROLLER", security_protocol::plaintext, host, port}};
  };
  EXPECT_EQ(advertised(node + "controller.quorum.voters=1@one:1,2@two:2\n"), at("two", 2));
  EXPECT_EQ(advertised(node + "controller.quorum.bootstrap.servers=one:1\n"), at("", 9093));
  EXPECT_EQ(advertised("process.roles=controller\nnode.id=2\ncontroller.listener.names=CONTROLLER\n"
                       "listeners=CONTROLLER://0.0.0.0:9093\ncontroller.quorum.voters=2@two:9093\n"),
            at("two", 9093));
  EXPECT_THAT(errors(with("advertised.listeners=PLAINTEXT://kafka:9092,CONTROLLER://0.0.0.0:9093\n")),
              HasSubstr("0.0.0.0"));
}

TEST(BrokerConfig, TakesKafkasOwnFileForACombinedNode) {
  const broker_config config = good(combined);
  EXPECT_EQ(config.node_id(), broker_id(1));
  EXPECT_TRUE(config.is_broker());
  EXPECT_TRUE(config.is_controller());
  ASSERT_EQ(config.broker_listeners().size(), 1U);
  EXPECT_EQ(config.broker_listeners()[0], (endpoint{"PLAINTEXT", security_protocol::plaintext, "", 9092}));
  ASSERT_EQ(config.controller_listeners().size(), 1U);
  EXPECT_EQ(config.controller_listeners()[0].port, 9093);
  ASSERT_EQ(config.advertised_listeners().size(), 1U);
  EXPECT_EQ(config.advertised_listeners()[0].host, "localhost");
  ASSERT_EQ(config.advertised_controller_listeners().size(), 1U);
  EXPECT_EQ(config.inter_broker_listener(), "PLAINTEXT");
  EXPECT_EQ(config.quorum_bootstrap_servers(), (std::vector<host_port>{{"localhost", 9093}}));
  EXPECT_EQ(config.log_dirs(), std::vector<std::string>{"/tmp/kraft-combined-logs"});
  EXPECT_EQ(config.metadata_log_dir(), "/tmp/kraft-combined-logs");
  EXPECT_EQ(warnings(combined), "");
}

TEST(BrokerConfig, KnowsALogDirectoryByAnotherSpelling) {
  const auto loaded = broker_config::load(
      "node.id=1\nprocess.roles=broker,controller\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093\n"
      "controller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers=localhost:9093\n"
      "log.dirs=/a,/b/\nmetadata.log.dir=/b\n");
  ASSERT_TRUE(loaded.config);
  EXPECT_EQ(loaded.config->metadata_log_dir(), loaded.config->log_dirs()[1]);
}

TEST(BrokerConfig, RefusesALogDirectoryThatIsNamedTwice) {
  const auto loaded = broker_config::default_standalone({{"log.dirs", "/a,/b,/a/"}});
  ASSERT_FALSE(loaded.config);
  EXPECT_EQ(loaded.errors.front().message, "log.dirs names '/a/' twice.");
}

TEST(BrokerConfig, StandsAloneWithoutAFile) {
  const auto loaded = broker_config::default_standalone();
  ASSERT_TRUE(loaded.config) << to_text(loaded.errors, "");
  const broker_config& config = *loaded.config;
  EXPECT_EQ(config.node_id(), broker_id(1));
  EXPECT_TRUE(config.is_broker() && config.is_controller());
  EXPECT_EQ(config.controller_listeners()[0].host, "127.0.0.1");
  EXPECT_EQ(config.broker_listeners()[0].port, 9092);
  EXPECT_TRUE(config.quorum_voters().empty());
  EXPECT_FALSE(config.is_set("offsets.topic.replication.factor")) << "internal topics fit a cluster that has grown";
  EXPECT_EQ(config.int32("group.initial.rebalance.delay.ms"), 0);
  EXPECT_EQ(config.log_dirs(), std::vector<std::string>{"./moldau-data"});
  EXPECT_EQ(config.origin_of("node.id").to_text(), "standalone default");
  EXPECT_EQ(config.origin_of("num.partitions").to_text(), "default");
  EXPECT_TRUE(loaded.warnings.empty());
}

TEST(BrokerConfig, ListensOnLoopbackUnlessItAdvertisesAnotherAddress) {
  const std::string broker =
      "process.roles=broker\nnode.id=2\ncontroller.quorum.bootstrap.servers=localhost:9093\n"
      "controller.listener.names=CONTROLLER\n";
  EXPECT_EQ(good(broker).broker_listeners().at(0).host, "127.0.0.1");
  EXPECT_EQ(broker_config::default_standalone().config->broker_listeners().at(0).host, "127.0.0.1");
  for (const auto& [advertised, bound] : {std::pair("localhost", "127.0.0.1"), std::pair("[::1]", "::1"),
                                          std::pair("192.0.2.7", ""), std::pair("kafka", ""), std::pair("", "")}) {
    const std::string listener = std::string("PLAINTEXT://") + advertised + ":9092";
    EXPECT_EQ(good(broker + "advertised.listeners=" + listener).broker_listeners().at(0).host, bound);
    const auto alone = broker_config::default_standalone({{"advertised.listeners", listener}});
    ASSERT_TRUE(alone.config) << to_text(alone.errors, "");
    EXPECT_EQ(alone.config->broker_listeners().at(0).host, bound);
  }
}

TEST(BrokerConfig, TellsNoTimeThatNoClockCanHold) {
  const std::string never = "9223372036854775807";
  const broker_config config = good(with("log.cleaner.backoff.ms=" + never + "\nlog.segment.delete.delay.ms=" + never));
  EXPECT_EQ(config.wait_ms("log.cleaner.backoff.ms"), longest_wait_ms);
  EXPECT_EQ(config.wait_ms("connections.max.idle.ms"), 600'000);
  EXPECT_EQ(effective_topic_config(config, {}).file_delete_delay_ms, longest_wait_ms);
}

TEST(BrokerConfig, LetsTheCommandLineWin) {
  const auto loaded = broker_config::default_standalone({{"node.id", "7"}, {"num.partitions", "3"}});
  ASSERT_TRUE(loaded.config);
  EXPECT_EQ(loaded.config->node_id(), broker_id(7));
  EXPECT_EQ(loaded.config->origin_of("num.partitions").to_text(), "command line");
}

TEST(BrokerConfig, WritesWhereTheCommandLineSaysByEitherName) {
  for (const char* name : {"log.dir", "log.dirs"}) {
    const auto loaded = broker_config::default_standalone({{name, "/data"}});
    ASSERT_TRUE(loaded.config) << to_text(loaded.errors, "");
    EXPECT_EQ(loaded.config->log_dirs(), std::vector<std::string>{"/data"}) << name;
  }
}

TEST(BrokerConfig, SendsClientsWhereItListensIfTheCommandLineSaysWhere) {
  const auto loaded =
      broker_config::default_standalone({{"listeners", "PLAINTEXT://127.0.0.1:9192,CONTROLLER://127.0.0.1:9193"}});
  ASSERT_TRUE(loaded.config) << to_text(loaded.errors, "");
  EXPECT_EQ(loaded.config->advertised_listeners()[0],
            (endpoint{"PLAINTEXT", security_protocol::plaintext, "127.0.0.1", 9192}));
}

TEST(BrokerConfig, LetsTheLastOfANameWinAndKnowsItsLine) {
  const broker_config config = good(with("num.partitions=2\nnum.partitions=5\n"));
  EXPECT_EQ(config.int32("num.partitions"), 5);
  EXPECT_EQ(config.origin_of("num.partitions").to_text(), "line 11");
}

TEST(BrokerConfig, ReportsAllMistakesAtOnceInOrder) {
  const std::string text =
      errors(with("num.partitions=many\nlog.segment.bytes=1\nbroken=\\u1\nmin.insync.replicas=0\n"));
  EXPECT_THAT(text, HasSubstr("f:10: Invalid value many for configuration num.partitions: Not a number of type INT\n"
                              "f:11: Invalid value 1 for configuration log.segment.bytes: Value must be at least "
                              "1048576\n"
                              "f:12: "));
  EXPECT_THAT(text, HasSubstr("f:13: "));
}

TEST(BrokerConfig, RaisesASegmentSizeThatOnlyKafka3Allowed) {
  EXPECT_EQ(good(with("log.segment.bytes=16384\n")).int32("log.segment.bytes"), 1048576);
  EXPECT_THAT(warnings(with("log.segment.bytes=16384\n")), HasSubstr("f:10: log.segment.bytes is raised from 16384"));
}

TEST(BrokerConfig, AStandaloneNodeAddsTheControllersListener) {
  const auto loaded = broker_config::default_standalone({{"listeners", "PLAINTEXT://localhost:9093"}});
  ASSERT_TRUE(loaded.config) << to_text(loaded.errors, "f");
  EXPECT_EQ(loaded.config->advertised_listeners().at(0).port, 9093);
  EXPECT_EQ(loaded.config->controller_listeners().at(0).host, "127.0.0.1");
}

TEST(BrokerConfig, WarnsOfUnknownNamesWithTheNearest) {
  EXPECT_THAT(warnings(with("num.partitons=3\n")),
              HasSubstr("f:10: num.partitons is not a known property and has no effect. Did you mean num.partitions?"));
}

TEST(BrokerConfig, WarnsOfWhatHasNoEffectYetUnlessItIsTheDefault) {
  EXPECT_THAT(warnings(with("remote.log.storage.system.enable=true\n")), HasSubstr("Tiered storage is off"));
  EXPECT_EQ(warnings(with("remote.log.storage.system.enable=false\nnum.io.threads=16\n")), "");
}

TEST(BrokerConfig, WarnsOfJavaClassesThatNobodyRuns) {
  EXPECT_THAT(warnings(with("metric.reporters=a.b.C\n")), HasSubstr("f:10: metric.reporters has no effect"));
  EXPECT_EQ(warnings(with("metric.reporters=org.apache.kafka.common.metrics.JmxReporter\n")), "");
  EXPECT_EQ(warnings(with("metric.reporters=\n")), "");
}

TEST(BrokerConfig, RefusesToBeLessSafeThanAsked) {
  EXPECT_THAT(errors(with("authorizer.class.name=com.example.OwnAuthorizer\n")),
              HasSubstr("f:10: authorizer.class.name must be empty or org.apache.kafka"));
  const std::string standard = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n";
  EXPECT_EQ(errors(with(standard + "super.users=User:CN=a,O=b; User:c;\nearly.start.listeners=controller\n")), "");
  EXPECT_THAT(errors(with(standard + "super.users=User:a;admin\n")), HasSubstr("'admin' has no type"));
  EXPECT_THAT(errors(with(standard + "allow.everyone.if.no.acl.found=yes\n")), HasSubstr("must be true or false"));
  EXPECT_THAT(errors(with(standard + "early.start.listeners=OTHER\n")), HasSubstr("OTHER is in neither listeners"));
  EXPECT_EQ(errors(with("authorizer.class.name=\n")), "");
  EXPECT_THAT(errors(with("client.quota.callback.class=a.B\n")), HasSubstr("client.quota.callback.class"));
  EXPECT_THAT(errors(with("create.topic.policy.class.name=a.B\n")), HasSubstr("create.topic.policy.class.name"));
}

TEST(BrokerConfig, KeepsSecretsOutOfMistakesAndDescriptions) {
  const broker_config config = good(with("ssl.keystore.password=geheim\nunknown.password=geheim\n"));
  for (const described_config& entry : config.describe()) {
    EXPECT_NE(entry.value, "geheim");
    for (const synonym& s : entry.synonyms) EXPECT_NE(s.value, "geheim");
  }
}

TEST(BrokerConfig, NamesWhatIsMissing) {
  const std::string text = errors("log.dirs=/tmp/x\n");
  EXPECT_THAT(text, HasSubstr("process.roles is missing"));
  EXPECT_THAT(text, HasSubstr("node.id is missing"));
  EXPECT_THAT(text, HasSubstr("controller.listener.names is missing"));
}

TEST(BrokerConfig, TakesBrokerIdForNodeId) {
  std::string text(combined);
  text.replace(text.find("node.id"), 7, "broker.id");
  EXPECT_EQ(good(text).node_id(), broker_id(1));
  EXPECT_THAT(errors(with("broker.id=2\n")), HasSubstr("node.id and broker.id must be equal"));
}

TEST(BrokerConfig, WantsAControllerAmongTheVoters) {
  EXPECT_THAT(errors(with("controller.quorum.voters=2@localhost:9093\n")),
              HasSubstr("not in controller.quorum.voters"));
  EXPECT_EQ(good(with("controller.quorum.voters=1@localhost:9093\n")).quorum_voters(),
            (std::vector<voter>{{broker_id(1), {"localhost", 9093}}}));
}

TEST(BrokerConfig, WantsABrokerAloneOutsideTheVotersAndWithoutControllerListeners) {
  const std::string text = errors(with("process.roles=broker\ncontroller.quorum.voters=1@localhost:9093\n"));
  EXPECT_THAT(text, HasSubstr("is in controller.quorum.voters"));
  EXPECT_THAT(text, HasSubstr("can't listen for controllers"));
}

TEST(BrokerConfig, WantsAControllerAloneWithoutOtherListeners) {
  EXPECT_THAT(errors(with("process.roles=controller\n")), HasSubstr("these are others: PLAINTEXT"));
}

TEST(BrokerConfig, WantsAdvertisedListenersAmongTheListeners) {
  EXPECT_THAT(errors(with("advertised.listeners=SSL://localhost:9092\n")), HasSubstr("not among the listeners"));
  EXPECT_THAT(errors(with("advertised.listeners=PLAINTEXT://0.0.0.0:9092\n")), HasSubstr("0.0.0.0"));
  EXPECT_THAT(errors(with("advertised.listeners=\n")), HasSubstr("advertised.listeners: it is empty"));
  EXPECT_THAT(errors(with("listeners=\n")), HasSubstr("listeners: it is empty"));
}

TEST(BrokerConfig, TakesNodesThatAreOnlyBrokerOrOnlyController) {
  EXPECT_EQ(errors("process.roles=broker\nnode.id=2\ncontroller.quorum.bootstrap.servers=localhost:9093\n"
                   "listeners=PLAINTEXT://:9092\ncontroller.listener.names=CONTROLLER\n"),
            "");
  EXPECT_EQ(errors(with("process.roles=controller\nlisteners=CONTROLLER://:9093\n")), "");
}

TEST(BrokerConfig, TakesOtherVotersAndBootstrapServersBesideThisNode) {
  EXPECT_EQ(errors(with("controller.quorum.voters=1@localhost:9093,2@b:9093")), "");
  EXPECT_EQ(errors(with("controller.quorum.bootstrap.servers=a:9093,b:9093,c:9093")), "");
}

TEST(BrokerConfig, RefusesAControllerThatIsNoneOfTheVoters) {
  EXPECT_THAT(errors(with("controller.quorum.voters=2@b:9093")),
              HasSubstr("This node is a controller, but its node.id 1 is not in controller.quorum.voters."));
}

TEST(BrokerConfig, TakesASingleBootstrapServerForItselfUnderAnyName) {
  for (const char* server : {"127.0.0.1:9093", "[::1]:9093", "broker.example.org:9093"}) {
    EXPECT_EQ(errors(with(std::string("controller.quorum.bootstrap.servers=") + server)), "");
  }
  EXPECT_EQ(errors(with("advertised.listeners=PLAINTEXT://h:19092,CONTROLLER://h:19093\n"
                        "controller.quorum.bootstrap.servers=h:19093\n")),
            "");
}

TEST(BrokerConfig, RefusesASecureListenerBesideOneWithoutAProtocol) {
  const std::string text = errors(
      "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.bootstrap.servers=localhost:9093\n"
      "listeners=SASL_SSL://:9092,CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER\n");
  EXPECT_THAT(text, HasSubstr("No security protocol is known for the listener CONTROLLER"));
}

TEST(BrokerConfig, WantsAWayToFindTheControllers) {
  EXPECT_THAT(errors(with("controller.quorum.bootstrap.servers=\n")), HasSubstr("The controller quorum is missing"));
}

TEST(BrokerConfig, WantsOneListenerAPort) {
  EXPECT_THAT(errors(with("listeners=PLAINTEXT://:9092,CONTROLLER://:9092\n")), HasSubstr("Port 9092"));
}

TEST(BrokerConfig, GivesControllerListenersTheirProtocolWithoutAMap) {
  const broker_config config = good(
      "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@h:9093\n"
      "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER\nlog.dir=/a,/b\n");
  EXPECT_EQ(config.listener_protocols().find("CONTROLLER")->second, security_protocol::plaintext);
  EXPECT_EQ(config.log_dirs(), (std::vector<std::string>{"/a", "/b"}));
}

TEST(BrokerConfig, PrefersTheFinerUnitOfRetention) {
  EXPECT_EQ(good(combined).log_retention_ms(), 604'800'000);
  EXPECT_EQ(good(with("log.retention.hours=2\n")).log_retention_ms(), 7'200'000);
  EXPECT_EQ(good(with("log.retention.hours=2\nlog.retention.minutes=3\n")).log_retention_ms(), 180'000);
  EXPECT_EQ(good(with("log.retention.minutes=3\nlog.retention.ms=-1\n")).log_retention_ms(), -1);
  EXPECT_THAT(errors(with("log.retention.ms=0\n")), HasSubstr("log.retention.ms must be at least 1"));
}

TEST(BrokerConfig, NamesTheSynonymThatCounts) {
  const origin from = good(with("log.retention.hours=2\n")).origin_of("log.retention.ms");
  EXPECT_EQ(from.name, "log.retention.hours");
  EXPECT_EQ(from.to_text(), "line 10");
}

TEST(BrokerConfig, BoundsQueuedRequestBytes) {
  EXPECT_EQ(good(combined).queued_max_request_bytes(), 64LL << 20);
  EXPECT_EQ(good(with("queued.max.request.bytes=200000000\n")).queued_max_request_bytes(), 200'000'000);
  EXPECT_THAT(errors(with("queued.max.request.bytes=1000\n")), HasSubstr("socket.request.max.bytes"));
}

TEST(BrokerConfig, ReadsHowManyConnectionsHostsMayHave) {
  const broker_config config =
      good(with("max.connections.per.ip=5\nmax.connections.per.ip.overrides=10.0.0.1:7,::1:9, desk : 2\n"));
  EXPECT_THAT(config.max_connections_of_hosts(), ElementsAre(Pair("10.0.0.1", 7), Pair("::1", 9), Pair("desk", 2)));
  EXPECT_THAT(errors(with("max.connections.per.ip.overrides=10.0.0.1\n")), HasSubstr("host:count"));
}

TEST(BrokerConfig, PutsDynamicLayersOverTheFile) {
  broker_config config = good(with("log.retention.hours=2\nmessage.max.bytes=1000\n"));
  EXPECT_TRUE(
      config
          .apply_dynamic({{"log.retention.ms", "5000"}, {"message.max.bytes", "2000"}}, {{"message.max.bytes", "3000"}})
          .empty());
  EXPECT_EQ(config.log_retention_ms(), 5000);
  EXPECT_EQ(config.int32("message.max.bytes"), 3000);
  EXPECT_EQ(config.synonyms_of("message.max.bytes"),
            (std::vector<synonym>{{"message.max.bytes", "3000", config_source::dynamic_broker},
                                  {"message.max.bytes", "2000", config_source::dynamic_default_broker},
                                  {"message.max.bytes", "1000", config_source::static_broker},
                                  {"message.max.bytes", "1048588", config_source::default_value}}));
  EXPECT_TRUE(config.apply_dynamic({}, {}).empty());
  EXPECT_EQ(config.int32("message.max.bytes"), 1000);
}

TEST(BrokerConfig, GoesOnWithTheLayerBelowABadDynamicValue) {
  broker_config config = good(combined);
  const auto left_out = config.apply_dynamic({{"message.max.bytes", "x"}, {"num.io.threads", "4"}}, {});
  ASSERT_EQ(left_out.size(), 1U);
  EXPECT_EQ(left_out[0].name, "message.max.bytes");
  EXPECT_EQ(config.int32("message.max.bytes"), 1'048'588);
  EXPECT_EQ(config.int32("num.io.threads"), 4);
}

TEST(BrokerConfig, GoesOnWithTheLayerBelowADynamicValueThatIsBadBesideTheOthers) {
  broker_config config = good(combined);
  const auto left_out = config.apply_dynamic({{"log.retention.ms", "5000"}, {"max.connections.per.ip", "0"}},
                                             {{"log.retention.ms", "0"}});
  ASSERT_EQ(left_out.size(), 2U);
  EXPECT_EQ(left_out[0].name, "log.retention.ms");
  EXPECT_EQ(left_out[1].name, "max.connections.per.ip");
  EXPECT_EQ(config.log_retention_ms(), 5000);
  EXPECT_EQ(config.int32("max.connections.per.ip"), 2'147'483'647);
  EXPECT_TRUE(
      config.apply_dynamic({{"max.connections.per.ip", "0"}, {"max.connections.per.ip.overrides", "10.0.0.1:7"}}, {})
          .empty());
}

TEST(BrokerConfig, KeepsTheOnlyHostsThatMayConnect) {
  broker_config config = good(with("max.connections.per.ip=0\nmax.connections.per.ip.overrides=10.0.0.1:7\n"));
  EXPECT_EQ(config.apply_dynamic({{"max.connections.per.ip.overrides", ""}}, {}).size(), 1U);
  EXPECT_EQ(config.max_connections_of_hosts().size(), 1U);
}

TEST(BrokerConfig, CordonsOnlyLogDirectoriesOfItsOwn) {
  broker_config config = good(with("log.dirs=/a,/b\ncordoned.log.dirs=/b\n"));
  EXPECT_FALSE(config.is_cordoned("/a"));
  EXPECT_TRUE(config.is_cordoned("/b"));
  EXPECT_TRUE(config.apply_dynamic({}, {{"cordoned.log.dirs", "*"}}).empty());
  EXPECT_TRUE(config.is_cordoned("/a"));
  EXPECT_EQ(config.apply_dynamic({}, {{"cordoned.log.dirs", "/a,/c"}}).size(), 1U);
  EXPECT_FALSE(config.is_cordoned("/a"));
  EXPECT_THAT(errors(with("cordoned.log.dirs=/c\n")), HasSubstr("'/c' isn't one of log.dirs"));
}

TEST(BrokerConfig, KnowsWhatIsSetAtRunTimeWithoutEffect) {
  broker_config config = good(combined);
  EXPECT_TRUE(config
                  .apply_dynamic({{"group.streams.assignment.interval.ms", "2000"}, {"log.retention.ms", "5000"}},
                                 {{"metric.reporters", "a.b.C"}, {"log.local.retention.ms", "-2"}})
                  .empty());
  const auto idle = config.dynamic_without_effect();
  ASSERT_EQ(idle.size(), 1U);
  EXPECT_EQ(idle[0].name, "metric.reporters");
}

TEST(BrokerConfig, DescribesEveryPropertyForClients) {
  const auto all = good(with("log.retention.hours=2\n")).describe();
  const auto entry = [&](std::string_view name) { return *std::ranges::find(all, name, &described_config::name); };
  EXPECT_EQ(entry("log.retention.ms").value, std::nullopt);
  EXPECT_EQ(entry("log.retention.ms").source, config_source::default_value);
  EXPECT_EQ(entry("log.retention.hours").source, config_source::static_broker);
  EXPECT_FALSE(entry("log.retention.ms").read_only);
  EXPECT_EQ(entry("node.id").value, "1");
  EXPECT_TRUE(entry("node.id").read_only);
  EXPECT_FALSE(entry("listeners").read_only);
  EXPECT_EQ(entry("node.id").type, 3);
  EXPECT_EQ(entry("broker.id").value, "1");
  EXPECT_EQ(entry("num.partitions").source, config_source::default_value);
  EXPECT_TRUE(entry("ssl.key.password").sensitive);
}

TEST(BrokerConfig, DescribesClusterWideSettingsAlone) {
  broker_config config = good(combined);
  EXPECT_TRUE(config.apply_dynamic({{"num.io.threads", "4"}}, {{"num.io.threads", "6"}}).empty());
  const auto all = config.describe_cluster_wide();
  ASSERT_EQ(all.size(), 1U);
  EXPECT_EQ(all[0].value, "4");
  EXPECT_EQ(all[0].synonyms.size(), 1U);
}

TEST(DynamicBrokerConfig, RefusesWhatOnlyAStartCanChange) {
  EXPECT_EQ(validate_dynamic_broker_config({{"process.roles", "broker"}}, true).error(),
            (error{errc::invalid_config, "Cannot update these configs dynamically: [process.roles]"}));
}

TEST(DynamicBrokerConfig, WantsABrokerForWhatIsPerBroker) {
  EXPECT_TRUE(validate_dynamic_broker_config({{"ssl.client.auth", "none"}}, true));
  EXPECT_EQ(validate_dynamic_broker_config({{"listeners", "PLAINTEXT://:9092"}}, false).error().message,
            "Cannot update these configs at default cluster level, broker id must be specified: [listeners]");
}

TEST(DynamicBrokerConfig, ChecksTypesAndKeepsUnknownNames) {
  EXPECT_FALSE(validate_dynamic_broker_config({{"log.segment.bytes", "1"}}, false));
  EXPECT_TRUE(validate_dynamic_broker_config({{"my.plugin.thing", "1"}}, false));
  EXPECT_FALSE(validate_dynamic_broker_config({{"leader.replication.throttled.rate", "x"}}, true));
}

TEST(DynamicBrokerConfig, LocksNobodyOut) {
  EXPECT_FALSE(validate_dynamic_broker_config({{"max.connections", "0"}}, false));
  EXPECT_FALSE(validate_dynamic_broker_config({{"listener.name.plaintext.max.connections", "0"}}, true));
  EXPECT_FALSE(validate_dynamic_broker_config({{"max.connection.creation.rate", "0"}}, false));
}

TEST(DynamicBrokerConfig, RefusesKeysWithoutAListener) {
  EXPECT_THAT(validate_dynamic_broker_config({{"ssl.keystore.location", "/x"}}, true).error().message,
              HasSubstr("only per-listener"));
  EXPECT_TRUE(validate_dynamic_broker_config({{"listener.name.internal.ssl.keystore.location", "/x"}}, true));
}

}  // namespace
}  // namespace moldau::config
