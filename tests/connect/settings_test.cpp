#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <random>
#include <sstream>

#include "connect/connector_keys.hpp"
#include "connect/tasks/environment.hpp"
#include "connect/url_secrets.hpp"
#include "connect/worker_keys.hpp"
#include "worker_fixture.hpp"

namespace moldau::connect::testing {
namespace {

/// The properties of Kafka Connect 4.3.1's distributed worker, with a sample of its clients' `ssl.*` and `sasl.*`.
constexpr const char* kafka_worker_keys =
    "access.control.allow.methods access.control.allow.origin admin.listeners bootstrap.servers client.dns.lookup "
    "client.id config.providers config.storage.replication.factor config.storage.topic connect.protocol "
    "connections.max.idle.ms connector.client.config.override.policy exactly.once.source.support group.id "
    "header.converter header.converter.plugin.version heartbeat.interval.ms inter.worker.key.generation.algorithm "
    "inter.worker.key.size inter.worker.key.ttl.ms inter.worker.signature.algorithm "
    "inter.worker.verification.algorithms key.converter key.converter.plugin.version listeners metadata.max.age.ms "
    "metadata.recovery.rebootstrap.trigger.ms metadata.recovery.strategy metric.reporters metrics.num.samples "
    "metrics.recording.level metrics.sample.window.ms offset.flush.interval.ms offset.flush.timeout.ms "
    "offset.storage.partitions offset.storage.replication.factor offset.storage.topic plugin.discovery plugin.path "
    "rebalance.timeout.ms receive.buffer.bytes reconnect.backoff.max.ms reconnect.backoff.ms request.timeout.ms "
    "response.http.headers.config rest.advertised.host.name rest.advertised.listener rest.advertised.port "
    "rest.extension.classes retry.backoff.max.ms retry.backoff.ms sasl.jaas.config sasl.mechanism "
    "scheduled.rebalance.max.delay.ms security.protocol send.buffer.bytes session.timeout.ms "
    "socket.connection.setup.timeout.max.ms socket.connection.setup.timeout.ms ssl.client.auth ssl.keystore.location "
    "ssl.truststore.location status.storage.partitions status.storage.replication.factor status.storage.topic "
    "task.shutdown.graceful.timeout.ms topic.creation.enable topic.tracking.allow.reset topic.tracking.enable "
    "value.converter value.converter.plugin.version worker.sync.timeout.ms worker.unsync.backoff.ms";

/// The part of the reference's page on the worker that has this heading.
std::string settings_section(const std::string& heading) {
  std::ifstream in(std::filesystem::path(__FILE__).parent_path() / "../../docs/reference/connect-worker.md");
  const std::string page(std::istreambuf_iterator<char>(in), {});
  const auto from = page.find("## " + heading + "\n");
  return from == std::string::npos ? "" : page.substr(from, page.find("\n## ", from) - from);
}

/// By its name, or by a prefix such as `ssl.*`.
bool lists_key(const std::string& section, const std::string& name) {
  return section.contains('`' + name + '`') || section.contains('`' + name.substr(0, name.find('.')) + ".*`");
}

TEST(WorkerKeys, EveryKeyOfKafkaConnectIsTreatedAsTheGuideSays) {
  const config_definition defined = worker_config::definition(true);
  std::istringstream names(kafka_worker_keys);
  for (std::string name; names >> name;) {
    SCOPED_TRACE(name);
    // Refused by a standalone worker.
    if (name == "exactly.once.source.support") {
      const auto made = worker_config::make({{name, "enabled"}}, false);
      EXPECT_TRUE(worker_config::make({{name, "enabled"}}, true));
      EXPECT_TRUE(!made && made.error().message.contains(name));
      EXPECT_TRUE(lists_key(settings_section("Worker: refused"), name));
      continue;
    }
    const properties given = {{name, name.ends_with("policy") ? "None" : "7"}};
    const key_verdict verdict = classify_worker_key(name, given, defined);
    ASSERT_NE(verdict.what, key_verdict::kind::unknown);
    const auto made = worker_config::make(given, true);
    if (verdict.what == key_verdict::kind::refused) {
      EXPECT_TRUE(!made && made.error().message.contains(name + " can't be honoured"));
      EXPECT_TRUE(lists_key(settings_section("Worker: refused"), name));
    } else if (verdict.what == key_verdict::kind::ignored) {
      ASSERT_TRUE(made) << made.error().message;
      ASSERT_EQ(made->warnings().size(), 1U);
      EXPECT_TRUE(made->warnings()[0].starts_with(name + " is ignored: "));
      EXPECT_TRUE(lists_key(settings_section("Worker: ignored"), name));
    } else {
      EXPECT_TRUE(lists_key(settings_section("Worker: honoured"), name));
    }
  }
}

TEST(WorkerKeys, UnknownAndMisplacedKeysAreWarnedOfAndHarmlessValuesAreNot) {
  const auto made = worker_config::make({{"group.id", "g"},
                                         {"lisenters", "http://:1"},
                                         {"rest.extension.classes", ""},
                                         {"ssl.client.auth", "none"},
                                         {"admin.listeners", ""},
                                         {"value.converter.schemas.enable", "false"}},
                                        false);
  ASSERT_TRUE(made) << made.error().message;
  EXPECT_EQ(made->warnings(), (std::vector<std::string>{"group.id is ignored: it is for distributed workers",
                                                        "lisenters is ignored: there is no such worker property"}));
  EXPECT_TRUE(made->admin_options("c", {})) << "admin.listeners is no property of the admin client";
  EXPECT_FALSE(worker_config::make({{"rest.host.name", "127.0.0.1"}}, false));
}

TEST(WorkerKeys, ClientsWithoutALoginOfTheirOwnUseTheWorkers) {
  const auto made = worker_config::make({{"security.protocol", "SASL_SSL"},
                                         {"sasl.mechanism", "PLAIN"},
                                         {"sasl.username", "worker"},
                                         {"producer.security.protocol", "SASL_SSL"},
                                         {"producer.sasl.mechanism", "PLAIN"},
                                         {"producer.sasl.username", "sources"}},
                                        false);
  ASSERT_TRUE(made) << made.error().message;
  const auto user = [](const client::client_options& of) { return of.security.properties.at("sasl.username"); };
  EXPECT_EQ(user(made->client_options("c").value()), "worker");
  EXPECT_EQ(user(made->admin_options("c", {}).value()), "worker");
  EXPECT_EQ(user(made->producer_options({}, {}, "").value().client), "sources");
  EXPECT_EQ(user(made->producer_options({}, {{"producer.override.sasl.username", "own"}}, "").value().client), "own");
  EXPECT_EQ(user(made->consumer_options({}, {}).value().client), "worker");
  EXPECT_EQ(user(made->consumer_options({}, {{"consumer.override.sasl.username", "own"}}).value().client), "own");
  const auto elsewhere = made->consumer_options({}, {{"consumer.override.bootstrap.servers", "other:9092"}}).value();
  EXPECT_EQ(elsewhere.client.security.protocol, client::security_protocol::plaintext);
  EXPECT_FALSE(elsewhere.client.security.properties.contains("sasl.username"));
  EXPECT_TRUE(made->warnings().empty());
}

TEST(WorkerKeys, OverridePoliciesAreKnownByTheirClassAndUnknownOnesAllowNothing) {
  plugins known(test_library(), {"tests"});
  const auto errors = [&](const std::string& policy) {
    const auto worker = worker_config::make({{"connector.client.config.override.policy", policy}}, false).value();
    const properties config = {
        {"name", "n"}, {"connector.class", "NumbersSource"}, {"topic", "t"}, {"producer.override.linger.ms", "1"}};
    return validate_connector(known, worker, config, {}).value().errors().size();
  };
  EXPECT_EQ(errors("org.apache.kafka.connect.connector.policy.AllConnectorClientConfigOverridePolicy"), 0U);
  EXPECT_EQ(errors("None"), 1U);
  EXPECT_EQ(errors("AllButSecurity"), 1U);
}

TEST(ConnectorKeys, TheGuideListsEveryCommonKey) {
  plugins known(test_library(), {"tests"});
  const std::string section = settings_section("All connectors");
  for (const char* name : {"Memory", "NumbersSource"}) {
    for (const listed_key& one : listed(known, *known.find_connector(name).value())) {
      if (!one.key.group.empty()) EXPECT_TRUE(section.contains('`' + one.key.name + '`')) << one.key.name;
    }
  }
}

TEST(ConnectorKeys, KeysWithoutEffectAreNamed) {
  plugins known(test_library(), {"tests"});
  const properties used = {{"connector.class", "NumbersSource"},
                           {"connector.plugin.version", "1"},
                           {"topic", "t"},
                           {"offsets.storage.topic", "o"},
                           {"topic.creation.default.partitions", "1"},
                           {"producer.override.linger.ms", "1"},
                           {"key.converter", "JsonConverter"},
                           {"key.converter.schemas.enable", "false"},
                           {"transforms", "a"},
                           {"transforms.a.type", "HoistField$Value"},
                           {"transforms.a.field", "f"},
                           {"transforms.a.negate", "false"}};
  const plugin& type = *known.find_connector("NumbersSource").value();
  EXPECT_EQ(ignored_connector_keys(known, type, used), std::vector<std::string>());
  for (const std::string name : {"topik", "errors.deadletterqueue.topic.name", "value.converter.schemas.enable",
                                 "key.converter.schema.registry.url", "key.converter.plugin.version",
                                 "transforms.a.feild", "transforms.b.type"}) {
    properties config = used;
    config[name] = "hunter2";
    const auto warnings = ignored_connector_keys(known, type, config);
    ASSERT_EQ(warnings.size(), 1U) << name;
    EXPECT_TRUE(warnings[0].starts_with(name + " is ignored: ") && !warnings[0].contains("hunter2")) << warnings[0];
  }
}

TEST(MissingConnectors, TheMessageSaysWhereTheWorkerLookedAndWhatToDo) {
  plugins known(test_library(), {"/opt/a", "/opt/b"});
  EXPECT_FALSE(known.has_libraries());
  const std::string message = known.find_connector("Memory").error().message;
  for (const char* part : {"available connectors are: none", "/opt/a, /opt/b", "plugin.path"}) {
    EXPECT_TRUE(message.contains(part)) << message;
  }
}

TEST(UrlSecrets, AreHiddenAndRestored) {
  const std::pair<std::string, std::string> cases[] = {
      {"jdbc:postgresql://db:5432/shop?user=me@corp&password=s3;cr t&ssl=true",
       "jdbc:postgresql://db:5432/shop?user=me@corp&password=[hidden]&ssl=true"},
      {"jdbc:mysql://ada:p@ss/w?rd@db/shop?trustCertificateKeyStorePassword=x&password2=y",
       "jdbc:mysql://ada:[hidden]@db/shop?trustCertificateKeyStorePassword=[hidden]&password2=[hidden]"},
      {"jdbc:mysql://ada:p@ss/word@db/shop?sslpassword=x", "jdbc:mysql://ada:[hidden]@db/shop?sslpassword=[hidden]"},
      {"jdbc:mysql://(host=db,password=x,port=1)/shop", "jdbc:mysql://(host=db,password=[hidden],port=1)/shop"},
      {"jdbc:sqlserver://db;user=a;PWD=x&y;z=1", "jdbc:sqlserver://db;user=a;PWD=[hidden];z=1"},
      {"jdbc:sqlite:a.db?password=x", "jdbc:sqlite:a.db?password=[hidden]"},
      {"http://a:9200,https://u:1234@b:9200,http://v:w@[::1]",
       "http://a:9200,https://u:[hidden]@b:9200,http://v:[hidden]@[::1]"},
      {"http://${env:U}:x@h", "http://${env:U}:[hidden]@h"}};
  for (const auto& [url, shown] : cases) {
    EXPECT_EQ(hide_url_secrets(url), shown);
    EXPECT_EQ(restore_url_secrets(hide_url_secrets(url), url), url);
  }
  for (const char* plain :
       {"http://[::1]:9200/a@b", "http://u:${file:/a:b}@h?password=${env:P}",
        "jdbc:x://h:1/d?password=", "SELECT a,password=1 FROM t", "http://${env:HOST}:${env:PORT}/x?user=a@b"}) {
    EXPECT_EQ(hide_url_secrets(plain), plain);
  }
  EXPECT_EQ(restore_url_secrets("http://u:[hidden]@new?a=1", "http://u:pw@old"), "http://u:pw@new?a=1");
  EXPECT_EQ(restore_url_secrets("http://u:[hidden]@new", ""), std::nullopt);
  EXPECT_EQ(hide_url_secrets_in_message("at jdbc:x://h/d?password=pw no\nway"),
            "at jdbc:x://h/d?password=[hidden] no\nway");
}

TEST(UrlSecrets, SeededPasswordsNeverShow) {
  constexpr std::string_view letters = "Z09:/?#@ ,;=()%+";
  for (unsigned seed = 0; seed < 2000; ++seed) {
    std::minstd_rand random(seed + 1);
    std::string password = "Z";
    for (auto left = random() % 8; left > 0; --left) password += letters[random() % letters.size()];
    password += 'Z';
    const bool is_parameter = seed % 2 == 0;
    if (password.contains("://")) continue;
    const std::string url = is_parameter ? "jdbc:x://db:1/shop?user=ada&password=" + password + "&a=b"
                                         : "https://ada:" + password + "@db:1/shop";
    const resolved_config config = resolved_config::of({{"url", url}}, {}).value();
    ASSERT_FALSE(hide_url_secrets(url).contains('Z')) << url << " became " << hide_url_secrets(url);
    ASSERT_FALSE(config.hide_in("'" + url + "' is wrong").contains('Z')) << url;
    ASSERT_EQ(restore_url_secrets(hide_url_secrets(url), url), url);
  }
}

TEST(TaskProducers, HaveASmallBufferUnlessTheyAreTuned) {
  const auto buffer_mib = [](const properties& worker, const properties& connector) {
    const auto config = worker_config::make(worker, false).value();
    return config.producer_options({"c", 0}, connector, "producer-").value().buffer_memory_bytes >> 20U;
  };
  EXPECT_EQ(buffer_mib({}, {}), 8U);
  EXPECT_EQ(buffer_mib({{"producer.buffer.memory", "2097152"}}, {}), 2U);
  EXPECT_EQ(buffer_mib({}, {{"producer.override.max.request.size", "20000000"}}), 32U);
}

}  // namespace
}  // namespace moldau::connect::testing
