#include "admin/cli/setup/cluster_files.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <span>
#include <string_view>

#include "admin/cli/text/property_text.hpp"
#include "core/base/hosts.hpp"

namespace moldau::cli::setup {
namespace {

constexpr int client_port = 9092;
constexpr int controller_port = 9093;
constexpr int internal_port = 9094;
constexpr int admin_port = 9464;
constexpr int registry_port = 8081;
constexpr int worker_port = 8083;
/// Between the ports of two nodes on one host.
constexpr int port_step = 10;

int port_of(const cluster_plan& plan, std::size_t index, int first) {
  return first +
         (port_step * static_cast<int>(std::ranges::count(std::span(plan.hosts).first(index), plan.hosts[index])));
}

std::string advertised(const cluster_plan& plan, std::size_t index, int first_port) {
  return fmt::format("{}:{}", plan.hosts[index], port_of(plan, index, first_port));
}

/// A machine often can't bind the address that others know it by.
std::string bound(const cluster_plan& plan, std::size_t index, int first_port) {
  if (base::is_loopback(plan.hosts[index])) return advertised(plan, index, first_port);
  return fmt::format("0.0.0.0:{}", port_of(plan, index, first_port));
}

std::string all_nodes(const cluster_plan& plan, int first_port, std::string_view scheme = {}) {
  std::vector<std::string> out(plan.hosts.size(), std::string(scheme));
  for (std::size_t index = 0; index < out.size(); ++index) out[index] += advertised(plan, index, first_port);
  return fmt::format("{}", fmt::join(out, ","));
}

std::string installed_folder(const cluster_plan& plan, const std::string& part) {
  return plan.is_for_package ? "/etc/moldau" : escape_property_value(plan.folder + "/" + part);
}

/// With Java's names, so that Kafka's tools can read it too.
std::string login_lines(const cluster_plan& plan, const std::string& authority, std::string_view user,
                        const std::string& password) {
  return fmt::format(R"(bootstrap.servers={}
security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location={}
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="{}" password="{}";
)",
                     all_nodes(plan, client_port), authority, user, password);
}

}  // namespace

std::string node_properties(const cluster_plan& plan, std::size_t index) {
  const bool is_voter = index < plan.voters;
  const std::string folder = installed_folder(plan, fmt::format("node-{}", index + 1));
  std::vector<std::string> voters(plan.voters);
  for (std::size_t i = 0; i < plan.voters; ++i)
    voters[i] = fmt::format("{}@{}", i + 1, advertised(plan, i, controller_port));
  const auto listeners = [&](const auto& address) {
    return fmt::format("CLIENT://{},INTERNAL://{}{}", address(plan, index, client_port),
                       address(plan, index, internal_port),
                       is_voter ? ",CONTROLLER://" + address(plan, index, controller_port) : "");
  };
  const std::string& host = plan.hosts[index];
  std::string out = fmt::format(
      R"(process.roles={roles}
node.id={id}
log.dirs={data}
controller.quorum.voters={voters}
default.replication.factor={replicas}
min.insync.replicas={in_sync}
offsets.topic.replication.factor={replicas}
transaction.state.log.replication.factor={replicas}
transaction.state.log.min.isr={in_sync}
share.coordinator.state.topic.replication.factor={replicas}
share.coordinator.state.topic.min.isr={in_sync}

# Clients log in with passwords, and nodes with certificates.
listeners={bound}
advertised.listeners={advertised}
listener.security.protocol.map=CLIENT:SASL_SSL,INTERNAL:SSL,CONTROLLER:SSL
inter.broker.listener.name=INTERNAL
controller.listener.names=CONTROLLER
sasl.enabled.mechanisms=SCRAM-SHA-512
connections.max.reauth.ms=3600000
ssl.keystore.type=PEM
ssl.keystore.location={folder}/node.pem
ssl.truststore.type=PEM
ssl.truststore.location={folder}/ca.crt
listener.name.internal.ssl.client.auth=required
listener.name.controller.ssl.client.auth=required
ssl.principal.mapping.rules=RULE:^CN=moldau-node$/moldau-node/

# Other users may do only what an ACL allows.
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin;User:moldau-node

# The schema registry has the same users and ACLs.
moldau.schema.registry.listener=https://{registry}
moldau.schema.registry.ssl.keystore.location={folder}/node.pem
moldau.schema.registry.acls.enable=true

# Metrics and probes, for this machine only.
moldau.admin.host={admin_host}
moldau.admin.port={admin_port}
)",
      fmt::arg("roles", is_voter ? "broker,controller" : "broker"), fmt::arg("id", index + 1),
      fmt::arg("data", plan.is_for_package ? "/var/lib/moldau/cluster" : folder + "/data"),
      fmt::arg("voters", fmt::format("{}", fmt::join(voters, ","))), fmt::arg("replicas", plan.voters),
      fmt::arg("in_sync", (plan.voters / 2) + 1), fmt::arg("bound", listeners(bound)),
      fmt::arg("advertised", listeners(advertised)), fmt::arg("folder", folder),
      fmt::arg("registry", bound(plan, index, registry_port)),
      fmt::arg("admin_host", base::is_loopback(host) && host != "localhost" ? host : "127.0.0.1"),
      fmt::arg("admin_port", port_of(plan, index, admin_port)));
  if (!is_voter) return out;
  return out + fmt::format(
                   "\n# Only the first start needs these two lines.\nmoldau.initial.user=admin\n"
                   "moldau.initial.password={}\n",
                   plan.admin_password);
}

std::string worker_properties(const cluster_plan& plan) {
  const std::string folder = installed_folder(plan, "connect");
  // In the package's folder, ca.crt belongs to the broker's user.
  const std::string authority = folder + "/connect-ca.crt";
  std::string out =
      "# Connectors use this login too.\n" + login_lines(plan, authority, "connect", plan.worker_password);
  out += fmt::format(R"(
group.id=connect-cluster
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
status.storage.topic=connect-status
config.storage.replication.factor=-1
offset.storage.replication.factor=-1
status.storage.replication.factor=-1

listeners=https://{0}
rest.advertised.host.name={1}
listeners.https.ssl.keystore.location={2}/connect.pem
listeners.https.ssl.truststore.location={3}
moldau.rest.users.file={2}/connect-users.properties
)",
                     bound(plan, 0, worker_port), plan.hosts.front(), folder, authority);
  for (const std::string_view role : {"key", "value"}) {
    out += fmt::format(R"(
{0}.converter.schema.registry.url={1}
{0}.converter.schema.registry.ssl.truststore.location={2}
{0}.converter.basic.auth.user.info=connect:{3}
)",
                       role, all_nodes(plan, registry_port, "https://"), authority, plan.worker_password);
  }
  return out;
}

std::string console_tls_properties(const cluster_plan& plan) {
  return fmt::format("ssl.keystore.location={}/console/console.pem\n", escape_property_value(plan.folder));
}

std::string admin_properties(const cluster_plan& plan) {
  return login_lines(plan, escape_property_value(plan.folder) + "/ca.crt", "admin", plan.admin_password) +
         fmt::format("schema.registry.url={}\nmoldau.connect.url=https://{}\nmoldau.share.login=true\n",
                     all_nodes(plan, registry_port, "https://"), advertised(plan, 0, worker_port));
}

}  // namespace moldau::cli::setup
