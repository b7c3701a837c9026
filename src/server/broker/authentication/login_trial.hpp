#pragma once

#include <optional>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/authentication/listener_loader.hpp"
#include "server/metadata/image.hpp"

/// Tries logins against settings that aren't in use yet. Call these functions on core 0; their arguments must outlive
/// the tasks. An error's message says why the login would fail.
namespace moldau::broker {

/// The credentials with which a client has logged in.
struct client_credentials {
  /// In DER, the client's own first.
  std::vector<std::string> certificates;
  /// Absent without SASL. A stored SCRAM user has no password here, and an OAUTHBEARER client has its token as one.
  std::optional<security::sasl::client_settings> sasl;
};

/// The user that a client would get at this listener.
[[nodiscard]] rt::task<result<std::string>> try_client_login(rt::world& world, const secure_listener& at,
                                                             const metadata::image& image,
                                                             const client_credentials& who);

/// The user that a node with the outbound settings of `from` would get. `host` is the listener's advertised
/// name. If it is empty, Kerberos gets no ticket, and only the principal is checked.
[[nodiscard]] rt::task<result<std::string>> try_node_login(rt::world& world, const secure_listener& at,
                                                           const metadata::image& image, const loaded_listener& from,
                                                           std::string host);

/// Connects to another node with the outbound settings of `from`, and logs in. A broker must also have
/// ClusterAction at its controller.
[[nodiscard]] rt::task<result<void>> try_remote_login(rt::world& world, const rt::endpoint& to,
                                                      const loaded_listener& from);

/// Whether the metadata has this SCRAM user with this password. It takes milliseconds.
[[nodiscard]] bool is_stored_password(const metadata::image& image, const security::sasl::client_settings& who);

}  // namespace moldau::broker
