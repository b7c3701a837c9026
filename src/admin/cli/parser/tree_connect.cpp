#include <memory>

#include <CLI/CLI.hpp>

#include "admin/cli/parser/tree.hpp"
#include "admin/cli/parser/worker_options.hpp"
#include "admin/cli/services/connect.hpp"
#include "admin/cli/services/connect_offsets.hpp"
#include "core/security/sasl/client_settings.hpp"
#include "core/security/tls/settings.hpp"

namespace moldau::cli {

void add_worker_options(CLI::App& command, connector_arguments& into) {
  command.add_option("-w,--worker", into.worker, "The URL of a worker's REST API")
      ->envname("MOLDAU_CONNECT_URL")
      ->capture_default_str();
  command.add_option("-u,--user", into.user, "name:password, if the worker asks for one")
      ->envname("MOLDAU_CONNECT_USER");
}

void tree::add_connect() {
  CLI::App& connect = add_folder("connect", "Run Kafka Connect's workers, and manage their connectors");
  const auto run_worker = [this] {
    const auto pairs = parse_pairs(connect_overrides_);
    if (!pairs) return report(pairs.error());
    connect_.overrides = {pairs->begin(), pairs->end()};
    if (!connect_.worker_file) {
      const auto of_client = context_.client_properties();
      if (!of_client) return report(of_client.error());
      connect_.overrides.try_emplace("bootstrap.servers", of_client->at("bootstrap.servers"));
      for (const auto& [name, value] : *of_client) {
        if (name != "security.protocol" && !security::tls::is_property(name) &&
            !security::sasl::is_client_property(name))
          continue;
        for (const char* role : {"", "producer.", "consumer."}) connect_.overrides.try_emplace(role + name, value);
      }
      // As many copies as the cluster has for other topics: a single broker can't have Kafka Connect's three.
      for (const char* role : {"config", "offset", "status"}) {
        if (connect_.distributed)
          connect_.overrides.try_emplace(std::string(role) + ".storage.replication.factor", "-1");
      }
    }
    return given_.connect(connect_);
  };
  const auto add_overrides = [this](CLI::App& to) {
    repeated(to.add_option("--override", connect_overrides_, "Override a property of the file, name=value"));
  };
  // Without a subcommand: a worker that shares its work with others, for a broker on this machine.
  connect.require_subcommand(0, 1);
  connect.callback([this, &connect, run_worker] {
    if (!connect.get_subcommands().empty()) return;
    connect_.distributed = true;
    chosen_ = run_worker;
  });

  CLI::App& standalone =
      add(connect, "standalone", "Run a standalone worker, which stores its offsets in files", run_worker);
  standalone.add_option("worker", connect_.worker_file, "The worker's properties")->required();
  standalone.add_option("connector", connect_.connector_files, "A connector's properties, or its JSON");
  add_overrides(standalone);

  CLI::App& distributed = add(connect, "distributed", "Run a distributed worker", [this, run_worker] {
    connect_.distributed = true;
    return run_worker();
  });
  distributed.add_option("worker", connect_.worker_file,
                         "The worker's properties; by default for a broker on this machine");
  add_overrides(distributed);

  const auto limits = std::make_shared<connect_check_arguments>();
  CLI::App& check = add(connect, "check", "Validate a connector's file without a worker, and show its first records",
                        [this, run_worker, limits] {
                          // This mode needs no property that a worker's file might lack.
                          connect_.distributed = true;
                          connect_.check = *limits;
                          return run_worker();
                        });
  check.add_option("file", connect_.connector_files, "The connector's properties, or its JSON")
      ->required()
      ->expected(1);
  check.add_option("-n,--records", limits->records, "The number of records to show; 0 only validates")
      ->capture_default_str();
  check.add_option("--wait", limits->timeout_s, "Seconds to wait for the first record")
      ->check(CLI::Range(1, 3600))
      ->capture_default_str();
  check.add_flag("--strict", limits->is_strict, "Exit with 1 if a sink's first records would fail its task");
  check.add_option("--worker-config", connect_.worker_file,
                   "A worker's properties, for converters, plug-ins and secrets");
  add_overrides(check);

  const auto told = std::make_shared<connector_arguments>();
  const auto add_call = [&](const std::string& name, const std::string& what, body run) -> CLI::App& {
    CLI::App& out = add(connect, name, what, std::move(run));
    add_worker_options(out, *told);
    return out;
  };
  const auto add_names = [&](CLI::App& to, bool is_required) {
    to.add_option("name", told->names, is_required ? "Connectors" : "Connectors; by default all")
        ->required(is_required);
  };
  add_call("list", "Names of all connectors", [this, told] { return connect_list(context_, *told); });
  CLI::App& status = add_call("status", "Show the status of connectors and their tasks",
                              [this, told] { return connect_status(context_, *told); });
  add_names(status, false);
  status.add_flag("--strict", told->is_strict, "Exit with 1 if a connector or task has failed or is stalled");
  CLI::App& create = add_call("create", "Create a connector, or update its configuration",
                              [this, told] { return connect_create(context_, *told); });
  create.add_option("file", told->file, "Its configuration, as properties or JSON; - is standard input")->required();
  create.add_option("--name", told->name, "Override the name in the file");
  for (const char* what : {"pause", "resume", "stop"}) {
    const std::string text = std::string(what) == "pause" ? "Pause connectors; their tasks stay assigned"
                             : std::string(what) == "resume"
                                 ? "Resume paused or stopped connectors"
                                 : "Stop connectors and shut down their tasks, so that their offsets can be changed";
    add_names(add_call(what, text, [this, told, what] { return connect_steer(context_, *told, what); }), true);
  }
  CLI::App& restart = add_call("restart", "Restart connectors and their failed tasks",
                               [this, told] { return connect_restart(context_, *told); });
  add_names(restart, true);
  restart.add_flag("--tasks", told->include_tasks, "All their tasks too");
  restart.add_flag("--failed", told->only_failed, "Only failed connectors and tasks");
  const auto change = std::make_shared<connector_offset_change>();
  CLI::App& offsets = add_call("offsets", "Show a connector's offsets, or change those of a stopped one",
                               [this, told, change] { return connect_offsets(context_, *told, *change); });
  offsets
      .add_option_function<std::string>(
          "name", [told](const std::string& name) { told->names = {name}; }, "The connector")
      ->required();
  offsets.add_flag("--reset", change->resets, "Remove all offsets, so that the connector starts like a new one");
  repeated(
      offsets.add_option("--set", change->sink_offsets, "The next record that a sink reads: TOPIC:PARTITION=OFFSET"))
      ->excludes("--reset");
  offsets
      .add_option("--file", change->file,
                  "Set the offsets in this file, which has the form of --output json; - is standard input")
      ->excludes("--reset", "--set");
  add_names(add_call("delete", "Delete connectors", [this, told] { return connect_delete(context_, *told); }), true);
}

}  // namespace moldau::cli
