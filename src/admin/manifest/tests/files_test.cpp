#include "admin/manifest/files.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include "admin/manifest/binding.hpp"
#include "admin/manifest/planner.hpp"
#include "admin/manifest/yaml.hpp"

namespace moldau::manifest {
namespace {

/// `spec` begins in line 5.
std::string document(std::string_view type, std::string_view spec, std::string_view metadata = "name: a") {
  return fmt::format("apiVersion: kafka.strimzi.io/v1beta2\nkind: Kafka{}\nmetadata: {{{}}}\nspec:\n{}\n---\n", type,
                     metadata, spec);
}

resources parsed(const std::string& text) {
  const auto read = read_files({{"f", text}});
  EXPECT_TRUE(read) << read.error().message;
  return read.value_or(resources());
}

void expect_refusal(const std::string& text, std::string_view part) {
  const auto read = read_files({{"f", text}});
  ASSERT_FALSE(read) << part;
  EXPECT_TRUE(read.error().message.contains(part)) << read.error().message << "\nlacks: " << part;
}

TEST(ManifestFiles, NamesEachMistakeWithItsLine) {
  expect_refusal(document("Topic", "  partitons: 3"), "f:5: unknown field 'partitons'; did you mean 'partitions'?");
  expect_refusal(document("Topic", "  replicas: 1\n  partitions: 1.5"), "f:6: 'partitions' must be a whole number");
  expect_refusal(document("Topic", "  replicas: 1\n  replicas: 2"),
                 "f:6: invalid YAML: the key 'replicas' is given twice");
  expect_refusal(document("Topic", "config: {a: b}"), "f:5: unknown field 'config'");
  expect_refusal(document("Topic", "  config:\n    retention.ms:"), "f:6: 'retention.ms' has no value");
  expect_refusal(document("Topic", "  config: {a: !vault b}"), "f:5: 'a' has a YAML tag");
  expect_refusal(document("Topic", "  partitions: {{ .Values.count }}"), "render it first");
  expect_refusal(document("Topics", ""), "f:2: 'kind' can't be 'KafkaTopics'");
  expect_refusal(document("Topic", "") + document("Topic", ""), "f:9: topic a is also defined at f:3");
  expect_refusal(document("Topic", "", "name: a.b") + document("Topic", "", "name: a_b"), "collides with a.b");
  expect_refusal(document("User", "  authentication: {type: scram-sha-512, password: x}"), "can't hold the password");
  expect_refusal(
      document("User", "  authorization:\n    acls:\n    - resource: {type: cluster}\n      operations: [~]"),
      "f:8: 'operations' has an empty entry");
  expect_refusal(document("Connector", "  tasksMax: 1"), "f:3: a connector needs 'spec.class'");
  expect_refusal("a: b\nc: \"open\nd: e\n", "f:2: a quote isn't closed");
  expect_refusal("# nothing\n", "the files have no");
}

TEST(ManifestFiles, BoundsDepthSizeAndAliases) {
  expect_refusal(std::string(1000, '[') + std::string(1000, ']'), "levels are nested");
  expect_refusal(std::string(file_bytes_max + 1, 'a'), "split it");
  expect_refusal(std::string(600'000, '['), "split it");
  expect_refusal("a: &a [*a]", "inside its own anchor");
  expect_refusal(",", "unexpected character");
  std::string doubling = "a0: &a0 " + std::string(10'000, 'x') + "\n";
  for (int level = 1; level < 40; ++level) doubling += fmt::format("a{0}: &a{0} [*a{1}, *a{1}]\n", level, level - 1);
  expect_refusal(doubling, "too many values or aliases");
}

TEST(ManifestFiles, ReadsMergeKeysAndWindowsEncodings) {
  const std::string text =
      document("Topic", "  config:\n    a: &n 9223372036854775807\n    <<: {a: 1, b: *n}\n    c: [x, no]");
  std::string windows = "\xEF\xBB\xBF";
  std::string wide = "\xFF\xFE";
  for (const char letter : text) {
    windows += letter == '\n' ? "\r\n" : std::string{letter};
    wide += std::string{letter, '\0'};
  }
  const copy::setting_values expected{{"a", "9223372036854775807"}, {"b", "9223372036854775807"}, {"c", "x,no"}};
  for (const std::string& saved : {text, windows, wide}) EXPECT_EQ(parsed(saved).topics["a"].config, expected);
}

TEST(ManifestFiles, ReadsHelmsLargeNumbersButRoundsNone) {
  const std::string text =
      document("Topic", "  config: {a: 6.048e+08, b: '1e+06', c: 9.223372036854776e+18, d: 1.55e+01}");
  const copy::setting_values expected{
      {"a", "604800000"}, {"b", "1e+06"}, {"c", "9.223372036854776e+18"}, {"d", "1.55e+01"}};
  EXPECT_EQ(parsed(text).topics["a"].config, expected);
}

TEST(ManifestFiles, FilesForTwoClustersNeedAChoice) {
  const std::string text = document("Topic", "", "name: a, labels: {strimzi.io/cluster: test}") +
                           document("Topic", "", "name: b, labels: {strimzi.io/cluster: live}");
  expect_refusal(text, "live, test. Choose with --cluster");
  EXPECT_EQ(list_ids(read_files({{"f", text}}, {"live"}).value()), (std::set<resource_id>{{kind::topic, "b"}}));
  EXPECT_FALSE(read_files({{"f", text}}, {"other"}));
}

TEST(ManifestFiles, AnExportKeepsAnyText) {
  resources cluster;
  for (const char* name : {"null", "1e3", "_", "A..b_", "a.-b", "no"})
    cluster.topics[name] = {.partitions = 1, .replicas = 1};
  cluster.connectors["a"].config["connector.class"] = "A";
  for (const std::string text :
       {"*", "~", "010", " a: b # c", "ü\n\t\"\\\x04", "CN=a", "CN=a,O=b", "!x", "---", "Null", "${env:A}"}) {
    cluster.connectors["a"].config[text] = text;
    cluster.users[text].acls.insert({.resource = client::acl_resource::group,
                                     .name = text,
                                     .principal = "User:" + text,
                                     .operation = client::acl_operation::read});
    cluster.users[text].quotas = {{"producer_byte_rate", 1e18}, {"controller_mutation_rate", 0.1}};
  }
  const resources files = parsed(write_yaml(cluster));
  EXPECT_EQ(write_yaml(files), write_yaml(cluster));
  EXPECT_TRUE(plan_changes(files, cluster, {}).differences.empty());
}

TEST(ManifestPlanner, LeavesThrottlesAndUnmanagedTopicsAlone) {
  const resources files =
      parsed(document("Topic", "") +
             document("Topic", "  partitions: 9", "name: b, annotations: {strimzi.io/managed: 'false'}"));
  const resources cluster{
      .topics = {{"a", {.config = {{"leader.replication.throttled.replicas", "*"}}}}, {"b", {}}, {"c", {}}}};
  const change_set changes = plan_changes(files, cluster, {.prune = selection::parse({"topic:*"}).value()});
  ASSERT_EQ(changes.differences.size(), 1U);
  EXPECT_TRUE(changes.deleted_topics.contains("c"));
}

/// The obstacles to pruning with these files beside a topic's, as one text.
std::string pruning_obstacles(std::vector<source_file> files) {
  files.push_back({"shop/topics.yaml", document("Topic", "")});
  const resources read = read_files(files).value();
  EXPECT_TRUE(plan_changes(read, {}, {}).obstacles.empty());
  const change_set changes = plan_changes(read, {}, {.prune = selection::parse({"topic:*"}).value()});
  return fmt::format("{}", fmt::join(changes.obstacles, "\n"));
}

TEST(ManifestPlanner, PruningRefusesFilesThatItCannotReadInFull) {
  const std::vector<std::pair<source_file, std::string>> cases{
      {{"shop/kustomization.yaml", "resources: [topics.yaml, ../base]"}, "../base isn't among the files"},
      {{"shop/kustomization.yaml", "resources: ['https://example.org/base']"}, "isn't among the files"},
      {{"shop/kustomization.yaml", "resources: [topics.yaml]\ncomponents: [a]"}, ":2: 'components' takes effect only"},
      {{"shop/more.yaml.tpl", "", true}, "Render, rename or remove it"},
      {{"shop/more.txt", document("Topic", ""), true}, "Render, rename or remove it"},
      {{"shop/more.yaml", "# nothing\n"}, "more.yaml: this is empty"},
      {{"shop/Chart.yaml", "name: shop"}, "Helm chart"},
      {{"shop/more.yaml", "kind: ENC[AES256_GCM,data:a]"}, "Decrypt it first"},
      {{"shop/more.yaml", "kind: Template\nobjects: [{kind: KafkaTopic, metadata: {name: b}}]"}, "inside another"}};
  for (const auto& [file, part] : cases) {
    const std::string obstacles = pruning_obstacles({file});
    EXPECT_TRUE(obstacles.contains(part)) << obstacles << "\nlacks: " << part;
  }
}

TEST(ManifestPlanner, UnrenderedFilesAreRefusedWithoutPruningToo) {
  const auto obstacles = [](const source_file& file) {
    const auto read = read_files({file, {"shop/p.yaml", document("User", "")}, {"shop/app.yaml", "kind: Deployment"}});
    return fmt::format("{}", fmt::join(plan_changes(read.value(), {}, {}).obstacles, "\n"));
  };
  for (const char* text : {"patches: [{path: p.yaml}]", "patchesStrategicMerge: [./p.yaml]", "namePrefix: a-",
                           "patches: [{patch: x, target: {kind: KafkaTopic}}]"})
    EXPECT_TRUE(obstacles({"shop/kustomization.yaml", text}).contains("takes effect only in Kustomize")) << text;
  EXPECT_TRUE(obstacles({"shop/more.yaml", document("User", "", "name: '${TEAM}'")}).contains("has a placeholder"));
  EXPECT_EQ(obstacles({"shop/kustomization.yaml", "resources: [p.yaml, ../base]\npatches: [{path: app.yaml}]"}), "");
  EXPECT_EQ(obstacles({"shop/kustomization.yaml", "resources: [p.yaml]\nnamePrefix: a-", true}), "");
}

TEST(ManifestFiles, WarnsOfAShellVariableInAConnectorsSetting) {
  EXPECT_EQ(parsed(document("Connector", "  class: A\n  config: {file: '/${ENV}.txt'}")).warnings.size(), 1U);
  EXPECT_TRUE(parsed(document("Connector", "  class: A\n  config: {a: '${topic}-${env:A}-${1}${'}")).warnings.empty());
}

TEST(ManifestPlanner, PruningKeepsAResourceWhoseLabelMayBeMisspelt) {
  const auto topic_for = [](std::string_view name, std::string_view label) {
    return document("Topic", "", fmt::format("name: {}, labels: {{strimzi.io/cluster: {}}}", name, label));
  };
  const std::string text =
      topic_for("a", "prod") + topic_for("b", "prd") + topic_for("a", "dev") + topic_for("c", "dev");
  const resources cluster{.topics = {{"a", {}}, {"b", {}}, {"c", {}}}};
  const change_set changes = plan_changes(read_files({{"f", text}}, {"prod"}).value(), cluster,
                                          {.prune = selection::parse({"topic:*"}).value()});
  ASSERT_EQ(changes.deleted_topics.size(), 1U);
  EXPECT_TRUE(changes.deleted_topics.contains("c"));
  EXPECT_EQ(changes.warnings, std::vector<std::string>{
                                  "topic b isn't pruned, because f:9 has it with the label strimzi.io/cluster: prd"});
}

TEST(ManifestPlanner, WarnsOfARenamedConnectorUnlessItKeepsItsOffsets) {
  const auto warnings = [](const std::string& before, const std::string& after) {
    const resources cluster = parsed(document("Connector", "  class: A\n  config: {" + before + "}", "name: old"));
    const resources files = parsed(document("Connector", "  class: A\n  config: {" + after + "}"));
    const auto changes = plan_changes(files, cluster, {.prune = selection::parse({"connector:*"}).value()});
    return fmt::format("{}", fmt::join(changes.warnings, "\n"));
  };
  EXPECT_TRUE(warnings("topic: t", "topic: t").contains("a doesn't get the offsets of old"));
  EXPECT_EQ(warnings("topic: t", "topic: u"), "");
  EXPECT_TRUE(warnings("topics: t", "topics: t").contains("set consumer.override.group.id: connect-old"));
  EXPECT_EQ(warnings("topics: t", "topics: t, consumer.override.group.id: connect-old"), "");
}

std::string connector_with_login(const std::string& config, const std::string& login = "a") {
  const std::string text = "'ScramLoginModule required username=\"" + login + "\" password=\"${secrets:a:password}\";'";
  return document("Connector", fmt::format("  class: A\n  config: {{{0}, consumer.override.sasl.jaas.config: {1}, "
                                           "producer.override.sasl.jaas.config: {1}}}",
                                           config, text));
}

TEST(ManifestPlanner, WarnsOfAConnectorThatWouldLackItsUserOrARight) {
  const auto user_with = [](std::string_view rights) {
    return document("User",
                    fmt::format("  authentication: {{type: scram-sha-512}}\n  authorization: {{acls: [{}]}}", rights));
  };
  const std::string topics = "{resource: {type: topic, name: t, patternType: prefix}, operation: All}";
  const std::string group = "{resource: {type: group, name: connect-a}, operation: Read}";
  const std::string whole = user_with(topics + ", " + group);
  // The cluster already has the connector, and the user with both rights.
  const auto warnings = [&](const std::string& users, const std::string& config, const std::string& login = "a") {
    resources cluster = parsed(whole + connector_with_login(config, login));
    cluster.acls = cluster.users.at("a").acls;
    const auto none = [](const secret_reference&) -> result<std::string> { return fail(errc::not_found, "missing"); };
    const change_set changes = plan_changes(parsed(users + connector_with_login(config, login)), cluster,
                                            {.prune = selection::parse({"user:*"}).value(), .find_secret = none});
    EXPECT_TRUE(changes.connectors.empty());
    return fmt::format("{}", fmt::join(changes.warnings, "\n"));
  };
  for (const char* config : {"topics: t", "kafka.topic: t", "topic.prefix: t-"}) EXPECT_EQ(warnings(whole, config), "");
  EXPECT_TRUE(warnings("", "topics: t").contains("logs in as a, and the cluster will have no such user"));
  EXPECT_TRUE(warnings(whole, "topics: t", "b").contains("logs in as b"));
  EXPECT_TRUE(warnings(user_with(topics), "topics: t").contains("no ACL lets User:a read the group connect-a"));
  EXPECT_TRUE(warnings(user_with(""), "topics: t").contains("no ACL lets User:a read the topic t"));
  EXPECT_TRUE(warnings(whole, "kafka.topic: u").contains("no ACL lets User:a write the topic u"));
  EXPECT_TRUE(warnings(whole, "topic.prefix: u-").contains("write the topic u-*"));
}

TEST(ManifestFiles, APlainKustomizationGetsNoWarning) {
  for (const std::string start : {"", "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\n"}) {
    const resources files =
        read_files({{"kustomization.yaml", start + "resources: [a.yaml]"}, {"a.yaml", document("Topic", "")}}).value();
    EXPECT_TRUE(files.warnings.empty() && files.gaps.empty());
  }
}

TEST(ManifestPlanner, PruningTakesAFolderWithItsUsualOtherFiles) {
  EXPECT_EQ(
      pruning_obstacles({{"./shop/kustomization.yaml", "namespace: a\nresources: [./topics.yaml, users/]\npatches: []"},
                         {"shop/users/a.yaml", document("User", "")},
                         {"shop/sink.yaml", document("Connector", "  class: A\n  config: {file: '${env:A}'}")},
                         {"shop/order.json", R"({"type": "record"})"},
                         {"shop/topics.yaml.tpl", document("Topic", ""), true},
                         {"shop/README.md", document("Topic", ""), true},
                         {"shop/CODEOWNERS", "* @shop", true}}),
      "");
}

TEST(ManifestPlanner, AUserMatchesByItsNameAndLosesItsFormerLogin) {
  const user with_password{.credentials = {{client::scram_mechanism::sha_512, 4096}}};
  const user with_quota{.quotas = {{"producer_byte_rate", 1}}};
  const auto removed = [&](const std::string& text, const std::vector<std::string>& scopes) {
    const resources cluster{.users = {{"a", with_password}, {"CN=a", with_quota}, {"CN=b", with_quota}}};
    std::string out;
    for (const difference& one :
         plan_changes(parsed(text), cluster, {.prune = selection::parse(scopes).value()}).differences) {
      if (one.what == action::remove) out += one.id.second + " ";
    }
    return out;
  };
  const std::string certified = document("User", "  authentication: {type: tls-external}");
  EXPECT_EQ(removed(certified, {}), "a ");
  EXPECT_EQ(removed(document("User", ""), {}), "CN=a ");
  EXPECT_EQ(removed(certified + document("User", ""), {}), "");
  EXPECT_EQ(removed(document("Topic", ""), {"user:a"}), "CN=a a ");
  EXPECT_EQ(removed(document("Topic", ""), {"user:CN=*"}), "CN=a CN=b ");
  EXPECT_EQ(removed(document("Topic", ""), {"user:C*"}), "");
  EXPECT_EQ(removed(document("User", "", "name: a, annotations: {strimzi.io/managed: 'false'}"), {"user:*"}), "CN=b ");
}

TEST(ManifestPlanner, KeepsAndNamesDeadLettersAndAnUnmanagedConnectorsTopics) {
  const resources files =
      parsed(document("Topic", "") + document("Connector", "  class: A\n  config: {topic: b}",
                                              "name: c, annotations: {strimzi.io/pause-reconciliation: 'true'}"));
  const resources cluster{.topics = {{"a", {}}, {"a.DLT", {}}, {"b", {}}, {"dlq.workers", {}}, {"gone.DLT", {}}}};
  const change_set changes = plan_changes(files, cluster, {.prune = selection::parse({"topic:*"}).value()});
  ASSERT_EQ(changes.differences.size(), 1U);
  EXPECT_TRUE(changes.deleted_topics.contains("gone.DLT"));
  EXPECT_EQ(changes.warnings,
            (std::vector<std::string>{
                "topic a.DLT isn't pruned, because it is named like a declared topic's dead letters",
                "topic b isn't pruned, because connector c uses it, by its topic",
                "topic dlq.workers isn't pruned, because it is named like a share group's dead letters"}));
}

TEST(ManifestFiles, AMisspeltOrSecondBindingIsRefused) {
  const std::string spec = "\nspec: {cluster: c, scope: a}\n---\n";
  const std::string bound = "apiVersion: moldau/v1\nkind: FolderBinding";
  EXPECT_TRUE(parsed(bound + spec).binding);
  expect_refusal("apiVersion: moldau/v1\nkind: FolderBindings" + spec, "did you mean 'FolderBinding'?");
  expect_refusal(bound + "\nspec: {scope: a}", "needs 'cluster'");
  expect_refusal(bound + "\nspec: {cluster: c, scope: ['topics:a']}", "is no scope");
  expect_refusal(bound + spec + bound + spec, "also bound at f:1");
  EXPECT_FALSE(parse_pruning({"all"}, std::nullopt));
}

TEST(ManifestSecrets, RefusesPathsAndOneVariableForTwoSecrets) {
  const secret_lookup find = make_secret_lookup({.environment = [](const std::string& name) { return name; }}, "", {});
  EXPECT_EQ(resolve_secrets("x${secrets:space/a-b:key}${env:HOME}", find).value(), "xMOLDAU_SECRET_A_B_KEY${env:HOME}");
  EXPECT_FALSE(find({"a.b", "key"}));
  EXPECT_FALSE(find({"..", "key"}));
  EXPECT_FALSE(find({"a", "../../key"}));
}

}  // namespace
}  // namespace moldau::manifest
