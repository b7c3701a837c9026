#include "connect/worker.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "connect/await.hpp"
#include "connect/rest/answers.hpp"
#include "connect/stores/file_offsets.hpp"
#include "core/base/hosts.hpp"
#include "core/config/property_parser.hpp"
#include "core/security/audit/http_events.hpp"

namespace moldau::connect {
namespace {

/// Time for the last offsets and statuses, and for leaving the group. By default a stop then takes at most 20 s, which
/// is less than Kubernetes allows.
constexpr std::chrono::seconds stop_margin{15};

bool is_https_listener(std::string_view text) {
  return detail::equals_without_case(text.substr(0, 8), "https://");
}

/// "http://host:8083" taken apart; the host may be missing.
result<rt::endpoint> parse_listener(std::string_view property, std::string_view text) {
  const auto refuse = [&](std::string_view why) {
    return fail(errc::invalid_argument, fmt::format("{}: '{}' {}", property, text, why));
  };
  std::string_view rest = text;
  const auto scheme = rest.find("://");
  if (scheme == std::string_view::npos) return refuse("should look like http://localhost:8083");
  if (!detail::equals_without_case(rest.substr(0, scheme), "http") && !is_https_listener(text)) {
    return refuse("is neither http nor https");
  }
  rest.remove_prefix(scheme + 3);
  while (rest.ends_with('/')) rest.remove_suffix(1);
  const auto colon = rest.ends_with(']') ? std::string_view::npos : rest.rfind(':');
  const auto port = detail::parse<std::uint16_t>(colon == std::string_view::npos ? "8083" : rest.substr(colon + 1));
  if (!port) return refuse("has no port");
  std::string host(rest.substr(0, colon));
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  return rt::endpoint{.host = std::move(host), .port = *port};
}

bool is_every_address(const rt::endpoint& at) {
  return at.host.empty() || at.host == "0.0.0.0" || at.host == "::";
}

bool is_audited_change(const http::request& request) {
  using enum http::method;
  return request.verb != get && request.verb != head && request.verb != options && request.parameter("plugin").empty();
}

security::audit::log_options worker_audit_options(const worker_config& config) {
  return {.directory = std::string(detail::trim(config.text("moldau.audit.dir"))),
          .file_max_bytes = config.integer("moldau.audit.file.bytes"),
          .files_max = static_cast<std::int32_t>(config.integer("moldau.audit.files"))};
}

std::vector<std::string> plugin_path(const worker_config& config, std::vector<std::string> stock) {
  std::vector<std::string> out = detail::split(config.text("plugin.path"));
  out.insert(out.end(), stock.begin(), stock.end());
  return out;
}

}  // namespace

result<properties> read_properties_file(std::string_view path, std::string_view text) {
  const config::parsed_properties parsed = config::parse_properties(text);
  if (!parsed.mistakes.empty()) {
    return fail(errc::invalid_argument, config::to_text(parsed.mistakes, std::string(path)));
  }
  properties out;
  for (const config::property_line& one : parsed.properties) out.insert_or_assign(one.key, one.value);
  return out;
}

result<connector_file> read_connector_file(std::string_view path, std::string_view text) {
  connector_file out;
  std::string_view bare = text;
  if (bare.starts_with("\xef\xbb\xbf")) bare.remove_prefix(3);
  if (detail::trim(bare).starts_with('{')) {
    const auto refuse = [&](const error& why) {
      return fail(errc::invalid_argument, fmt::format("{}: {}", path, why.message));
    };
    const auto given = read_object(bare);
    if (!given) return refuse(given.error());
    const bool has_parts = given->contains("config") && (*given)["config"].is_object();
    auto config = read_properties(has_parts ? (*given)["config"] : *given);
    if (!config) return refuse(config.error());
    out.config = *std::move(config);
    if (has_parts && given->contains("name") && (*given)["name"].is_string()) out.name = (*given)["name"];
    if (has_parts && given->contains("initial_state") && (*given)["initial_state"].is_string()) {
      out.target = parse_target_state((*given)["initial_state"].get<std::string>());
      if (!out.target) return fail(errc::invalid_argument, fmt::format("{}: there is no such initial_state", path));
    }
  } else {
    MOLDAU_TRY_ASSIGN(out.config, read_properties_file(path, text));
  }
  if (out.name.empty()) out.name = settings({}, out.config).text("name");
  if (out.name.empty()) return fail(errc::invalid_argument, fmt::format("{}: 'name' is missing", path));
  return out;
}

std::vector<rt::endpoint> worker::endpoints() const {
  std::vector<rt::endpoint> out;
  for (const auto& one : servers_) out.push_back(one->local());
  return out;
}

/// Tells the herder of every change, and the group of those that its work has to be divided for.
class worker::listener final : public config_listener {
 public:
  explicit listener(worker& of) : of_(of) {}

