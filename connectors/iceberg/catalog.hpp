#pragma once

#include <string>
#include <vector>

#include "types.hpp"

namespace moldau::connectors::iceberg {

/// The error of an update whose requirements didn't hold.
inline constexpr errc commit_conflict = errc::locked;
/// The error of a request that the catalog rejects with status 400.
inline constexpr errc bad_request = errc::invalid_request;

/// Iceberg's REST catalog, with requests and responses as JSON. Use it from one thread at a time.
///
/// A table's name is "namespace.table", and a missing table is `errc::not_found`. After a retriable error the request
/// may have had its effect, or may still have it later.
class catalog {
 public:
  virtual ~catalog() = default;

  /// The user's properties, between the catalog's defaults and its overrides.
  virtual result<connect::properties> properties() = 0;
  virtual result<value> load_table(const std::string& name) = 0;
  /// Creates the namespace too. An existing table is no error.
  virtual result<void> create_table(const std::string& name, const value& request) = 0;
  virtual result<void> update_table(const std::string& name, const value& request) = 0;
  /// Of all namespaces that the user may see.
  virtual result<std::vector<std::string>> list_tables() = 0;
};

/// Adds the members of a JSON object of strings, which replace those of the same name.
inline void add_properties(connect::properties& to, const value& json) {
  for (std::size_t i = 0; i < json.map_size(); ++i) to[std::string(json.map_key(i).text())] = json.map_value(i).text();
}

}  // namespace moldau::connectors::iceberg
