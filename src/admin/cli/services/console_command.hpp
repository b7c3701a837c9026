#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "admin/cli/context.hpp"

namespace CLI {
class App;
}

/// `moldau console`
namespace moldau::cli {

struct console_arguments {
  std::string listen = "127.0.0.1:8080";
  /// NAME=FILE
  std::vector<std::string> clusters;
  std::string users_file;
  bool has_password_login = false;
  std::string oidc_file;
  bool registry_gets_login = false;
  std::string tls_file;
  std::string audit_directory;
  std::vector<std::string> host_names;
  bool is_read_only = false;
  std::vector<std::string> connect;
  std::string connect_user;
  std::string registry_url;
  /// GROUP=TOPIC
  std::vector<std::string> writes;
  std::int64_t interval_ms = 2'000;
  std::int64_t query_timeout_ms = 60'000;
  std::optional<std::int64_t> query_memory_mb;
};

void add_console_options(CLI::App& to, console_arguments& given);
int run_console(context in, const console_arguments& given);

}  // namespace moldau::cli
