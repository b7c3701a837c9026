#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "server/registry/store.hpp"

namespace moldau::security::audit {
class json_line;
}

namespace moldau::registry {

/// One record of a write, as the audit log shows it. A schema is named by its id.
struct audited_change {
  std::string action;
  scope subject = {};
  std::optional<std::int32_t> version = {};
  std::optional<std::int32_t> id = {};
  /// A configuration as JSON, or a mode.
  std::optional<std::string> value = {};
  std::optional<std::string> old_value = {};
};

/// `before` is the state without the records.
[[nodiscard]] std::vector<audited_change> describe_changes(const store& before, const std::vector<log_record>& records);
void add_audited_changes(security::audit::json_line& line, const std::vector<audited_change>& changes);

}  // namespace moldau::registry
