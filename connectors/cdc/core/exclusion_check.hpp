#pragma once

#include <set>
#include <span>
#include <string>

#include "cdc/core/options.hpp"
#include "common/task_note.hpp"

namespace moldau::connectors::cdc {

struct listed_column {
  table_id table;
  std::string name;
};

/// Reports masks and exclusions that match nothing in the database, because the data then reaches the topics.
class exclusion_check {
 public:
  /// Call it whenever a table's definition is read. A changed one may have a renamed column.
  void add_table(const table_id& table) { is_due_ |= !known_tables_.insert(table).second || has_warned_; }

  /// Whether `run` has to succeed before further records are sent.
  [[nodiscard]] bool is_due(const capture_options& options) const;
  /// `all` has the columns of all tables, also of those that aren't captured. A pattern for a table that doesn't exist
  /// yet only gets a warning. Errors: a mistake that the columns prove, with `moldau.strict.masks=true`.
  [[nodiscard]] result<void> run(const capture_options& options, std::span<const listed_column> all,
                                 const task_note& note);

 private:
  std::set<table_id> known_tables_;
  bool is_due_ = true;
  bool has_warned_ = false;
};

}  // namespace moldau::connectors::cdc
