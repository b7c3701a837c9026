#pragma once

#include <optional>
#include <string>
#include <vector>

#include "admin/cli/context.hpp"
#include "admin/cli/text/json_text.hpp"

/// The subcommands that look after connectors, through the REST of a Connect worker (Kafka's too).
namespace moldau::cli {

struct connector_arguments {
  /// Where the worker's REST is.
  std::string worker = "http://localhost:8083";
  /// "name:password", if the worker asks for one.
  std::string user;
  std::vector<std::string> names;
  /// A configuration as properties or JSON; "-" is standard input.
  std::string file;
  std::optional<std::string> name;
  bool include_tasks = false;
  bool only_failed = false;
  bool is_strict = false;
};

/// Asks a worker; null for an answer without a body. Errors: the worker's own sentence.
[[nodiscard]] result<json> ask_worker(const context& in, const connector_arguments& told, const std::string& verb,
                                      const std::string& target, const std::string& body = {});

int connect_list(const context& in, const connector_arguments& told);
int connect_status(const context& in, const connector_arguments& told);
int connect_create(const context& in, const connector_arguments& told);
int connect_restart(const context& in, const connector_arguments& told);
int connect_delete(const context& in, const connector_arguments& told);
/// `what` is "pause", "resume" or "stop".
int connect_steer(const context& in, const connector_arguments& told, const std::string& what);

}  // namespace moldau::cli
