#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "moldau/core/export.hpp"
#include "moldau/streams/steps.hpp"
#include "moldau/streams/table.hpp"
#include "moldau/streams/windows.hpp"

namespace moldau::streams {

/// How long `table::suppress` keeps changes back. Made by `until_window_closes` and `until_time_limit`.
struct suppression {
  /// From a key's first change on, in the stream's time. Default: until its window has closed.
  std::optional<std::int64_t> wait_ms = {};
  /// More than this leave early, the oldest first; if a window has to close, the application stops instead. Default: no
  /// limit.
  std::optional<std::int64_t> max_records = {};
  std::optional<std::int64_t> max_bytes = {};
};

/// One final result for each window: the last one, once no record can change it any more. Needs a windowed table.
[[nodiscard]] inline suppression until_window_closes() {
  return {};
}
/// At most one change of a key in that time.
[[nodiscard]] inline suppression until_time_limit(std::chrono::milliseconds wait) {
  return {.wait_ms = wait.count()};
}

/// `end_of`: the end of a key's window; none for tables without windows.
[[nodiscard]] MOLDAU_API table_position suppress_changes(const table_position& from, const suppression& until,
                                                         std::function<std::int64_t(const void* key)> end_of,
                                                         std::string name);

template <typename K, typename V>
table<K, V> table<K, V>::suppress(suppression until, std::string name) const {
  table_position from = at_;
  from.at = stream<K, V>(from.at).with_serdes();
  std::function<std::int64_t(const void*)> end_of;
  if constexpr (detail::is_windowed<K>) {
    end_of = [](const void* key) { return value_at<K>(key).end_ms; };
  }
  return table(suppress_changes(from, until, std::move(end_of), std::move(name)));
}

}  // namespace moldau::streams
