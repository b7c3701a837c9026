#pragma once

#include <string>
#include <vector>

#include "admin/cli/services/connect.hpp"

namespace moldau::cli {

/// At most one of these is given. Without any, the offsets are only shown.
struct connector_offset_change {
  bool resets = false;
  /// A sink's next offsets, each as TOPIC:PARTITION=OFFSET.
  std::vector<std::string> sink_offsets;
  /// JSON in the form that `--output json` prints; "-" is standard input.
  std::string file;
};

/// Changes the offsets of the one connector in `told.names`, and then shows them.
int connect_offsets(const context& in, const connector_arguments& told, const connector_offset_change& change);

}  // namespace moldau::cli
