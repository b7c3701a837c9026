#pragma once

#include "mongodb/bson/bson.hpp"

namespace moldau::connectors::mongodb {

/// Whether an update's `disambiguatedPaths` show a field with a dot in its name. The rest of the event can't tell the
/// field "a.b" from the field b inside a.
[[nodiscard]] inline bool has_dotted_name(const bson_view& disambiguated_paths) {
  for (const bson_view& path : disambiguated_paths) {
    for (const bson_view& part : path) {
      if (part.text().contains('.')) return true;
    }
  }
  return false;
}

}  // namespace moldau::connectors::mongodb
