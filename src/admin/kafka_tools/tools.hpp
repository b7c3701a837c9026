#pragma once

#include <string_view>

#include "admin/kafka_tools/arguments.hpp"
#include "admin/kafka_tools/run.hpp"

namespace moldau::kafka_tools {

struct tool {
  std::string_view name;
  option_names options;
  /// Errors: `invalid_argument` for a usage error, `unsupported_version` for an unsupported option, or the cluster's.
  result<void> (*run)(const arguments&, const environment&);
  /// If set, the tool prints the cluster's errors to standard output after this text, where scripts look for them.
  std::string_view error_prefix = {};
};

extern const tool acls_tool;
extern const tool broker_api_versions_tool;
extern const tool configs_tool;
extern const tool console_consumer_tool;
extern const tool console_producer_tool;
extern const tool consumer_groups_tool;
extern const tool get_offsets_tool;
extern const tool log_dirs_tool;
extern const tool metadata_quorum_tool;
extern const tool storage_tool;
extern const tool topics_tool;

}  // namespace moldau::kafka_tools
