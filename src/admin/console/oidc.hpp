#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "admin/console/options.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"

/// OpenID Connect's authorization code flow with PKCE (RFC 7636). The console verifies no token: the cluster does.
/// Errors: `sasl_authentication_failed` if the provider refuses; any other if it can't be asked.
namespace moldau::console {

struct oidc_tokens {
  /// For the cluster.
  std::string token;
  std::int64_t expires_at_ms = 0;
  /// May be empty.
  std::string refresh_token = {};
};

/// One login. The browser keeps `verifier` in a cookie, which ties the provider's response to it.
struct oidc_attempt {
  std::string verifier;
  std::string redirect_url;

  /// Also the flow's `state`.
  [[nodiscard]] std::string challenge() const;
};

/// The provider's login page.
[[nodiscard]] rt::task<result<std::string>> authorization_url(rt::world& home, const oidc_options& provider,
                                                              oidc_attempt attempt);
[[nodiscard]] rt::task<result<oidc_tokens>> redeem_code(rt::world& home, const oidc_options& provider,
                                                        oidc_attempt attempt, std::string code);
[[nodiscard]] rt::task<result<oidc_tokens>> refresh_tokens(rt::world& home, const oidc_options& provider,
                                                           std::string refresh_token);

/// The user's name in a token that the cluster has accepted.
[[nodiscard]] result<std::string> user_in_token(const oidc_options& provider, std::string_view token);

}  // namespace moldau::console
