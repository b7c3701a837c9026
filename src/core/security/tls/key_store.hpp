#pragma once

#include <string>
#include <vector>

#include "core/security/tls/handles.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"

namespace moldau::security::tls {

struct key_store {
  std::vector<key_handle> keys;
  std::vector<certificate_handle> certificates;
  /// Certificates that only complete a key's chain. A trust store doesn't trust them.
  std::vector<certificate_handle> issuers;
};

struct key_store_access {
  std::string store_password = {};
  std::string key_password = {};
  /// A trust store's keys stay encrypted.
  bool with_keys = false;
};

/// Reads PEM, PKCS12, JKS or one DER certificate. PEM may have lost its line breaks, as it does in a properties file.
/// Errors: `invalid_config`, with a sentence that the caller puts after the file's name.
[[nodiscard]] result<key_store> read_key_store(bytes_view content, const key_store_access& access);

}  // namespace moldau::security::tls
