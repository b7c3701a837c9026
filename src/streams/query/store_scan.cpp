#include "streams/query/store_scan.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <limits>
#include <tuple>
#include <utility>

#include "core/base/assert.hpp"
#include "streams/state/big_endian.hpp"
#include "streams/state/cached_rows.hpp"
#include "streams/state/saturated.hpp"
#include "streams/state/timed_store.hpp"

namespace moldau::streams {
namespace {

using detail::raw_query;
using detail::raw_row;
using detail::reader_kind;

std::size_t key_suffix_bytes(reader_kind kind) {
  if (kind == reader_kind::window) return sizeof(std::int64_t) + sizeof(std::int32_t);
  return kind == reader_kind::session ? 2 * sizeof(std::int64_t) : 0;
}

std::optional<bytes_view> scan_bound(const std::optional<std::string>& key) {
  return key ? std::optional(as_bytes(*key)) : std::nullopt;
}

std::string key_with_time(std::string_view key, std::int64_t time_ms) {
  std::vector<std::byte> time;
  append_number(time, time_ms);
  return std::string(key).append(as_text(time));
}

/// Collects the matching rows of one walk, up to the limits.
class row_collector {
 public:
  row_collector(std::int32_t partition, const raw_query& query, const std::optional<scan_cursor>& after,
                scan_limits limits)
      : out_{.partition = partition},
        after_(after),
        limits_(limits),
        rows_max_(query.is_lookup ? 1 : query.paging.limit) {}

  /// Where the walk begins, given the range's own lower bound.
  [[nodiscard]] std::optional<std::string> start(std::optional<std::string> from) const {
    if (after_ && (!from || *from < after_->stored_key)) return after_->stored_key;
    return from;
  }

  /// `match` has the row's times, or nothing if the query leaves the row out. Returns whether the walk goes on.
  bool visit(bytes_view key, bytes_view value, std::optional<raw_row> match) {
    if (after_ && out_.partition <= after_->partition && as_text(key) == after_->stored_key) return true;
    const bool is_full = out_.rows.size() >= rows_max_ || bytes_ >= limits_.bytes;
    if (examined_ > 0 && (examined_ >= limits_.examined_rows || (match && is_full))) {
      out_.stopped_at = last_key_;
      return false;
    }
    ++examined_;
    last_key_ = as_text(key);
    if (!match) return true;
    match->key = last_key_;
    match->value = as_text(value);
    bytes_ += sizeof(raw_row) + key.size() + value.size();
    out_.rows.push_back(*std::move(match));
    return true;
  }

  [[nodiscard]] scanned_rows take() { return std::move(out_); }

