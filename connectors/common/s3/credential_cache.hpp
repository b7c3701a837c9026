#pragma once

#include <ctime>
#include <optional>

#include "credentials.hpp"

namespace moldau::connectors::s3 {

/// Keeps credentials, and refreshes a role's before they expire. Use it from one thread at a time.
class credential_cache {
 public:
  credential_cache(credential_options options, credential_environment environment);

  /// If a refresh fails, this warns and returns the old credentials until they expire. Errors: `find_credentials`'s.
  [[nodiscard]] result<credentials> get();
  /// Searches again after a server has rejected the credentials. Returns true if there are different ones now.
  [[nodiscard]] bool replace();

 private:
  result<void> refresh();

  credential_options options_;
  credential_environment environment_;
  std::optional<credentials> current_;
  std::time_t next_refresh_s_ = 0;
};

}  // namespace moldau::connectors::s3
