#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/client/admin.hpp"
#include "sql/query/topic_table.hpp"
#include "sql/query/view_status.hpp"

/// The topic of a materialized view as a table. docs/internals/views-runner.md describes the view's topics.
namespace moldau::sql {

/// Keeps the record's header in the layout if the view of that topic has written it.
void note_view_header(const record_view& record, std::string_view topic, topic_layout& to);

/// The view's current rows, with only its own columns. Other topics stay as they are.
[[nodiscard]] result<topic_table::definition> resolve_view(topic_table::definition topic, client::admin& admin,
                                                           bool has_record_column);

}  // namespace moldau::sql
