#include "admin/operations/largest_topics.hpp"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

namespace moldau::operations {
namespace {

TEST(LargestTopics, NamesNoTinyTopicWhileOtherFilesTakeTheSpace) {
  const auto sentence = [](std::int64_t size) {
    client::described_log_dir directory{.path = "/d", .total_bytes = 1000, .usable_bytes = 0};
    for (const char* name : {"a", "b"}) directory.replicas.emplace_back().partition.topic = name;
    directory.replicas.at(0).size_bytes = 1;
    directory.replicas.at(1).size_bytes = size;
    return name_largest_topics(directory);
  };
  EXPECT_TRUE(sentence(900).starts_with(". Its largest topics are b (900 B), a (1 B);")) << sentence(900);
  EXPECT_FALSE(sentence(900).contains("deleted segments"));
  EXPECT_TRUE(sentence(200).starts_with(". Its largest topic is b (200 B);")) << sentence(200);
  EXPECT_TRUE(sentence(200).contains("deleted segments"));
  EXPECT_TRUE(sentence(0).starts_with(". Its topics hold only 1 B of the 1000 B in use")) << sentence(0);
}

}  // namespace
}  // namespace moldau::operations
