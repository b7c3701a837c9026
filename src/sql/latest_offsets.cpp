#include "sql/latest_offsets.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <unordered_map>

#include "data/change_event.hpp"
#include "data/json.hpp"
#include "data/logical_types.hpp"
#include "sql/partition_reader.hpp"

namespace moldau::sql {
namespace {

struct last_record {
  std::size_t range = 0;
  moldau::offset offset = no_offset;
  std::int64_t timestamp_ms = -1;
  bool is_tombstone = false;

  /// A key is in several partitions after partitions were added. Only timestamps order their records.
  [[nodiscard]] bool is_before(const last_record& other) const {
    return range == other.range ? offset < other.offset : timestamp_ms < other.timestamp_ms;
  }
};

class key_index {
 public:
  key_index(read_context& context, const topic_layout& layout)
      : context_(context), decodes_keys_(layout.decodes_keys), keys_(layout.keys), values_(layout.values) {}

  result<void> add_partition(std::size_t index, const offset_range& range) {
    MOLDAU_TRY_ASSIGN(const std::int64_t count, add_range(index, range, range.end));
    if (count < range.size()) {
      // Compaction may have removed a key's last record for a newer one after the query's end. The key must not vanish.
      MOLDAU_TRY_ASSIGN(const auto ends,
                        context_.ask([&](client::consumer& one) { return one.end_offsets({range.partition}); }));
      MOLDAU_TRY(add_range(index, {range.partition, range.end, ends.at(range.partition)}, range.end));
    }
    of_topic_.merge(of_partition_);
    for (const auto& [key, last] : of_partition_) {
      if (last_record& other = of_topic_.at(key); !last.is_before(other)) other = last;
    }
    of_partition_.clear();
    return {};
  }

  std::vector<std::vector<offset>> list_offsets(std::span<const offset_range> ranges) const {
    if (truncation_ && ranges.size() > 1) {
      context_.warn(
          fmt::format("'{}' has a TRUNCATE and several partitions, so timestamps decide which rows it removed",
                      ranges.front().partition.topic));
    }
    std::vector<std::vector<offset>> out(ranges.size());
    for (const auto& [key, last] : of_topic_) {
      if (!last.is_tombstone && !(truncation_ && last.is_before(*truncation_))) out[last.range].push_back(last.offset);
    }
    for (std::vector<offset>& offsets : out) std::ranges::sort(offsets);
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
      const last_record last{index, record.offset, record.timestamp_ms, !record.value};
      const auto added = record.key ? add_key(record, last, is_late) : add_truncation(record, last);
      return added ? added : context_.skip_record(range.partition, record.offset, added.error());
    }));
    return count;
  }

  result<void> add_key(const record_view& record, const last_record& last, bool is_late) {
    std::string key(as_text(*record.key));
    if (decodes_keys_) {
      // A key's bytes change with the version of its schema.
      MOLDAU_TRY_ASSIGN(const records::decoded decoded, keys_.read(record));
      key = data::to_json(data::to_readable(decoded.content.schema, decoded.content.value));
    }
    last_record& known = of_partition_.try_emplace(std::move(key), last).first->second;
    if (!is_late) known = last;
    return {};
  }

  result<void> add_truncation(const record_view& record, const last_record& last) {
    MOLDAU_TRY_ASSIGN(const records::decoded value, values_.read(record));
    MOLDAU_TRY_ASSIGN(const data::row_change change, data::read_row(value.content));
    if (change.operation != data::row_operation::truncate)
      return fail(errc::invalid_record, "latest() needs a key in every record");
    if (!truncation_ || truncation_->is_before(last)) truncation_ = last;
    return {};
  }

  read_context& context_;
  bool decodes_keys_;
  records::reader keys_;
  records::reader values_;
  std::unordered_map<std::string, last_record> of_partition_;
  std::unordered_map<std::string, last_record> of_topic_;
  std::optional<last_record> truncation_;
};

}  // namespace

result<std::vector<std::vector<offset>>> find_latest_offsets(read_context& context, const topic_layout& layout,
                                                             std::span<const offset_range> ranges) {
  for (const offset_range& range : ranges) context.add_progress(0, range.size());
  key_index keys(context, layout);
  for (std::size_t i = 0; i < ranges.size(); ++i) MOLDAU_TRY(keys.add_partition(i, ranges[i]));
  return keys.list_offsets(ranges);
}

}  // namespace moldau::sql
