#include "admin/cli/debug/bundle.hpp"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <sys/utsname.h>

#include <functional>
#include <map>
#include <utility>

#include "admin/cli/admin/access_commands.hpp"
#include "admin/cli/admin/transaction_commands.hpp"
#include "admin/cli/cluster/cluster_commands.hpp"
#include "admin/cli/cluster/cluster_moves.hpp"
#include "admin/cli/cluster/cluster_state.hpp"
#include "admin/cli/commands.hpp"
#include "admin/cli/debug/masking.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_archive.hpp"
#include "admin/cli/io/io_capture.hpp"
#include "admin/cli/io/io_find_files.hpp"
#include "admin/cli/io/io_http.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/services/connect_transport.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/operations/connect_cluster.hpp"
#include "connect/url_secrets.hpp"
#include "core/config/text.hpp"
#include "core/values/percent_encoding.hpp"

namespace moldau::cli {
namespace {

constexpr std::size_t bundled_log_bytes_max = std::size_t{8} << 20U;

/// A cluster with a fault fails many requests, so each part is collected by itself. No part fetches a record.
struct bundle_collector {
  context in;
  const bundle_arguments& given;
  client::admin& admin;
  std::string folder;
  std::map<std::string, std::string> files = {};
  std::vector<std::string> problems = {};
  std::map<std::string, std::string> nodes_by_admin_url = {};

  void add_file(const std::string& name, std::string content) { files[folder + "/" + name] = std::move(content); }
  void add_json(const std::string& name, const json& content) {
    add_file(name, content.dump(2, ' ', false, json::error_handler_t::replace) + "\n");
  }
  void add_problem(std::string_view part, std::string_view cause) {
    if (cause.starts_with("moldau: ")) cause.remove_prefix(cause.find(' ') + 1);
    problems.push_back(fmt::format("{}: {}", part, config::trimmed(mask_log(cause))));
    io::note(printable(problems.back().substr(0, problems.back().find('\n'))));
  }

  void add_command(const std::string& name, const std::function<void()>& command) {
    const auto printed = io::capture_output(command);
    if (!printed) return add_problem(name, printed.error().message);
    if (!printed->out.empty()) add_file(name + ".json", connect::hide_url_secrets_in_message(printed->out));
    if (!printed->err.empty()) add_problem(name, printed->err);
  }

  void add_cluster_state() {
    add_command("cluster", [&] { cluster_describe(in); });
    add_command("health", [&] { cluster_health(in); });
    add_command("quorum", [&] { cluster_quorum(in); });
    add_command("features", [&] { cluster_features(in); });
    add_command("clients", [&] { cluster_clients(in, {}); });
    add_command("log-dirs", [&] { cluster_log_dirs(in, {}); });
    add_command("moves", [&] { cluster_moves(in, {}); });
    add_command("topics", [&] { topic_describe(in, {.internal = true}); });
    add_command("transactions", [&] { transaction_list(in, {}); });
    add_command("quotas", [&] { quota_list(in, {}); });
    const auto acls = admin.describe_acls().get();
    if (acls || acls.error().code != errc::security_disabled) add_command("acls", [&] { acl_list(in, {}); });
    add_groups();
  }

  void add_groups() {
    const auto listed = admin.list_groups_by_broker().get();
    if (!listed) return add_problem("groups", listed.error().message);
    group_arguments all;
    for (const auto& [broker, groups] : *listed) {
      if (!groups) add_problem(fmt::format("groups of broker {}", broker.value()), groups.error().message);
      for (const auto& one : groups.value_or(std::vector<client::listed_group>())) all.names.push_back(one.id);
    }
    if (!all.names.empty()) add_command("groups", [&] { group_describe(in, all); });
  }

  void add_broker(const client::cluster_node& node) {
    const client::config_resource broker{client::resource_type::broker, std::to_string(node.id.value())};
    const std::string name = "node-" + broker.name;
    if (node.is_fenced) return add_problem(name, "the broker is fenced. If it runs, name it with --admin-url");
    auto described = admin.describe_configs({broker}).get();
    const auto entries = described ? (*described)[broker] : std::unexpected(described.error());
    if (!entries) return add_problem(name, entries.error().message);
    std::map<std::string, std::string> values;
    for (const client::config_entry& one : *entries) values[one.name] = one.value.value_or("");
    const auto masked = operations::hide_secrets(values, {});
    json shown{{"set", json::object()}, {"defaults", json::object()}};
    for (const client::config_entry& one : *entries) {
      shown[one.source == client::config_source::default_value ? "defaults" : "set"][one.name] =
          one.is_sensitive ? std::string(connect::hidden) : masked.at(one.name);
    }
    add_json(name + "/config.json", shown);

    const std::string& port = values["moldau.admin.port"];
    if (port.empty() || port == "-1" || port == "0")
      return add_problem(name, "no metrics, because it has no known admin port");
    add_admin_port(name, fmt::format("http{}://{}:{}", values["moldau.admin.ssl.keystore.location"].empty() ? "" : "s",
                                     node.host.contains(':') ? "[" + node.host + "]" : node.host, port));
  }

