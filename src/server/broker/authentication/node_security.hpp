#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/config/broker_config.hpp"
#include "core/peer/security.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "core/security/sasl/client_settings.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/authentication/login_monitor.hpp"
#include "server/storage/async_mutex.hpp"

namespace moldau::broker {

struct loaded_listener;
struct secure_listener;

/// A node's certificates and SASL settings, for its listeners and for its connections to other nodes.
///
/// They are loaded again when their properties or files change. New connections use the new ones and open connections
/// go on. If a new key can't be used, the listener keeps the earlier one and loads the rest. If the rest can't be
/// loaded either, it refuses new connections. The log says why. Lives on core 0.
class node_security {
 public:
  node_security(rt::world& main, base::metrics& registry, base::logger log);
  ~node_security();

  using change_check = std::function<rt::task<result<void>>(std::string_view listener, const loaded_listener& present,
                                                            const loaded_listener& next)>;
  /// Before any connection is made or served. `check_files` is asked about each listener whose files change later.
  /// Errors: `invalid_config`.
  [[nodiscard]] rt::task<result<void>> start(std::shared_ptr<const config::broker_config> config,
                                             change_check check_files);
  /// Returns when new connections get the new properties, with the listeners that now admit other clients.
  rt::task<std::vector<std::string>> reconfigure(std::shared_ptr<const config::broker_config> config);
  /// Tries properties without using them, and asks `check_change` about each open listener that they change.
  /// Errors: `invalid_config`.
  [[nodiscard]] rt::task<result<void>> check(config::broker_config proposed, change_check check_change);
  /// Loads a listener that is opened at run time. Call it before the listener accepts. Errors: `invalid_config`.
  [[nodiscard]] rt::task<result<void>> add_listener(std::shared_ptr<const config::broker_config> config,
                                                    std::string listener);
  /// Call it after the listener's last connection has ended: an unknown listener counts as PLAINTEXT.
  rt::task<void> remove_listener(std::string listener);
  /// Ends the reloading, and all waits for an identity provider.
  rt::task<void> stop();

  /// Whether any listener has TLS or SASL.
  [[nodiscard]] bool has_listeners() const { return !names_.empty(); }
  /// The metadata records that create `moldau.initial.user`.
  [[nodiscard]] const std::vector<shared_bytes>& initial_records() const { return initial_records_; }
  /// Whether the HTTP ports accept stored passwords of this SCRAM mechanism. They follow the listeners, and keep the
  /// mechanisms of the last SCRAM listener that was removed. A node that is configured with none accepts both.
  [[nodiscard]] bool accepts_over_http(security::sasl::mechanism of) const {
    return http_mechanisms_.empty() || http_mechanisms_.contains(of);
  }
  /// Whether a listener for clients has had TLS or SASL at any time since the start.
  [[nodiscard]] bool was_ever_secured() const { return was_ever_secured_; }

  // Any core may call these.
  /// Null for a PLAINTEXT listener.
  [[nodiscard]] std::shared_ptr<const secure_listener> listener(std::string_view name) const;
  /// For a connection from `here` to that listener of another node.
  [[nodiscard]] peer::security_options outbound(std::string_view listener, const rt::world& here) const;
  /// Null unless this node connects to that listener of other nodes with TLS.
  [[nodiscard]] std::shared_ptr<const security::tls::context> client_context(std::string_view listener) const;
  /// This node's own logins that need a SCRAM user in the metadata.
  [[nodiscard]] std::vector<security::sasl::client_settings> scram_logins() const;
  [[nodiscard]] login_monitor& logins() { return logins_; }

 private:
  struct version;
  using version_ptr = std::shared_ptr<const version>;

  [[nodiscard]] version_ptr current(std::string_view listener) const;
  /// Whether `config` has this loaded listener with the same protocol. If not, the listener is about to be closed.
  [[nodiscard]] bool is_kept_by(const config::broker_config& config, const std::string& listener) const;
  /// Returns the current version if nothing has changed.
  rt::task<result<version_ptr>> load(const config::broker_config& config, const std::string& listener,
                                     bool keeps_key = false);
  /// The current version, changed so that it admits no client and trusts no removed authority.
  rt::task<version_ptr> closed_version(const config::broker_config& config, const std::string& listener);
  rt::task<void> reload();
  rt::task<void> reload_listener(const config::broker_config& config, const std::string& listener);
  /// Fails if the new key in `next` would lock somebody out. Other files may revoke access, so they only get a warning.
  rt::task<result<void>> check_renewal(const config::broker_config& config, const std::string& listener,
                                       version_ptr next);
  void update_http_mechanisms();
  rt::task<void> watch_files();
  rt::task<void> derive_initial_user();
  void warn_of_expiry(const std::string& listener);

  rt::world& main_;
  base::logger log_;
  std::shared_ptr<const config::broker_config> config_;
  login_monitor logins_;
  std::vector<shared_bytes> initial_records_;
  change_check check_files_;
  std::set<security::sasl::mechanism> http_mechanisms_;
  bool was_ever_secured_ = false;

  /// The names of the listeners with TLS or SASL. Changed on core 0, under `guard_` once connections are served.
  std::vector<std::string> names_;
  mutable std::mutex guard_;
  std::map<std::string, version_ptr, std::less<>> versions_;

  /// By listener, so that a warning isn't repeated at each check.
  std::map<std::string, std::string> last_failure_;
  std::map<std::string, rt::time_point> next_expiry_warning_;
  storage::async_mutex reloading_;
  rt::event wake_;
  rt::gate running_;
  bool has_started_ = false;
  bool is_watching_ = false;
  bool is_stopping_ = false;
};

}  // namespace moldau::broker
