#include "sql/views/runner/cut.hpp"

#include <algorithm>
#include <limits>
#include <nlohmann/json.hpp>
#include <utility>

namespace moldau::views {
namespace {

/// Whether no cut of the other input from `other` back can agree with `one`.
bool is_too_new(const cut& one, const cut& other) {
  const std::int64_t other_us = other.clock_us != 0 ? other.clock_us : other.caught_up_ms * 1000;
  return one.clock_us > other_us || is_ahead(one.read, other.read);
}

}  // namespace

std::string write_cut(const cut& from) {
  return nlohmann::json{{"read", write_positions(from.read)}, {"views", from.views},
                        {"captured", from.captured},          {"clock_us", from.clock_us},
                        {"caught_up_ms", from.caught_up_ms},  {"rows_begin", from.rows_begin.value()}}
      .dump();
}

std::optional<cut> read_cut(std::string_view text) {
  try {
    const auto from = nlohmann::json::parse(text);
    return cut{.read = read_positions(from.at("read")),
               .views = from.value("views", std::set<std::string>()),
               .captured = from.value("captured", std::set<std::string>()),
               .clock_us = from.value("clock_us", std::int64_t{0}),
               .caught_up_ms = from.at("caught_up_ms"),
               .rows_begin = offset(from.value("rows_begin", std::int64_t{0}))};
  } catch (const nlohmann::json::exception&) {
    return std::nullopt;
  }
}

bool has_topic(const positions& all, const std::string& topic) {
  return all.contains({topic, partition_id(0)});
}

bool is_ahead(const positions& one, const positions& other) {
  return std::ranges::any_of(one, [&](const auto& place) {
    return place.second > position_in(other, place.first) && has_topic(other, place.first.topic);
  });
}

bool is_past(const cut& one, const cut& tick) {
  return one.clock_us > tick.clock_us || is_ahead(one.read, tick.read);
}

bool is_at(const cut& one, const cut& tick) {
  return !is_ahead(one.read, tick.read) && !is_ahead(tick.read, one.read) && one.caught_up_ms >= tick.caught_up_ms &&
         (one.clock_us == 0 || one.clock_us == tick.clock_us);
}

std::optional<std::vector<std::size_t>> match_cuts(std::span<const cut_history> inputs, const cut* tick) {
  std::vector<std::size_t> chosen;
  for (const cut_history& history : inputs) {
    if (history.empty()) return std::nullopt;
    chosen.push_back(history.size() - 1);
  }
  const auto must_go_back = [&](std::size_t input) {
    const cut& one = inputs[input][chosen[input]];
    for (std::size_t other = 0; other < inputs.size(); ++other) {
      if (other != input && is_too_new(one, inputs[other][chosen[other]])) return true;
    }
    return tick != nullptr && is_past(one, *tick);
  };
  for (bool has_moved = true; std::exchange(has_moved, false);) {
    for (std::size_t input = 0; input < inputs.size(); ++input) {
      while (must_go_back(input)) {
        if (chosen[input]-- == 0) return std::nullopt;
        has_moved = true;
      }
    }
  }
  return chosen;
}

cut merge_cuts(std::span<const cut_history> inputs, std::span<const std::size_t> chosen) {
  cut out{.caught_up_ms = std::numeric_limits<std::int64_t>::max()};
  for (std::size_t i = 0; i < inputs.size(); ++i) {
    const cut& one = inputs[i][chosen[i]];
    for (const auto& [partition, at] : one.read) out.read[partition] = std::max(at, position_in(out.read, partition));
    out.views.insert_range(one.views);
    out.captured.insert_range(one.captured);
    out.clock_us = std::max(out.clock_us, one.clock_us);
    out.caught_up_ms = std::min(out.caught_up_ms, one.caught_up_ms);
  }
  return out;
}

}  // namespace moldau::views