  void add_admin_port(const std::string& name, const std::string& url) {
    // Of several nodes on one machine, only the first to start gets the default port.
    if (const auto [first, is_new] = nodes_by_admin_url.try_emplace(url, name); !is_new)
      return add_problem(
          name, fmt::format("{} has the same admin port, so the metrics there may be either node's", first->second));
    const io::http_credentials credentials{.user = given.admin_user,
                                           .tls = in.client_properties().value_or(client::properties())};
    for (const std::string path : {"/healthz", "/readyz", "/metrics"}) {
      const auto response = io::http(url, "GET", path, "", in.timeout_ms, credentials);
      if (!response) {
        return add_problem(
            name,
            fmt::format("no metrics: {}. If the port is local to the node, run this command there with --admin-url",
                        response.error().message));
      }
      if (response->status != 200 && response->status != 503) {
        return add_problem(name, fmt::format("{}{} responded with status {}{}", url, path, response->status,
                                             response->status == 401 ? "; give --admin-user" : ""));
      }
      add_file(name + path + ".txt", connect::hide_url_secrets_in_message(
                                         fmt::format("# {}{} {}\n{}", url, path, response->status, response->body)));
    }
  }

  /// A task's trace may quote a record, so only its state is kept.
  void add_connectors() {
    operations::connect_cluster workers(0, {given.connect.worker}, make_worker_transport(in, given.connect),
                                        in.timeout_ms);
    const auto listed = workers.take_sample();
    if (!listed) return add_problem("connectors", listed.error().message);
    json all = json::object();
    for (const operations::connector_sample& one : *listed) {
      all[one.name] = {
          {"type", one.type}, {"state", one.state}, {"tasks", one.tasks}, {"failed_tasks", one.failed_tasks}};
      const auto described = workers.describe(one.name);
      if (described) {
        all[one.name]["config"] = mask_free_text(described->at("config").get<operations::connector_config>());
      } else {
        add_problem("connector " + one.name, described.error().message);
      }
    }
    add_json("connectors.json", all);
  }

  result<void> add_logs() {
    for (std::size_t index = 0; index < given.logs.size(); ++index) {
      const std::string& path = given.logs[index];
      MOLDAU_TRY_ASSIGN(const std::string text, io::read_bounded(path, bundled_log_bytes_max, io::overflow::keep_end));
      // Segments are named *.log too.
      if (text.contains('\0'))
        return fail(
            errc::invalid_argument,
            fmt::format("{} isn't text. --log takes a node's messages, and no segment or compressed file", path));
      add_file(fmt::format("logs/{}-{:.50}", index + 1,
                           path == "-" ? "input" : values::percent_encode(path.substr(path.rfind('/') + 1))),
               mask_log(text));
    }
    return {};
  }

  void add_summary() {
    utsname system{};
    uname(&system);
    add_json("summary.json", {{"tool", in.given->version},
                              {"tool_system", fmt::format("{} {} {}", system.sysname, system.release, system.machine)},
                              {"problems", problems}});
  }
};

}  // namespace

int debug_bundle(const context& in, const bundle_arguments& given) {
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  bundle_collector bundle{in, given, *admin,
                          fmt::format("moldau-bundle-{:%Y%m%d-%H%M%S}", fmt::gmtime(io::wall_ms() / 1000))};
  bundle.in.output = output_form::json;
  if (const auto read = bundle.add_logs(); !read) return report(read.error());
  const auto cluster = admin->describe_cluster().get();
  if (cluster) {
    bundle.add_cluster_state();
    for (const client::cluster_node& node : cluster->nodes) bundle.add_broker(node);
  } else {
    bundle.add_problem("cluster", cluster.error().message);
  }
  for (std::size_t index = 0; index < given.admin_urls.size(); ++index)
    bundle.add_admin_port(fmt::format("admin-url-{}", index + 1), given.admin_urls[index]);
  if (!given.connect.worker.empty()) bundle.add_connectors();
  bundle.add_summary();

  const std::string path = given.file.empty() ? bundle.folder + ".tar.gz" : given.file;
  if (const auto written = io::write_archive(path, bundle.files); !written) return report(written.error());
  if (in.output == output_form::json) {
    print_json({{"file", path}, {"problems", bundle.problems}});
  } else {
    fmt::print("wrote {}. It has the names of hosts, topics, groups and users, so read it before you publish it\n",
               path);
    if (given.logs.empty()) fmt::print("to add a node's log: journalctl -u moldau | moldau debug bundle --log -\n");
  }
  return cluster ? exit_ok : exit_failed;
}

}  // namespace moldau::cli
