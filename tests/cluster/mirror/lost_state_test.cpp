// The loss of the mirror's state topic.
#include "tests/cluster/mirror/handover.hpp"

namespace moldau::mirror {
namespace {

TEST_F(MirrorHandover, ARunningMirrorWritesItsLostStateBack) {
  start();
  east().add_acls({read_acl("leaver", "payments")});
  sites->start_mirror(sites->east, sites->west);
  sites->time.sleep_ms(5000);
  promote({"orders"});
  const auto last_report = [&] { return sites->status_of(sites->west).links.begin()->second.reported_ms; };
  const std::int64_t before = last_report();
  sites->await("the mirror has seen the promotion", [&] { return last_report() > before; });
  west().all(west().admin().delete_topics({"__moldau_mirror"}));
  east().remove_acl(read_acl("leaver", "payments"));
  sites->await("the ACL is revoked", [&] { return west().acls().empty(); });
  EXPECT_EQ(status_of("orders").state_name(), "promoted");
}

TEST_F(MirrorHandover, AnEmptyPromotedTopicStaysOpenAfterTheStateIsLost) {
  start();
  must(mirror_once());
  promote({"orders"});
  west().all(west().admin().delete_topics({"__moldau_mirror"}));
  const auto refused = mirror_once();
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("has promoted or restored this topic"));
  west().write(orders, {{"a", "own"}});
}

TEST_F(MirrorHandover, AclsAndGroupsFollowAgainAfterTheStateIsLostWithoutAMirror) {
  start();
  east().write(orders, {{"a", "1"}, {"b", "2"}});
  east().add_acls({read_acl("early", "orders"), read_acl("late", "orders")});
  east().commit("billing", orders, 1);
  must(mirror_once());
  west().all(west().admin().delete_topics({"__moldau_mirror"}));
  east().remove_acl(read_acl("early", "orders"));
  east().commit("billing", orders, 2);
  must(mirror_once());
  EXPECT_EQ(west().offsets_of("billing").at(orders), 2);
  EXPECT_THAT(sites->status_of(sites->west).list_problems(), ElementsAre(HasSubstr("User:early")));
  west().remove_acl(read_acl("early", "orders"));
  east().remove_acl(read_acl("late", "orders"));
  must(mirror_once());
  EXPECT_TRUE(west().acls().empty());
  EXPECT_THAT(sites->status_of(sites->west).list_problems(), ::testing::IsEmpty());
}

TEST_F(MirrorHandover, CopiesArePromotedAndMirroredAfterTheStateTopicIsLost) {
  start();
  must(mirror_once());
  west().all(west().admin().delete_topics({"__moldau_mirror"}));
  promote({"orders"});
  west().write(orders, {{"a", "own"}});

  sites->start_mirror(sites->east, sites->west, {.copied = {.topics = {"payments"}}});
  sites->time.sleep_ms(5000);
  west().all(west().admin().delete_topics({"__moldau_mirror"}));
  east().write(payments, {{"a", "1"}});
  east().commit("billing", payments, 1);
  sites->await("the offsets are copied", [&] { return !west().offsets_of("billing").empty(); });
  EXPECT_EQ(promote().topics.size(), 1U);
}

}  // namespace
}  // namespace moldau::mirror
