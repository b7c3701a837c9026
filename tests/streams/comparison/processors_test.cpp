#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "moldau/streams_testing/topology_driver.hpp"

/// The calls that a processor of one's own may make, and those that are refused.
namespace moldau::streams {
namespace {
namespace own_processors {

using namespace std::chrono_literals;
using streams_testing::topology_driver;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::ThrowsMessage;
using text = std::string;
using text_row = streams_testing::typed_record<text, text>;
using text_view = store_view<text, text>;

/// Hands the store "s" to a function for each record.
class store_user final : public record_processor<text, text> {
 public:
  explicit store_user(std::function<void(text_view&)> use) : use_(std::move(use)) {}
  void init() override { rows_ = store<text, text>("s"); }
  void on_record(const record<text, text>& /*in*/) override { use_(rows_); }

 private:
  std::function<void(text_view&)> use_;
  text_view rows_;
};

void use_store(const store_spec& spec, const std::function<void(text_view&)>& use) {
  builder flow({.watermarks = false});
  flow.add_store(spec);
  flow.stream<text, text>("in").process<store_user>({"s"}, use);
  topology_driver(flow).send<text, text>("in", "k", "v", 1);
}

TEST(Processor, ScansRangesAndPrefixes) {
  for (const store_spec& spec : {make_key_value_store("s"), make_versioned_store("s", 100)}) {
    std::vector<text> seen;
    use_store(spec, [&](text_view& rows) {
      for (const char* key : {"a", "b", "b1", "b2", "c"}) rows.put(key, "v");
      const auto note = [&](const text& key, const text&) { seen.back() += key + " "; };
      const auto next = [&]() -> text_view& { return seen.emplace_back(), rows; };
      next().scan("b", "b2", note);
      next().scan({}, "b", note);
      next().scan("c", "a", note);
      next().scan_prefix("b", note);
      next().scan("b1", {}, [&](const text& key, const text& value) { return note(key, value), false; });
      next().scan_prefix("b", [&](const text& key, const text& value) { rows.erase(key), rows.put(key + "x", value); });
      rows.for_each(note);
    });
    EXPECT_THAT(seen, ElementsAre("b b1 b2 ", "a b ", "", "b b1 b2 ", "b1 ", "a b1x b2x bx c "));
  }
}

TEST(Processor, MisuseOfAStoreFailsWithAMessage) {
  EXPECT_THAT([] { use_store(make_window_store("s", 10), [](text_view&) {}); },
              ThrowsMessage<std::runtime_error>(HasSubstr("store s is of another kind")));
  EXPECT_THAT([] { use_store(make_key_value_store("s"), [](text_view&) { text_view().erase("k"); }); },
              ThrowsMessage<std::runtime_error>(HasSubstr("a view of no store")));
}

TEST(Processor, ReadsAGlobalStoreButCannotWriteIt) {
  builder flow({.watermarks = false});
  static_cast<void>(flow.global_table<text, text>("table", {.name = "s"}));
  flow.stream<text, text>("in").process<store_user>({}, [](text_view& rows) { rows.put(rows.get("k").value(), "v"); });
  topology_driver driver(flow);
  driver.send<text, text>("table", "k", "row", 1);
  EXPECT_THAT(([&] { driver.send<text, text>("in", "k", "v", 1); }),
              ThrowsMessage<std::runtime_error>(HasSubstr("the global store s is read-only")));
}

class greeter final : public record_processor<text, text> {
 public:
  void init() override { forward("k", "hello", 1); }
  void on_record(const record<text, text>& /*in*/) override {}
};

TEST(Processor, MayForwardInInit) {
  builder flow({.watermarks = false});
  flow.add_store(make_key_value_store("s"));
  flow.stream<text, text>("in").process<greeter>().process<store_user>({"s"},
                                                                       [](text_view& rows) { rows.put("k", "v"); });
  EXPECT_THAT((topology_driver(flow).rows<text, text>("s")), ElementsAre(text_row{"k", "v", 1}));
}

class numberer final : public value_processor<text, text, std::int64_t> {
 public:
  void init() override {
    every(1s, time_kind::wall_clock, [this](std::int64_t) { forward(0); });
  }
  void on_record(const record<text, text>& /*in*/) override { forward(++count_); }

