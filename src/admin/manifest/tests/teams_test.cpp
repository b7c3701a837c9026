// Seeded folders of several teams on one model of a cluster. The generator notes which topics each connector uses and
// who owns each name, so the checks share no rule with the planner.

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "admin/manifest/binding.hpp"
#include "admin/manifest/files.hpp"
#include "admin/manifest/planner.hpp"

namespace moldau::manifest {
namespace {

/// One name begins with another, so a careless prefix reaches a neighbour.
constexpr auto team_names = std::to_array<std::string_view>({"shop", "shopping", "billing"});

bool is_owned_by(std::string_view team, std::string_view name) {
  for (const std::string_view start : {"CN=", "_moldau-view-"}) {
    if (name.starts_with(start)) name.remove_prefix(start.size());
  }
  return name == team || name.starts_with(fmt::format("{}-", team));
}

struct connector_facts {
  std::set<std::string> reads = {};
  std::set<std::string> writes = {};
  /// A worker tracks only a source's topics.
  bool is_source = false;
};

struct team_folder {
  std::string text = {};
  std::vector<std::string> scopes = {};
  std::set<std::string> topics = {};
  std::set<std::string> principals = {};
  std::map<std::string, connector_facts> connectors = {};
  /// Something in it reaches beyond the team.
  bool trespasses = false;
};

class folder_generator {
 public:
  folder_generator(std::mt19937& random, std::string_view team, std::string_view other)
      : random_(random), team_(team), other_(other) {}

  team_folder draw(bool is_bound) {
    out_.scopes = {"topic:" + own("*"), "topic:_moldau-view-" + own("*"), "user:" + own("*"), "connector:" + own("*")};
    if (is_bound) {
      out_.text = fmt::format(
          "apiVersion: moldau/v1\nkind: FolderBinding\nspec: {{cluster: c, worker: w, scope: ['{0}-*', "
          "'topic:_moldau-view-{0}-*'], grants: [{{resource: {{type: topic, name: {1}-a}}, operation: Read}}]}}\n",
          team_, other_);
      if (is_drawn(2)) out_.scopes = {"all"};
      if (is_drawn(8)) return std::move(out_);
    }
    add_topic(own("main"));
    for (const char* name : {"a", "b", "c"}) {
      if (is_drawn(2)) add_topic(own(name));
      if (is_drawn(2)) add_user(own(name), is_drawn(2) ? own("") : own("a"), "prefix", "All");
      if (is_drawn(2)) add_own_connector(own(name), is_bound);
    }
    if (is_drawn(3)) add_user(own("guest"), other_ + "-a", "literal", "Read");
    if (is_bound && is_drawn(3)) add_trespass();
    return std::move(out_);
  }

 private:
  bool is_drawn(unsigned one_in) { return random_() % one_in == 0; }
  [[nodiscard]] std::string own(std::string_view name) const { return fmt::format("{}-{}", team_, name); }

  void add(std::string_view type, const std::string& name, const std::string& spec) {
    out_.text +=
        fmt::format("---\n{{apiVersion: kafka.strimzi.io/v1, kind: Kafka{}, metadata: {{name: '{}'}}, spec: {{{}}}}}\n",
                    type, name, spec);
  }

  void add_topic(const std::string& name) {
    add("Topic", name, fmt::format("config: {{max.message.bytes: {}}}", 1000 + (random_() % 3)));
    out_.topics.insert(name);
  }

  void add_user(const std::string& name, const std::string& topic, std::string_view pattern,
                std::string_view operation) {
    constexpr auto logins = std::to_array<std::string_view>(
        {"null", "{type: scram-sha-512}", "{type: scram-sha-256}", "{type: tls-external}"});
    const std::string_view login = logins.at(random_() % logins.size());
    add("User", name,
        fmt::format("authentication: {}, quotas: {{producerByteRate: {}}}, authorization: {{acls: [{{resource: {{type: "
                    "topic, name: '{}', patternType: {}}}, operation: {}}}]}}",
                    login, 1 + (random_() % 3), topic, pattern, operation));
    out_.principals.insert(login.contains("tls") ? "CN=" + name : name);
  }

  void add_connector(const std::string& name, std::string_view type, const std::string& config, connector_facts facts) {
    add("Connector", name, fmt::format("class: {}, config: {{{}}}", type, config));
    out_.connectors[name] = std::move(facts);
  }

