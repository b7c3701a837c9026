// The planner's properties on seeded random pairs of clusters. The brokers' authorizer judges the rights.
#include "admin/copy/planner.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <memory>
#include <random>
#include <utility>

#include "admin/copy/messages.hpp"
#include "server/broker/access/authorizer.hpp"

namespace moldau::copy {
namespace {

using client::acl_binding;
using client::acl_operation;
using client::acl_resource;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr unsigned seed_count = 300;
/// Of topics, groups and transactional ids alike.
const std::vector<std::string> names{"pay", "payroll", "pub", "shop"};

uuid numbered_id(std::size_t number) {
  std::array<std::byte, 16> bytes{std::byte{1}, static_cast<std::byte>(number), static_cast<std::byte>(number >> 8U)};
  return uuid(bytes);
}

std::unique_ptr<broker::authorizer> make_authorizer(const acl_set& acls, bool is_open_without_acls) {
  metadata::image image;
  std::size_t count = 0;
  for (const acl_binding& one : acls) {
    image.acls.edit()[numbered_id(++count)] = {.resource_type = std::to_underlying(one.resource),
                                               .resource_name = one.name,
                                               .pattern_type = std::to_underlying(one.pattern),
                                               .principal = one.principal,
                                               .host = one.host,
                                               .operation = std::to_underlying(one.operation),
                                               .permission = std::to_underlying(one.permission)};
  }
  image.seal();
  return std::make_unique<broker::authorizer>(config::access_settings{.allow_if_no_acl = is_open_without_acls}, image);
}

std::vector<broker::access_request> list_requests() {
  std::vector<broker::access_request> out;
  using enum metadata::acl_resource;
  for (const char* user : {"User:ann", "User:bob", "User:stranger"}) {
    for (const auto operation :
         {metadata::acl_operation::read, metadata::acl_operation::write, metadata::acl_operation::describe}) {
      for (const std::string& name : names) {
        for (const auto type : {topic, group, transactional_id})
          out.push_back({user, "10.0.0.1", operation, type, name});
      }
    }
  }
  return out;
}

bool mentions(const plan& made, const std::string& text) {
  return std::ranges::any_of(made.reports, [&](const std::string& line) { return line.contains(text); });
}

/// Two clusters in memory, with their operators.
class cluster_pair {
 public:
  explicit cluster_pair(unsigned seed) : random_(seed) {
    source.cluster_id = "east";
    destination.cluster_id = "west";
    source.parts = destination.parts = {part::topics, part::offsets, part::group_settings, part::acls,
                                        part::quotas, part::rules,   part::schemas};
    is_open_without_acls = one_in(2);
    for (int i = 0; i < 3; ++i) change(source);
  }

  bool one_in(unsigned count) { return random_() % count == 0; }
  template <typename T = std::string>
  T pick(const std::vector<T>& of) {
    return of[random_() % of.size()];
  }

  void choose_filters_and_mode() {
    how = pick<mode>({mode::follow, mode::follow, mode::follow, mode::load, mode::merge});
    if (one_in(3)) filters.patterns = {pick({"p.*", "shop,pub", "pay", "p.*,_schemas"})};
    if (one_in(3)) filters.excluded = {pick(names)};
    if (one_in(3)) filters.excluded_groups = {pick(names)};
    if (one_in(4)) filters.excluded_principals = {pick({"ann", "User:bob"})};
  }

  void change(description& cluster) {
    std::erase_if(cluster.acls, [&](const acl_binding&) { return one_in(4); });
    for (int i = 0; i < 3; ++i) cluster.acls.insert(make_acl());
    topic_facts& topic = cluster.topics
                             .try_emplace(pick(names), topic_facts{.id = numbered_id(++ids_),
                                                                   .partitions = 1,
                                                                   .replicas = 1,
                                                                   .settings = defaults_of(cluster)})
                             .first->second;
    if (one_in(3)) topic.settings = defaults_of(cluster);
    const std::string value = pick({"1000", "2000", "3000"});
    topic.settings[pick({"retention.ms", "segment.ms"})] = {value, true};
    const std::string group = pick(names);
    const offset position(pick<int>({0, 3, 5, 7, 10, 12}));
    cluster.groups[group].offsets[{pick(names), partition_id(0)}] = {.offset = position};
    if (one_in(2)) cluster.group_settings[group].clear();
    cluster.group_settings[group][pick({"a", "b"})] = value;
    cluster.quotas[{{"user", group}}]["producer_byte_rate"] = std::stod(value);
    if (one_in(3)) cluster.rules["moldau.topic.rules.partitions.max"] = value;
    if (one_in(2)) cluster.schemas[pick({"1", "2"})] = value;
  }

