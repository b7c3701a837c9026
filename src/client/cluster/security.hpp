#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/peer/security.hpp"
#include "core/rt/file.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/client/options.hpp"

namespace moldau::client {

/// The machine's files, for checks before the client has a thread. Defined in `factory/`.
[[nodiscard]] rt::file_system& real_files();

/// Whether the property belongs in `security_options::properties`.
[[nodiscard]] bool is_security_setting(std::string_view name);

/// Checks properties without reading files; a program may still add what is missing. Returns the names of those that
/// have an effect. Errors: `invalid_argument`.
[[nodiscard]] result<std::vector<std::string>> check_security_properties(const security_options& options);

/// Checks that the settings are complete, and that their files can be read. Errors: `invalid_argument`.
[[nodiscard]] result<void> check_security(const client_options& options);

/// The TLS context and the SASL login that a client's connections share. Lives on the client's thread.
class credentials {
 public:
  credentials(rt::world& world, const client_options& options);

  /// Reads the TLS files again if the last reading is a minute old or a handshake was refused since. If they can't be
  /// read, as while they are being replaced, the last context serves.
  [[nodiscard]] rt::task<result<peer::security_options>> for_new_connection();
  void note_refusal() { reload_at_ = {}; }
  void close();

 private:
  rt::world& world_;
  security_options options_;
  std::function<void(log_severity, std::string_view)> log_;
  peer::security_options current_;
  rt::time_point reload_at_{};
};

}  // namespace moldau::client
