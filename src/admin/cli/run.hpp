#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/rt/file.hpp"

namespace moldau::cli {

/// What `moldau start` was told.
struct start_arguments {
  /// A `server.properties`; without it a single node with its data in ./moldau-data.
  std::optional<std::string> file;
  /// `--override name=value`: after the file.
  std::map<std::string, std::string, std::less<>> overrides;
  /// How many nodes to start on this machine, each a process of its own; 0: this one alone.
  int nodes = 0;
};

/// The options of `moldau connect check`.
struct connect_check_arguments {
  std::size_t records = 5;
  int timeout_s = 15;
  bool is_strict = false;
};

/// What `moldau connect standalone` and `moldau connect distributed` were told.
struct connect_arguments {
  bool distributed = false;
  /// The worker's properties; without a file the defaults for a broker on this machine.
  std::optional<std::string> worker_file;
  /// Standalone only: a file for each connector, as properties or JSON.
  std::vector<std::string> connector_files;
  /// `--override name=value`: after the worker's file.
  std::map<std::string, std::string, std::less<>> overrides;
  /// Set: check the connector's file instead of running a worker.
  std::optional<connect_check_arguments> check = {};
};

/// The options of `moldau demo`.
struct demo_arguments {
  /// 0: until Ctrl-C.
  int seconds = 0;
  bool kill = false;
  /// Keeps data and logs in this new folder; by default a temporary one is used.
  std::string folder;
};

/// The options of `moldau up`. All ports are on loopback.
struct up_arguments {
  std::string folder = "./moldau-data";
  int broker_port = 9092;
  int registry_port = 8081;
  int connect_port = 8083;
  int http_port = 8084;
  int postgres_port = 5433;
  /// Without a value it is 8080, or a later port if another program has that one.
  std::optional<int> console_port;
};

/// What the tool can't do by itself; `apps/moldau` gives it. Bodies return the process's exit code.
struct hooks {
  std::function<int(const start_arguments&)> start;
  std::function<int(const connect_arguments&)> connect;
  /// For `log dump` and `log verify`, which read a directory without a broker.
  rt::file_system* files = nullptr;
  std::function<int(const demo_arguments&)> demo = {};
  std::function<int(const up_arguments&)> up = {};
  /// Version and commit, as `--version` prints them behind the program's name.
  std::string version = {};
};

/// The whole command line: parses it, runs the subcommand, prints. Returns the exit code: 0, 1 if something failed,
/// 2 for a command line that doesn't make sense.
[[nodiscard]] int run(int argc, char** argv, const hooks& given);

}  // namespace moldau::cli
