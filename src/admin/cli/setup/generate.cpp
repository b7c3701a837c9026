#include "admin/cli/setup/generate.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <ranges>
#include <set>
#include <string_view>
#include <utility>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_password.hpp"
#include "admin/cli/io/io_user_files.hpp"
#include "admin/cli/profile/profile_store.hpp"
#include "admin/cli/setup/authority.hpp"
#include "admin/cli/setup/cluster_files.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "core/base/hosts.hpp"
#include "core/security/password_hash.hpp"

namespace moldau::cli {
namespace setup {
namespace {

constexpr std::size_t usual_voters = 3;
constexpr std::size_t nodes_max = 30;
constexpr std::size_t password_length = 26;
constexpr std::size_t salt_length = 16;
/// Holds the first run's options, so that later runs needn't repeat them.
constexpr const char* plan_file = "/generated.properties";

std::unexpected<error> refusal(std::string why) {
  return fail(errc::invalid_argument, std::move(why));
}

result<void> check_hosts(const cluster_plan& plan) {
  if (plan.hosts.size() > nodes_max) return refusal(fmt::format("--hosts takes at most {} nodes", nodes_max));
  if (plan.hosts.size() < plan.voters)
    return refusal("--hosts needs one node, or at least three: two survive no failure");
  const auto is_allowed = [](unsigned char letter) {
    return std::isalnum(letter) != 0 || letter == '-' || letter == '.';
  };
  for (const std::string& host : plan.hosts) {
    if (host.empty() || host == "0.0.0.0" || !std::ranges::all_of(host, is_allowed)) {
      return refusal(fmt::format("'{}' should be a machine's name or IPv4 address, without a port", printable(host)));
    }
    if (base::is_loopback(host) != base::is_loopback(plan.hosts.front())) {
      return refusal("--hosts mixes a loopback address with other machines, which couldn't reach it");
    }
  }
  if (plan.is_for_package && std::set(plan.hosts.begin(), plan.hosts.end()).size() < plan.hosts.size()) {
    return refusal("--for-package needs --hosts with another machine for each node");
  }
  return {};
}

result<void> continue_earlier_plan(cluster_plan& plan) {
  MOLDAU_TRY_ASSIGN(const auto earlier, profiles::read_all(plan.folder + plan_file));
  const std::string listed = profiles::value_in(earlier, "cluster.hosts");
  std::vector<std::string> hosts;
  for (const auto part : std::views::split(listed, ',')) hosts.emplace_back(part.begin(), part.end());
  if (plan.hosts.empty()) plan.hosts = hosts;
  if (std::ranges::mismatch(hosts, plan.hosts).in1 != hosts.end()) {
    return refusal(
        fmt::format("{} is for the hosts {}. Add new hosts after those, or name another folder", plan.folder, listed));
  }
  const bool was_for_package = profiles::value_in(earlier, "for.package") == "true";
  if (plan.is_for_package && !was_for_package) {
    return refusal(fmt::format("{} was generated without --for-package. Name another folder", plan.folder));
  }
  plan.is_for_package = was_for_package;
  plan.voters = profiles::value_in(earlier, "cluster.voters") == "1" ? 1 : usual_voters;
  return {};
}

class generator {
 public:
  explicit generator(const generate_arguments& given)
      : plan_{.folder = io::absolute_path(given.folder), .hosts = given.hosts, .is_for_package = given.is_for_package},
        renews_(given.renews) {}

  /// Returns the names of the files that it wrote.
  result<std::vector<std::string>> run() {
    if (plan_.folder.contains(',')) return refusal("the folder's path has a comma, which log.dirs can't hold");
    MOLDAU_TRY(io::path_exists(plan_.folder + plan_file) ? continue_earlier_plan(plan_) : begin_cluster());
    MOLDAU_TRY(check_hosts(plan_));
    MOLDAU_TRY_ASSIGN(authority_.key, io::read_file(plan_.folder + "/ca.key"));
    MOLDAU_TRY_ASSIGN(authority_.certificate, io::read_file(plan_.folder + "/ca.crt"));
    MOLDAU_TRY_ASSIGN(plan_.admin_password, io::read_password(plan_.folder + "/admin.password", "admin"));
    MOLDAU_TRY_ASSIGN(plan_.worker_password, io::read_password(plan_.folder + "/connect.password", "connect"));
    MOLDAU_TRY(io::write_private_file(plan_.folder + plan_file,
                                      fmt::format("cluster.hosts={}\ncluster.voters={}\nfor.package={}\n",
                                                  fmt::join(plan_.hosts, ","), plan_.voters, plan_.is_for_package)));
    MOLDAU_TRY(add("admin.properties", admin_properties(plan_)));
    for (std::size_t index = 0; index < plan_.hosts.size(); ++index) MOLDAU_TRY(add_node(index));
    MOLDAU_TRY(add_services());
    return written_;
  }

