#include "admin/console/scan.hpp"

#include <algorithm>
#include <iterator>
#include <queue>
#include <utility>

namespace moldau::console {
namespace {

constexpr std::int64_t window_growth = 8;
constexpr std::int64_t window_max = std::int64_t{1} << 50U;

/// Each partition's matches in the direction of the scan.
using match_lists = std::map<partition_id, std::deque<shown_record>>;

struct scan_usage {
  std::size_t records = 0;
  std::size_t bytes = 0;
  std::map<partition_id, std::vector<std::int64_t>> offsets;

  void add(partition_id partition, const record_view& record) {
    offsets[partition].push_back(record.offset.value());
    ++records;
    bytes += record.key.value_or(bytes_view()).size() + record.value.value_or(bytes_view()).size();
    for (const header_view& header : record.headers) {
      bytes += header.key.size() + header.value.value_or(bytes_view()).size();
    }
  }
  /// The records that were read within the partitions' final ranges.
  [[nodiscard]] std::size_t count_passed(const scanned_partitions& partitions) const {
    std::size_t out = 0;
    for (const auto& [id, read] : offsets) {
      const scanned_partition& range = partitions.at(id);
      for (const std::int64_t at : read) out += at >= range.from && at < range.to ? 1 : 0;
    }
    return out;
  }
  [[nodiscard]] bool exceeds(const scan_limits& limits, std::size_t factor) const {
    return records >= limits.records * factor || bytes >= limits.bytes * factor;
  }
};

/// The page in the direction of the scan: a prefix of each list, merged by timestamp.
std::vector<shown_record*> choose_page(match_lists& matches, std::size_t limit, bool is_forwards) {
  using head = std::pair<std::deque<shown_record>::iterator, std::deque<shown_record>::iterator>;
  const auto comes_later = [is_forwards](const head& a, const head& b) {
    const auto first = std::pair(a.first->timestamp_ms, a.first->partition);
    const auto second = std::pair(b.first->timestamp_ms, b.first->partition);
    return is_forwards ? second < first : first < second;
  };
  std::priority_queue<head, std::vector<head>, decltype(comes_later)> heads(comes_later);
  for (auto& [id, list] : matches) {
    if (!list.empty()) heads.emplace(list.begin(), list.end());
  }
  std::vector<shown_record*> out;
  while (!heads.empty() && out.size() < limit) {
    head next = heads.top();
    heads.pop();
    out.push_back(&*next.first);
    if (++next.first != next.second) heads.push(next);
  }
  return out;
}

/// Moves the page out of `matches`, which keeps the rest.
std::vector<shown_record> take_page(match_lists& matches, std::size_t limit, bool is_forwards) {
  std::vector<shown_record> out;
  for (shown_record* record : choose_page(matches, limit, is_forwards)) out.push_back(std::move(*record));
  for (const shown_record& record : out) matches[record.partition].pop_front();
  return out;
}

/// Logs can only be read forwards, so this reads ever larger windows that end where the one before began.
class backward_scan {
 public:
  backward_scan(scanned_partitions& partitions, const range_reader& read, record_decoder& decoder,
                const scan_limits& limits)
      : partitions_(partitions), read_(read), decoder_(decoder), limits_(limits) {}

  result<scan_result> run() {
    scan_result out{.stopped = "limit"};
    for (auto open = open_partitions(); !open.empty(); open = open_partitions()) {
      if (usage_.exceeds(limits_, 1) || limits_.is_late()) {
        out.stopped = usage_.exceeds(limits_, 1) ? "scan_limit" : "time_limit";
        break;
      }
      MOLDAU_TRY(read_windows(open));
    }
    out.records = take_page(matches_, limits_.matches, false);
    std::ranges::reverse(out.records);
    bool is_at_start = true;
    for (auto& [id, partition] : partitions_) {
      if (!matches_[id].empty()) partition.from = matches_[id].front().offset + 1;
      is_at_start = is_at_start && partition.from <= partition.start_offset;
    }
    out.scanned = usage_.count_passed(partitions_);
    if (is_at_start) out.stopped = "end";
    return out;
  }

 private:
  struct window_state {
    /// Of the last window.
    std::int64_t size = 0;
    bool was_empty = false;
    /// Of the first record that has been read.
    std::optional<std::int64_t> oldest_ms = {};
  };

  /// Those whose older records could still belong on the page.
  std::vector<partition_id> open_partitions() {
    const std::vector<shown_record*> page = choose_page(matches_, limits_.matches, false);
    std::map<partition_id, std::size_t> chosen;
    for (const shown_record* record : page) ++chosen[record->partition];
    std::vector<partition_id> out;
    for (const auto& [id, partition] : partitions_) {
      if (partition.from <= partition.start_offset) continue;
      const std::optional<std::int64_t> oldest_ms = windows_[id].oldest_ms;
      const bool could_displace = page.size() < limits_.matches || !oldest_ms || *oldest_ms > page.back()->timestamp_ms;
      if (could_displace && chosen[id] == matches_[id].size() && chosen[id] < limits_.matches) out.push_back(id);
    }
    return out;
  }