 private:
  std::int64_t count_ = 0;
};

TEST(ValueProcessor, KeepsTheKeyAndNeedsNoRepartitionTopic) {
  builder flow({.watermarks = false});
  const auto numbers = flow.stream<text, text>("in").process_values<numberer>();
  numbers.to("out");
  static_cast<void>(numbers.group_by_key().count());
  EXPECT_THAT(flow.describe(), HasSubstr("KSTREAM-PROCESSVALUES-0000000001"));
  EXPECT_THAT(flow.describe(), ::testing::Not(HasSubstr("repartition")));
  topology_driver driver(flow);
  using key = std::optional<text>;
  driver.send<key, text>("in", "k", "v", 1);
  driver.send<key, text>("in", std::nullopt, "v", 2);
  using number = streams_testing::typed_record<key, std::int64_t>;
  EXPECT_THAT((driver.take<key, std::int64_t>("out")), ElementsAre(number{"k", 1, 1}, number{std::nullopt, 2, 2}));
  EXPECT_THAT([&] { driver.advance_wall_clock(1s); },
              ThrowsMessage<std::runtime_error>(HasSubstr("forwards only in on_record")));
}

/// A type without a serde of its own.
struct label {
  text name;
};

struct label_serde {
  void write(const label& value, std::vector<std::byte>& out) const { serde<text>().write(value.name, out); }
  [[nodiscard]] result<label> read(bytes_view from) const { return label{text(as_text(from))}; }
};

TEST(NamedSerdes, ServeTypesThatHaveNoneOfTheirOwn) {
  const auto to_label = [](const text& value) { return label{value}; };
  const auto both = [](const label& left, const text& right) { return left.name + right; };
  builder flow({.watermarks = false});
  const auto labels = flow.stream<text, text>("in").map_values(to_label);
  const auto other = flow.stream<text, text>("other");
  labels.serialized_with(serde<text>(), label_serde()).join(other, both, within(1s)).to("out");
  static_cast<void>(
      labels.group_by([](const label& of) { return of.name; }, serde<text>(), label_serde()).count({.name = "a"}));
  static_cast<void>(
      flow.table<text, text>("table")
          .group_by([](const text& value) { return std::pair(value, label{value}); }, serde<text>(), label_serde())
          .count({.name = "b"}));
  {
    topology_driver driver(flow);
    for (const char* topic : {"in", "other", "table"}) driver.send<text, text>(topic, "k", topic, 1);
    EXPECT_THAT((driver.take<text, text>("out")), ElementsAre(text_row{"k", "inother", 1}));
    using count = streams_testing::typed_record<text, std::int64_t>;
    EXPECT_THAT((driver.rows<text, std::int64_t>("a")), ElementsAre(count{"in", 1, 1}));
    EXPECT_THAT((driver.rows<text, std::int64_t>("b")), ElementsAre(count{"table", 1, 1}));
  }
  labels.join(other, both, within(1s)).to("out");
  EXPECT_THAT(flow.graph()->check().error().message, HasSubstr("need serdes: name them with serialized_with"));
}

TEST(NamedSerdes, LastThroughStepsThatKeepTheValuesType) {
  builder flow({.watermarks = false});
  flow.stream<text, label>("in", serde<text>(), label_serde())
      .map([](const label& of) { return std::pair(of.name, of); })
      .join(flow.table<text, text>("table"), [](const label& of, const text& row) { return label{of.name + row}; })
      .map_values([](const label& of) { return label{of.name + "!"}; })
      .select_key(&label::name)
      .to("out");
  topology_driver driver(flow);
  driver.send("table", "a", "b", 1);
  driver.send("in", "k", "a", 2);
  EXPECT_THAT((driver.take<text, text>("out")), ElementsAre(text_row{"ab!", "ab!", 2}));
}

}  // namespace own_processors
}  // namespace
}  // namespace moldau::streams
