// Promotions, their waves and their warnings.
#include "tests/cluster/mirror/handover.hpp"

namespace moldau::mirror {
namespace {

TEST_F(MirrorHandover, SchemasThatAreLeftOutAreNamedAlsoByAForcedPromotion) {
  start();
  east().create("_schemas", 1, {{"cleanup.policy", "compact"}});
  must(mirror_once({.topics = {"orders"}}));
  EXPECT_FALSE(sites->has_noted("schemas"));
  east().write({"_schemas", partition_id(0)}, {{R"({"keytype":"SCHEMA"})", R"({"id":7,"schema":"{}"})"}});
  must(mirror_once({.topics = {"orders"}}));
  EXPECT_TRUE(sites->has_noted("lacks the schemas with the ids 7"));
  sites->notes.clear();
  must(sites->promote(nullptr, sites->west));
  EXPECT_TRUE(sites->has_noted("lacks the schemas with the ids 7"));
}

TEST_F(MirrorHandover, APromotionNamesTheSchemasThatTheDestinationsOwnKeepOut) {
  start();
  const topic_partition schemas{"_schemas", partition_id(0)};
  for (auto* at : {&east(), &west()}) at->create("_schemas", 1, {{"cleanup.policy", "compact"}});
  east().write(schemas, {{"key", R"({"id":1,"schema":"int"})"}});
  west().write(schemas, {{"key", R"({"id":1,"schema":"long"})"}});
  EXPECT_FALSE(mirror_once());
  sites->notes.clear();
  promote({"orders"});
  EXPECT_TRUE(sites->has_noted("under the ids 1"));
}

TEST_F(MirrorHandover, ALinkWithoutTopicsDoesNotBlockAForcedPromotion) {
  start();
  must(mirror_once());
  must(sites->run_command(nullptr, sites->west, [](site*, site& to) -> rt::task<result<void>> {
    state_log log(to);
    co_return co_await log.write([](const stored_state&, state_changes& changes) -> result<void> {
      changes.set_link("another-cluster", {});
      return {};
    });
  }));
  EXPECT_EQ(must(sites->promote(nullptr, sites->west)).topics.size(), 2U);
}

TEST_F(MirrorHandover, SchemasThatTheSourceTakesAfterTheirPromotionAreNamedUntilTheyAreImported) {
  start();
  const topic_partition schemas{"_schemas", partition_id(0)};
  const std::string key = R"({"keytype":"SCHEMA"})";
  east().create("_schemas", 1, {{"cleanup.policy", "compact"}});
  east().write(schemas, {{key, R"({"id":7})"}});
  must(mirror_once());
  promote({"_schemas"});
  east().write(schemas, {{key, R"({"id":7,"deleted":true})"}, {R"({"keytype":"NOOP"})", {}}});
  must(mirror_once());
  east().write(schemas, {{key, R"({"id":8})"}});
  const auto incomplete = mirror_once();
  ASSERT_FALSE(incomplete);
  EXPECT_THAT(incomplete.error().message, HasSubstr("the ids 8"));
  sites->notes.clear();
  promote({"orders"});
  EXPECT_TRUE(sites->has_noted("the ids 8"));
  west().write(schemas, {{key, R"({"id":8})"}});
  must(mirror_once());
}

TEST_F(MirrorHandover, APromotionNamesTheTopicsThatStillGetWritesWhileTheCopyLags) {
  start();
  must(mirror_once());
  testing::sim::host& shop = world.add_host("shop");
  const auto write = [](rt::world& on, std::vector<std::string> servers) -> rt::task<void> {
    client::producer producer =
        must(client::producer::make({.client = {.bootstrap_servers = std::move(servers), .world = moldau::world(on)}}));
    while (true) {
      static_cast<void>(producer.send({.topic = "payments"}));
      co_await on.sleep_for(std::chrono::milliseconds(100));
    }
  };
  shop.spawn(write(shop.core(), sites->east.addresses));
  const auto refused = sites->promote(&sites->east, sites->west, {.wait_ms = 5000});
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("producers still write to the source: to 'payments'."));
}

TEST_F(MirrorHandover, ASecondWaveIsCopiedButARepeatedRunFails) {
  start();
  client::acl_binding of_group = read_acl("leaver", "*");
  of_group.resource = client::acl_resource::group;
  east().add_acls({of_group});
  const backup::record_map written = east().write(payments, {{"a", "1"}});
  must(mirror_once({.topics = {"orders"}}));
  promote();
  west().remove_acl(of_group);
  const auto repeated = mirror_once({.topics = {"orders"}});
  ASSERT_FALSE(repeated);
  EXPECT_THAT(repeated.error().message, HasSubstr("was promoted"));
  must(mirror_once({.topics = {"payments"}}));
  EXPECT_FALSE(mirror_once({.topics = {"orders"}}));
  must(mirror_once({.topics = {"payments"}}));
  EXPECT_EQ(promote().topics.size(), 1U);
  EXPECT_EQ(west().read(payments), written);
  EXPECT_TRUE(west().acls().empty());
}

TEST_F(MirrorHandover, APromotionIsNotAboutALaterTopicOfTheSameName) {
  start();
  must(mirror_once());
  promote({"orders"});
  east().all(east().admin().delete_topics({"orders"}));
  east().create("orders", 1);
  const backup::record_map written = east().write(orders, {{"a", "1"}});
  const auto refused = mirror_once();
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("a new topic of that name"));
  west().all(west().admin().delete_topics({"orders"}));
  must(mirror_once());
  EXPECT_EQ(west().read(orders), written);
}

}  // namespace
}  // namespace moldau::mirror
