#include "sql/views/durable/aborted_results.hpp"

#include <chrono>

#include "sql/query/partition_reader.hpp"
#include "sql/records/view_header.hpp"

namespace moldau::views {

result<std::map<std::string, committed_row>> find_aborted_results(sql::read_context& context,
                                                                  const sql::offset_range& range) {
  std::map<std::string, committed_row> out;
  MOLDAU_TRY_ASSIGN(offset position, sql::find_tail(context, range, 1));
  // The usual end is a committed record and its marker. Without such a record, `position` is the range's begin.
  if (range.size() == 0 || (position > range.begin && range.end - position <= 2)) return out;
  client::consumer_options options = context.options().consumer;
  options.isolation = client::isolation::read_uncommitted;
  MOLDAU_TRY_ASSIGN(client::consumer consumer, client::consumer::make(std::move(options)));
  MOLDAU_TRY(context.wait(consumer.assign(std::map<topic_partition, offset>{{range.partition, position}})));
  std::map<std::string, offset> last_offsets;
  while (position < range.end) {
    MOLDAU_TRY_ASSIGN(const client::polled polled, context.wait(consumer.poll(std::chrono::milliseconds(100))));
    for (const client::record_batch& batch : polled.batches) {
      for (const record_view& record : batch) {
        if (record.key) last_offsets[std::string(as_text(*record.key))] = record.offset;
      }
    }
    MOLDAU_TRY_ASSIGN(position, context.wait(consumer.position(range.partition)));
  }
  for (const auto& [key, last] : last_offsets) out[key] = {};
  MOLDAU_TRY(sql::for_each_record(context, range, [&](const record_view& record) -> result<void> {
    const auto row = out.find(std::string(as_text(record.key.value_or(bytes_view()))));
    if (row == out.end()) return {};
    row->second = {.header = std::string(records::find_view_header(record.headers).value_or(""))};
    if (record.value) row->second.value = as_text(*record.value);
    if (record.offset == last_offsets.at(row->first)) out.erase(row);
    return {};
  }));
  return out;
}

}  // namespace moldau::views
