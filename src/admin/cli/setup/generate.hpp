#pragma once

#include <string>
#include <vector>

#include "admin/cli/context.hpp"

namespace moldau::cli {

struct generate_arguments {
  std::string folder;
  std::vector<std::string> hosts;
  bool is_for_package = false;
  bool renews = false;
};

/// Writes those files of a secured cluster that the folder lacks.
int cluster_generate(const context& in, const generate_arguments& given);

}  // namespace moldau::cli
