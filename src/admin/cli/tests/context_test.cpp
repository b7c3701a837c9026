#include "admin/cli/context.hpp"

#include <gtest/gtest.h>

namespace moldau::cli {
namespace {

TEST(Silence, IsNoneWhileNobodyWasAskedOrSomebodyAnswers) {
  client::client_options options{.bootstrap_servers = {"a:1"}};
  note_silence(options, 15'000);
  client::statistics nobody_asked;
  client::statistics answered;
  answered.brokers = {{.address = "a:1", .responses = 1}, {.address = "b:1"}};
  testing::internal::CaptureStderr();
  for (int looks = 0; looks < 3; ++looks) {
    options.on_statistics(nobody_asked);
    options.on_statistics(answered);
  }
  EXPECT_EQ(testing::internal::GetCapturedStderr(), "");
}

TEST(Silence, IsToldOnceAtTheSecondLook) {
  client::client_options options{.bootstrap_servers = {"a:1"}};
  note_silence(options, 15'000);
  client::statistics silent;
  silent.brokers = {{.address = "a:1", .connect_failures = 3}};
  testing::internal::CaptureStderr();
  options.on_statistics(silent);
  EXPECT_EQ(testing::internal::GetCapturedStderr(), "");
  testing::internal::CaptureStderr();
  options.on_statistics(silent);
  options.on_statistics(silent);
  EXPECT_EQ(testing::internal::GetCapturedStderr(), "moldau: no answer from a:1 yet: trying for 15 s in all\n");
}

}  // namespace
}  // namespace moldau::cli
