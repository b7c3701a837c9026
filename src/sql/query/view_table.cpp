#include "sql/query/view_table.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "sql/query/enum_lists.hpp"
#include "sql/query/inference.hpp"
#include "sql/query/source_types.hpp"
#include "sql/records/view_header.hpp"

namespace moldau::sql {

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
    // A view without rows has no record that names its columns.
    MOLDAU_TRY_ASSIGN(view_status status,
                      read_view_status(*topic.context, admin, topic.ranges.front().partition.topic));
    header = std::move(status.header);
  }
  const auto types = records::read_view_header(header);
  if (!types) return topic;
  if (types->key) topic.request.view = table_view::latest;
  if (sampled.values.form != records::form::detect) return topic;
  // The sample may also have the columns of a query that has been replaced.
  topic_layout layout{.keys = sampled.keys, .values = sampled.values, .view_header = header};
  type_inference row;
  row.add_schema(types->value);
  column fields = row.to_column();
  for (std::size_t i = 0; i < fields.children.size(); ++i) {
    column& field = fields.children[i];
    const connect::schema type = types->value.field_type(i);
    set_enum_type(item_or_self(field), enum_type_of(field.kind == type_kind::list ? type.items() : type));
    // The sample has no source type if a value doesn't fit it.
    const std::string_view source_type = read_source_type(type);
    const auto seen = std::ranges::find(sampled.fields(), field.field, &column::field);
    if (seen == sampled.fields().end() || source_type_of(*seen) == source_type) set_source_type(field, source_type);
  }
  for (column& field : fields.children) layout.add(column_source::field, std::move(field));
  if (has_record_column) add_record_column(layout);
  topic.layout = std::make_shared<topic_layout>(std::move(layout));
  return topic;
}

result<topic_table::definition> resolve_captured_table(topic_table::definition topic, bool has_record_column) {
  const auto operation =
      std::ranges::find(topic.layout->sources, column_source::operation) - topic.layout->sources.begin();
  if (operation == std::ssize(topic.layout->sources)) return topic;
  if (has_record_column) {
    return fail(errc::invalid_request,
                fmt::format("'{0}' is a captured table, so its name gives the current rows; to copy records, write "
                            "topic('{0}') for all events, or latest('{0}') for the last one of each row",
                            topic.ranges.front().partition.topic));
  }
  topic_layout layout = *topic.layout;
  layout.sources.erase(layout.sources.begin() + operation);
  layout.columns.erase(layout.columns.begin() + operation);
  topic.layout = std::make_shared<topic_layout>(std::move(layout));
  topic.request.view = table_view::latest;
  return topic;
}

std::string explain_missing_operation(std::string_view message, const std::set<std::string>& seen_columns) {
  const std::string first_line = fold_case(message.substr(0, message.find('\n')));
  if (!seen_columns.contains("_operation") || !first_line.contains("\"_operation\"")) return {};
  return "\n  the name of a captured table gives its current rows; write topic('name') for its events, which have "
         "_operation";
}

}  // namespace moldau::sql
