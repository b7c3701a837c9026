#include "tests/streams/upgrade/scenario.hpp"

#include <chrono>
#include <utility>

namespace moldau::streams::upgrade {

builder make_topology(builder flow) {
  using namespace std::chrono_literals;
  using text = std::string;
  const auto pair_up = [](const text* left, const text* right) {
    return (left != nullptr ? *left : "-") + (right != nullptr ? *right : "-");
  };
  const auto left = flow.stream<text, text>("left");
  const auto right = flow.stream<text, text>("right");
  const auto rows = right.to_table();
  const auto by_key = left.group_by_key();
  by_key.count({.name = "named"}).to_stream().to("counts");
  left.group_by([](const text& value) { return value; }).count().to_stream().to("regrouped");
  rows.group_by([](const text& key, const text& value) { return std::pair(value, key); })
      .count()
      .to_stream()
      .to("regrouped-rows");
  by_key.windowed(hopping(20s, 10s)).count().suppress(until_window_closes()).to_stream().to("windows");
  by_key.windowed(sliding(15s)).count().to_stream().to("sliding");
  by_key.windowed(sessions(9s)).count().to_stream().to("sessions");
  left.outer_join(right, pair_up, within(5s)).to("joined");
  left.join(rows, [](const text& value, const text& row) { return value + row; }).to("looked-up");
  return flow;
}

std::vector<std::string> input_topics() {
  return {"left", "right"};
}

std::vector<std::string> output_topics() {
  return {"counts", "regrouped", "regrouped-rows", "windows", "sliding", "sessions", "joined", "looked-up"};
}

input_record input_at(std::size_t index) {
  const std::uint64_t mixed = (index + 1) * 0x9e3779b97f4a7c15U >> 40U;
  return {.topic = index % 3 == 1 ? "right" : "left",
          .key = "k" + std::to_string(mixed % 5),
          .value = "v" + std::to_string(mixed / 5 % 3),
          .timestamp_ms = 1'700'000'000'000 + static_cast<std::int64_t>(index) * 1'000};
}

}  // namespace moldau::streams::upgrade
