#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "types.hpp"

namespace moldau::connectors::iceberg {

/// The error of an update whose requirements didn't hold.
inline constexpr errc commit_conflict = errc::locked;
/// The error of a request that the catalog rejects with status 400 or 422.
inline constexpr errc bad_request = errc::invalid_request;
/// The retriable error of status 500, which some catalogs also send for an update that they find invalid.
inline constexpr errc internal_error = errc::replica_not_available;

/// The snapshots that a loaded table lists: all, or at least the heads of its branches and tags.
enum class snapshot_scope : std::uint8_t { all, refs };

struct table_listing {
  std::vector<std::string> names;
  /// Set if the catalog has refused to list a namespace, so that tables may be missing.
  std::optional<error> refusal = {};
};

/// Iceberg's REST catalog, with requests and responses as JSON. Use it from one thread at a time.
///
/// A table's name is "namespace.table", and a missing table is `errc::not_found`. After a retriable error the request
/// may have had its effect, or may still have it later.
class catalog {
 public:
  virtual ~catalog() = default;

  /// The user's properties, between the catalog's defaults and its overrides.
  virtual result<connect::properties> properties() = 0;
  virtual result<value> load_table(const std::string& name, snapshot_scope scope) = 0;
  /// Creates the namespace too. An existing table is no error.
  virtual result<void> create_table(const std::string& name, const value& request) = 0;
  virtual result<void> update_table(const std::string& name, const value& request) = 0;
  /// Of all namespaces.
  virtual result<table_listing> list_tables() = 0;
};

/// Adds the members of a JSON object of strings, which replace those of the same name.
inline void add_properties(connect::properties& to, const value& json) {
  for (std::size_t i = 0; i < json.map_size(); ++i) to[std::string(json.map_key(i).text())] = json.map_value(i).text();
}

}  // namespace moldau::connectors::iceberg
