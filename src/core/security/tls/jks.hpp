#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"

/// Java's own key store format.
namespace moldau::security::tls::jks {

/// Views into the file, in its order.
struct entries {
  /// The encrypted keys, each a DER EncryptedPrivateKeyInfo.
  std::vector<bytes_view> keys;
  /// DER. The first certificate of a key's chain is trusted too, as in Java; the others are in `issuers`.
  std::vector<bytes_view> trusted;
  std::vector<bytes_view> issuers;
};

/// Whether the file begins as JKS or JCEKS does.
[[nodiscard]] bool has_magic(bytes_view file);

/// An empty password skips the integrity check, as in Java. Errors: `invalid_config`.
[[nodiscard]] result<entries> parse(bytes_view file, std::string_view password);

/// Returns the key as DER PKCS #8. Errors: `invalid_config`.
[[nodiscard]] result<std::string> decrypt_key(bytes_view encrypted, std::string_view password);

}  // namespace moldau::security::tls::jks
