#pragma once

#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "sql/sink/copy_warnings.hpp"
#include "sql/sink/target_table.hpp"

namespace moldau::connectors::sql {

/// Shows the tables that the sink would create and the rows that it would write. It only reads the database's
/// catalogue, so it can't tell whether a row violates a constraint.
class sink_dry_run {
 public:
  sink_dry_run(std::unique_ptr<database> to, sink_modes modes, connect::sink_context& context)
      : database_(std::move(to)), modes_(std::move(modes)), context_(&context), warnings_(context) {}

  result<void> put(std::span<const connect::record> records);

 private:
  result<void> show_row(const connect::record& one);

  std::unique_ptr<database> database_;
  sink_modes modes_;
  connect::sink_context* context_;
  copy_warnings warnings_;
  std::map<std::string, target_table> tables_;
  std::map<std::string, written_columns> written_columns_;
};

}  // namespace moldau::connectors::sql
