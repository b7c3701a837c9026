#pragma once

#include <optional>
#include <string>

#include "admin/cli/context.hpp"
#include "admin/cli/services/connect.hpp"

namespace CLI {
class App;
}

namespace moldau::cli {

struct sql_arguments {
  std::optional<std::string> statement;
  std::optional<std::string> file;
  /// Empty: that of the context.
  std::string output;
  std::optional<std::string> into;
  /// Empty: that of the client properties.
  std::string partitioner;
  std::string key_type = "auto";
  std::string value_type = "auto";
  bool samples_all = false;
  bool skips_bad_records = false;
  bool follows = false;
  /// The worker that runs materialized views.
  connector_arguments connect;
};

void add_sql_options(CLI::App& command, sql_arguments& arguments);
int run_sql(const context& in, sql_arguments arguments);

}  // namespace moldau::cli
