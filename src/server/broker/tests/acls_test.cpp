#include <gtest/gtest.h>

#include "core/wire/protocol/create_acls_request.hpp"
#include "core/wire/protocol/create_acls_response.hpp"
#include "core/wire/protocol/delete_acls_request.hpp"
#include "core/wire/protocol/delete_acls_response.hpp"
#include "core/wire/protocol/describe_acls_request.hpp"
#include "core/wire/protocol/describe_acls_response.hpp"
#include "core/wire/protocol/describe_client_quotas_request.hpp"
#include "core/wire/protocol/describe_client_quotas_response.hpp"
#include "server/broker/tests/broker_fixture.hpp"

namespace moldau::broker {
namespace {

namespace protocol = wire::protocol;

class AclsTest : public testing::broker_fixture {};

TEST_F(AclsTest, WithoutAnAuthorizerSecurityIsDisabled) {
  start();
  EXPECT_EQ(ask<protocol::describe_acls_response>(protocol::describe_acls_request{}, 3).message.error_code,
            errc::security_disabled);
  protocol::create_acls_request make;
  make.creations.resize(2);
  const auto made = ask<protocol::create_acls_response>(make, 3);
  ASSERT_EQ(made.message.results.size(), 2U);
  for (const auto& one : made.message.results) EXPECT_EQ(one.error_code, errc::security_disabled);
  protocol::delete_acls_request remove;
  remove.filters.resize(2);
  const auto removed = ask<protocol::delete_acls_response>(remove, 3);
  ASSERT_EQ(removed.message.filter_results.size(), 2U);
  for (const auto& one : removed.message.filter_results) EXPECT_EQ(one.error_code, errc::security_disabled);
}

TEST_F(AclsTest, NoClientHasAQuota) {
  start();
  const auto told = ask<protocol::describe_client_quotas_response>(protocol::describe_client_quotas_request{}, 1);
  EXPECT_EQ(told.message.error_code, errc::none);
  ASSERT_TRUE(told.message.entries);
  EXPECT_TRUE(told.message.entries->empty());
}

}  // namespace
}  // namespace moldau::broker