  /// The number of records that each of `partitions` may still read, by the average size so far.
  [[nodiscard]] std::int64_t share_of_limits(std::size_t partitions) const {
    const std::size_t average_bytes = usage_.bytes / std::max<std::size_t>(usage_.records, 1) + 1;
    const std::size_t records =
        std::min(limits_.records - usage_.records, (limits_.bytes - usage_.bytes) / average_bytes);
    return static_cast<std::int64_t>(records / partitions + 1);
  }

  result<void> read_windows(const std::vector<partition_id>& open) {
    offset_ranges ranges;
    for (const partition_id id : open) {
      window_state& window = windows_[id];
      window.size = std::clamp<std::int64_t>(window.size * window_growth, 1, window_max);
      // Compaction leaves gaps of any size.
      if (!window.was_empty) window.size = std::min(window.size, share_of_limits(open.size()));
      // Where every record has matched, the page needs no more than this.
      if (!has_rejected_ && !window.was_empty) {
        window.size = std::min(window.size, static_cast<std::int64_t>(limits_.matches - matches_[id].size()));
      }
      const scanned_partition& partition = partitions_.at(id);
      ranges[id] = {.next = std::max(partition.from - window.size, partition.start_offset), .stop = partition.from};
    }
    const offset_ranges planned = ranges;
    match_lists found;
    std::map<partition_id, std::int64_t> first_ms;
    const auto on_record = [&](partition_id id, const record_view& record) {
      usage_.add(id, record);
      first_ms.try_emplace(id, record.timestamp_ms);
      auto shown = decoder_.decode(id, record);
      has_rejected_ = has_rejected_ || !shown;
      if (!shown) return true;
      found[id].push_front(*std::move(shown));
      // One more than the page has room for marks where the next page begins.
      if (found[id].size() > limits_.matches + 1) found[id].pop_back();
      return true;
    };
    // A window that is cut short is useless, so it may overrun the limits.
    MOLDAU_TRY(read_(ranges, {on_record, [&] { return usage_.exceeds(limits_, 2) || limits_.is_late(); }}));
    for (const auto& [id, range] : ranges) {
      if (range.next < range.stop) continue;
      partitions_.at(id).from = planned.at(id).next;
      std::ranges::move(found[id], std::back_inserter(matches_[id]));
      windows_[id].was_empty = !first_ms.contains(id);
      if (first_ms.contains(id)) windows_[id].oldest_ms = first_ms[id];
    }
    return {};
  }

  scanned_partitions& partitions_;
  const range_reader& read_;
  record_decoder& decoder_;
  const scan_limits& limits_;
  scan_usage usage_;
  match_lists matches_;
  std::map<partition_id, window_state> windows_;
  bool has_rejected_ = false;
};

}  // namespace

result<scan_result> scan_forwards(scanned_partitions& partitions, const range_reader& read, record_decoder& decoder,
                                  const scan_limits& limits) {
  offset_ranges ranges;
  for (const auto& [id, partition] : partitions) {
    if (partition.to < partition.end_offset) ranges[id] = {.next = partition.to, .stop = partition.end_offset};
  }
  scan_usage usage;
  std::size_t kept_bytes = 0;
  match_lists matches;
  const auto on_record = [&](partition_id id, const record_view& record) {
    usage.add(id, record);
    auto shown = decoder.decode(id, record);
    if (!shown) return true;
    kept_bytes += shown->size_bytes();
    matches[id].push_back(*std::move(shown));
    return matches[id].size() < limits.matches;
  };
  const auto is_full = [&] { return usage.exceeds(limits, 1) || kept_bytes >= limits.kept_bytes; };
  if (!ranges.empty()) MOLDAU_TRY(read(ranges, {on_record, [&] { return is_full() || limits.is_late(); }}));

  scan_result out{.records = take_page(matches, limits.matches, true)};
  bool is_cut_short = false;
  for (const auto& [id, range] : ranges) {
    scanned_partition& partition = partitions.at(id);
    partition.to = matches[id].empty() ? range.next : matches[id].front().offset;
    if (partition.to < partition.end_offset) out.stopped = "limit";
    is_cut_short = is_cut_short || range.next < range.stop;
  }
  out.scanned = usage.count_passed(partitions);
  if (is_cut_short) out.stopped = is_full() ? "scan_limit" : "time_limit";
  return out;
}

result<scan_result> scan_backwards(scanned_partitions& partitions, const range_reader& read, record_decoder& decoder,
                                   const scan_limits& limits) {
  return backward_scan(partitions, read, decoder, limits).run();
}

}  // namespace moldau::console
