#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "core/security/oauth/jwt.hpp"
#include "moldau/core/result.hpp"

namespace moldau::security::oauth {

/// An identity provider's public signing keys (a JWKS, RFC 7517). Immutable, so any thread may use it.
///
/// The key decides which algorithms count: RS* and PS* for RSA keys of at least 2048 bits, the curve's ES* for EC keys,
/// EdDSA for Ed25519, and only the key's own `alg` if it has one. "none" and HMAC are never accepted.
class key_set {
 public:
  /// Skips keys that can't verify signatures. Errors: `malformed`, also if no key is left.
  [[nodiscard]] static result<key_set> parse(std::string_view json);

  /// Errors: `not_found` if a newer set might have the key, otherwise `sasl_authentication_failed`.
  [[nodiscard]] result<void> verify(const jwt& token) const;

  struct key;

 private:
  std::vector<std::shared_ptr<const key>> keys_;
};

}  // namespace moldau::security::oauth