  void connector_changed(const std::string& name) override {
    const bool exists = of_.configs_->find(name) != nullptr;
    const bool is_new = exists ? known_.insert(name).second : known_.erase(name) > 0;
    of_.work_->connector_changed(name);
    if (is_new && of_.group_) of_.group_->configs_changed();
  }
  void tasks_changed(const std::string& name) override {
    of_.work_->tasks_changed(name);
    if (of_.group_) of_.group_->configs_changed();
  }
  void target_changed(const std::string& name) override { of_.work_->target_changed(name); }
  void restart_asked(const restart_request& which) override { of_.work_->restart_asked(which); }
  void level_changed(const std::string& logger, const std::string& level) override {
    if (const auto parsed = parse_level(level)) of_.in_.home.log().set_level(*parsed);
    if (of_.api_) of_.api_->level_changed();
    of_.work_->level_changed(logger, level);
  }

 private:
  worker& of_;
  std::set<std::string> known_;
};

worker::worker(options chosen)
    : in_(std::move(chosen)), known_(in_.loader, plugin_path(in_.config, in_.plugin_folders)) {}
worker::~worker() = default;

void worker::make_stores() {
  const worker_config& config = in_.config;
  if (!config.is_distributed()) {
    configs_ = std::make_unique<memory_config_store>();
    statuses_ = std::make_unique<status_store>();
    offsets_ = std::make_unique<file_offset_store>(in_.home, std::string(config.text("offset.storage.file.filename")));
    topic_ids_file_ = std::make_unique<file_offset_store>(
        in_.home, fmt::format("{}.topic-ids", config.text("offset.storage.file.filename")));
    return;
  }
  const auto log = [&](std::string role) {
    const auto partitions = static_cast<std::int32_t>(config.integer(role + ".storage.partitions"));
    return topic_log::options{.home = in_.home,
                              .config = config,
                              .admin = *admin_,
                              .role = role,
                              .partitions = role == "config" ? 1 : partitions,
                              .must_match = role == "config"};
  };
  auto shared = std::make_unique<topic_config_store>(log("config"));
  shared_configs_ = shared.get();
  configs_ = std::move(shared);
  statuses_ = std::make_unique<topic_status_store>(log("status"));
  offsets_ = std::make_unique<topic_offset_store>(log("offset"));
}

result<void> worker::open_listener(std::string_view property, std::string_view address) {
  MOLDAU_TRY_ASSIGN(const rt::endpoint at, parse_listener(property, address));
  const auto error_response = [this](int status, std::string_view sentence) {
    http::response out = rest_api::error_response(status, sentence);
    access_->add_headers(out);
    return out;
  };
  http::server::options chosen{.max_body_bytes = 8 * 1024 * 1024,
                               .error_response = error_response,
                               .check_login = security_->login([this] { return group_ && group_->is_sessioned(); })};
  chosen.observer = security::audit::http_events{audit_log_.get(), &in_.home, "connect"}.observer(is_audited_change);
  const bool is_https = is_https_listener(address);
  if (base::is_loopback(at.host) && !is_https && !security_->authenticates(property, is_https)) {
    chosen.check_access = [this](const http::request& head) { return access_->check_host(head, in_.host_name); };
  }
  if (is_https) {
    MOLDAU_TRY_ASSIGN(chosen.secure, security_->for_listener(property));
  }
  http::server& server = *servers_.emplace_back(std::make_unique<http::server>(in_.home, std::move(chosen)));
  const bool is_admin = property == "admin.listeners";
  if (is_admin || !in_.config.all().contains("admin.listeners")) api_->add_admin_routes(server);
  if (!is_admin) api_->add_routes(server);
  if (!is_admin && link_) link_->add_routes(server, *access_);
  MOLDAU_TRY(server.listen(at));

  rt::endpoint reachable = server.local();
  const bool is_open_to_all = is_every_address(reachable) && !security_->authenticates(property, is_https);
  if (is_every_address(reachable)) reachable.host = "localhost";
  if (is_open_to_all) {
    in_.home.log().named("connect").warn(
        "REST is open on every address of this machine (port {0}), without authentication. Anybody who reaches it can "
        "{1}. To allow only this machine, set {2}=http://127.0.0.1:{0}",
        reachable.port, is_admin ? "change the log level" : "create connectors, which read and write files", property);
  }
  if (!is_admin) urls_.push_back((is_https ? "https://" : "http://") + reachable.to_string());
  return {};
}

bool worker::is_local_by_default() const {
  const std::string_view advertised = detail::trim(in_.config.text("rest.advertised.host.name"));
  return !in_.config.is_given("listeners") && !in_.is_in_image && !security_->authenticates("listeners", false) &&
         (advertised.empty() || advertised == "localhost" || advertised == "127.0.0.1");
}

result<std::string> worker::listen() {
  std::vector<std::string> listeners = in_.config.list("listeners");
  if (!in_.config.is_given("listeners") && !is_local_by_default()) listeners = {"http://:8083"};
  if (listeners.empty()) return fail(errc::invalid_argument, "listeners: there has to be one");
  // As in Kafka Connect: http if there is such a listener, unless https is asked for.
  const std::string_view scheme = detail::trim(in_.config.text("rest.advertised.listener"));
  const bool is_https =
      scheme.empty() ? std::ranges::all_of(listeners, is_https_listener) : detail::equals_without_case(scheme, "https");
  const auto chosen = std::ranges::find(listeners, is_https, is_https_listener);
  if (chosen == listeners.end()) {
    return fail(errc::invalid_argument,
                fmt::format("rest.advertised.listener is {}, but listeners has no such address", scheme));
  }
  advertised_scheme_ = is_https ? "https" : "http";
  for (const std::string& one : listeners) MOLDAU_TRY(open_listener("listeners", one));
  constexpr std::string_view for_admins = "admin.listeners";
  for (const std::string& one : in_.config.list(for_admins)) MOLDAU_TRY(open_listener(for_admins, one));
  rt::endpoint advertised = servers_[static_cast<std::size_t>(chosen - listeners.begin())]->local();
  std::string host(detail::trim(in_.config.text("rest.advertised.host.name")));
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  if (host.empty()) {
    // As it was written, where the system shows an address instead.
    host = is_every_address(advertised) ? in_.host_name : parse_listener("listeners", *chosen)->host;
  }
  advertised.host = std::move(host);
  const std::int64_t port = in_.config.integer("rest.advertised.port");
  if (port > 0) advertised.port = static_cast<std::uint16_t>(port);
  return advertised.to_string();
}

rt::task<result<void>> worker::start() {
  const base::logger log = in_.home.log().named("connect");
  for (const std::string& line : in_.config.warnings()) log.warn("{}", line);
  const bool has_libraries = co_await in_.home.offload([&] { return known_.has_libraries(); });
  if (!has_libraries) log.warn("There are no connectors. {}", known_.search_advice());
  MOLDAU_CO_TRY_ASSIGN(audit_log_,
                       security::audit::log::open(in_.home, worker_audit_options(in_.config), audit_metrics_));
  MOLDAU_CO_TRY_ASSIGN(access_, rest_access::make(in_.home, in_.config));
  MOLDAU_CO_TRY_ASSIGN(security_, rest_security::make(in_.home, in_.config));
  in_.config.share(client::io_thread::start(), log);
  MOLDAU_CO_TRY_ASSIGN(auto options, in_.config.client_options("connect-admin"));
  MOLDAU_CO_TRY_ASSIGN(admin_, client::admin::make(std::move(options)));
  const auto cluster = co_await on_home(in_.home, admin_->describe_cluster());
  if (!cluster) {
    co_return fail(cluster.error().code, fmt::format("the brokers at {} can't be asked: {}",
                                                     in_.config.text("bootstrap.servers"), cluster.error().message));
  }
  make_stores();
  source_offsets_ = std::make_unique<source_offset_stores>(in_.home, in_.config, *offsets_, cluster->id);
  offset_store& topic_ids = topic_ids_file_ ? *topic_ids_file_ : *offsets_;
  herder::options work{.home = in_.home,
                       .config = in_.config,
                       .known = known_,
                       .configs = *configs_,
                       .statuses = *statuses_,
                       .offsets = *source_offsets_,
                       .topic_ids = topic_ids,
                       .resolve = in_.resolve};
  if (shared_configs_ != nullptr) {
    work.publish_tasks = [this](std::string name, std::vector<properties> tasks) {
      return link_->publish_tasks(std::move(name), std::move(tasks));
    };
    work.admit_tasks = [this](std::string name, std::uint64_t tasks_version) {
      return link_->admit_tasks(std::move(name), tasks_version);
    };
    fencer_ = std::make_unique<task_fencer>(in_.home, in_.config, *shared_configs_, in_.resolve);
  }
  work_ = std::make_unique<herder>(std::move(work));
  listener_ = std::make_unique<listener>(*this);
  // A worker of a group has no work before the group gives it some.
  if (shared_configs_ != nullptr) work_->assign(assignment(), -1);
  MOLDAU_CO_TRY(co_await offsets_->start());
  if (topic_ids_file_) MOLDAU_CO_TRY(co_await topic_ids_file_->start());
  MOLDAU_CO_TRY(co_await statuses_->start());
  MOLDAU_CO_TRY(co_await configs_->start(*listener_));
  work_->start();

  rest_api::options api{.home = in_.home,
                        .config = in_.config,
                        .known = known_,
                        .configs = *configs_,
                        .statuses = *statuses_,
                        .offsets = *source_offsets_,
                        .topic_ids = topic_ids,
                        .access = *access_,
                        .work = *work_,
                        .admin = *admin_,
                        .cluster_id = cluster->id,
                        .resolve = in_.resolve,
                        .waits_for_start = shared_configs_ == nullptr,
                        .more_metrics = &audit_metrics_};
  if (shared_configs_ != nullptr) {
    api.is_rebalancing = [this] { return group_ == nullptr || group_->is_rebalancing(); };
    api.ask_leader = [this](const http::request& asked) { return link_->ask_leader(asked); };
    api.ask_worker = [this](const std::string& id, const http::request& asked) {
      return link_->ask_worker(fmt::format("{}://{}", advertised_scheme_, id), asked);
    };
  }
  if (in_.config.has_exactly_once_sources()) {
    api.fence_tasks = [this](std::string name) { return fencer_->fence(std::move(name)); };
  }
  api_ = std::make_unique<rest_api>(std::move(api));
  if (shared_configs_ != nullptr) co_return co_await join_group();

  MOLDAU_CO_TRY_ASSIGN(std::string id, listen());
  work_->set_worker_id(std::move(id));
  for (const connector_file& one : in_.connectors) {
    const auto made = co_await api_->put(one.name, one.config, one.target);
    if (!made) co_return fail(made.error().code, fmt::format("connector {}: {}", one.name, made.error().message));
  }
  co_return result<void>();
}

rt::task<result<void>> worker::join_group() {
  group_ =
      std::make_unique<membership>(membership::options{.home = in_.home,
                                                       .config = in_.config,
                                                       .configs = *shared_configs_,
                                                       .work = *work_,
                                                       .local_host_name = is_local_by_default() ? in_.host_name : ""});
  link_ = std::make_unique<cluster_link>(cluster_link::options{.home = in_.home,
                                                               .config = in_.config,
                                                               .configs = *shared_configs_,
                                                               .group = *group_,
                                                               .security = *security_,
                                                               .fencer = *fencer_});
  MOLDAU_CO_TRY_ASSIGN(const std::string id, listen());
  work_->set_worker_id(id);
  group_->set_url(fmt::format("{}://{}/", advertised_scheme_, id));
  MOLDAU_CO_TRY(co_await group_->start());
  renew_keys();
  co_return result<void>();
}

void worker::renew_keys() {
  renewing_.spawn(link_->renew_key());
  key_timer_ = in_.home.post_at(in_.home.now() + std::chrono::seconds(1), [this] { renew_keys(); });
}

rt::task<void> worker::stop(std::function<void()> on_timeout) {
  key_timer_.reset();
  for (const auto& one : servers_) co_await one->stop();
  servers_.clear();
  if (audit_log_) co_await audit_log_->close();
  const auto limit = std::chrono::milliseconds(in_.config.integer("task.shutdown.graceful.timeout.ms")) + stop_margin;
  const auto timer = in_.home.post_at(in_.home.now() + limit, [&] {
    if (!on_timeout) return;
    in_.home.log().named("connect").error(
        "The worker didn't stop within {} s, so it exits now. Are the brokers at {} reachable? Records whose offsets "
        "aren't stored yet will be read again",
        std::chrono::duration_cast<std::chrono::seconds>(limit).count(), in_.config.text("bootstrap.servers"));
    on_timeout();
  });
  if (work_) co_await work_->stop();
  co_await renewing_.drained();
  if (group_) co_await group_->stop();
  if (configs_) co_await configs_->stop();
  if (statuses_) co_await statuses_->stop();
  if (source_offsets_) co_await source_offsets_->stop();
  if (offsets_) co_await offsets_->stop();
  if (admin_) static_cast<void>(co_await on_home(in_.home, admin_->close()));
}

}  // namespace moldau::connect
