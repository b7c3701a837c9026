#pragma once

#include <map>
#include <string>
#include <utility>

#include "sql/sink/record_layout.hpp"

namespace moldau::connectors::sql {

/// Notices fields whose types no longer suit their columns, as after a conversion in the source. The sink only
/// widens columns.
class field_types {
 public:
  /// Returns a warning, or an empty text. The field must have a schema.
  [[nodiscard]] std::string check(const database& in, const std::string& topic, const std::string& table,
                                  const layout_field& field, const column& into);

 private:
  /// By topic and field.
  std::map<std::pair<std::string, std::string>, std::string> last_types_;
};

}  // namespace moldau::connectors::sql
