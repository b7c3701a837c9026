#include "server/broker/authentication/node_security.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/config/listener_security.hpp"
#include "core/config/text.hpp"
#include "core/security/sasl/client.hpp"
#include "server/broker/authentication/listener_loader.hpp"
#include "server/metadata/scram.hpp"

namespace moldau::broker {
namespace {

namespace sasl = security::sasl;

constexpr std::int64_t expiry_notice_ms = 7LL * 86'400'000;

/// The settings that decide which clients a listener admits: all but its own key and certificate.
std::vector<config::settings> admission_settings(const config::broker_config& config, std::string_view listener) {
  std::vector<config::settings> out;
  for (const sasl::mechanism of : sasl::all_mechanisms) {
    std::erase_if(out.emplace_back(config::security_settings(config, listener, sasl::name(of))),
                  [](const auto& one) { return one.first.starts_with("ssl.key"); });
  }
  return out;
}

std::set<sasl::mechanism> scram_mechanisms_of(const config::broker_config& config, std::string_view listener) {
  std::set<sasl::mechanism> out;
  const std::string enabled = text_in(config::security_settings(config, listener), "sasl.enabled.mechanisms");
  for (const std::string& each : config::split_list(config::upper_case(enabled))) {
    if (const auto known = sasl::parse_mechanism(each); known && sasl::is_scram(*known)) out.insert(*known);
  }
  return out;
}

}  // namespace

struct node_security::version {
  config::security_protocol protocol = config::security_protocol::plaintext;
  listener_fingerprint fingerprint;
  config::settings properties;
  std::vector<config::settings> admission;
  /// As it was loaded, also while the listener is closed.
  loaded_listener loaded;
  std::shared_ptr<const secure_listener> inbound;
  std::shared_ptr<const security::tls::context> client_tls;
  /// Used instead of `client_tls` while the listener can't be loaded. That one keeps the key for later reloads.
  std::shared_ptr<const security::tls::context> fallback_client_tls;
  /// By core; empty without SASL.
  std::vector<std::shared_ptr<sasl::login>> logins;

  /// Null without TLS, or for a client without a certificate.
  [[nodiscard]] const security::tls::certificate_info* certificate() const {
    const auto& context = inbound != nullptr ? inbound->tls : client_tls;
    return context != nullptr && context->certificate() ? &*context->certificate() : nullptr;
  }

