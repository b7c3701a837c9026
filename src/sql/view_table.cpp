#include "sql/view_table.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "records/view_header.hpp"
#include "sql/inference.hpp"
#include "sql/partition_reader.hpp"

namespace moldau::sql {
namespace {

/// A view without rows has no record that names its columns. Returns an empty text if the topic is no view's.
result<std::string> read_defined_header(read_context& context, client::admin& admin, const std::string& view) {
  const topic_partition partition{view_state_topic(view), view_definition_partition};
  MOLDAU_TRY_ASSIGN(const auto described, context.wait(admin.describe_topics({partition.topic})));
  if (!described.at(partition.topic)) return "";
  MOLDAU_TRY_ASSIGN(const auto ends, context.ask([&](client::consumer& one) { return one.end_offsets({partition}); }));
  offset_range range{partition, offset(0), ends.at(partition)};
  MOLDAU_TRY_ASSIGN(range.begin, find_tail(context, range, 1));
  std::string header;
  bool is_loading = false;
  MOLDAU_TRY(for_each_record(context, range, [&](const record_view& record) -> result<void> {
    header = records::find_view_header(record.headers).value_or("");
    is_loading = std::ranges::count(record.headers, view_loading_header, &header_view::key) > 0;
    return {};
  }));
  if (is_loading) {
    context.warn(fmt::format("the view '{}' has no rows yet, because it is still reading its inputs", view));
  }
  return header;
}

}  // namespace

void note_view_header(const record_view& record, std::string_view topic, topic_layout& to) {
  const auto header = records::find_view_header(record.headers);
  if (!header || *header == to.view_header) return;
  if (const auto types = records::read_view_header(*header); types && types->name == topic) to.view_header = *header;
}

result<topic_table::definition> resolve_view(topic_table::definition topic, client::admin& admin,
                                             bool has_record_column) {
  const topic_layout& sampled = *topic.layout;
  std::string header = sampled.view_header;
  if (header.empty() && sampled.fields().empty()) {
    MOLDAU_TRY_ASSIGN(header, read_defined_header(*topic.context, admin, topic.ranges.front().partition.topic));
  }
  const auto types = records::read_view_header(header);
  if (!types) return topic;
  if (types->key) topic.request.view = table_view::latest;
  if (sampled.values.form != records::form::detect) return topic;
  // The sample may also have the columns of a query that has been replaced.
  topic_layout layout{.keys = sampled.keys, .values = sampled.values};
  type_inference row;
  row.add_schema(types->value);
  column fields = row.to_column();
  for (column& field : fields.children) layout.add(column_source::field, std::move(field));
  if (has_record_column) add_record_column(layout);
  topic.layout = std::make_shared<topic_layout>(std::move(layout));
  return topic;
}

}  // namespace moldau::sql