 private:
  result<void> begin_cluster() {
    if (renews_) return refusal(fmt::format("{} has no generated cluster to renew", plan_.folder));
    MOLDAU_TRY_ASSIGN(const auto names, io::names_in_folder(plan_.folder));
    if (!names.empty()) return refusal(fmt::format("{} has other files. Name a new folder", plan_.folder));
    if (plan_.hosts.empty()) plan_.hosts.assign(usual_voters, "localhost");
    plan_.voters = plan_.hosts.size() == 1 ? 1 : usual_voters;
    MOLDAU_TRY(check_hosts(plan_));
    const key_pair authority = make_authority();
    MOLDAU_TRY(add("ca.key", authority.key));
    MOLDAU_TRY(add("ca.crt", authority.certificate));
    MOLDAU_TRY(add("admin.password", make_secret(password_length) + "\n"));
    return add("connect.password", make_secret(password_length) + "\n");
  }

  result<void> add_node(std::size_t index) {
    const std::string folder = fmt::format("node-{}/", index + 1);
    MOLDAU_TRY(add(folder + "server.properties", node_properties(plan_, index)));
    MOLDAU_TRY(add(folder + "ca.crt", authority_.certificate));
    return add_certificate(folder + "node.pem", "moldau-node", {plan_.hosts[index]});
  }

  result<void> add_services() {
    MOLDAU_TRY(add("connect/connect.properties", worker_properties(plan_)));
    MOLDAU_TRY(add("connect/connect-ca.crt", authority_.certificate));
    MOLDAU_TRY_ASSIGN(const std::string hash, security::hash_password(plan_.admin_password, make_secret(salt_length)));
    MOLDAU_TRY(add("connect/connect-users.properties", fmt::format("admin={}\n", hash)));
    MOLDAU_TRY(add_certificate("connect/connect.pem", "connect", plan_.hosts));
    MOLDAU_TRY(add("console/tls.properties", console_tls_properties(plan_)));
    return add_certificate("console/console.pem", "console", plan_.hosts);
  }

  result<void> add_certificate(const std::string& name, const std::string& subject,
                               const std::vector<std::string>& hosts) {
    MOLDAU_TRY_ASSIGN(const std::string text, issue_certificate(authority_, subject, hosts));
    return add(name, text, renews_);
  }

  /// The user may have edited an existing file.
  result<void> add(const std::string& name, std::string_view content, bool replaces = false) {
    const std::string path = plan_.folder + "/" + name;
    if (!replaces && io::path_exists(path)) return {};
    written_.push_back(name);
    MOLDAU_TRY(io::write_private_file(path, content));
    // The authority's certificate is public, and applications run as other users.
    return name.ends_with("ca.crt") ? io::make_readable_by_all(path) : result<void>();
  }

  cluster_plan plan_;
  bool renews_;
  key_pair authority_;
  std::vector<std::string> written_;
};

}  // namespace
}  // namespace setup

int cluster_generate(const context& in, const generate_arguments& given) {
  if (given.folder.empty()) return report_usage("the folder's name is empty");
  const auto written = setup::generator(given).run();
  if (!written) return report(written.error());
  if (in.output == output_form::json) {
    print_json({{"folder", io::absolute_path(given.folder)}, {"written", *written}});
  } else if (written->empty()) {
    fmt::print("{} is complete; nothing was changed\n", printable(given.folder));
  } else {
    fmt::print("wrote these files in {}:\n  {}\n", printable(given.folder), fmt::join(*written, "\n  "));
  }
  return exit_ok;
}

}  // namespace moldau::cli
