#include "server/broker/admin_port.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <ranges>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/hosts.hpp"
#include "core/config/users_file.hpp"
#include "core/http/host_check.hpp"
#include "core/security/audit/http_events.hpp"
#include "core/security/basic_login.hpp"
#include "core/security/tls/https.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/directories/directory_health.hpp"
#include "server/broker/lag/lag_text.hpp"
#include "server/broker/lifecycle.hpp"
#include "server/broker/membership/broker_membership.hpp"
#include "server/broker/sampling.hpp"
#include "server/broker/wiring/metadata_service.hpp"

namespace moldau::broker {
namespace {

/// Leaves only the series without labels. The labelled ones of a metric are adjacent in the text.
void erase_labelled_series(std::string& text, std::string_view metric) {
  const std::string line_start = fmt::format("\n{}{{", metric);
  const std::size_t first = text.find(line_start);
  if (first == std::string::npos) return;
  text.erase(first, text.find('\n', text.rfind(line_start) + 1) - first);
}

/// For a node that is only a controller: dashboards count these series to count brokers, and average them.
std::string without_broker_series(std::string_view text) {
  static constexpr auto prefixes = std::to_array<std::string_view>(
      {"kafka_log_logmanager_", "kafka_server_brokertopicmetrics_", "kafka_server_fetchsessioncache_",
       "kafka_server_kafkaserver_brokerstate", "kafka_server_replica", "moldau_journal_", "moldau_replica_",
       "moldau_replicas_", "moldau_share_", "moldau_transaction"});
  constexpr std::size_t comment_start_length = std::string_view("# HELP ").size();
  std::string out;
  for (const auto part : std::views::split(text, '\n')) {
    const std::string_view line(part.begin(), part.end());
    const std::string_view name = line.starts_with('#') ? line.substr(comment_start_length) : line;
    if (line.empty() || std::ranges::any_of(prefixes, [&](auto prefix) { return name.starts_with(prefix); })) continue;
    out.append(line).push_back('\n');
  }
  return out;
}

result<http::secure_layer> admin_https(rt::world& world, const config::broker_config& config) {
  security::tls::property_map given;
  for (const std::string_view name : {"moldau.admin.ssl.keystore.location", "moldau.admin.ssl.keystore.password",
                                      "moldau.admin.ssl.key.password", "moldau.admin.ssl.truststore.location",
                                      "moldau.admin.ssl.truststore.password", "moldau.admin.ssl.client.auth"}) {
    given.emplace(name.substr(name.find("ssl.")), config.string(name));
  }
  MOLDAU_TRY_ASSIGN(security::tls::settings settings, security::tls::read_settings(given));
  if (settings == security::tls::settings{}) return http::secure_layer();
  if (settings.keystore_location.empty()) {
    return fail(errc::invalid_config,
                "moldau.admin.ssl.keystore.location must be set with the other moldau.admin.ssl.*");
  }
  if (settings.client_auth != security::tls::client_auth::none && settings.truststore_location.empty()) {
    return fail(errc::invalid_config, "moldau.admin.ssl.client.auth needs moldau.admin.ssl.truststore.location");
  }
  return security::tls::reloading_https(world, std::move(settings), security::tls::side::server);
}

result<http::server::options> admin_server_options(rt::world& world, const config::broker_config& config) {
  http::server::options out;
  MOLDAU_TRY_ASSIGN(out.secure, admin_https(world, config));
  const std::string& path = config.string("moldau.admin.users.file");
  const bool is_https = !config.string("moldau.admin.ssl.keystore.location").empty();
  if (path.empty() && !is_https && base::is_loopback(config.string("moldau.admin.host"))) {
    std::vector<std::string> own_names;
    for (const config::endpoint& one : config.advertised_listeners()) own_names.push_back(one.host);
    for (const config::endpoint& one : config.advertised_controller_listeners()) own_names.push_back(one.host);
    out.check_access = http::refuse_other_hosts(std::move(own_names));
  }
  if (path.empty()) return out;
  MOLDAU_TRY_ASSIGN(const shared_bytes text, world.files().read_file(path, 1U << 20U));
  MOLDAU_TRY_ASSIGN(security::basic_users users, config::parse_users_file(path, as_text(text)));
  MOLDAU_TRY(security::check_password_hashes(users));
  // Probes, as Kubernetes sends them, have no password.
  const auto is_probe = [](const http::request& head) { return head.path == "/healthz" || head.path == "/readyz"; };
  out.check_login = security::basic_login(world, users, is_probe);
  return out;
}

}  // namespace

node_state state_of(const lifecycle& life) {
  if (life.failure()) return node_state::failed;
  if (life.phase() == node_phase::recovering || life.phase() == node_phase::joining) return node_state::recovering;
  if (life.is_starting()) return node_state::starting;
  return life.phase() == node_phase::serving ? node_state::serving : node_state::stopping;
}

admin_port::admin_port(control_plane& owner, const base::metrics& registry)
    : node_(owner),
      registry_(registry),
      started_(owner.main_world().now()),
      started_wall_ms_(owner.main_world().wall_ms()),
      lag_(std::make_unique<lag_meter>(owner)) {}

admin_port::~admin_port() = default;

result<void> admin_port::start(const config::broker_config& config) {
  const std::int32_t port = config.int32("moldau.admin.port");
  if (port < 0) return {};
  auto options = admin_server_options(node_.main_world(), config);
  if (!options)
    return fail(errc::invalid_config, fmt::format("cannot secure the admin port: {}", options.error().message));
  options->observer = security::audit::http_events{node_.audit_log(), &node_.main_world(), "admin"}.observer();
  auto server = std::make_unique<http::server>(node_.main_world(), *std::move(options));
  server->route(http::method::get, "/healthz",
                [this](const http::request&) -> rt::task<http::response> { return healthz(); });
  server->route(http::method::get, "/readyz",
                [this](const http::request&) -> rt::task<http::response> { return readyz(); });
  server->route(http::method::get, "/metrics",
                [this](const http::request&) -> rt::task<http::response> { return scrape(metrics_layout::standard); });
  server->route(http::method::get, "/metrics/jmx",
                [this](const http::request&) -> rt::task<http::response> { return scrape(metrics_layout::jmx); });
  const rt::endpoint at{config.string("moldau.admin.host"), static_cast<std::uint16_t>(port)};
  if (auto opened = server->listen(at); !opened) {
    const bool chosen = config.origin_of("moldau.admin.port").source != config::config_source::default_value;
    if (!chosen && opened.error().code == errc::already_exists) {
      node_.log().warn(
          "{} is in use, so /metrics and /healthz aren't served: give this broker a moldau.admin.port of its own, or "
          "-1",
          at.to_string());
      return {};
    }
    return fail(opened.error().code,
                fmt::format("cannot serve /metrics and /healthz on {}: {}. Change `moldau.admin.port` (-1 serves "
                            "neither), or stop what listens there.",
                            at.to_string(), opened.error().message));
  }
  server_ = std::move(server);
  return {};
}

rt::task<void> admin_port::stop() {
  co_await lag_->stop();
  if (server_ != nullptr) co_await server_->stop();
  server_.reset();
}

std::optional<rt::endpoint> admin_port::local() const {
  return server_ == nullptr ? std::nullopt : std::optional(server_->local());
}

rt::task<http::response> admin_port::healthz() const {
  constexpr int unavailable = 503;
  switch (state_of(node_.life())) {
    case node_state::serving:
      co_return http::response{.body = "serving\n"};
    case node_state::starting:
      co_return http::response{.status = unavailable, .body = "The broker is starting.\n"};
    case node_state::recovering:
      co_return http::response{.status = unavailable, .body = "The broker is starting: it is opening its logs.\n"};
    case node_state::stopping:
      co_return http::response{.status = unavailable, .body = "The broker is stopping.\n"};
    case node_state::failed:
      break;
  }
  co_return http::response{.status = unavailable,
                           .body = fmt::format("The broker has failed: {}\n", node_.life().failure()->message)};
}

rt::task<http::response> admin_port::readyz() const {
  const node_state state = state_of(node_.life());
  const bool awaits_leader =
      state == node_state::starting && is_quorum_started_ && !node_.metadata().quorum().has_live_leader();
  if (state != node_state::serving && !awaits_leader) co_return co_await healthz();
  std::string why = node_.directories().describe_awaited_disk();
  if (why.empty()) why = node_.metadata().replica().why_not_ready();
  if (why.empty() && node_.view().config->is_broker() && !node_.membership().is_unfenced()) {
    why = "the controller has fenced this broker, or doesn't know it";
  }
  if (why.empty()) co_return http::response{.body = "ready\n"};
  constexpr int unavailable = 503;
  co_return http::response{.status = unavailable, .body = fmt::format("The node isn't ready: {}.\n", why)};
}

rt::task<http::response> admin_port::scrape(metrics_layout layout) {
  rt::world& world = node_.main_world();
  const bool is_broker = node_.view().config == nullptr || node_.view().config->is_broker();
  const bool has_groups = is_broker && state_of(node_.life()) == node_state::serving;
  std::vector<group_lag> groups;
  if (has_groups) groups = co_await lag_->measure();
  const std::int64_t now_ms = world.wall_ms();
  node_sample sample = co_await take_sample(node_, is_quorum_started_);
  sample.uptime_seconds = std::chrono::duration<double>(world.now() - started_).count();
  sample.start_seconds = static_cast<double>(started_wall_ms_) / 1000;
  sample.earlier = older_reading_;
  sample.layout = layout;
  // With many partitions the text is long, so it is written where it holds up nobody.
  std::string text = co_await world.offload([&] {
    complete(world.files(), sample);
    std::string counted = registry_.text();
    if (layout == metrics_layout::standard) {
      // These were released without labels: series by topic would double the sums of existing queries.
      erase_labelled_series(counted, "kafka_server_brokertopicmetrics_failedproducerequests_total");
      erase_labelled_series(counted, "kafka_server_brokertopicmetrics_failedfetchrequests_total");
    }
    counted += to_text(sample);
    if (!is_broker) return without_broker_series(counted);
    if (has_groups) counted += group_series(groups, now_ms, sample.shows_partitions()) + topic_series(sample);
    return counted;
  });
  constexpr double seconds_between_readings = 10;
  if (sample.of_process && sample.uptime_seconds - newer_reading_.uptime_seconds >= seconds_between_readings) {
    older_reading_ = std::exchange(newer_reading_, {sample.uptime_seconds, sample.of_process->cpu_seconds});
  }
  co_return http::response{.content_type = std::string(base::metrics::content_type), .body = std::move(text)};
}

}  // namespace moldau::broker