 private:
  scanned_rows out_;
  const std::optional<scan_cursor>& after_;
  scan_limits limits_;
  std::size_t rows_max_;
  std::size_t examined_ = 0;
  std::size_t bytes_ = 0;
  std::string last_key_;
};

/// The times that a visible row's suffix may begin with.
time_span suffix_times(const timed_store::contents& store, const raw_query& query) {
  constexpr std::int64_t unknown = std::numeric_limits<std::int64_t>::max();
  time_span out{.from_ms = std::max({query.times.from_ms, store.oldest_ms, std::int64_t{0}}),
                .to_ms = query.kind == reader_kind::window ? query.times.to_ms : unknown};
  const auto* const cached = dynamic_cast<const cached_rows*>(&store.rows);
  const std::int64_t newest_ms =
      cached == nullptr ? unknown : cached->times().value_or(cached_rows::time_range()).newest_ms;
  if (newest_ms == unknown) return out;
  // A store that is opened from disk has no time until its first write, and would show expired rows again.
  // Otherwise its time may lag behind its newest row, because the watermark keeps earlier windows open.
  if (store.oldest_ms <= -store.retention_ms)
    out.from_ms = std::max(out.from_ms, add_saturated(newest_ms, 1 - store.retention_ms));
  out.to_ms = std::min(out.to_ms, newest_ms);
  return out;
}

/// The highest stored key of a record key in the range. With its suffix, a prefix of `to` may sort behind `to`.
std::optional<std::string> last_stored_key(const raw_query& query, std::int64_t to_ms) {
  if (!query.to) return std::nullopt;
  const std::string_view to = *query.to;
  const std::string suffix = key_with_time({}, to_ms).append(key_suffix_bytes(query.kind) - sizeof(to_ms), '\xff');
  // Shorter prefixes are below `from`.
  std::size_t best = 0;
  if (query.from) {
    best = static_cast<std::size_t>(std::ranges::mismatch(*query.from, to).in1 - query.from->begin());
    if (best < query.from->size()) ++best;
  }
  for (std::size_t size = best + 1; size <= to.size(); ++size) {
    // Both candidates begin with the first `best` bytes.
    if (std::string(to.substr(best, std::min(size - best, suffix.size() + 1))) + suffix > suffix) best = size;
  }
  return std::string(to.substr(0, best)) + suffix;
}

void scan_timed_rows(row_map& rows, const raw_query& query, time_span times, row_collector& into) {
  const std::size_t suffix_bytes = key_suffix_bytes(query.kind);
  const bool is_one_key = query.from && query.from == query.to;
  const std::optional<std::string> from =
      into.start(is_one_key ? std::optional(key_with_time(*query.from, times.from_ms)) : query.from);
  const std::optional<std::string> to = last_stored_key(query, times.to_ms);
  if (from && to && *from > *to) return;
  rows.walk(scan_bound(from), scan_bound(to), [&](bytes_view stored, bytes_view value, std::int64_t timestamp_ms) {
    MOLDAU_ASSERT(stored.size() >= suffix_bytes);
    const std::string_view key = as_text(stored.first(stored.size() - suffix_bytes));
    const auto time_ms = number_at<std::int64_t>(stored, key.size());
    raw_row row{.timestamp_ms = timestamp_ms, .start_ms = time_ms};
    if (query.kind == reader_kind::session) {
      row.end_ms = time_ms;
      row.start_ms = number_at<std::int64_t>(stored, key.size() + sizeof(std::int64_t));
    }
    const bool matches = time_ms >= times.from_ms && time_ms <= times.to_ms && row.start_ms <= query.times.to_ms &&
                         (!query.from || key >= *query.from) && (!query.to || key <= *query.to);
    return into.visit(stored, value, matches ? std::optional(std::move(row)) : std::nullopt);
  });
}

/// The stored key of a version, for the order of pages, is the time that is left until INT64_MAX.
void scan_versions(versioned_store& store, const raw_query& query, const std::optional<scan_cursor>& after,
                   row_collector& into) {
  std::int64_t to_ms = query.times.to_ms;
  if (after) {
    const auto left_ms = number_at<std::int64_t>(as_bytes(after->stored_key), 0);
    to_ms = std::min(to_ms, INT64_MAX - left_ms - 1);
  }
  const auto visit = [&](std::optional<bytes_view> value, std::int64_t timestamp_ms) {
    return into.visit(as_bytes(key_with_time({}, INT64_MAX - timestamp_ms)), value.value_or(bytes_view()),
                      raw_row{.timestamp_ms = timestamp_ms, .is_deletion = !value});
  };
  store.walk_versions(as_bytes(*query.from), query.times.from_ms, to_ms, visit);
}

scanned_rows single_row(std::int32_t partition, bool is_found, const stored_value& found) {
  scanned_rows out{.partition = partition};
  if (is_found) out.rows.push_back({.value = std::string(as_text(found.bytes)), .timestamp_ms = found.timestamp_ms});
  return out;
}

}  // namespace

std::optional<reader_kind> kind_of(state_store& store) {
  if (dynamic_cast<versioned_store*>(&store) != nullptr) return reader_kind::versioned;
  if (dynamic_cast<key_value_store*>(&store) != nullptr) return reader_kind::key_value;
  if (dynamic_cast<timed_store*>(&store) == nullptr) return std::nullopt;
  return dynamic_cast<window_store*>(&store) != nullptr ? reader_kind::window : reader_kind::session;
}

std::string to_page_token(const scan_cursor& cursor) {
  std::string out = fmt::format("{}-", cursor.partition);
  for (const char each : cursor.stored_key) {
    fmt::format_to(std::back_inserter(out), "{:02x}", static_cast<unsigned char>(each));
  }
  return out;
}

result<scan_cursor> parse_page_token(std::string_view token, reader_kind kind) {
  const auto refusal = [] { return fail(errc::invalid_argument, "a page's `after` must be the `next` of a page"); };
  scan_cursor out;
  const char* const end = token.data() + token.size();
  const auto number = std::from_chars(token.data(), end, out.partition);
  if (number.ec != std::errc() || out.partition < 0 || number.ptr == end || *number.ptr != '-') return refusal();
  for (const char* at = number.ptr + 1; at != end; at += 2) {
    unsigned char value = 0;
    if (end - at < 2 || std::from_chars(at, at + 2, value, 16).ptr != at + 2) return refusal();
    out.stored_key.push_back(static_cast<char>(value));
  }
  if (kind == reader_kind::versioned &&
      (out.stored_key.size() != sizeof(std::int64_t) || number_at<std::int64_t>(as_bytes(out.stored_key), 0) < 0)) {
    return refusal();
  }
  return out;
}

scanned_rows scan_store(state_store& store, std::int32_t partition, const raw_query& query,
                        const std::optional<scan_cursor>& after, scan_limits limits) {
  MOLDAU_ASSERT(query.from || (!query.is_lookup && query.kind != reader_kind::versioned));
  stored_value found;
  if (query.kind == reader_kind::versioned) {
    auto& versions = dynamic_cast<versioned_store&>(store);
    if (query.is_lookup) {
      return single_row(partition, versions.get_as_of(as_bytes(*query.from), query.times.to_ms, found), found);
    }
    row_collector history(partition, query, after, limits);
    scan_versions(versions, query, after, history);
    return history.take();
  }
  // A lookup that stopped early would look like a missing row.
  if (query.is_lookup) limits.examined_rows = std::numeric_limits<std::size_t>::max();
  row_collector into(partition, query, after, limits);
  if (query.kind == reader_kind::key_value) {
    auto& rows = dynamic_cast<key_value_store&>(store);
    if (query.is_lookup) return single_row(partition, rows.get(as_bytes(*query.from), found), found);
    const std::optional<std::string> from = into.start(query.from);
    if (from && query.to && *from > *query.to) return into.take();
    rows.walk(scan_bound(from), scan_bound(query.to), [&](bytes_view key, bytes_view value, std::int64_t timestamp_ms) {
      if (query.is_prefix && !as_text(key).starts_with(*query.from)) return false;
      return into.visit(key, value, raw_row{.timestamp_ms = timestamp_ms});
    });
    return into.take();
  }
  const timed_store::contents contents = dynamic_cast<timed_store&>(store).timed_contents();
  const time_span times = suffix_times(contents, query);
  if (times.from_ms > times.to_ms) return into.take();
  if (query.is_lookup && !contents.keeps_duplicates) {
    auto& windows = dynamic_cast<window_store&>(store);
    return single_row(partition, windows.get(as_bytes(*query.from), times.to_ms, found), found);
  }
  scan_timed_rows(contents.rows, query, times, into);
  return into.take();
}

detail::raw_page merge_scans(std::vector<scanned_rows> parts, const raw_query& query) {
  if (query.is_lookup) {
    MOLDAU_ASSERT(parts.size() == 1);
    return {.rows = std::move(parts.front().rows)};
  }
  std::optional<scan_cursor> end;
  for (scanned_rows& part : parts) {
    if (!part.stopped_at) continue;
    scan_cursor stop{*std::move(part.stopped_at), part.partition};
    if (!end || stop < *end) end = std::move(stop);
  }
  std::vector<std::pair<raw_row*, std::int32_t>> rows;
  for (scanned_rows& part : parts) {
    for (raw_row& row : part.rows) {
      if (end && std::tie(row.key, part.partition) > std::tie(end->stored_key, end->partition)) break;
      rows.emplace_back(&row, part.partition);
    }
  }
  std::ranges::sort(rows, [](const auto& left, const auto& right) {
    return std::tie(left.first->key, left.second) < std::tie(right.first->key, right.second);
  });
  if (rows.size() > query.paging.limit) {
    rows.resize(query.paging.limit);
    end = scan_cursor{rows.back().first->key, rows.back().second};
  }
  detail::raw_page out{.next = end ? to_page_token(*end) : std::string()};
  out.rows.reserve(rows.size());
  for (const auto& [row, partition] : rows) {
    row->key.resize(row->key.size() - key_suffix_bytes(query.kind));
    out.rows.push_back(std::move(*row));
  }
  return out;
}

}  // namespace moldau::streams