  [[nodiscard]] result<void> check_successor(const version& next, std::string_view listener,
                                             std::int64_t now_ms) const {
    if (certificate() == nullptr || next.certificate() == nullptr) return {};
    const auto fits = check_replacement(*certificate(), *next.certificate(), next.properties, now_ms);
    if (fits) return {};
    return fail(errc::invalid_config, fmt::format("listener {}: {}", listener, fits.error().message));
  }
};

node_security::node_security(rt::world& main, base::metrics& registry, base::logger log)
    : main_(main), log_(log), logins_(registry, main.core_count(), log), reloading_(main) {}

node_security::~node_security() = default;

rt::task<result<void>> node_security::start(std::shared_ptr<const config::broker_config> config,
                                            change_check check_files) {
  config_ = std::move(config);
  check_files_ = std::move(check_files);
  update_http_mechanisms();
  co_await derive_initial_user();
  for (const auto& [name, protocol] : config::listeners_in_use(*config_)) {
    if (protocol != config::security_protocol::plaintext) names_.push_back(name);
  }
  for (const std::string& name : names_) {
    MOLDAU_CO_TRY_ASSIGN(version_ptr first, co_await load(*config_, name));
    {
      const std::scoped_lock locked(guard_);
      versions_[name] = std::move(first);
    }
    warn_of_expiry(name);
  }
  has_started_ = true;
  if (!names_.empty()) running_.spawn(watch_files());
  co_return result<void>();
}

rt::task<result<void>> node_security::add_listener(std::shared_ptr<const config::broker_config> config,
                                                   std::string listener) {
  if (config->listener_protocols().at(listener) == config::security_protocol::plaintext) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(version_ptr first, co_await load(*config, listener));
  {
    const auto held = co_await reloading_.lock();
    const std::scoped_lock locked(guard_);
    names_.push_back(listener);
    versions_[listener] = std::move(first);
  }
  // Its settings may have changed while they were loaded.
  co_await reload();
  running_.spawn(watch_files());
  co_return result<void>();
}

rt::task<void> node_security::remove_listener(std::string listener) {
  const auto held = co_await reloading_.lock();
  const version_ptr last = current(listener);
  if (last == nullptr) co_return;
  if (last->inbound->tokens != nullptr) last->inbound->tokens->close();
  last_failure_.erase(listener);
  const std::scoped_lock locked(guard_);
  std::erase(names_, listener);
  versions_.erase(listener);
}

bool node_security::is_kept_by(const config::broker_config& config, const std::string& listener) const {
  const config::protocol_map in_use = config::listeners_in_use(config);
  const version_ptr loaded = current(listener);
  return loaded != nullptr && in_use.contains(listener) && in_use.at(listener) == loaded->protocol;
}

rt::task<void> node_security::derive_initial_user() {
  const std::string& user = config_->string("moldau.initial.user");
  if (user.empty() || !config_->is_controller()) co_return;
  for (const sasl::mechanism of : {sasl::mechanism::scram_sha_256, sasl::mechanism::scram_sha_512}) {
    const std::string salt = sasl::random_text(main_);
    const std::string salted = co_await main_.offload([&] {
      return sasl::salt_password(of, config_->string("moldau.initial.password"), salt, sasl::scram_iterations_min);
    });
    initial_records_.push_back(
        metadata::scram_record(user, of, sasl::make_credential(of, salted, salt, sasl::scram_iterations_min)));
  }
}

rt::task<result<node_security::version_ptr>> node_security::load(const config::broker_config& config,
                                                                 const std::string& listener, bool keeps_key) {
  const version_ptr before = current(listener);
  auto next = std::make_shared<version>();
  next->protocol = config.listener_protocols().at(listener);
  next->fingerprint = co_await main_.offload([&] { return fingerprint_of(main_.files(), config, listener); });
  earlier_keys kept;
  if (keeps_key) {
    kept = {.inbound = before->inbound != nullptr ? before->inbound->tls.get() : nullptr,
            .client = before->client_tls.get()};
    // The configured key is tried again at each reload: its certificate may become valid.
    next->fingerprint.tls += " with the earlier key";
  }
  if (before != nullptr && before->fingerprint == next->fingerprint) co_return before;
  const std::string salt = sasl::random_text(main_);
  MOLDAU_CO_TRY_ASSIGN(const loaded_listener loaded, co_await main_.offload([&] {
    return load_listener(main_.files(), config, listener, salt, kept);
  }));
  next->loaded = loaded;
  next->inbound = loaded.inbound;
  next->client_tls = loaded.client_tls;
  next->properties = keeps_key ? before->properties : config::security_settings(config, listener);
  next->admission = admission_settings(config, listener);
  const auto is_unchanged = [&](std::string_view property) {
    return text_in(before->properties, property) == text_in(next->properties, property);
  };
  // Another key store was checked when its property was set. After a restart it must replace the static one, whatever
  // that holds by now.
  if (before != nullptr && !keeps_key && is_unchanged("ssl.keystore.location") &&
      is_unchanged("ssl.keystore.certificate.chain")) {
    MOLDAU_CO_TRY(before->check_successor(*next, listener, main_.wall_ms()));
  }
  if (before != nullptr && before->fingerprint.sasl == next->fingerprint.sasl) {
    // Tokens and signing keys stay, because the identity provider may be down.
    next->logins = before->logins;
    if (loaded.inbound != nullptr) loaded.inbound->tokens = before->inbound->tokens;
    co_return next;
  }
  for (unsigned core = 0; loaded.client_login && core < main_.core_count(); ++core) {
    MOLDAU_CO_TRY_ASSIGN(next->logins.emplace_back(), sasl::login::create(main_.on_core(core), *loaded.client_login));
  }
  if (loaded.inbound == nullptr) co_return next;
  for (const mechanism_settings& each : loaded.inbound->mechanisms) {
    if (!each.tokens) continue;
    loaded.inbound->tokens = std::make_shared<security::oauth::validator>(main_, *each.tokens);
    // A reload holds up the next metadata, so it doesn't wait for a server.
    const bool is_file = each.tokens->jwks.scheme == security::oauth::url_scheme::file;
    if (!is_file && has_started_) continue;
    const auto keys = co_await loaded.inbound->tokens->load_keys();
    if (!keys && is_file)
      co_return fail(errc::invalid_config, fmt::format("listener {}: {}", listener, keys.error().message));
    if (!keys) log_.warn("listener {}: {}; OAUTHBEARER logins fail until that works", listener, keys.error().message);
  }
  co_return next;
}

rt::task<std::vector<std::string>> node_security::reconfigure(std::shared_ptr<const config::broker_config> config) {
  std::vector<std::string> changed;
  for (const std::string& name : names_) {
    if (admission_settings(*config_, name) != admission_settings(*config, name)) changed.push_back(name);
  }
  config_ = std::move(config);
  update_http_mechanisms();
  if (!names_.empty()) co_await reload();
  co_return changed;
}

void node_security::update_http_mechanisms() {
  std::set<sasl::mechanism> offered;
  for (const config::endpoint& each : config_->broker_listeners()) {
    was_ever_secured_ |= each.protocol != config::security_protocol::plaintext;
    if (config::uses_sasl(each.protocol)) offered.merge(scram_mechanisms_of(*config_, each.listener));
  }
  if (!offered.empty()) http_mechanisms_ = std::move(offered);
  if (!http_mechanisms_.empty()) return;
  // `sasl.enabled.mechanisms` outlasts a listener that was removed before this start.
  for (const auto& [name, protocol] : config::listeners_in_use(*config_)) {
    http_mechanisms_.merge(scram_mechanisms_of(*config_, name));
  }
}

rt::task<void> node_security::reload() {
  const auto held = co_await reloading_.lock();
  const auto config = config_;
  for (const std::string& name : names_) {
    if (is_stopping_) break;
    if (!is_kept_by(*config, name)) continue;
    co_await reload_listener(*config, name);
    warn_of_expiry(name);
  }
}

rt::task<void> node_security::reload_listener(const config::broker_config& config, const std::string& listener) {
  const version_ptr before = current(listener);
  auto next = co_await load(config, listener);
  if (next && *next != before) {
    const auto checked = co_await check_renewal(config, listener, *next);
    if (!checked) next = std::unexpected(checked.error());
  }
  std::string failure = next ? std::string() : next.error().message;
  // With changed properties the listener closes instead: after a restart, the earlier key is the static one.
  if (!next && (before->inbound == nullptr || before->admission == admission_settings(config, listener))) {
    next = co_await load(config, listener, true);
    if (next) failure += "; it keeps its earlier certificates, and still follows its trust store";
  }
  if (!next) {
    failure =
        next.error().message + (before->inbound != nullptr ? "; it refuses new connections until that is corrected"
                                                           : "; new connections may fail until that is corrected");
    next = co_await closed_version(config, listener);
  } else if (*next != before) {
    log_.info("listener {} has loaded {}", listener,
              failure.empty() ? "new certificates or settings" : "its trust store and settings, but not its key store");
  }
  if (std::exchange(last_failure_[listener], failure) != failure && !failure.empty()) log_.warn("{}", failure);
  const std::scoped_lock locked(guard_);
  versions_[listener] = *next;
}

rt::task<result<void>> node_security::check_renewal(const config::broker_config& config, const std::string& listener,
                                                    version_ptr next) {
  const version_ptr before = current(listener);
  // Properties were checked when they were set.
  if (before->properties != next->properties || before->admission != next->admission) co_return result<void>();
  const auto whole = co_await check_files_(listener, before->loaded, next->loaded);
  if (whole) co_return whole;
  std::string why = whole.error().message;
  if (why.ends_with('.')) why.pop_back();
  const auto kept = co_await load(config, listener, true);
  bool earlier_key_works = kept.has_value();
  if (kept && *kept != before) {
    const auto checked = co_await check_files_(listener, before->loaded, (*kept)->loaded);
    earlier_key_works = checked.has_value();
  }
  if (earlier_key_works) {
    co_return fail(errc::invalid_config, fmt::format("listener {} refuses its new certificate. {}", listener, why));
  }
  log_.warn(
      "listener {} loads its changed trust store or JAAS file, which may revoke access, despite a failed check. {}",
      listener, why);
  co_return result<void>();
}

rt::task<node_security::version_ptr> node_security::closed_version(const config::broker_config& config,
                                                                   const std::string& listener) {
  auto closed = std::make_shared<version>(*current(listener));
  // Settings that are changed back must be loaded again.
  closed->fingerprint.tls = "closed";
  if (closed->inbound != nullptr) {
    auto inbound = std::make_shared<secure_listener>(*closed->inbound);
    inbound->refusal = "the listener's changed settings can't be loaded";
    closed->inbound = std::move(inbound);
  }
  if (const auto earlier = closed->client_tls) {
    closed->fallback_client_tls =
        co_await main_.offload([&] { return reload_client_trust(main_.files(), config, listener, *earlier); });
  }
  co_return closed;
}

rt::task<result<void>> node_security::check(config::broker_config proposed, change_check check_change) {
  for (const auto& [name, protocol] : config::listeners_in_use(proposed)) {
    if (protocol == config::security_protocol::plaintext) continue;
    const config::protocol_map present = config::listeners_in_use(*config_);
    // A listener whose files are damaged must not block changes of other properties.
    bool is_changed = !present.contains(name) || present.at(name) != protocol ||
                      proposed.string("sasl.mechanism.inter.broker.protocol") !=
                          config_->string("sasl.mechanism.inter.broker.protocol");
    for (const sasl::mechanism of : sasl::all_mechanisms) {
      is_changed |= config::security_settings(proposed, name, sasl::name(of)) !=
                    config::security_settings(*config_, name, sasl::name(of));
    }
    if (!is_changed) continue;
    MOLDAU_CO_TRY_ASSIGN(const version_ptr next, co_await load(proposed, name));
    const version_ptr before = current(name);
    if (before == nullptr) continue;
    MOLDAU_CO_TRY(before->check_successor(*next, name, main_.wall_ms()));
    MOLDAU_CO_TRY(co_await check_change(name, before->loaded, next->loaded));
  }
  co_return result<void>();
}

rt::task<void> node_security::watch_files() {
  const std::chrono::milliseconds interval(config_->int32("moldau.security.reload.interval.ms"));
  if (interval.count() <= 0 || std::exchange(is_watching_, true)) co_return;
  while (!is_stopping_) {
    const auto timer = main_.post_at(main_.now() + interval, [this] { wake_.notify_all(); });
    co_await wake_.wait();
    if (!is_stopping_) co_await reload();
  }
}

void node_security::warn_of_expiry(const std::string& listener) {
  const version_ptr loaded = current(listener);
  const auto* certificate = loaded->certificate();
  if (certificate == nullptr) return;
  const std::int64_t left_ms = certificate->not_after_ms - main_.wall_ms();
  // Certificates that live for a few days are renewed by a machine, at the latest in their last tenth.
  if (left_ms > std::min(expiry_notice_ms, (certificate->not_after_ms - certificate->not_before_ms) / 10) &&
      left_ms > 0)
    return;
  rt::time_point& next = next_expiry_warning_[listener];
  if (main_.now() < next) return;
  next = main_.now() + std::chrono::hours(6);
  if (left_ms <= 0) {
    log_.error("listener {}: the certificate '{}' has expired, and clients will refuse it", listener,
               certificate->subject);
  } else {
    log_.warn("listener {}: the certificate '{}' expires in {} hours", listener, certificate->subject,
              left_ms / 3'600'000);
  }
}

rt::task<void> node_security::stop() {
  is_stopping_ = true;
  wake_.notify_all();
  co_await running_.drained();
  for (const std::string& name : names_) {
    const version_ptr last = current(name);
    if (last == nullptr) continue;
    if (last->inbound != nullptr && last->inbound->tokens != nullptr) last->inbound->tokens->close();
    for (unsigned core = 0; core < last->logins.size(); ++core) {
      co_await main_.call_on(core, [&]() -> rt::task<void> {
        last->logins[core]->close();
        co_return;
      });
    }
  }
}

node_security::version_ptr node_security::current(std::string_view listener) const {
  const std::scoped_lock locked(guard_);
  const auto found = versions_.find(listener);
  return found == versions_.end() ? nullptr : found->second;
}

std::shared_ptr<const secure_listener> node_security::listener(std::string_view name) const {
  const std::scoped_lock locked(guard_);
  const auto found = versions_.find(name);
  // A secure listener must never be served in the clear.
  MOLDAU_ASSERT(found != versions_.end() ? found->second->inbound != nullptr : std::ranges::count(names_, name) == 0);
  return found == versions_.end() ? nullptr : found->second->inbound;
}

std::vector<sasl::client_settings> node_security::scram_logins() const {
  std::vector<sasl::client_settings> out;
  const std::scoped_lock locked(guard_);
  for (const auto& [name, each] : versions_) {
    const auto& login = each->loaded.client_login;
    if (!login || !sasl::is_scram(login->mechanism)) continue;
    if (each->inbound == nullptr || each->inbound->node_user != login->username) out.push_back(*login);
  }
  return out;
}

std::shared_ptr<const security::tls::context> node_security::client_context(std::string_view listener) const {
  const version_ptr found = current(listener);
  return found == nullptr ? nullptr : found->client_tls;
}

peer::security_options node_security::outbound(std::string_view listener, const rt::world& here) const {
  const version_ptr found = current(listener);
  const std::scoped_lock locked(guard_);
  MOLDAU_ASSERT(found != nullptr ? found->client_tls != nullptr || !found->logins.empty()
                                 : std::ranges::count(names_, listener) == 0);
  if (found == nullptr) return {};
  return {.tls = found->fallback_client_tls != nullptr ? found->fallback_client_tls : found->client_tls,
          .login = found->logins.empty() ? nullptr : found->logins[here.core()]};
}

}  // namespace moldau::broker
