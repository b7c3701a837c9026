#include "admin/cli/manifest/manifest_target.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/io/io_sources.hpp"
#include "admin/cli/profile/profile_store.hpp"
#include "admin/cli/profile/same_cluster.hpp"
#include "admin/cli/text/table.hpp"
#include "connect/url_secrets.hpp"

namespace moldau::cli {
namespace {

/// A job's variable that was meant to name a profile, but is empty, would lead to the default address.
result<void> check_cluster_is_named(const context& in) {
  const auto is_address = [](const std::string& pair) { return pair.starts_with(profiles::brokers_key); };
  if (in.is_bootstrap_given || !in.config_file.empty() || std::ranges::any_of(in.properties, is_address)) return {};
  if (io::provider_sources().environment("MOLDAU_PROFILE") != "") return {};
  return fail(errc::invalid_argument, "the variable MOLDAU_PROFILE is empty. Name a profile there, or give -b");
}

}  // namespace

result<std::string> check_target_cluster(const context& in, client::admin& admin, const manifest::resources& files,
                                         const manifest::selection& chosen) {
  if (!files.binding && !chosen.has_kind(manifest::kind::topic) && !chosen.has_kind(manifest::kind::user))
    return std::string();
  MOLDAU_TRY(check_cluster_is_named(in));
  MOLDAU_TRY_ASSIGN(const auto options, in.client_options());
  MOLDAU_TRY_ASSIGN(const auto cluster, admin.describe_cluster().get());
  io::note(printable(fmt::format("cluster {} at {}", cluster.id, fmt::join(options.bootstrap_servers, ","))));
  if (!files.binding || std::ranges::count(files.binding->clusters, cluster.id) > 0) return cluster.id;
  return fail(errc::invalid_argument,
              fmt::format("{}: the files are bound to the cluster {}, but this is {}", files.binding->at.of("cluster"),
                          fmt::join(files.binding->clusters, " or "), cluster.id));
}

result<std::string> check_target_worker(const context& in, client::admin& admin, connector_arguments worker,
                                        const manifest::resources& files, const manifest::selection& chosen,
                                        std::string cluster_id) {
  const bool is_needed = chosen.has_kind(manifest::kind::connector);
  const bool is_named = !worker.worker.empty();
  if (!is_named) worker.worker = connector_arguments().worker;
  const std::string shown = connect::hide_url_secrets(worker.worker);
  if (files.binding && !files.binding->workers.empty() && (is_needed || is_named)) {
    const std::string bound = fmt::format("{}", fmt::join(files.binding->workers, ", "));
    if (!share_an_address(bound, worker.worker)) {
      return fail(errc::invalid_argument,
                  fmt::format("{}: the files are bound to the worker {}, but this is {}. Name it with --worker",
                              files.binding->at.of("worker"), bound, shown));
    }
  }
  if (!is_needed) return cluster_id;
  const auto root = ask_worker(in, worker, "GET", "/");
  if (!root && !is_named)
    return fail(errc::invalid_argument, "connectors need a worker; name it with --worker: " + root.error().message);
  if (!root && files.binding)
    return fail(errc::unknown_server_error, "the worker can't be checked: " + root.error().message);
  const bool has_id = root && root->contains("kafka_cluster_id") && root->at("kafka_cluster_id").is_string();
  const std::string workers_id = has_id ? root->at("kafka_cluster_id").get<std::string>() : "";
  io::note(printable(fmt::format("worker {} of cluster {}", shown, has_id ? workers_id : "unknown")));
  if (!is_named) {
    // A production cluster's connectors must not go to a worker that happens to run on this machine.
    MOLDAU_TRY(check_cluster_is_named(in));
    MOLDAU_TRY_ASSIGN(const auto cluster, admin.describe_cluster().get());
    if (workers_id != cluster.id)
      return fail(errc::invalid_argument,
                  "the worker on this machine belongs to another cluster; name one with --worker");
  }
  if (cluster_id.empty()) return workers_id;
  if (!has_id || workers_id == cluster_id) return cluster_id;
  constexpr const char* mismatch = "the worker belongs to another cluster than the brokers";
  if (files.binding) return fail(errc::invalid_argument, mismatch);
  io::note(fmt::format("warning: {}", mismatch));
  return cluster_id;
}

}  // namespace moldau::cli
