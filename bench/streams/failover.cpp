#include "bench/streams/failover.hpp"

#include <fmt/format.h>

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <iostream>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <unordered_map>

#include "bench/client/values.hpp"
#include "bench/streams/field_serde.hpp"
#include "bench/streams/topics.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/streams/application.hpp"
#include "moldau/streams/builder.hpp"

namespace moldau::bench {
namespace {

struct counted_row {
  std::int64_t count = 0;
  std::string payload;

  static auto fields(auto& row) { return std::tie(row.count, row.payload); }
};

void print_status(const streams::application_metrics& now) {
  const bool is_active = !now.tasks.empty() && now.tasks.front().state != streams::task_state::closed;
  const bool is_standby = !now.standbys.empty() && now.standbys.front().lag == 0;
  fmt::print(R"({{"is_active": {}, "is_standby": {}, "is_balanced": {}, "rebalances": {}, "last_rebalance_ms": {}}})"
             "\n",
             is_active, is_standby, now.is_balanced, now.rebalances, now.last_rebalance_ms);
}

std::int64_t number_in(std::string_view bytes) {
  return value_or_give_up(serde<std::int64_t>().read(as_bytes(bytes)));
}

}  // namespace

void run_instance(const arguments& given) {
  const values payloads(static_cast<std::size_t>(given.number("row-bytes", 1000)));
  streams::builder flow({.watermarks = false});
  flow.stream<std::int64_t, std::int64_t>(given.text("input"))
      .group_by_key()
      .aggregate(counted_row(),
                 [&payloads](counted_row& row, std::int64_t key, std::int64_t increment) {
                   row.count += increment;
                   row.payload = payloads.at(static_cast<std::size_t>(key));
                 })
      .to_stream()
      .map_values([](const counted_row& row) { return row.count; })
      .to(given.text("output"));
  const auto options = value_or_give_up(streams::application_options::from_file(given.text("properties")));
  auto app = value_or_give_up(streams::application::start(flow, options));
  auto admin = value_or_give_up(client::admin::make({.bootstrap_servers = {given.text("bootstrap")}}));
  for (std::string command; std::getline(std::cin, command); std::fflush(stdout)) {
    if (app.state() == streams::application_state::failed) give_up(app.wait().error().message);
    if (command == "status") {
      print_status(app.metrics());
    } else if (command == "committed") {
      const auto offsets = value_or_give_up(admin.group_offsets(options.application_id).get());
      fmt::print("{{\"offset\": {}}}\n", offsets.empty() ? 0 : offsets.begin()->second.offset.value());
    } else {
      give_up("an instance's commands are status and committed");
    }
  }
}

void write_increments(const arguments& given) {
  // A prime above the number of keys, so that `keys` positions in a row have each key once.
  constexpr std::int64_t stride = 2'654'435'761;
  const std::int64_t keys = given.number("keys", 0);
  const std::int64_t from = given.number("from", 0);
  const std::int64_t end = from + given.number("records", 0);
  if (keys <= 0 || keys >= stride || from < 0) give_up("--keys or --from is out of range");
  const std::int64_t now_ms =
      std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch()).count();
  write_topic(given.text("bootstrap"), given.text("topic"), [&](const record_sink& sink) {
    typed_sink out(sink);
    for (std::int64_t position = from; position < end; ++position) {
      out.write(position % keys * stride % keys, std::int64_t{1}, now_ms);
    }
  });
}

void check_counts(const arguments& given) {
  struct key_totals {
    std::int64_t records = 0;
    std::int64_t results = 0;
    std::int64_t last_count = 0;
  };
  std::unordered_map<std::int64_t, key_totals> keys;
  read_topic(given.text("bootstrap"), given.text("input"),
             [&](std::string_view key, std::string_view, std::int64_t) { ++keys[number_in(key)].records; });
  const std::int64_t since_ms = given.number("since-ms", 0);
  std::optional<std::int64_t> resumed_ms;
  read_topic(given.text("bootstrap"), given.text("output"),
             [&](std::string_view key, std::string_view count, std::int64_t timestamp_ms) {
               key_totals& totals = keys[number_in(key)];
               ++totals.results;
               totals.last_count = number_in(count);
               if (!resumed_ms && timestamp_ms >= since_ms) resumed_ms = timestamp_ms;
             });
  std::int64_t wrong_keys = 0;
  std::int64_t repeats = 0;
  for (const auto& [key, totals] : keys) {
    if (totals.records == 0 || totals.last_count < totals.records || totals.last_count > totals.results) ++wrong_keys;
    repeats += totals.results - totals.records;
  }
  fmt::print("{{\"wrong_keys\": {}, \"repeats\": {}, \"resumed_ms\": {}}}\n", wrong_keys, repeats,
             resumed_ms ? std::to_string(*resumed_ms) : "null");
}

}  // namespace moldau::bench
