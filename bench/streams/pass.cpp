// The topologies as a user would write them. StreamsLoop.java has the same ones on Kafka Streams.

#include "bench/streams/pass.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <string>
#include <utility>
#include <vector>

#include "bench/client/pace.hpp"
#include "bench/client/usage.hpp"
#include "bench/streams/nexmark/events.hpp"
#include "bench/streams/nexmark/queries.hpp"
#include "bench/streams/progress.hpp"
#include "bench/streams/topics.hpp"
#include "bench/streams/workload.hpp"
#include "moldau/streams/application.hpp"
#include "moldau/streams/builder.hpp"

namespace moldau::bench {
namespace {

namespace ms = moldau::streams;
using std::chrono::milliseconds;

/// With watermarks, the records wait in a store before the aggregate.
ms::stream<std::string, std::string> keep_last_values(const ms::stream<std::string, std::string>& in) {
  return in.repartition()
      .group_by_key()
      .reduce([](const std::string&, const std::string& last) { return last; })
      .to_stream();
}

/// Its table is loaded before the first record, so its pass is timed from the application's start.
bool is_loaded_join(const arguments& given) {
  return given.text("topology") == "loaded_join";
}

ms::builder make_builder(const arguments& given) {
  return ms::builder({.watermarks = given.number("watermarks", 0) != 0});
}

ms::application start_application(const ms::builder& flow, const arguments& given) {
  return value_or_give_up(
      ms::application::start(flow, value_or_give_up(ms::application_options::from_file(given.text("properties")))));
}

void await_and_close(ms::application& app, progress& so_far) {
  while (!so_far.done.try_acquire_for(milliseconds(500))) {
    if (app.state() == ms::application_state::failed) give_up(app.wait().error().message);
  }
  if (const auto closed = app.close(); !closed) give_up(closed.error().message);
}

template <typename Clock>
std::int64_t now_ms() {
  return std::chrono::duration_cast<milliseconds>(Clock::now().time_since_epoch()).count();
}

void describe(ms::builder& flow, const arguments& given, progress& so_far) {
  const std::string topology = given.text("topology");
  const std::string out = given.text("output");
  const auto counted = [&](const std::string& topic) {
    return flow.stream<std::string, std::string>(topic).peek([&so_far](const std::string&) {
      if (so_far.measures_pauses) so_far.note_time();
      so_far.count_input();
    });
  };
  const auto concatenate = [](const std::string& left, const std::string& right) { return left + right; };
  const auto in = counted(given.text("input"));
  if (topology == "filter") {
    in.filter([](const std::string& value) { return value.front() % 2 == 0; }).to(out);
  } else if (topology == "flat_map") {
    in.flat_map_values([](const std::string& value) {
        return std::vector{value.substr(0, value.size() / 2), value.substr(value.size() / 2)};
      }).to(out);
  } else if (topology == "count") {
    in.group_by_key().count().to_stream().map_values([](std::int64_t n) { return std::to_string(n); }).to(out);
  } else if (topology == "window") {
    in.group_by_key()
        .windowed(ms::tumbling(milliseconds(window_ms)).grace(std::chrono::seconds(0)))
        .count()
        .to_stream()
        .map([](const ms::windowed<std::string>& key, std::int64_t n) { return std::pair(key.key, std::to_string(n)); })
        .to(out);
  } else if (topology == "stream_table" || is_loaded_join(given)) {
    in.join(flow.table<std::string, std::string>(given.text("second")), concatenate).to(out);
  } else if (topology == "stream_stream") {
    in.join(counted(given.text("second")), concatenate,
            ms::within(milliseconds(join_ms)).grace(std::chrono::seconds(0)))
        .to(out);
  } else if (topology == "last_value") {
    keep_last_values(in).peek([&so_far](const std::string&) { so_far.count_partial_result(); }).to(out);
  } else if (topology == "restore") {
    // The results are the restored rows.
    in.group_by_key()
        .reduce([](const std::string& before, const std::string&) { return before; }, {.name = "kept"})
        .to_stream()
        .to(out);
  } else {
    give_up("there is no topology " + topology);
  }
}

}  // namespace

void run_pass(const arguments& given) {
  progress so_far;
  so_far.input_records = given.number("records", 0);
  so_far.partial_results = given.number("partial-results", 0);
  so_far.measures_pauses = given.number("pauses", 0) != 0;
  ms::builder flow = make_builder(given);
  (nexmark::is_query(given.text("topology")) ? nexmark::describe_query : describe)(flow, given, so_far);
  const usage at_start = usage::now();
  ms::application app = start_application(flow, given);
  await_and_close(app, so_far);
  const usage used = usage::now() - (is_loaded_join(given) ? at_start : so_far.at_first);
  std::printf(R"({"seconds": %f, "cpu_seconds": %f, "peak_rss_mb": %f, "first_ms": %f, "longest_pause_ms": %f})"
              "\n",
              used.wall_seconds, used.cpu_seconds, peak_rss_mb(), (so_far.at_first - at_start).wall_seconds * 1000,
              std::chrono::duration<double, std::milli>(so_far.longest_pause).count());
}

void measure_delay(const arguments& given) {
  using std::chrono::steady_clock;
  progress so_far;
  so_far.input_records = given.number("records", 0);
  std::vector<std::int64_t> delays_ms;
  ms::builder flow = make_builder(given);
  const auto stamped = flow.stream<std::string, std::string>(given.text("input")).map_values([](const std::string&) {
    return std::to_string(now_ms<steady_clock>());
  });
  keep_last_values(stamped).for_each([&](const std::string& read_ms) {
    delays_ms.push_back(now_ms<steady_clock>() - std::stoll(read_ms));
    so_far.count_input();
  });
  ms::application app = start_application(flow, given);
  const auto generate = [&](const record_sink& sink) {
    const pace due(1'000);
    for (std::int64_t i = 0; i < so_far.input_records; ++i) {
      due.wait_for(i);
      sink(std::to_string(i % 1'000), "v", now_ms<std::chrono::system_clock>());
    }
  };
  // No linger: batches as far apart as the commits would all arrive at one chance point between two commits.
  write_topic(given.text("bootstrap"), given.text("input"), generate, 0);
  await_and_close(app, so_far);
  // The first half includes the application's start.
  delays_ms.erase(delays_ms.begin(), delays_ms.begin() + (std::ssize(delays_ms) / 2));
  std::ranges::sort(delays_ms);
  std::printf("{\"median_ms\": %f}\n", static_cast<double>(delays_ms.at(delays_ms.size() / 2)));
}

}  // namespace moldau::bench
