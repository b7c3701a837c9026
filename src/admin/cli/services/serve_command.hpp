#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "admin/cli/context.hpp"

namespace CLI {
class App;
}

/// `moldau serve`
namespace moldau::cli {

struct serve_arguments {
  std::string http = "127.0.0.1:8084";
  std::string postgres = "127.0.0.1:5433";
  bool has_login = false;
  std::string tls_file;
  std::vector<std::string> host_names;
  std::vector<std::string> origins;
  std::string data_folder;
  std::optional<std::int64_t> memory_bytes;
  std::optional<std::int64_t> query_memory_bytes;
  std::int64_t query_timeout_ms = 60'000;
};

void add_serve_options(CLI::App& to, serve_arguments& given);
int run_serve(const context& in, const serve_arguments& given);

}  // namespace moldau::cli
