// ACLs through moves and failovers.
#include "tests/cluster/mirror/handover.hpp"

namespace moldau::mirror {
namespace {

TEST_F(MirrorHandover, TheAclsOfAPromotedTopicAndItsGroupStopFollowingTheSource) {
  start();
  client::acl_binding of_group = read_acl("shop", "billing");
  of_group.resource = client::acl_resource::group;
  const client::acl_binding of_all = read_acl("audit", "*");
  east().add_acls({read_acl("contractor", "orders"), read_acl("shop", "orders"), of_group, of_all});
  east().commit("billing", orders, 0);
  must(mirror_once());
  EXPECT_EQ(promote({"orders"}).groups, 1U);
  EXPECT_TRUE(sites->has_noted("follow the source while they also cover a mirrored one: Allow User:audit Read"));
  west().remove_acl(read_acl("contractor", "orders"));
  for (const auto& one : {read_acl("shop", "orders"), of_group, of_all}) east().remove_acl(one);
  east().add_acls({read_acl("late", "orders"), read_acl("late", "payments")});
  must(mirror_once());
  EXPECT_THAT(west().acls(), UnorderedElementsAre(read_acl("shop", "orders"), of_group, read_acl("late", "payments")));
}

TEST_F(MirrorHandover, CopiesOnlyTheChosenGroupsAndGrantsButAllTheirDenials) {
  start();
  east().add_acls({read_acl("shop", "payments"), read_acl("old-admin", "orders"), read_acl("old-guest", "*", false)});
  for (const char* group : {"billing", "billing-test", "audit"}) east().commit(group, orders, 0);
  must(mirror_once({.topics = {"orders"},
                    .groups = {"billing.*"},
                    .excluded_groups = {".*-test"},
                    .excluded_principals = {"User:old-.*"}}));
  EXPECT_EQ(promote().groups, 1U);
  EXPECT_EQ(west().offsets_of("billing").size(), 1U);
  EXPECT_THAT(west().acls(), UnorderedElementsAre(read_acl("old-guest", "*", false),
                                                  read_acl("moldau-mirror-placeholder", "orders", false)));
}

TEST_F(MirrorHandover, ARevokedAclDoesNotComeBackThroughTheReverseMirror) {
  start();
  west().create("stock", 1);
  east().add_acls({read_acl("leaver", "*")});
  must(mirror_once());
  must(sites->mirror_once(sites->west, sites->east));
  east().remove_acl(read_acl("leaver", "*"));
  must(sites->mirror_once(sites->west, sites->east));
  must(mirror_once());
  EXPECT_TRUE(east().acls().empty());
  EXPECT_TRUE(west().acls().empty());
}

TEST_F(MirrorHandover, AnIsolatedBrokerUndoesNoDenialAndNoSetting) {
  start(3);
  const client::config_resource queue{client::resource_type::group, "queue"};
  const auto set_delivery_limit = [&](const char* value) {
    east().all(east().admin().alter_configs({{queue, {{.name = "share.delivery.count.limit", .value = value}}}}));
  };
  east().commit("queue", orders, 0);
  set_delivery_limit("3");
  sites->start_mirror(sites->east, sites->west);
  const auto& brokers = sites->east.brokers;
  sites->time.sleep_ms(5000);
  world.net().partition(brokers[0]->host(), brokers[1]->host());
  world.net().partition(brokers[0]->host(), brokers[2]->host());
  sites->time.sleep_ms(20'000);
  client::client_options options = east().options();
  options.bootstrap_servers = {sites->east.addresses[1]};
  sites->east.client.emplace(sites->time, options);
  east().add_acls({read_acl("leaver", "orders", false)});
  east().all(east().admin().alter_configs({{{.name = "orders"}, {{.name = "retention.ms", .value = "-1"}}}}));
  set_delivery_limit("7");
  sites->await("the denial is copied", [&] { return west().acls().size() == 1; });
  sites->east.addresses.resize(1);
  promote();
  EXPECT_THAT(west().acls(), ElementsAre(read_acl("leaver", "orders", false)));
  EXPECT_EQ(west().setting("orders", "retention.ms"), "-1");
  const auto entries = *west().all(west().admin().describe_configs({queue})).at(queue);
  EXPECT_EQ(std::ranges::find(entries, "share.delivery.count.limit", &client::config_entry::name)->value, "7");
}

TEST_F(MirrorHandover, ASecondWaveRevokesNoAclThatTheFirstHandedOver) {
  start();
  client::acl_binding of_writer = read_acl("shop", "shop-1");
  of_writer.resource = client::acl_resource::transactional_id;
  of_writer.operation = client::acl_operation::write;
  const client::acl_binding denial = read_acl("leaver", "*", false);
  east().add_acls({of_writer, denial});
  must(mirror_once({.topics = {"orders"}}));
  promote();
  for (const auto& one : {of_writer, denial}) east().remove_acl(one);
  east().add_acls({read_acl("bank", "payments")});
  must(mirror_once({.topics = {"payments"}}));
  promote();
  EXPECT_THAT(west().acls(), UnorderedElementsAre(of_writer, denial, read_acl("bank", "payments")));
  EXPECT_TRUE(sites->has_noted("only the destination has Deny User:leaver"));
}

TEST_F(MirrorHandover, ANewTopicDoesNotUndoTheHandoverOfItsPrefixButARejoinDoes) {
  start();
  client::acl_binding grant = read_acl("leaver", "ord");
  client::acl_binding denial = read_acl("guest", "ord", false);
  grant.pattern = denial.pattern = client::acl_pattern::prefixed;
  east().add_acls({grant, denial});
  must(mirror_once());
  promote({"orders"});
  EXPECT_FALSE(sites->has_noted("follow the source while"));
  west().remove_acl(grant);
  east().remove_acl(denial);
  east().create("orders-audit", 1);
  must(mirror_once());
  EXPECT_THAT(west().acls(), ElementsAre(denial));
  must(sites->rejoin(sites->east, sites->west, false));
  must(mirror_once());
  EXPECT_THAT(west().acls(), ElementsAre(grant));
}

TEST_F(MirrorHandover, UndoingOneWaveTurnsOnlyItsAclsAround) {
  start();
  const client::acl_binding denial = read_acl("guest", "payments", false);
  east().add_acls({denial, read_acl("leaver", "orders")});
  must(mirror_once());
  promote({"orders"});
  west().remove_acl(denial);
  west().remove_acl(read_acl("leaver", "orders"));
  must(sites->run_command(&sites->west, sites->east, [](site* from, site& to) -> rt::task<result<void>> {
    scope wave{.topics = {"orders"}};
    MOLDAU_CO_TRY(co_await rejoin(*from, to, std::move(wave), [](const rejoin_plan&) { return false; }));
    co_return result<void>();
  }));
  must(sites->mirror_once(sites->west, sites->east, {.copied = {.topics = {"orders"}}}));
  EXPECT_THAT(east().acls(), ElementsAre(denial));
  must(mirror_once());
  EXPECT_THAT(west().acls(), ElementsAre(denial));
}

TEST_F(MirrorHandover, ASourceThatHasLostItsStateRevokesNothingEvenAfterItGetsNewTopics) {
  sites.emplace(world, 1, backup::authorizer_properties);
  const auto empty_the_source = sites->snapshot(sites->east);
  east().create("orders", 1);
  east().add_acls({read_acl("shop", "orders")});
  must(mirror_once());
  empty_the_source();
  for (const char* name : {"orders", "young", "younger"}) {
    EXPECT_FALSE(mirror_once());
    EXPECT_THAT(west().acls(), ElementsAre(read_acl("shop", "orders")));
    east().create(name, 1);
  }
  EXPECT_TRUE(sites->has_noted("may have lost its state"));
  west().all(west().admin().delete_topics({"orders"}));
  must(mirror_once());
  EXPECT_TRUE(west().acls().empty());
}

TEST_F(MirrorHandover, AMovedProducerKeepsItsTransactionalIdWhenTheSourceIsCleanedUp) {
  start();
  const auto of_transactions = [](const std::string& user) {
    return client::acl_binding{.resource = client::acl_resource::transactional_id,
                               .name = user,
                               .principal = "User:" + user,
                               .operation = client::acl_operation::write};
  };
  const std::vector acls{read_acl("shop", "orders"), of_transactions("shop"), read_acl("bank", "payments"),
                         of_transactions("bank")};
  east().add_acls(acls);
  must(mirror_once());
  promote({"orders"});
  for (const auto& one : acls) east().remove_acl(one);
  must(mirror_once());
  EXPECT_THAT(west().acls(), UnorderedElementsAre(acls[0], acls[1]));
}

TEST_F(MirrorHandover, CopiesMoreAclsThanOneRequestTakes) {
  start();
  for (int part = 0; part < 2; ++part) {
    std::vector<client::acl_binding> acls;
    for (int i = 0; i < 5001; ++i) acls.push_back(read_acl(std::to_string(part), std::to_string(i)));
    east().add_acls(std::move(acls));
  }
  must(mirror_once());
  EXPECT_EQ(west().acls().size(), 10'002U);
}

}  // namespace
}  // namespace moldau::mirror
