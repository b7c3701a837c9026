// The order of requests to a worker that stops a deleted connector only after it has answered, as Kafka's does.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "admin/manifest/cluster.hpp"

namespace moldau::manifest {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class RenamedConnector : public ::testing::Test {
 protected:
  result<http::response> answer(const operations::worker_request& asked) {
    if (asked.verb == "POST") created_at_ms_.push_back(now_ms_);
    if (asked.target == "/connectors/old/status" && now_ms_ >= stops_at_ms_) return fail(errc::not_found, "no status");
    if (asked.target == "/connectors/old/status" && is_status_broken_) return fail(errc::timed_out, "no answer");
    return http::response{.status = 200, .body = "{}"};
  }

  result<void> apply() {
    // No request goes to a broker.
    MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make({.bootstrap_servers = {"127.0.0.1:1"}}));
    const endpoints at{
        .admin = admin,
        .time = {.wall_ms = [this] { return now_ms_; }, .sleep_ms = [this](std::int64_t ms) { now_ms_ += ms; }},
        .worker = [this](const operations::worker_request& asked) { return answer(asked); },
        .timeout_ms = 5000,
        .warn = [this](const std::string& line) { warnings_.push_back(line); }};
    const change_set changes{.connectors = {{"new", {.is_new = true, .config = copy::setting_values()}}},
                             .deleted_connectors = {"old"}};
    return apply_changes(at, changes, {});
  }

  std::int64_t now_ms_ = 0;
  std::int64_t stops_at_ms_ = 0;
  bool is_status_broken_ = false;
  std::vector<std::int64_t> created_at_ms_;
  std::vector<std::string> warnings_;
};

TEST_F(RenamedConnector, StartsAfterTheOldOneHasStopped) {
  stops_at_ms_ = 700;
  ASSERT_TRUE(apply());
  EXPECT_THAT(created_at_ms_, ElementsAre(::testing::AllOf(::testing::Ge(700), ::testing::Lt(1000))));
  EXPECT_THAT(warnings_, IsEmpty());
}

TEST_F(RenamedConnector, StartsWithAWarningIfTheOldOneKeepsItsStatus) {
  stops_at_ms_ = INT64_MAX;
  ASSERT_TRUE(apply());
  EXPECT_THAT(created_at_ms_, ElementsAre(::testing::Ge(5000)));
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("connector old is deleted, but may still run")));
}

TEST_F(RenamedConnector, DoesNotTakeAFailedStatusRequestForAStop) {
  stops_at_ms_ = INT64_MAX;
  is_status_broken_ = true;
  ASSERT_TRUE(apply());
  EXPECT_THAT(created_at_ms_, ElementsAre(::testing::Ge(5000)));
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("may still run: no answer")));
}

}  // namespace
}  // namespace moldau::manifest
