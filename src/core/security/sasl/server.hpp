#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "core/security/oauth/token.hpp"
#include "core/security/sasl/mechanism.hpp"
#include "core/security/sasl/scram_keys.hpp"
#include "moldau/core/result.hpp"

namespace moldau::security::sasl {

/// The exchange goes on: send `message` and wait for the client's next.
struct challenge {
  std::string message;
};

/// The client has proved that it is `user`. Send `message`, which may be empty.
struct accepted {
  std::string message;
  std::string user;
  /// The wall-clock time at which the credential expires, if it does.
  std::optional<std::int64_t> expires_at_ms;
  /// With its realm. Only for GSSAPI.
  std::string kerberos_principal = {};
};

/// Neither sentence holds a secret.
struct refused {
  /// For the client. It doesn't tell an unknown user from a wrong password.
  std::string sentence;
  /// For the server's log: the exact cause.
  std::string cause;
  /// The name that the client claimed, if such a user exists.
  std::string user = {};
};

using server_step = std::variant<challenge, accepted, refused>;

/// The server's side of one authentication. It ends with the first step that isn't a challenge.
class server_exchange {
 public:
  virtual ~server_exchange() = default;
  /// Takes the client's next message. The exchange must outlive the call.
  [[nodiscard]] virtual rt::task<server_step> step(std::string received) = 0;
};

/// Passwords by user name.
using plain_users = std::map<std::string, std::string, std::less<>>;
/// `users` must outlive the exchange.
[[nodiscard]] std::unique_ptr<server_exchange> make_plain_server(const plain_users& users);

struct scram_lookup {
  scram_credential credential;
  /// If the user is unknown, `credential` is another user's: the same for all names and on all nodes, or empty if there
  /// are no users. The server derives a decoy from it, whose salt and iterations look like a real user's.
  bool is_known = false;
};
using scram_finder = std::function<scram_lookup(std::string_view user)>;
[[nodiscard]] std::unique_ptr<server_exchange> make_scram_server(rt::world& home, mechanism of, scram_finder find);

/// Returns the token's owner, or the cause of its rejection.
using token_checker = std::function<rt::task<result<oauth::token_owner>>(std::string token)>;
[[nodiscard]] std::unique_ptr<server_exchange> make_bearer_server(token_checker check);

}  // namespace moldau::security::sasl
