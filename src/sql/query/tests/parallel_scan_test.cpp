// DuckDB's library isn't built with the thread sanitizer, so this test calls a scan from threads as DuckDB does.

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <moldau/testing/fake_broker.hpp>

#include <algorithm>
#include <cstddef>
#include <future>
#include <string>
#include <string_view>
#include <vector>

#include "sql/query/topic_catalog.hpp"

namespace moldau::sql {
namespace {

/// One reader's share of a scan of one text column.
std::vector<std::string> read_texts(table_scan& scan) {
  const auto reader = scan.add_reader();
  std::vector<std::string> out;
  while (true) {
    const column_buffer& batch = reader->read(7).value().front();
    if (batch.size() == 0) return out;
    const auto starts = batch.starts();
    for (std::size_t row = 0; row < batch.size(); ++row) {
      out.emplace_back(batch.content().substr(starts[row], starts[row + 1] - starts[row]));
    }
  }
}

TEST(ParallelScan, ReadsEachRowOnceAndCountsTheBadRecordsOfAllThreads) {
  constexpr int partitions = 12;
  auto cluster =
      moldau::testing::fake_broker::start({.topics = {{.name = "orders", .partitions = partitions}}}).value();
  std::vector<std::string> written;
  for (int partition = 0; partition < partitions; ++partition) {
    const topic_partition to{"orders", partition_id(partition)};
    for (int row = 0; row < 20; ++row) {
      written.push_back(fmt::format("item {} of {}", row, partition));
      ASSERT_TRUE(cluster.append(to, {.value = fmt::format(R"({{"item": "{}"}})", written.back())}));
    }
    ASSERT_TRUE(cluster.append(to, {.value = R"({"item": )"}));
  }

  std::string warnings;
  topic_catalog topics({.consumer = {.client = {.bootstrap_servers = cluster.bootstrap_servers()}},
                        .value_type = "json",
                        .skips_bad_records = true,
                        .on_warning = [&](std::string_view sentence) { warnings += sentence; }});
  topics.begin_statement({});
  const auto orders = topics.open({.name = "orders"}).value();
  const auto item = std::ranges::find(orders->columns(), "item", &column::name);
  ASSERT_NE(item, orders->columns().end());
  const auto scan = orders->scan({static_cast<std::size_t>(item - orders->columns().begin())}, {}).value();

  std::vector<std::future<std::vector<std::string>>> shares(4);
  for (auto& share : shares) share = std::async(std::launch::async, [&] { return read_texts(*scan); });
  std::vector<std::string> found;
  for (auto& share : shares) {
    const std::vector<std::string> texts = share.get();
    found.insert(found.end(), texts.begin(), texts.end());
  }
  EXPECT_THAT(found, ::testing::UnorderedElementsAreArray(written));
  ASSERT_TRUE(topics.finish_statement());
  EXPECT_THAT(warnings, ::testing::HasSubstr("skipped 12 bad records"));
}

}  // namespace
}  // namespace moldau::sql