  static std::string router(const std::string& replacement) {
    return fmt::format("transforms: r, transforms.r.type: RegexRouter, transforms.r.replacement: '{}'", replacement);
  }

  void add_own_connector(const std::string& name, bool is_bound) {
    const std::string topic = fmt::format("{}{}", name, random_() % 3);
    const auto source = [&](std::string_view type, const std::string& config, std::set<std::string> writes) {
      add_connector(name, type, config, {.writes = std::move(writes), .is_source = true});
    };
    // A bound folder refuses the last two, whose topics no setting names.
    switch (random_() % (is_bound ? 8 : 10)) {
      case 0:
        return source("FileStreamSource", "topic: " + topic, {topic});
      case 1:
        return source("io.debezium.connector.mysql.MySqlConnector",
                      fmt::format("topic.prefix: {0}, schema.history.internal.kafka.topic: {0}-history", topic),
                      {topic, topic + ".db.orders", topic + "-history"});
      case 2:
        return source("JdbcSourceConnector", fmt::format("topic.prefix: {}_, table.whitelist: 'db.x, y'", topic),
                      {topic + "_x", topic + "_y"});
      case 3:
        return source("S3SourceConnector", router(topic + "-$1"), {topic + "-restored"});
      case 4:
        return source("FileStreamSource",
                      fmt::format("topic: {}, transforms: t, transforms.t.type: TimestampRouter", topic),
                      {topic + "-20260131"});
      case 5:
        return add_connector(name, "FileStreamSink",
                             fmt::format("topics: '{0}, {0}x', errors.deadletterqueue.topic.name: {0}-refused", topic),
                             {.reads = {topic, topic + "x"}, .writes = {topic + "-refused"}});
      case 6:
        return add_connector(name, "S3SinkConnector", fmt::format("topics.regex: '{}-(x|y)'", topic),
                             {.reads = {topic + "-y"}});
      case 7:
        return add_connector(
            name, "MaterializedView",
            fmt::format("view.name: {0}, view.query: \"SELECT count(*) FROM latest('{0}-in')\", "
                        "errors.deadletterqueue.topic.name: {0}-refused",
                        topic),
            {.reads = {topic + "-in"}, .writes = {topic, "_moldau-view-" + topic + "-state", topic + "-refused"}});
      case 8:
        return source("FileStreamSource", "topic: raw, " + router("$1"), {name + "-routed"});
      default:
        return source("com.example.Unknown", "queue: q", {name + "-chosen"});
    }
  }

  void add_trespass() {
    out_.trespasses = true;
    const std::string theirs = other_ + "-a";
    switch (random_() % 12) {
      case 0:
        return add_topic(theirs);
      case 1:
        return add_user(theirs, own("a"), "literal", "Read");
      case 2:
        return add_user("*", own("a"), "literal", "Read");
      case 3:
        return add_user(own("spy"), theirs, "literal", "Write");
      case 4:
        return add_user(own("spy"), team_, "prefix", "Read");
      case 5:
        return add_user(own("spy"), "*", "literal", "Read");
      case 6:
        return add_connector(theirs, "FileStreamSource", "topic: " + own("a"), {.writes = {own("a")}});
      case 7:
        return add_connector(own("spy"), "FileStreamSource", "topic: " + theirs, {.writes = {theirs}});
      case 8:
        return add_connector(own("spy"), "FileStreamSource", fmt::format("topic: {}, {}", own("a"), router("$1")),
                             {.writes = {theirs}});
      case 9:
        return add_connector(own("spy"), "FileStreamSink",
                             fmt::format("topics: {}, errors.deadletterqueue.topic.name: {}", own("a"), theirs),
                             {.writes = {theirs}});
      case 10:
        return add_connector(own("spy"), "FileStreamSink", fmt::format("topics.regex: '{}|{}-b'", own(".*"), other_),
                             {.reads = {other_ + "-b"}});
      default:
        out_.scopes = {fmt::format("{}:{}*", kind_names.at(random_() % kind_names.size()), is_drawn(2) ? team_ : "")};
    }
  }

