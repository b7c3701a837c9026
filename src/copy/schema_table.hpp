#pragma once

#include <map>
#include <string>
#include <utility>

#include "moldau/core/record.hpp"

namespace moldau::copy {

/// The schemas that the records of the registry's topic define.
class schema_table {
 public:
  void apply(const record_view& record);
  /// An id outside the default context has the context before it.
  [[nodiscard]] std::map<std::string, std::string> definitions_by_id() const;

 private:
  /// Each version's id and definition, by its record's key.
  std::map<std::string, std::pair<std::string, std::string>> versions_;
};

}  // namespace moldau::copy
