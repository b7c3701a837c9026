#include "sql/views/runner/overwritten_records.hpp"

#include <functional>

#include "sql/query/latest_rules.hpp"
#include "sql/query/partition_reader.hpp"

namespace moldau::views {

result<bool> overwritten_records::contains(const topic_partition& partition, const record_view& record) {
  const auto end = definition_.ends.find(partition);
  if (end == definition_.ends.end() || record.offset >= end->second) return false;
  const sql::topic_layout* layout = nullptr;
  for (std::size_t i = 0; i < definition_.inputs.size(); ++i) {
    if (definition_.inputs[i].name != partition.topic) continue;
    if (definition_.plan.inputs[i].mode == input_mode::records) return false;
    layout = definition_.inputs[i].layout.get();
  }
  if (layout == nullptr) return false;
  sql::row_key_reader keys(*layout);
  const std::hash<std::string_view> digest;
  if (!scanned_.contains(partition) || scanned_.at(partition).scanned_from > record.offset) {
    last_offsets found{record.offset};
    const auto note_record = [&](const record_view& later) -> result<void> {
      const auto key = keys.read(later);
      if (!key) return key.error().code == errc::invalid_record ? result<void>() : std::unexpected(key.error());
      (*key ? found.of_keys[digest(**key)] : found.of_truncation) = later.offset;
      return {};
    };
    MOLDAU_TRY(sql::for_each_record(reads_, {partition, record.offset, end->second}, note_record));
    scanned_.insert_or_assign(partition, std::move(found));
  }
  const last_offsets& last = scanned_.at(partition);
  const auto key = keys.read(record);
  if (!key || !*key) return false;
  const auto later = last.of_keys.find(digest(**key));
  return last.of_truncation > record.offset || (later != last.of_keys.end() && later->second > record.offset);
}

}  // namespace moldau::views
