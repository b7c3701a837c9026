#pragma once

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "moldau/connect/connector.hpp"

namespace moldau::connectors::sql {

/// Gives the records of a table their key, as change data capture does: a structure of the primary key's columns.
class row_key {
 public:
  /// Without columns, records stay without a key.
  explicit row_key(std::vector<std::string> columns = {}) : columns_(std::move(columns)) {}

  /// Errors: fatal if the row lacks one of the columns.
  [[nodiscard]] result<void> add_to(connect::record& one);

 private:
  std::vector<std::string> columns_;
  connect::schema row_type_;
  connect::schema key_type_;
  std::vector<std::size_t> indexes_;
};

}  // namespace moldau::connectors::sql
