#include "connect/worker_config.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <utility>

#include "connect/client_traffic.hpp"
#include "connect/tasks/environment.hpp"
#include "connect/worker_keys.hpp"
#include "core/security/sasl/client_settings.hpp"
#include "core/security/tls/settings.hpp"

namespace moldau::connect {
namespace {

/// Without a protocol of its own, a client couldn't use the worker's secured listener at all. The TLS settings, the
/// mechanism and the credentials are each inherited as a whole, and only if the client has none.
void inherit_login(const properties& worker, client::properties& to) {
  const auto protocol = worker.find("security.protocol");
  const auto servers = worker.find("bootstrap.servers");
  const bool has_other_servers =
      to.contains("metadata.broker.list") ||
      (to.contains("bootstrap.servers") && (servers == worker.end() || to.at("bootstrap.servers") != servers->second));
  if (protocol == worker.end() || has_other_servers || !to.insert(*protocol).second) return;
  const auto group_of = [](std::string_view name) -> std::string_view {
    if (security::tls::is_property(name)) return "tls";
    if (name.starts_with("sasl.mechanism")) return "mechanism";
    return security::sasl::is_client_property(name) ? "credentials" : "";
  };
  std::set<std::string_view> own{""};
  for (const auto& [name, text] : to) own.insert(group_of(name));
  // Another mechanism could send the worker's password in the clear.
  if (own.contains("mechanism")) own.insert("credentials");
  for (const auto& [name, text] : worker) {
    if (is_client_property(name) && !own.contains(group_of(name))) to[name] = text;
  }
}

void add_common(config_definition& to) {
  to.push_back({.name = "bootstrap.servers",
                .type = config_type::list,
                .default_value = "localhost:9092",
                .importance = importance::high,
                .doc = "The brokers to contact first"});

  for (const char* role : {"key.converter", "value.converter"}) {
    to.push_back({.name = role,
                  .type = config_type::class_name,
                  .default_value = "org.apache.kafka.connect.json.JsonConverter",
                  .importance = importance::high,
                  .doc = "The converter of connectors that name none; its settings follow this prefix. If it isn't "
                         "set, sinks detect the form"});
  }
  to.push_back({.name = "header.converter",
                .type = config_type::class_name,
                .default_value = "org.apache.kafka.connect.storage.SimpleHeaderConverter",
                .doc = "The header converter of connectors that name none; its settings follow this prefix"});
  to.push_back(
      {.name = "listeners",
       .type = config_type::list,
       .default_value = "http://localhost:8083",
       .doc = "The http:// or https:// addresses of the REST API; an empty host is every address. The default "
              "is http://:8083 with a login, with another rest.advertised.host.name, and in the container image"});
  to.push_back({.name = "admin.listeners",
                .type = config_type::list,
                .doc = "Addresses that serve /admin instead of the other listeners; an empty list disables it"});
  to.push_back(
      {.name = "access.control.allow.origin", .doc = "Origins whose web pages may use REST; each may have one *"});
  to.push_back({.name = "access.control.allow.methods",
                .doc = "The methods that a preflight response allows; GET,POST,HEAD if it isn't set"});
  to.push_back({.name = "response.http.headers.config",
                .doc = "Headers of REST responses, such as add X-Frame-Options: DENY; also set, setDate and addDate"});
  to.push_back({.name = "rest.advertised.host.name", .doc = "The host name at which other workers reach this one"});
  to.push_back({.name = "rest.advertised.port",
                .type = config_type::int32,
                .doc = "The port at which other workers reach this one",
                .most = 65535});
  to.push_back({.name = "rest.advertised.listener",
                .doc = "The listener at which other workers reach this one; by default the first http one, else https",
                .choices = {"http", "https"},
                .ignores_case = true});
  to.push_back({.name = "rest.extension.classes",
                .type = config_type::list,
                .doc = "Kafka Connect's BasicAuthSecurityRestExtension, for basic authentication; no other class"});
  to.push_back({.name = "moldau.rest.users.file",
                .doc = "A file of name=password lines; with it, REST needs basic authentication"});
  to.push_back(
      {.name = "moldau.jaas.file", .doc = "A JAAS file whose section KafkaConnect names the file of REST's users"});
  to.push_back({.name = "plugin.path",
                .type = config_type::list,
                .doc = "Folders with connectors, searched before the stock ones"});
  const auto add_number = [&](std::string_view name, config_type type, std::string_view value, std::string_view doc) {
    to.push_back(
        {.name = std::string(name), .type = type, .default_value = std::string(value), .doc = std::string(doc)});
  };
  to.push_back({.name = "moldau.audit.dir", .doc = "The directory of REST's audit log; without it there is none"});
  to.push_back({.name = "moldau.audit.file.bytes",
                .type = config_type::int64,
                .default_value = "67108864",
                .doc = "Bytes at which a file of the audit log is rotated",
                .least = 4096});
  to.push_back({.name = "moldau.audit.files",
                .type = config_type::int32,
                .default_value = "5",
                .doc = "How many files the audit log keeps of each kind",
                .least = 2,
                .most = 1000});
  to.push_back({.name = "moldau.views.dir",
                .default_value = "",
                .doc = "The folder for the local copies of materialized views' state. By default it is beside a "
                       "standalone worker's offsets, and in the temporary folder for a distributed worker"});
  add_number("offset.flush.interval.ms", config_type::int64, "60000", "Milliseconds between commits of offsets");
  add_number("offset.flush.timeout.ms", config_type::int64, "5000", "The longest that a commit may take");
  add_number("task.shutdown.graceful.timeout.ms", config_type::int64, "5000",
             "Milliseconds that a task may take to stop before it is abandoned");
  add_number("topic.creation.enable", config_type::boolean, "true",
             "Whether sources create topics as their topic.creation.* say");
  add_number("topic.tracking.enable", config_type::boolean, "true",
             "Whether each connector's topics are listed at /connectors/NAME/topics");
  add_number("topic.tracking.allow.reset", config_type::boolean, "true",
             "Whether REST may reset a connector's list of topics");
  to.push_back({.name = "connector.client.config.override.policy",
                .default_value = "All",
                .doc = "Which client properties a connector may override: All, None, Allowlist or Principal. Another "
                       "class counts as None"});
  to.push_back({.name = "connector.client.config.override.allowlist",
                .type = config_type::list,
                .doc = "The client properties that a connector may override under the policy Allowlist"});
  to.push_back(
      {.name = "config.providers",
       .type = config_type::list,
       .doc =
           "Names of providers for ${file:...}, ${env:...} and ${dir:...}, resolved when a connector or task starts"});
  to.push_back({.name = "client.id", .default_value = "", .doc = "The prefix of the ids of the worker's own clients"});
}

void add_distributed(config_definition& to) {
  to.push_back({.name = "group.id",
                .default_value = "connect-cluster",
                .importance = importance::high,
                .doc = "Workers with the same group id share their work"});
  struct storage {
    std::string_view name;
    std::string_view topic;
    std::string_view partitions;
  };
  for (const storage& one : {storage{"config", "connect-configs", ""}, storage{"offset", "connect-offsets", "25"},
                             storage{"status", "connect-status", "5"}}) {
    to.push_back({.name = fmt::format("{}.storage.topic", one.name),
                  .default_value = std::string(one.topic),
                  .importance = importance::high,
                  .doc = fmt::format("The topic of connectors' {} records; it is created if missing", one.name)});
    to.push_back({.name = fmt::format("{}.storage.replication.factor", one.name),
                  .type = config_type::int16,
                  .default_value = "3",
                  .doc = fmt::format("Replicas of the {} topic when it is created; -1: the broker's default, which "
                                     "also applies if this isn't set and the cluster has fewer than three brokers",
                                     one.name)});
    if (one.partitions.empty()) continue;
    to.push_back(
        {.name = fmt::format("{}.storage.partitions", one.name),
         .type = config_type::int32,
         .default_value = std::string(one.partitions),
         .doc = fmt::format("Partitions of the {} topic when it is created; -1: the broker's default", one.name)});
  }
  const auto add_time = [&](std::string_view name, std::string_view value, std::string_view doc) {
    to.push_back({.name = std::string(name),
                  .type = config_type::int32,
                  .default_value = std::string(value),
                  .doc = std::string(doc),
                  .least = 0});
  };
  add_time("session.timeout.ms", "10000",
           "Milliseconds without a heartbeat after which a worker is removed from the group");
  add_time("heartbeat.interval.ms", "3000", "Milliseconds between a worker's heartbeats");
  add_time("rebalance.timeout.ms", "60000", "Milliseconds that a rebalance waits for a worker");
  add_time("scheduled.rebalance.max.delay.ms", "300000",
           "Milliseconds that the work of a lost worker waits for its return");
  add_time("worker.sync.timeout.ms", "3000", "Milliseconds that a worker may take to read new configurations");
  add_time("worker.unsync.backoff.ms", "300000", "How long it stays away if it can't, with connect.protocol=eager");
  add_time("inter.worker.key.ttl.ms", "3600000", "Milliseconds for which a session key between workers is used");
  to.push_back({.name = "connect.protocol",
                .default_value = "sessioned",
                .doc = "How workers share their work",
                .choices = {"eager", "compatible", "sessioned"}});
  to.push_back({.name = "inter.worker.signature.algorithm",
                .default_value = "HmacSHA256",
                .doc = "How requests between workers are signed",
                .choices = {"HmacSHA256"}});
  to.push_back({.name = "inter.worker.verification.algorithms",
                .type = config_type::list,
                .default_value = "HmacSHA256",
                .doc = "The signatures that are accepted on requests between workers",
                .choices = {"HmacSHA256"}});
  to.push_back({.name = "exactly.once.source.support",
                .default_value = "disabled",
                .doc = "Whether sources write in transactions; a running cluster goes through preparing first",
                .choices = {"disabled", "preparing", "enabled"},
                .ignores_case = true});
}

template <typename Options>
result<Options> read_options(const client::properties& from, std::string_view role,
                             const std::shared_ptr<client::io_thread>& thread, const base::logger& log) {
  auto out = Options::from_properties(from);
  if (!out) return fail(errc::invalid_argument, fmt::format("the {}'s properties: {}", role, out.error().message));
  client::client_options* common = nullptr;
  if constexpr (requires { out->client; }) {
    common = &out->client;
  } else {
    common = &*out;
  }
  common->thread = thread;
  observe_traffic(*common);
  common->log = [log, id = common->client_id](client::log_severity how, std::string_view line) {
    if (how >= client::log_severity::warn) {
      log.warn("[{}] {}", id, line);
    } else {
      log.debug("[{}] {}", id, line);
    }
  };
  return out;
}

}  // namespace

config_definition worker_config::definition(bool is_distributed) {
  config_definition out;
  add_common(out);
  if (is_distributed) {
    add_distributed(out);
  } else {
    out.push_back({.name = "offset.storage.file.filename",
                   .default_value = "connect.offsets",
                   .importance = importance::high,
                   .doc = "The file of the sources' offsets, in Kafka Connect's format. The ids of sinks' topics are "
                          "beside it, in FILE.topic-ids"});
  }
  return out;
}

result<worker_config> worker_config::make(properties given, bool is_distributed) {
  const config_definition keys = definition(is_distributed);
  std::string mistakes;
  for (const config_value& one : validate(keys, given)) {
    for (const std::string& why : one.errors) mistakes += (mistakes.empty() ? "" : "\n") + why;
  }
  worker_config out;
  for (const auto& [name, text] : given) {
    const key_verdict verdict = classify_worker_key(name, given, keys);
    if (verdict.what == key_verdict::kind::refused) {
      mistakes += fmt::format("{}{} can't be honoured: {}", mistakes.empty() ? "" : "\n", name, verdict.reason);
    } else if (verdict.what != key_verdict::kind::honoured) {
      out.warnings_.push_back(fmt::format("{} is ignored: {}", name, verdict.reason));
    }
  }
  out.is_distributed_ = is_distributed;
  out.given_ = given;
  out.values_ = settings(keys, std::move(given));
  if (!is_distributed && out.has_exactly_once_sources()) {
    mistakes += fmt::format("{}exactly.once.source.support can't be honoured: it needs a distributed worker",
                            mistakes.empty() ? "" : "\n");
  }
  const auto check = [&](const auto& read) {
    if (!read) mistakes += (mistakes.empty() ? "" : "\n") + read.error().message;
  };
  check(out.client_options("connect"));
  check(out.producer_options({}, {}, ""));
  check(out.consumer_options({}, {}));
  if (!mistakes.empty()) return fail(errc::invalid_argument, std::move(mistakes));
  return out;
}

bool worker_config::has_exactly_once_sources() const {
  return detail::equals_without_case(detail::trim(text("exactly.once.source.support")), "enabled");
}

bool worker_config::has_transactional_leader() const {
  return has_exactly_once_sources() ||
         detail::equals_without_case(detail::trim(text("exactly.once.source.support")), "preparing");
}

client::properties worker_config::client_properties(std::string_view role, const properties& connector) const {
  client::properties out;
  for (const auto& [name, text] : all()) {
    // Admin clients take what the worker's own take; producers and consumers only its address and login.
    if (name == "bootstrap.servers" || (role == "admin" && is_client_property(name))) out[name] = text;
  }
  for (const std::string& prefix : {fmt::format("{}.", role), fmt::format("{}.override.", role)}) {
    const properties& from = prefix.ends_with("override.") ? connector : all();
    for (auto at = from.lower_bound(prefix); at != from.end() && at->first.starts_with(prefix); ++at) {
      // These configure REST, not the admin client.
      if (at->first.starts_with("admin.listeners")) continue;
      out[at->first.substr(prefix.size())] = at->second;
    }
  }
  inherit_login(all(), out);
  return out;
}

result<client::client_options> worker_config::client_options(std::string_view client_id) const {
  client::properties from;
  for (const auto& [name, text] : all()) {
    if (is_client_property(name)) from[name] = text;
  }
  const std::string_view own = text("client.id");
  from["client.id"] = own.empty() ? std::string(client_id) : fmt::format("{}-{}", own, client_id);
  return read_options<client::client_options>(from, "worker", thread_, log_);
}

result<client::producer_options> worker_config::producer_options(const task_id& of, const properties& connector,
                                                                 std::string_view kind) const {
  client::properties from = client_properties("producer", connector);
  if (from.contains("transactional.id")) {
    return fail(errc::invalid_argument, "the producer's transactional.id can't be set: the worker chooses it");
  }
  // A record that was read must not be lost to a broker that is away for long. Retries neither double nor reorder it.
  from.try_emplace("delivery.timeout.ms", "2147483647");
  from.try_emplace("client.id", fmt::format("{}{}", kind, of.text()));
  // A source that is faster than the brokers fills any buffer, and a deeper one doesn't make it faster. A producer
  // that is tuned for large batches keeps the client's default.
  constexpr std::array sizes{
      "buffer.memory", "queue.buffering.max.kbytes", "max.request.size", "message.max.bytes", "batch.size",
      "linger.ms",     "queue.buffering.max.ms"};
  if (std::ranges::none_of(sizes, [&](const char* name) { return from.contains(name); })) {
    from["buffer.memory"] = "8388608";
  }
  return read_options<client::producer_options>(from, "producer", thread_, log_);
}

result<client::consumer_options> worker_config::consumer_options(const task_id& of, const properties& connector) const {
  client::properties from = client_properties("consumer", connector);
  from.try_emplace("group.id", fmt::format("connect-{}", of.connector));
  from.try_emplace("client.id", fmt::format("connector-consumer-{}", of.text()));
  from["enable.auto.commit"] = "false";
  return read_options<client::consumer_options>(from, "consumer", thread_, log_);
}

result<client::client_options> worker_config::admin_options(std::string_view connector_name,
                                                            const properties& connector) const {
  client::properties from = client_properties("admin", connector);
  from.try_emplace("client.id", fmt::format("connector-adminclient-{}", connector_name));
  return read_options<client::client_options>(from, "admin client", thread_, log_);
}

}  // namespace moldau::connect
