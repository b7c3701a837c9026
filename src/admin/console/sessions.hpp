#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>

#include "admin/console/oidc.hpp"
#include "admin/console/workspace.hpp"
#include "core/rt/spawn.hpp"

namespace moldau::console {

/// The users who are logged in to the cluster through the console, each session with its own credentials and workspace.
/// Only the cluster decides whether credentials are right. Belongs to its world's core.
///
/// Errors: `sasl_authentication_failed` for wrong credentials and for a session that has ended; any other if the
/// cluster can't be asked.
class sessions {
 public:
  static constexpr std::size_t count_max = 64;

  /// `chosen` must outlive it.
  sessions(rt::world& home, const options& chosen);

  /// These return the new session's secret id.
  [[nodiscard]] rt::task<result<std::string>> log_in(std::string user, std::string password);
  [[nodiscard]] rt::task<result<std::string>> log_in(oidc_tokens tokens);
  void log_out(const std::string& id);

  /// Empty if there is no such session.
  [[nodiscard]] std::string user_of(const std::string& id) const;
  /// Checks the password again once a minute, and refreshes the token when it is due. A request waits for the
  /// identity provider only if its token has expired.
  [[nodiscard]] rt::task<result<std::shared_ptr<workspace>>> use(std::string id);

  void start();
  rt::task<void> stop();

 private:
  struct session;

  [[nodiscard]] static std::string key_of(const std::string& id);
  [[nodiscard]] options options_for(const std::shared_ptr<session>& of) const;
  rt::task<result<void>> verify(std::shared_ptr<session> of);
  rt::task<result<void>> renew(std::shared_ptr<session> of);
  /// Ends the session if its credentials are refused.
  rt::task<void> renew_or_end(std::string key, std::shared_ptr<session> of);
  result<std::string> add(std::shared_ptr<session> verified);
  void remove(const std::string& key);
  /// Ends old sessions, and stops sampling for idle ones.
  void sweep();

  rt::world& home_;
  const options& options_;
  /// By the digest of their ids, so that the time of a lookup reveals nothing.
  std::map<std::string, std::shared_ptr<session>> all_;
  std::unique_ptr<rt::timer> sweep_timer_;
  rt::gate sampling_;
  bool is_stopping_ = false;
};

}  // namespace moldau::console