  std::mt19937& random_;
  std::string team_;
  std::string other_;
  team_folder out_;
};

std::string user_of(const client::acl_binding& acl) {
  return acl.principal.substr(acl.principal.find(':') + 1);
}

void apply_to_model(const change_set& changes, resources& cluster) {
  for (const client::new_topic& one : changes.new_topics) cluster.topics[one.name].config = one.configs;
  for (const auto& [resource, settings] : changes.settings) {
    for (const client::config_change& one : settings) cluster.topics.at(resource.name).config[one.name] = one.value;
  }
  for (const auto& [name, id] : changes.deleted_topics) cluster.topics.erase(name);
  for (const auto& [name, mechanism, password, iterations] : changes.deleted_passwords)
    cluster.users.at(name).credentials.erase(mechanism);
  for (const auto& [name, mechanism, password, iterations] : changes.passwords)
    cluster.users[name].credentials[mechanism] = iterations;
  for (const client::acl_binding& acl : changes.acls.revoked) cluster.users.at(user_of(acl)).acls.erase(acl);
  for (const client::acl_binding& acl : changes.acls.created) cluster.users[user_of(acl)].acls.insert(acl);
  for (const auto& [entity, quotas] : changes.quotas) {
    client::quota_values& to = cluster.users[entity.at("user").value()].quotas;
    for (const auto& [quota, value] : quotas) {
      to.erase(quota);
      if (value) to[quota] = *value;
    }
  }
  std::erase_if(cluster.users, [](const auto& one) {
    return one.second.credentials.empty() && one.second.acls.empty() && one.second.quotas.empty();
  });
  for (const std::string& name : changes.deleted_connectors) {
    cluster.connectors.erase(name);
    cluster.active_topics.erase(name);
  }
  for (const auto& [name, change] : changes.connectors) {
    cluster.connectors[name].config = change.config.value();
    cluster.active_topics.erase(name);
  }
}

/// Everything in the cluster that isn't the team's, as an export.
std::string export_others(resources cluster, std::string_view team) {
  const auto is_own = [&](const auto& one) { return is_owned_by(team, one.first); };
  std::erase_if(cluster.topics, is_own);
  std::erase_if(cluster.users, is_own);
  std::erase_if(cluster.connectors, is_own);
  return write_yaml(cluster);
}

change_set plan_folder(const team_folder& folder, const resources& cluster, std::vector<neighbour> neighbours = {}) {
  auto files = read_files({{"team.yaml", folder.text}});
  EXPECT_TRUE(files) << files.error().message;
  files.value().neighbours = std::move(neighbours);
  const auto secret = [](const secret_reference&) -> result<std::string> { return "word"; };
  return plan_changes(files.value(), cluster,
                      {.prune = parse_pruning(folder.scopes, files->binding).value(), .find_secret = secret});
}

/// Creates the topics of the folder's connectors, and returns all that the folder needs.
std::set<std::string> run_connectors(const team_folder& folder, bool is_tracked, resources& cluster) {
  std::set<std::string> needed = folder.topics;
  for (const auto& [name, facts] : folder.connectors) {
    needed.insert(facts.reads.begin(), facts.reads.end());
    needed.insert(facts.writes.begin(), facts.writes.end());
    if (facts.is_source && is_tracked) cluster.active_topics[name] = facts.writes;
  }
  for (const std::string& name : needed) cluster.topics.try_emplace(name);
  return needed;
}

constexpr unsigned seed_count = 300;
constexpr unsigned rounds_per_seed = 8;

TEST(ManifestTeams, ASecondRunDeletesNothingThatTheFilesNeed) {
  std::size_t pruned_strays = 0;
  for (unsigned seed = 0; seed < seed_count; ++seed) {
    std::mt19937 random(seed);
    resources cluster;
    for (unsigned round = 0; round < rounds_per_seed; ++round) {
      const std::size_t index = random() % team_names.size();
      const std::string_view team = team_names.at(index);
      const team_folder folder =
          folder_generator(random, team, team_names.at((index + 1) % team_names.size())).draw(random() % 2 == 0);
      if (folder.trespasses) continue;
      SCOPED_TRACE(fmt::format("seed {}, round {}:\n{}", seed, round, folder.text));
      const change_set first = plan_folder(folder, cluster);
      ASSERT_EQ(first.obstacles, std::vector<std::string>());
      apply_to_model(first, cluster);
      std::set<std::string> principals;
      for (const auto& [name, one] : cluster.users) {
        if (is_owned_by(team, name)) principals.insert(name);
      }
      ASSERT_EQ(principals, folder.principals);

      const bool is_tracked = random() % 4 != 0;
      std::set<std::string> needed = run_connectors(folder, is_tracked, cluster);
      for (const std::string& topic : folder.topics) {
        for (const char* ending : {"-dlt", "-retry", "-retry-0"}) {
          needed.insert(topic + ending);
          cluster.topics.try_emplace(topic + ending);
        }
      }
      const std::string stray = fmt::format("{}-stray", team);
      cluster.topics.try_emplace(stray);
      const change_set second = plan_folder(folder, cluster);
      for (const difference& one : second.differences) {
        ASSERT_TRUE(one.what == action::remove && one.id.first == kind::topic) << describe(one.id);
        ASSERT_FALSE(needed.contains(one.id.second)) << describe(one.id);
      }
      ASSERT_TRUE(second.deleted_topics.contains(stray) || !is_tracked);
      pruned_strays += second.deleted_topics.count(stray);
      apply_to_model(second, cluster);
    }
  }
  EXPECT_GT(pruned_strays, seed_count);
}

TEST(ManifestTeams, ABoundFolderNeverChangesAnotherTeamsRightsOrData) {
  std::size_t refusals = 0;
  for (unsigned seed = 0; seed < seed_count; ++seed) {
    std::mt19937 random(seed);
    resources cluster;
    for (unsigned round = 0; round < rounds_per_seed; ++round) {
      const std::size_t index = random() % team_names.size();
      const std::string_view team = team_names.at(index);
      const team_folder folder =
          folder_generator(random, team, team_names.at((index + 1) % team_names.size())).draw(true);
      SCOPED_TRACE(
          fmt::format("seed {}, round {}, --prune {}:\n{}", seed, round, fmt::join(folder.scopes, " "), folder.text));
      const change_set changes = plan_folder(folder, cluster);
      ASSERT_EQ(changes.obstacles.empty(), !folder.trespasses) << fmt::format("{}", fmt::join(changes.obstacles, "\n"));
      if (folder.trespasses) {
        ++refusals;
        continue;
      }
      const std::string before = export_others(cluster, team);
      apply_to_model(changes, cluster);
      run_connectors(folder, true, cluster);
      ASSERT_EQ(export_others(cluster, team), before);
      if (folder.topics.empty())
        ASSERT_EQ(write_yaml(cluster), before) << "a folder without resources removes its team";
    }
  }
  EXPECT_GT(refusals, seed_count);
}

TEST(ManifestTeams, PruningSparesAnOverlappingFolderAndAnotherTeamsSink) {
  constexpr auto teams = std::to_array<std::string_view>({"shop", "shop-eu"});
  std::size_t deletions = 0;
  for (unsigned seed = 0; seed < seed_count; ++seed) {
    std::mt19937 random(seed);
    resources cluster;
    std::map<std::size_t, team_folder> folders;
    for (unsigned round = 0; round < rounds_per_seed; ++round) {
      const std::size_t index = random() % teams.size();
      const team_folder folder = folder_generator(random, teams.at(index), "billing").draw(true);
      if (folder.trespasses) continue;
      SCOPED_TRACE(fmt::format("seed {}, round {}:\n{}", seed, round, folder.text));
      folders[index] = folder;
      std::vector<neighbour> neighbours;
      if (folders.contains(1 - index)) {
        const resources other = read_files({{"other.yaml", folders.at(1 - index).text}}).value();
        neighbours.push_back({other.binding.value(), list_ids(other)});
      }
      const std::string shared = fmt::format("{}-a", teams.at(index));
      cluster.other_sinks.clear();
      if (random() % 2 == 0) cluster.other_sinks[shared] = "billing-sink";
      const change_set changes = plan_folder(folder, cluster, neighbours);
      for (const difference& one : changes.differences) {
        ASSERT_EQ(is_owned_by("shop-eu", one.id.second), index == 1) << describe(one.id);
        if (one.what == action::remove) ++deletions;
      }
      ASSERT_FALSE(cluster.other_sinks.contains(shared) && changes.deleted_topics.contains(shared));
      apply_to_model(changes, cluster);
      run_connectors(folder, true, cluster);
    }
  }
  EXPECT_GT(deletions, seed_count);
}

}  // namespace
}  // namespace moldau::manifest
