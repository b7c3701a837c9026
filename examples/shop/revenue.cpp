#include "revenue.hpp"

#include <chrono>
#include <cstdint>
#include <moldau_adapters/nlohmann_json.hpp>
#include <string>
#include <utility>

namespace shop {

struct order {
  std::int64_t id = 0;
  std::string product;
  NLOHMANN_DEFINE_TYPE_INTRUSIVE(order, id, product)
};

struct payment {
  std::int64_t cents = 0;
  NLOHMANN_DEFINE_TYPE_INTRUSIVE(payment, cents)
};

struct sale {
  std::int64_t order_id = 0;
  std::int64_t cents = 0;
  NLOHMANN_DEFINE_TYPE_INTRUSIVE(sale, order_id, cents)
};

/// One product's total in one minute. Processing is exactly once, so no sale is added twice.
struct total {
  std::int64_t orders = 0;
  std::int64_t cents = 0;
  NLOHMANN_DEFINE_TYPE_INTRUSIVE(total, orders, cents)

  void add(const sale& next) {
    orders += 1;
    cents += next.cents;
  }
};

}  // namespace shop

template <>
struct moldau::serde<shop::order> : moldau::adapters::json_serde<shop::order> {};
template <>
struct moldau::serde<shop::payment> : moldau::adapters::json_serde<shop::payment> {};
template <>
struct moldau::serde<shop::sale> : moldau::adapters::json_serde<shop::sale> {};
template <>
struct moldau::serde<shop::total> : moldau::adapters::json_serde<shop::total> {};

namespace shop {
namespace {

namespace ms = moldau::streams;
using namespace std::chrono_literals;

/// Takes a record's time from a field of its value, not from when Connect wrote it.
ms::source_options timed_by(const char* field) {
  ms::source_options options;
  options.timestamp_of = [field](const moldau::record_view& record, std::int64_t) {
    return nlohmann::json::parse(moldau::as_text(record.value.value())).at(field).get<std::int64_t>();
  };
  return options;
}

std::pair<std::string, nlohmann::json> report_row(const ms::windowed<std::string>& window, const total& sum) {
  const std::int64_t minute = window.start_ms / 60'000;
  return {window.key + "@" + std::to_string(minute),
          {{"product", window.key}, {"minute", minute}, {"orders", sum.orders}, {"cents", sum.cents}}};
}

}  // namespace

ms::builder revenue_per_minute() {
  ms::builder flow;
  // The connectors read files, so an earlier sale may still be on its way this long after a later one.
  flow.use_watermarks(2s);
  const auto orders = flow.stream<std::string, order>("shop-orders", timed_by("placed_ms"));
  const auto payments = flow.stream<std::string, payment>("shop-payments", timed_by("paid_ms"));
  // A joined record has the later of its two times, which is the payment's.
  orders
      .join(
          payments,
          [](const order& placed, const payment& paid) {
            return std::pair(placed.product, sale{placed.id, paid.cents});
          },
          ms::within(10min).grace(10min))
      .map([](const std::pair<std::string, sale>& by_product) { return by_product; })
      .group_by_key()
      .windowed(ms::tumbling(1min).grace(20min))
      .aggregate(total{}, [](total& sum, const sale& next) { sum.add(next); }, {.name = "totals"})
      .to_stream()
      .map(report_row)
      .to("revenue");
  return flow;
}

}  // namespace shop
