#include "sql/query/latest_offsets.hpp"

#include <algorithm>
#include <cstring>
#include <memory>
#include <unordered_map>

#include "sql/query/latest_rules.hpp"
#include "sql/query/partition_reader.hpp"

namespace moldau::sql {
namespace {

struct last_record {
  /// Its partition is the index of its range.
  record_place place;
  bool is_tombstone = false;
  /// If the record may lack a large value: the key's offsets in this partition since its last complete record.
  std::unique_ptr<std::vector<offset>> earlier = {};
};

class key_index {
 public:
  key_index(read_context& context, const topic_layout& layout) : context_(context), keys_(layout) {}

  result<void> add_partition(std::size_t index, const offset_range& range) {
    MOLDAU_TRY_ASSIGN(const std::int64_t count, add_range(index, range, range.end));
    if (count < range.size()) {
      // Compaction may have removed a key's last record for a newer one after the query's end. The key must not vanish.
      MOLDAU_TRY_ASSIGN(const auto ends,
                        context_.ask([&](client::consumer& one) { return one.end_offsets({range.partition}); }));
      MOLDAU_TRY(add_range(index, {range.partition, range.end, ends.at(range.partition)}, range.end));
    }
    of_topic_.merge(of_partition_);
    for (auto& [key, last] : of_partition_) {
      if (last_record& other = of_topic_.at(key); last.place.replaces(other.place)) other = std::move(last);
    }
    of_partition_.clear();
    return {};
  }

  std::vector<scan_part> list_parts(std::span<const offset_range> ranges) const {
    if (truncation_ && ranges.size() > 1) context_.warn(describe_unordered_truncation(ranges.front().partition.topic));
    std::vector<scan_part> out;
    for (const offset_range& range : ranges) out.push_back({range});
    for (const auto& [key, last] : of_topic_) {
      if (last.is_tombstone || last.place.is_removed_by(truncation_)) continue;
      scan_part& part = out[static_cast<std::size_t>(last.place.partition)];
      part.offsets.emplace_back(last.place.offset);
      if (!last.earlier) continue;
      for (const offset one : *last.earlier) part.earlier.emplace_back(one, part.offsets.back());
    }
    std::erase_if(out, [](const scan_part& part) { return part.offsets.empty(); });
    for (scan_part& part : out) {
      std::ranges::sort(part.offsets);
      std::ranges::sort(part.earlier);
      part.range.begin = part.offsets.front();
      if (!part.earlier.empty()) part.range.begin = std::min(part.range.begin, part.earlier.front().first);
      part.range.end = part.offsets.back() + 1;
    }
    return out;
  }

 private:
  /// Returns the number of records. Those from `query_end` on only add missing keys.
  result<std::int64_t> add_range(std::size_t index, const offset_range& range, offset query_end) {
    std::int64_t count = 0;
    MOLDAU_TRY(for_each_record(context_, range, [&](const record_view& record) -> result<void> {
      ++count;
      const bool is_late = record.offset >= query_end;
      if (is_late && !record.key) return {};
      const record_place place{static_cast<std::int32_t>(index), record.offset.value(), record.timestamp_ms};
      const auto added = add_record(record, place, is_late);
      return added ? added : context_.skip_record(range.partition, record.offset, added.error());
    }));
    return count;
  }

  result<void> add_record(const record_view& record, const record_place& place, bool is_late) {
    MOLDAU_TRY_ASSIGN(const auto key, keys_.read(record));
    if (key) {
      last_record last{place, !record.value};
      const auto [known, is_new] = of_partition_.try_emplace(std::string(*key));
      if (!is_new && is_late) return {};
      if (!is_new && !known->second.is_tombstone && record.value && may_have_placeholder(as_text(*record.value))) {
        last.earlier = std::move(known->second.earlier);
        if (!last.earlier) last.earlier = std::make_unique<std::vector<offset>>();
        last.earlier->emplace_back(known->second.place.offset);
      }
      known->second = std::move(last);
    } else if (place.is_later_truncation(truncation_)) {
      truncation_ = place;
    }
    return {};
  }

  read_context& context_;
  row_key_reader keys_;
  std::unordered_map<std::string, last_record> of_partition_;
  std::unordered_map<std::string, last_record> of_topic_;
  std::optional<record_place> truncation_;
};

}  // namespace

bool may_have_placeholder(std::string_view bytes) {
  static constexpr std::string_view forms[] = {"ium_unavailable_value", "X19kZWJleml1bV91bmF2", "95,95,100,101,98,"};
  return std::ranges::any_of(forms, [&](std::string_view form) {
    return bytes.size() >= form.size() && ::memmem(bytes.data(), bytes.size(), form.data(), form.size()) != nullptr;
  });
}

result<std::vector<scan_part>> find_latest_offsets(read_context& context, const topic_layout& layout,
                                                   std::span<const offset_range> ranges) {
  for (const offset_range& range : ranges) context.add_progress(0, range.size());
  key_index keys(context, layout);
  for (std::size_t i = 0; i < ranges.size(); ++i) MOLDAU_TRY(keys.add_partition(i, ranges[i]));
  return keys.list_parts(ranges);
}

}  // namespace moldau::sql