  /// Anything that may happen between two runs.
  void pass_time() {
    if (const std::string name = pick(names);
        one_in(4) && source.topics.erase(name) > 0 && before.copies.contains(name))
      before.leftovers.insert(name);
    change(source);
    if (one_in(3)) change(destination);
    if (how != mode::follow) return;
    if (const std::string name = pick(names); one_in(3) && before.copies.erase(name) > 0) {
      before.promoted[name] = before.leftovers.erase(name) > 0 ? numbered_id(0) : source.topics.at(name).id;
      std::ranges::copy_if(before.acls, std::inserter(before.handed_over_acls, before.handed_over_acls.end()),
                           [&](const acl_binding&) { return one_in(4); });
    }
    if (one_in(5)) go_back();
  }

  /// A promotion of all topics, and a rejoin of the source.
  void go_back() {
    std::swap(source, destination);
    EXPECT_EQ(describe_scope(inherit_scope({}, filters)), describe_scope(filters));
    std::erase_if(before.copies, [&](const std::string& name) { return before.leftovers.contains(name); });
    before = {.copies = before.copies, .acls = before.acls, .group_settings = before.group_settings};
  }

  plan make() {
    destination.ranges.clear();
    for (const std::string& name : names) {
      destination.groups.try_emplace(name);
      destination.group_settings.try_emplace(name);
      if (before.copies.contains(name))
        destination.ranges[{name, partition_id(0)}] = {offset(how == mode::follow ? 0 : 2), offset(10)};
    }
    return make_plan({source, destination, before, filters, how}).value();
  }

  void apply(const plan& made) {
    for (acl_set* acls : {&destination.acls, &before.acls}) {
      acls->insert(made.acls.guards.begin(), made.acls.guards.end());
      acls->insert(made.acls.created.begin(), made.acls.created.end());
      for (const acl_binding& one : made.acls.revoked) acls->erase(one);
    }
    for (const auto& [name, changes] : made.topics) apply_topic(name, changes);
    for (const auto& [name, changes] : made.offsets) {
      for (const auto& [at, position] : changes.commits) {
        destination.groups[name].offsets[at] = position;
        // A finished restore takes the place of earlier ones.
        if (how != mode::follow) before.offsets[name].erase(at);
      }
      for (const auto& [at, position] : changes.claims) before.offsets[name][at].push_back(position.offset);
    }
    for (const auto& [name, settings] : made.group_settings) {
      before.group_settings[name].names = settings.claims;
      for (const client::config_change& one : settings.changes) {
        destination.group_settings[name][one.name] = one.value;
        if (one.what == client::config_change::operation::remove) destination.group_settings[name].erase(one.name);
      }
    }
    for (const auto& [entity, values] : made.quotas) destination.quotas[entity] = values;
    for (const client::config_change& one : made.rules) destination.rules[one.name] = one.value;
  }

  description source;
  description destination;
  ledger before;
  scope filters;
  mode how = mode::follow;
  bool is_open_without_acls = false;

 private:
  static std::map<std::string, topic_setting> defaults_of(const description& cluster) {
    return {{"retention.ms", {cluster.cluster_id == "east" ? "1000" : "2000"}}, {"segment.ms", {"1000"}}};
  }

  acl_binding make_acl() {
    const bool is_prefix = one_in(3);
    return {.resource = one_in(4) ? pick<acl_resource>({acl_resource::group, acl_resource::transactional_id})
                                  : acl_resource::topic,
            .name = is_prefix ? pick({"p", "pay", "s"}) : pick({"pay", "payroll", "pub", "shop", "*"}),
            .pattern = is_prefix ? client::acl_pattern::prefixed : client::acl_pattern::literal,
            .principal = pick({"User:ann", "User:bob", "User:*"}),
            .host = pick({"*", "*", "*", "10.0.0.1", "10.0.0.2"}),
            .operation = pick<acl_operation>({acl_operation::read, acl_operation::write, acl_operation::all}),
            .permission = one_in(3) ? client::acl_permission::deny : client::acl_permission::allow};
  }

