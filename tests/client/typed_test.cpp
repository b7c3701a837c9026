#include "moldau/client/typed.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>

#include "tests/client/partitions.hpp"
#include "tests/client/playground.hpp"

namespace moldau::client {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

/// Refuses what is below zero, both ways.
struct counts {
  using value_type = std::int32_t;
  result<void> write(std::int32_t value, std::vector<std::byte>& out) const {
    if (value < 0) return fail(errc::invalid_argument, "a count can't be below 0");
    serde<std::int32_t>().write(value, out);
    return {};
  }
  result<std::int32_t> read(bytes_view from) const { return serde<std::int32_t>().read(from); }
};

class ClientTyped : public ::testing::Test {
 protected:
  template <typename T>
  result<T> wait(async<T> what) {
    return in.run([](async<T> inner) -> rt::task<result<T>> { co_return co_await std::move(inner); }(std::move(what)));
  }
  /// Shows the partition's first records, as many as that.
  void look_at(std::size_t count, const std::function<void(const record_batch&, const record_view&)>& show) {
    auto from = consumer::make({.client = in.to_cluster(), .offset_reset = offset_reset::earliest}).value();
    EXPECT_TRUE(wait(from.assign({first})));
    std::size_t seen = 0;
    for (int i = 0; i < 10 && seen < count; ++i) {
      const auto got = wait(from.poll(1s));
      ASSERT_TRUE(got) << got.error().message;
      for (const record_batch& batch : got->batches) {
        for (const record_view& record : batch) {
          ++seen;
          show(batch, record);
        }
      }
    }
    EXPECT_EQ(seen, count);
    EXPECT_TRUE(wait(from.close()));
  }

  playground in{{.topics = {{.name = "t"}}}};
  producer p = producer::make({.client = in.to_cluster()}).value();
};

TEST_F(ClientTyped, ValuesComeBackWithTheirRecord) {
  typed_producer<std::string, std::optional<std::int32_t>> to(p, "t");
  ASSERT_TRUE(wait(to.send("alice", 3, {.partition = partition_id(0)})));
  ASSERT_TRUE(wait(to.send("bob", std::nullopt)));
  std::vector<std::optional<std::int32_t>> values;
  look_at(2, [&](const record_batch& batch, const record_view& raw) {
    const auto got = read<std::string, std::optional<std::int32_t>>(batch, raw);
    ASSERT_TRUE(got) << got.error().message;
    EXPECT_EQ(got->key, values.empty() ? "alice" : "bob");
    EXPECT_EQ(got->raw, &raw);
    values.push_back(got->value);
  });
  EXPECT_EQ(values, (std::vector<std::optional<std::int32_t>>{3, std::nullopt}));
}

TEST_F(ClientTyped, WhatASerdeRefusesIsNotSentAndTheErrorNamesTheTopic) {
  typed_producer<std::int32_t, std::int32_t, counts, counts> to(p, "t");
  const auto bad_key = wait(to.send(-1, 1));
  ASSERT_FALSE(bad_key);
  EXPECT_EQ(bad_key.error().code, errc::invalid_argument);
  EXPECT_EQ(bad_key.error().message, "the key for topic t: a count can't be below 0");
  const auto bad_value = wait(to.send(1, -1));
  ASSERT_FALSE(bad_value);
  EXPECT_EQ(bad_value.error().message, "the value for topic t: a count can't be below 0");
  EXPECT_TRUE(wait(p.close()));
  EXPECT_EQ(in.cluster().end_offset(first), offset(0));
}

TEST_F(ClientTyped, AnErrorSaysWhichRecordCantBeReadAndWhichHalf) {
  ASSERT_TRUE(in.cluster().append(first, {.key = "0123", .value = "0123"}));
  ASSERT_TRUE(in.cluster().append(first, {.key = "short", .value = "0123"}));
  ASSERT_TRUE(in.cluster().append(first, {.key = "0123", .value = std::nullopt}));
  std::vector<record_error> errors;
  look_at(3, [&](const record_batch& batch, const record_view& raw) {
    if (auto one = read<std::int32_t, std::int32_t>(batch, raw); !one) errors.push_back(one.error());
  });
  ASSERT_EQ(errors.size(), 2U);
  EXPECT_TRUE(errors[0].is_key);
  EXPECT_EQ(errors[0].code, errc::malformed);
  EXPECT_EQ(errors[0].partition, first);
  EXPECT_EQ(errors[0].offset, offset(1));
  EXPECT_EQ(errors[0].message, "the key of t-0 at offset 1: the number takes 4 bytes, and there are 5");
  EXPECT_FALSE(errors[1].is_key);
  EXPECT_EQ(errors[1].offset, offset(2));
  EXPECT_THAT(errors[1].message, HasSubstr("the value of t-0 at offset 2: it is null"));
}

}  // namespace
}  // namespace moldau::client
