#include "sql/views/durable/foreign_results.hpp"

#include <algorithm>

#include "sql/query/partition_reader.hpp"
#include "sql/records/view_header.hpp"

namespace moldau::views {

result<foreign_results> find_foreign_results(sql::read_context& context, const sql::offset_range& range, offset from) {
  std::string own_header;
  const auto is_own = [&](const record_view& record) {
    const auto header = records::find_view_header(record.headers);
    if (!header) return false;
    if (!own_header.empty() && *header == own_header) return true;
    const auto types = records::read_view_header(*header);
    if (!types || types->name != range.partition.topic) return false;
    own_header = *header;
    return true;
  };
  foreign_results out;
  const sql::offset_range tail{range.partition, std::max(range.begin, from), range.end};
  MOLDAU_TRY(sql::for_each_record(context, tail, [&](const record_view& record) -> result<void> {
    if (!is_own(record)) {
      if (!out.last) out.first_ms = record.timestamp_ms;
      out.last = record.offset;
      if (record.key) out.rows[std::string(as_text(*record.key))] = {};
    } else if (record.key && !out.rows.empty()) {
      out.rows.erase(std::string(as_text(*record.key)));
    }
    return {};
  }));
  if (out.rows.empty()) return out;
  MOLDAU_TRY(sql::for_each_record(context, range, [&](const record_view& record) -> result<void> {
    const auto row = record.key ? out.rows.find(std::string(as_text(*record.key))) : out.rows.end();
    if (row == out.rows.end() || !is_own(record)) return {};
    row->second = {.header = own_header};
    if (record.value) row->second.value = as_text(*record.value);
    return {};
  }));
  return out;
}

}  // namespace moldau::views
