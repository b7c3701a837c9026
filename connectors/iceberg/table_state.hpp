#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "file_store.hpp"
#include "partitioning.hpp"
#include "progress.hpp"

namespace moldau::connectors::iceberg {

/// The parts of a table's metadata that one connector needs for one branch.
struct table_state {
  std::string uuid;
  std::string location;
  connect::properties properties;
  storage_access storage;

  table_schema columns;
  std::int32_t last_schema_id = 0;
  std::int32_t last_column_id = 0;

  /// The default one.
  partition_spec spec;
  std::set<std::int64_t> spec_ids;
  /// Of all specs. A new column can't have one of these names.
  std::set<std::string> partition_field_names;
  std::optional<std::int32_t> unpartitioned_spec_id;
  std::int32_t last_partition_id = 0;

  std::int64_t last_sequence_number = 0;
  std::set<std::int64_t> snapshot_ids;
  /// The branch's entry of "refs"; null if it doesn't exist yet.
  value branch;
  /// The next snapshot's parent: the head of the branch, or else of main. Null in an empty table.
  value parent;
  table_progress progress;
  /// `progress` is right only if all snapshots were loaded, because the head isn't this connector's latest commit.
  bool needs_history = false;
};

/// Reads the catalog's response to loading a table. Errors are fatal.
[[nodiscard]] result<table_state> parse_table_state(const value& loaded, connect::properties catalog_properties,
                                                    std::string_view connector, std::string_view branch);

}  // namespace moldau::connectors::iceberg
