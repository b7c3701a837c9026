#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "catalog.hpp"
#include "common/parquet/column_file.hpp"
#include "file_store.hpp"
#include "table_state.hpp"

namespace moldau::connectors::iceberg {

/// A task's surroundings, which tests replace.
struct services {
  std::shared_ptr<catalog> tables;
  std::shared_ptr<file_store> files;
  parquet_format::column_file_factory open_file = nullptr;
  /// Since 1970.
  std::function<std::int64_t()> now_ms;
  /// For intervals: it never goes back.
  std::function<std::int64_t()> steady_ms;
  /// Returns false if the task is stopping.
  std::function<bool(std::int64_t time_ms)> wait_ms;
};

/// One connector's requests about one branch of one table. Errors are those of `catalog`.
struct table_client {
  const services& with;
  std::string connector;
  std::string name;
  std::string branch;

  /// Loads all snapshots also if the progress depends on them.
  [[nodiscard]] result<table_state> load(snapshot_scope scope = snapshot_scope::refs) const;
  [[nodiscard]] result<void> create(const table_schema& columns, const partition_spec& spec,
                                    const connect::properties& properties) const;
  /// These four apply only to the table with `base`'s UUID.
  [[nodiscard]] result<void> update(const table_state& base, std::vector<value> requirements,
                                    const std::vector<value>& updates) const;
  /// Gives the new columns their ids.
  [[nodiscard]] result<void> change_schema(const table_state& base, table_schema columns) const;
  /// Sets a property without a meaning, to learn whether the catalog accepts updates of this table at all.
  [[nodiscard]] result<void> probe(const table_state& base) const;
  /// The default spec stays as it is.
  [[nodiscard]] result<void> add_unpartitioned_spec(const table_state& base) const;
};

[[nodiscard]] value properties_json(const connect::properties& of);

}  // namespace moldau::connectors::iceberg
