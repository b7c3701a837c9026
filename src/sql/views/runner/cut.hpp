#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/views/runner/offsets.hpp"

/// One time for a chain of views. docs/internals/views-chains.md has the design.
namespace moldau::views {

/// A consistent cut: one position in each topic below a view, and one clock. Each commit has one.
struct cut {
  /// It includes the topics of the views in between, and no lookup tables.
  positions read = {};
  /// The topics of `read` that belong to views.
  std::set<std::string> views = {};
  /// The topics of `read` whose positions must be the ends of a database's transactions.
  std::set<std::string> captured = {};
  /// The value of `now()`; 0 if no view of the chain uses it.
  std::int64_t clock_us = 0;
  /// The positions include all records that existed at this time.
  std::int64_t caught_up_ms = 0;
  /// Of the view that has written the cut, as in `progress`.
  offset rows_begin{0};
  /// The timestamp of the record that had this cut.
  std::int64_t written_ms = 0;

  friend bool operator==(const cut&, const cut&) = default;
};

/// Clocks move in steps of this size, so that idle views have equal clocks.
inline constexpr std::int64_t clock_step_ms = 250;

[[nodiscard]] std::string write_cut(const cut& from);
/// Nothing if the text is no cut.
[[nodiscard]] std::optional<cut> read_cut(std::string_view text);

[[nodiscard]] bool has_topic(const positions& all, const std::string& topic);
/// Whether `one` is further than `other` in some topic that both have.
[[nodiscard]] bool is_ahead(const positions& one, const positions& other);

// A tick is a cut at which a reader asks the tick's `views` to commit. It has no positions in the topics of views.

/// Whether no later cut of that view can be at the tick.
[[nodiscard]] bool is_past(const cut& one, const cut& tick);
[[nodiscard]] bool is_at(const cut& one, const cut& tick);

/// The cuts of one input, oldest first.
using cut_history = std::deque<cut>;

/// Finds the newest cuts, one of each input, that agree in their common topics and their clocks, and returns their
/// indexes. No clock may be ahead of another input's records, and no cut past the `tick`, which may be null.
[[nodiscard]] std::optional<std::vector<std::size_t>> match_cuts(std::span<const cut_history> inputs, const cut* tick);
/// Has the furthest position of each partition, and the earliest `caught_up_ms`.
[[nodiscard]] cut merge_cuts(std::span<const cut_history> inputs, std::span<const std::size_t> chosen);

}  // namespace moldau::views
