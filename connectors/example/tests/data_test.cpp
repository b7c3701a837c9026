#include <gtest/gtest.h>

#include "moldau/connect/decimal.hpp"
#include "moldau/connect/plugin.hpp"
#include "moldau/connect/test_worker.hpp"

namespace moldau::connect {
namespace {

TEST(Decimal, GivesTheNearestDouble) {
  for (const char* text : {"0", "0.00", "19.99", "-19.99", "-1.28", "1.28", "0.000001", "1.5e3", "123456789012.345"}) {
    EXPECT_EQ(parse_decimal(text).value().number(), std::stod(text)) << text;
  }
  EXPECT_DOUBLE_EQ(parse_decimal("-12345678901234567890.123456789012345678").value().number(), -1.2345678901234568e19);
}

TEST(ConnectDecimal, TextAndUnscaledBytesMeanTheSame) {
  for (const char* text : {"0.00", "12.50", "-0.07", "-1.28", "1.27", "-1.29", "99999999999999999999999999999999.99"}) {
    const auto number = parse_decimal(text, 2);
    ASSERT_TRUE(number) << text;
    EXPECT_EQ(decimal_text(*number), text);
  }
  const std::byte as_java_has_it[] = {std::byte{0x04}, std::byte{0xe2}};
  EXPECT_EQ(parse_decimal("12.5", 2).value(), value::decimal(as_java_has_it, 2));
  EXPECT_EQ(parse_decimal("-1.28").value().bytes().size(), 1U);
  EXPECT_EQ(decimal_text(parse_decimal("1.5e3").value()), "1500");
}

TEST(ConnectDecimal, RefusesWhatWouldLoseDigits) {
  EXPECT_TRUE(parse_decimal("1.500", 1));
  EXPECT_FALSE(parse_decimal("1.55", 1));
  EXPECT_FALSE(parse_decimal("1,5"));
  EXPECT_FALSE(parse_decimal("."));
  EXPECT_FALSE(parse_decimal("1e999999999"));
}

TEST(ConnectValue, StructuresAreReadByFieldNameAndShareTheirParts) {
  const schema row = schema::structure("row").field("id", schema::int64()).field("name", schema::string().optional());
  const value one = value::structure(row, {std::int64_t{7}, "Ada"});
  value copy;
  copy = one;
  EXPECT_EQ(copy["id"].integer(), 7);
  EXPECT_EQ(copy["name"].text(), "Ada");
  EXPECT_TRUE(copy["other"].is_null());
  EXPECT_EQ(one, value::structure(row, {std::int64_t{7}, "Ada"}));
  EXPECT_NE(one, value::structure(row, {std::int64_t{7}}));
  EXPECT_TRUE(value::structure(row, {std::int64_t{7}})["name"].is_null());
}

TEST(ConnectConfig, EveryMistakeIsReportedAtOnce) {
  const config_definition keys = {{.name = "size", .type = config_type::int32, .default_value = "1", .least = 1},
                                  {.name = "mode", .is_required = true, .choices = {"bulk", "timestamp"}},
                                  {.name = "table", .is_required = true}};
  const auto checked = validate(keys, {{"size", "0"}, {"mode", "all"}});
  ASSERT_EQ(checked.size(), 3U);
  for (const config_value& one : checked) EXPECT_EQ(one.errors.size(), 1U) << one.name;
}

/// The library's own functions, as a worker calls them.
extern "C" const abi::library* moldau_connect_library();

TEST(ExampleCounter, GoesOnBehindTheStoredOffset) {
  const abi::library* const library = moldau_connect_library();
  ASSERT_EQ(library->plugin_count, 1U);
  test_worker worker;
  worker.store(value::map({{"counter", "0"}}), value::map({{"last", std::int64_t{41}}}));
  const auto task = library->plugins[0]->make_task();
  const abi::pair config[] = {{detail::lend("topic"), detail::lend("numbers")},
                              {detail::lend("batch"), detail::lend("2")}};
  ASSERT_TRUE(detail::to_result(task.calls->start(task.self, config, 2, &worker.host())));
  std::vector<record> got;
  const abi::record_sink to{&got, [](void* self, const abi::record* one) {
                              static_cast<std::vector<record>*>(self)->push_back(detail::to_record(*one));
                            }};
  ASSERT_TRUE(detail::to_result(task.calls->poll(task.self, to)));
  task.calls->destroy(task.self);
  ASSERT_EQ(got.size(), 2U);
  EXPECT_EQ(got[0].value.integer(), 42);
  EXPECT_EQ(got[1].source_offset["last"].integer(), 43);
  EXPECT_EQ(got[1].topic, "numbers");
}

}  // namespace
}  // namespace moldau::connect
