#pragma once

#include "core/values/placeholder.hpp"
#include "mongodb/sink/record_writes.hpp"

/// Turn change events into writes. Errors are `bad_data`.
namespace moldau::connectors::mongodb {

/// Whether the column holds the placeholder that Debezium sends for a large value that an update has left alone.
[[nodiscard]] bool is_unavailable(const bson_view& column, const values::value_placeholder& placeholder);

/// An event of MongoDB's source.
[[nodiscard]] result<void> apply_change_event(const bson_view& event, bool removes_nulls, record_writes& into);

/// Debezium's envelope of a document or of a table's row. A tombstone is ignored, because its delete came before it.
[[nodiscard]] result<void> apply_debezium_event(const bson_view& key, const bson_view& envelope,
                                                const topic_options& options, record_writes& into);

}  // namespace moldau::connectors::mongodb