  void apply_topic(const std::string& name, const topic_changes& changes) {
    topic_facts& topic = destination.topics[name];
    if (changes.is_new) {
      topic = {.id = numbered_id(++ids_), .replicas = changes.replicas, .settings = defaults_of(destination)};
      before.copies.insert(name);
    }
    if (changes.partitions > 0) topic.partitions = changes.partitions;
    for (const client::config_change& one : changes.settings) {
      const bool is_removal = one.what == client::config_change::operation::remove;
      topic.settings[one.name] = is_removal ? defaults_of(destination).at(one.name) : topic_setting{one.value, true};
      before.topic_settings[name].emplace(one.name, one.value);
    }
  }

  std::mt19937 random_;
  std::size_t ids_ = 0;
};

/// Calls `check` with the clusters before a plan, the plan, and the clusters after it.
void for_each_plan(const std::function<void(const cluster_pair&, const plan&, cluster_pair)>& check) {
  for (unsigned seed = 1; seed <= seed_count && !::testing::Test::HasFailure(); ++seed) {
    cluster_pair clusters(seed);
    clusters.choose_filters_and_mode();
    for (int round = 0; round < 5; ++round) {
      clusters.pass_time();
      const plan made = clusters.make();
      SCOPED_TRACE(fmt::format("seed {}, round {}:\n{}", seed, round, fmt::join(made.reports, "\n")));
      const cluster_pair earlier = clusters;
      clusters.apply(made);
      check(earlier, made, clusters);
    }
  }
}

/// The ACLs that the reports name, of those that either cluster had or gets.
acl_set find_named_acls(const cluster_pair& earlier, const plan& made) {
  acl_set out;
  for (const acl_set* acls : {&earlier.source.acls, &earlier.destination.acls, &made.acls.created}) {
    for (const acl_binding& one : *acls) {
      if (mentions(made, describe_acl(one))) out.insert(one);
    }
  }
  return out;
}

TEST(CopyPlanner, NobodyGainsARightUnlessTheReportsNameIt) {
  const auto requests = list_requests();
  int gains = 0;
  for_each_plan([&](const cluster_pair& earlier, const plan& made, const cluster_pair& later) {
    const auto at_source = make_authorizer(earlier.source.acls, earlier.is_open_without_acls);
    const auto before = make_authorizer(earlier.destination.acls, earlier.is_open_without_acls);
    const auto after = make_authorizer(later.destination.acls, earlier.is_open_without_acls);
    const auto named = make_authorizer(find_named_acls(earlier, made), true);
    for (const broker::access_request& asked : requests) {
      const auto now = after->decide(asked);
      const std::string topic(asked.resource == metadata::acl_resource::topic ? asked.name : "");
      // A right on a topic that didn't exist gave no access to its records.
      const bool has_arrived = later.before.copies.contains(topic) && !earlier.before.copies.contains(topic);
      if (!now.allowed || (before->decide(asked).allowed && !has_arrived)) continue;
      ASSERT_FALSE(earlier.before.leftovers.contains(topic)) << asked.principal << " gains the leftover " << topic;
      // The source has no say about the destination's own topics.
      const bool is_own = earlier.destination.topics.contains(topic) && !earlier.before.copies.contains(topic) &&
                          !earlier.before.promoted.contains(topic);
      if (at_source->decide(asked).allowed && !is_own) continue;
      ++gains;
      // A named ACL must apply to this very request, or else to a resource that is open for want of ACLs.
      const auto explained = named->decide(asked);
      ASSERT_TRUE(explained.by != nullptr || (now.by == nullptr && !explained.allowed))
          << asked.principal << " gains " << metadata::name_of(asked.operation) << " on " << asked.name;
    }
  });
  EXPECT_GT(gains, 0);
}

TEST(CopyPlanner, AWholeCopyAndItsWayBackHaveTheSourcesAclsAndReportNothing) {
  for (unsigned seed = 1; seed <= seed_count; ++seed) {
    cluster_pair clusters(seed);
    clusters.filters.has_groups = false;
    for (int round = 0; round < 4; ++round) {
      if (round == 2) clusters.go_back();
      clusters.change(clusters.source);
      const plan made = clusters.make();
      clusters.apply(made);
      ASSERT_THAT(made.reports, IsEmpty()) << seed;
      ASSERT_TRUE(clusters.destination.acls == clusters.source.acls) << seed;
    }
  }
}

TEST(CopyPlanner, ASourceThatHasLostItsStateRevokesNothing) {
  int obstacles = 0;
  for_each_plan([&](const cluster_pair&, const plan&, cluster_pair clusters) {
    clusters.source = {.cluster_id = clusters.source.cluster_id, .parts = clusters.source.parts};
    clusters.before.leftovers = clusters.before.copies;
    const description earlier = clusters.destination;
    for (int round = 0; round < 2; ++round) {
      const plan made = clusters.make();
      obstacles += made.obstacle ? 1 : 0;
      clusters.apply(made);
      ASSERT_TRUE(std::ranges::includes(clusters.destination.acls, earlier.acls));
      for (const auto& [group, settings] : earlier.group_settings) {
        for (const auto& [name, value] : settings)
          ASSERT_TRUE(clusters.destination.group_settings[group].contains(name));
      }
      // Its clients and scripts create some things again.
      if (!clusters.before.copies.empty()) clusters.change(clusters.source);
    }
  });
  EXPECT_GT(obstacles, 0);
}

TEST(CopyPlanner, AnOffsetIsCopiedAsItIsOrTheReportsNameItsGroup) {
  for_each_plan([](const cluster_pair& earlier, const plan& made, cluster_pair later) {
    for (const auto& [name, group] : earlier.source.groups) {
      offset_map& copied = later.destination.groups[name].offsets;
      if (std::ranges::count(earlier.filters.excluded_groups, name) > 0) {
        EXPECT_TRUE(copied == earlier.destination.groups.at(name).offsets) << name;
        continue;
      }
      for (const auto& [at, position] : group.offsets) {
        if (!earlier.destination.ranges.contains(at) || copied[at] == position) continue;
        const auto is_about_offsets = [&](const std::string& line) {
          return line.starts_with("the group '" + name + "'");
        };
        EXPECT_TRUE(std::ranges::any_of(made.reports, is_about_offsets)) << name;
      }
    }
  });
}

TEST(CopyPlanner, SchemasAreCopiedOrPresentOrReported) {
  for_each_plan([](const cluster_pair& earlier, const plan& made, const cluster_pair&) {
    const bool are_copied = earlier.filters.patterns.empty() || earlier.filters.patterns[0].contains("_schemas");
    const bool are_present = std::ranges::includes(earlier.destination.schemas, earlier.source.schemas);
    EXPECT_EQ(mentions(made, "schemas"), !are_copied && !are_present);
  });
}

TEST(CopyPlanner, ASecondPlanIsEmpty) {
  for_each_plan([](const cluster_pair& earlier, const plan&, cluster_pair later) {
    plan second = later.make();
    // Only an existing topic shows the defaults that it inherits, and takes offsets.
    if (later.before.copies != earlier.before.copies) {
      EXPECT_TRUE(second.acls.is_empty());
      later.apply(second);
      second = later.make();
    }
    EXPECT_FALSE(second.has_changes());
  });
}

TEST(CopyPlanner, AMirrorsTopicsFitTheDestinationAndKeepTheSourcesRecords) {
  for (unsigned seed = 1; seed <= seed_count && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    cluster_pair clusters(seed);
    clusters.how = clusters.pick<mode>({mode::follow, mode::plain});
    clusters.source.parts = {part::topics};
    clusters.source.brokers = 3;
    clusters.destination.brokers = clusters.pick<std::size_t>({1, 2, 5});
    for (int round = 0; round < 3; ++round) {
      clusters.change(clusters.source);
      for (auto& [name, topic] : clusters.source.topics) {
        topic.partitions += clusters.one_in(2) ? 1 : 0;
        if (round == 0) topic.replicas = clusters.pick<std::size_t>({1, 3});
        if (!topic.settings.at("retention.ms").is_own) topic.settings["retention.ms"] = {"2500"};
        clusters.destination.previews[name] = {{"retention.ms", "2000"}};
      }
      const std::set<std::string> earlier = clusters.before.copies;
      clusters.apply(clusters.make());
      if (clusters.how == mode::follow) clusters.apply(clusters.make());
      EXPECT_FALSE(clusters.make().has_changes());
      for (const auto& [name, topic] : clusters.source.topics) {
        const topic_facts& copy = clusters.destination.topics.at(name);
        EXPECT_EQ(copy.partitions, topic.partitions);
        EXPECT_EQ(copy.replicas, std::min(topic.replicas, clusters.destination.brokers));
        // A plain mirror's copy is the destination's own once it exists.
        if (clusters.how == mode::follow || !earlier.contains(name))
          EXPECT_EQ(copy.setting("retention.ms"), topic.setting("retention.ms"));
      }
    }
  }
}

TEST(CopyPlanner, APartThatWasNotReadChangesNothing) {
  for_each_plan([](const cluster_pair&, const plan&, cluster_pair later) {
    later.source = {.topics = later.source.topics};
    EXPECT_FALSE(later.make().has_changes());
  });
}

TEST(CopyPlanner, AGrantForAPrefixBringsTheDenialOfATopicThatIsLeftOut) {
  const description source{
      .parts = {part::acls},
      .topics = {{"pay", {}}, {"pub", {}}},
      .acls = {{.name = "p", .pattern = client::acl_pattern::prefixed, .principal = "User:*"},
               {.name = "pay", .principal = "User:bob", .permission = client::acl_permission::deny}}};
  EXPECT_TRUE(make_plan({source, {.parts = {part::acls}}, {}, {.excluded = {"pay"}}})->acls.created == source.acls);
}

TEST(CopyPlanner, ARejoinUndoesOnlyTheCommitsThatTheSourceLacksAndASecondPlanIsEmpty) {
  const topic_partition pay{"pay", partition_id(0)};
  const description source{.parts = {part::offsets}};
  ledger before;
  before.offsets["copied"][pay] = {offset(2), offset(4)};
  before.own_offsets["own"] = {"pay"};
  for (const mode how : {mode::end_rehearsal, mode::go_back}) {
    description present{.parts = {part::offsets}, .topics = {{"pay", {}}}};
    for (const char* name : {"copied", "excluded", "new", "own", "running"})
      present.groups[name].offsets[pay].offset = offset(9);
    present.groups["running"].has_members = true;
    const plan_request asked{source, present, before, {.excluded_groups = {"excluded"}}, how};
    const plan first = make_plan(asked).value();
    std::vector<std::int64_t> after;
    for (auto& [name, group] : present.groups) {
      for (const topic_partition& at : first.offsets.at(name).deletions) group.offsets.erase(at);
      for (const auto& [at, position] : first.offsets.at(name).commits) group.offsets[at] = position;
      after.push_back(group.offsets.empty() ? -1 : group.offsets.at(pay).offset.value());
      EXPECT_TRUE(first.offsets.at(name).claims == (name == "own" ? offset_map() : group.offsets)) << name;
    }
    EXPECT_THAT(after, ElementsAre(how == mode::go_back ? 9 : 4, 9, -1, 9, 9));
    const plan second = make_plan(asked).value();
    EXPECT_FALSE(second.has_changes());
    EXPECT_THAT(second.reports, ElementsAre(HasSubstr("'running' has members")));
  }
}

TEST(CopyFilters, TheWayBackInheritsEachKindUnlessItChoosesItsOwn) {
  const scope first{.topics = {"a.b"}, .excluded = {"x"}, .has_acls = false, .excluded_groups = {"cache"}};
  EXPECT_EQ(describe_scope(inherit_scope({.excluded = {"y"}}, first)),
            "--regex 'a[.]b' --exclude 'y' --exclude 'x' --exclude-groups 'cache' --no-acls");
  const scope own{.patterns = {".*"}, .groups = {".*"}, .excluded_principals = {"old"}};
  EXPECT_EQ(describe_scope(inherit_scope(own, first)), describe_scope(own));
}

TEST(CopyFilters, TakeListsAndReportEachPatternThatMatchesNothing) {
  const name_filter groups = name_filter::of_groups({.groups = {R"(a, b{1,2},[,(]c,d\,e,typo)"}}).value();
  const std::set<std::string> chosen{"a", "bb", ",c", "d,e"};
  for (const std::string& name : chosen) EXPECT_TRUE(*groups.includes(name)) << name;
  EXPECT_FALSE(*groups.includes("d"));
  EXPECT_THAT(groups.report_unmatched(chosen, "group"), ElementsAre(HasSubstr("'typo' matches no group")));
}

TEST(CopyFilters, APrincipalNeedsNoTypeAndKeepsTheCommasOfItsSubject) {
  const name_filter kept = name_filter::of_principals({.excluded_principals = {"ann,bob", "User:CN=.*,O=old"}}).value();
  for (const char* name : {"User:ann", "User:bob", "User:CN=a,O=old"}) EXPECT_FALSE(*kept.includes(name)) << name;
  for (const char* name : {"User:anna", "User:CN=a,O=new"}) EXPECT_TRUE(*kept.includes(name)) << name;
}

}  // namespace
}  // namespace moldau::copy
