#pragma once

#include <string>
#include <vector>

#include "admin/cli/context.hpp"
#include "admin/cli/services/connect.hpp"

namespace moldau::cli {

struct manifest_arguments {
  std::vector<std::string> paths;
  /// Those of --prune, or of an export.
  std::vector<std::string> scopes;
  std::vector<std::string> clusters;
  std::string secrets_folder;
  bool sets_passwords = false;
  /// The worker is empty unless the user has named one.
  connector_arguments connect = {.worker = ""};
};

/// Exits with 2 if the files were refused, and with 1 if a request failed.
int manifest_apply(const context& in, const manifest_arguments& given);
/// Exits with 1 if the cluster differs, and with 2 on any error.
int manifest_diff(const context& in, const manifest_arguments& given);
int manifest_export(const context& in, const manifest_arguments& given);

}  // namespace moldau::cli
