#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "admin/cli/context.hpp"

namespace moldau::cli {

struct user_arguments {
  std::vector<std::string> names;
  /// "SCRAM-SHA-256" or "SCRAM-SHA-512"; empty for both.
  std::string mechanism;
  std::int32_t iterations = 4096;
  std::string password_file = "-";
};

int user_list(const context& in, const user_arguments& told);
int user_set(const context& in, const user_arguments& told);
int user_delete(const context& in, const user_arguments& told);

}  // namespace moldau::cli
