#include <functional>

#include "tests/streams/comparison/known_topologies.hpp"

namespace moldau::streams {

using std::chrono::milliseconds;

namespace {

constexpr time_windows overlapping = hopping(milliseconds(90), milliseconds(30)).grace(milliseconds(50));

/// Adds up the counts of all windows of a key, and takes old ones back.
template <typename Table>
void add_up(const Table& counts) {
  counts.group_by([](const auto& key, const std::int64_t& count) { return std::pair(key.key, count); })
      .reduce(std::plus<std::int64_t>(), std::minus<std::int64_t>(), {.name = "sums"})
      .to_stream()
      .to("out");
}

void join_tails(text& sum, const text& value) {
  sum = tail(sum, value);
}

}  // namespace

std::vector<known_topology> windowed_topologies() {
  return {
      {"tumbling_aggregate_grace",
       [](builder& flow) {
         read(flow, "left")
             .group_by_key()
             .windowed(tumbling(milliseconds(100)).grace(milliseconds(150)))
             .aggregate(text(""), [](text& sum, const text& value) { sum = tail(sum, value); }, {.name = "agg"})
             .to_stream()
             .to("out");
       }},
      {"hopping_count",
       [](builder& flow) {
         read(flow, "left")
             .group_by_key()
             .windowed(hopping(milliseconds(100), milliseconds(40)).grace(milliseconds(60)))
             .count({.name = "counts"})
             .to_stream()
             .to("out");
       }},
      {"sliding_count",
       [](builder& flow) {
         read(flow, "left")
             .group_by_key()
             .windowed(sliding(milliseconds(50)))
             .count({.name = "counts"})
             .to_stream()
             .to("out");
       }},
      {"session_count",
       [](builder& flow) {
         read(flow, "left")
             .group_by_key()
             .windowed(sessions(milliseconds(40)))
             .count({.name = "sessions"})
             .to_stream()
             .to("out");
       }},
      {"suppress_window_close",
       [](builder& flow) {
         read(flow, "left")
             .group_by_key()
             .windowed(tumbling(milliseconds(100)).grace(milliseconds(50)))
             .count({.name = "counts"})
             .suppress(until_window_closes())
             .to_stream()
             .to("out");
       }},
      {"tumbling_reduce",
       [](builder& flow) {
         read(flow, "left")
             .group_by_key()
             .windowed(tumbling(milliseconds(70)).grace(milliseconds(30)))
             .reduce(tail, {.name = "reduced"})
             .to_stream()
             .to("out");
       }},
      {"hopping_by_letter",
       [](builder& flow) {
         read(flow, "left")
             .group_by(first_letter)
             .windowed(overlapping)
             .count({.name = "counts"})
             .to_stream()
             .to("out");
       }},
      {"hopping_regrouped",
       [](builder& flow) {
         add_up(read(flow, "left").group_by_key().windowed(overlapping).count({.name = "counts"}));
       }},
      {"sliding_grace",
       [](builder& flow) {
         read(flow, "left")
             .group_by_key()
             .windowed(sliding(milliseconds(60)).grace(milliseconds(80)))
             .aggregate(text(""), join_tails, {.name = "sums"})
             .to_stream()
             .to("out");
       }},
      {"sliding_reduce",
       [](builder& flow) {
         read(flow, "left")
             .group_by_key()
             .windowed(sliding(milliseconds(500)).grace(milliseconds(200)))
             .reduce(tail, {.name = "reduced"})
             .to_stream()
             .to("out");
       }},
      {"session_aggregate",
       [](builder& flow) {
         read(flow, "left")
             .group_by_key()
             .windowed(sessions(milliseconds(50)).grace(milliseconds(100)))
             .aggregate(text(""), join_tails, join_tails, {.name = "sums"})
             .to_stream()
             .to("out");
       }},
      {"session_reduce",
       [](builder& flow) {
         read(flow, "left")
             .group_by_key()
             .windowed(sessions(milliseconds(30)).grace(milliseconds(60)))
             .reduce(tail, {.name = "reduced"})
             .to_stream()
             .to("out");
       }},
      {"suppress_sessions",
       [](builder& flow) {
         read(flow, "left")
             .group_by_key()
             .windowed(sessions(milliseconds(40)).grace(milliseconds(20)))
             .count({.name = "counts"})
             .suppress(until_window_closes())
             .to_stream()
             .to("out");
       }},
      {"suppress_hopping_filtered",
       [](builder& flow) {
         read(flow, "left")
             .group_by_key()
             .windowed(overlapping)
             .count({.name = "counts"})
             .filter([](const std::int64_t& count) { return count > 1; })
             .suppress(until_window_closes())
             .to_stream()
             .to("out");
       }},
      {"suppress_time_limit",
       [](builder& flow) {
         flow.table<text, text>("left", {.name = "rows"})
             .suppress(until_time_limit(milliseconds(100)))
             .to_stream()
             .to("out");
       }},
      {"suppress_when_full",
       [](builder& flow) {
         suppression until = until_time_limit(milliseconds(300));
         until.max_records = 3;
         flow.table<text, text>("left", {.name = "rows"}).suppress(until).to_stream().to("out");
       }},
  };
}

}  // namespace moldau::streams
