#pragma once

#include <optional>
#include <string>

#include "admin/cli/context.hpp"

namespace moldau::cli {

struct profile_arguments {
  std::string name;
  std::string user;
  std::string password_file = "-";
  std::string ca_file;
  std::optional<std::string> registry_url;
  std::optional<std::string> connect_url;
  bool uses_none = false;
};

/// Stores the options in `in` and `given`, and keeps the profile's other properties.
int profile_set(const context& in, const profile_arguments& given);
int profile_use(const profile_arguments& given);
int profile_list(const context& in);
int profile_show(const context& in, const profile_arguments& given);
int profile_delete(const profile_arguments& given);

}  // namespace moldau::cli
