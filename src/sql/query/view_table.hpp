#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "moldau/client/admin.hpp"
#include "sql/query/topic_table.hpp"
#include "sql/query/view_status.hpp"

/// The topics whose plain name gives their current rows: those of materialized views and of captured tables.
/// docs/internals/views-runner.md describes the view's topics.
namespace moldau::sql {

/// Keeps the record's header in the layout if the view of that topic has written it.
void note_view_header(const record_view& record, std::string_view topic, topic_layout& to);

/// The view's current rows, with only its own columns. Other topics stay as they are.
[[nodiscard]] result<topic_table::definition> resolve_view(topic_table::definition topic, client::admin& admin,
                                                           bool has_record_column);

/// A captured table's current rows, without `_operation`. Other topics stay as they are. Errors: `invalid_request` with
/// `has_record_column`, because a copy of the rows' last events would be no copy of the topic.
[[nodiscard]] result<topic_table::definition> resolve_captured_table(topic_table::definition topic,
                                                                     bool has_record_column);
/// The remedy, with a line break before it, if the error is about `_operation` of such a table. Otherwise empty.
[[nodiscard]] std::string explain_missing_operation(std::string_view message,
                                                    const std::set<std::string>& seen_columns);

}  // namespace moldau::sql
