#pragma once

#include <string>
#include <vector>

#include "admin/cli/context.hpp"

namespace moldau::cli {

struct streams_reset_arguments {
  std::string application;
  /// Empty: all input topics that have a committed offset.
  std::vector<std::string> inputs;
  /// Empty: all that have the names of the application's own topics.
  std::vector<std::string> internal_topics;
  /// "earliest" or "latest".
  std::string to = "earliest";
  /// Removes members from the group instead of refusing.
  bool force = false;
  bool execute = false;
};

/// Makes a Streams application start over: rewinds its input, and deletes its changelog and repartition topics.
int streams_reset(const context& in, const streams_reset_arguments& told);

}  // namespace moldau::cli
