#pragma once

#include <string>
#include <vector>

#include "admin/cli/context.hpp"
#include "admin/cli/services/connect.hpp"

namespace moldau::cli {

struct bundle_arguments {
  std::string file;
  std::vector<std::string> logs;
  std::vector<std::string> admin_urls;
  std::string admin_user;
  /// Connectors are left out without a worker.
  connector_arguments connect = {.worker = ""};
};

/// Writes the archive also if parts are missing, and names those. Exits with 1 if no broker responded.
int debug_bundle(const context& in, const bundle_arguments& given);

}  // namespace moldau::cli
