#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/rt/file.hpp"
#include "core/security/tls/settings.hpp"
#include "moldau/core/result.hpp"

struct ssl_ctx_st;

namespace moldau::security::tls {

enum class side : unsigned char { client, server };

/// A description of the own certificate.
struct certificate_info {
  /// RFC 2253, as Java prints it.
  std::string subject;
  /// "DNS:a.example" and "IP:127.0.0.1".
  std::vector<std::string> alternative_names;
  /// Milliseconds since 1970.
  std::int64_t not_before_ms = 0;
  std::int64_t not_after_ms = 0;
};

/// Keys, trusted certificates and protocol choices, shared by the connections of one side. Immutable and thread safe.
class context {
 public:
  /// Reads the files that `chosen` names. It blocks: call it at start-up or inside `world::offload`.
  /// Errors: `invalid_config`, with the file and the cause.
  [[nodiscard]] static result<std::shared_ptr<const context>> load(rt::file_system& files, const settings& chosen,
                                                                   tls::side side);

  context(const context&) = delete;
  context& operator=(const context&) = delete;
  ~context();

  [[nodiscard]] tls::side side() const { return side_; }
  [[nodiscard]] bool verifies_host_name() const { return verifies_host_name_; }
  [[nodiscard]] const std::optional<certificate_info>& certificate() const { return certificate_; }
  /// For this folder, and for connectors that run TLS on a blocking socket.
  [[nodiscard]] ssl_ctx_st* native() const { return native_; }

 private:
  context(ssl_ctx_st* native, tls::side side) : native_(native), side_(side) {}

  ssl_ctx_st* native_;
  tls::side side_;
  bool verifies_host_name_ = false;
  std::optional<certificate_info> certificate_;
};

/// The context for new connections, which can be replaced while others use it. Open connections keep the one that they
/// began with. Thread safe.
class replaceable_context {
 public:
  explicit replaceable_context(std::shared_ptr<const context> first) : current_(std::move(first)) {}

  [[nodiscard]] std::shared_ptr<const context> get() const {
    const std::lock_guard held(lock_);
    return current_;
  }
  void replace(std::shared_ptr<const context> next) {
    const std::lock_guard held(lock_);
    current_.swap(next);
  }

 private:
  mutable std::mutex lock_;
  std::shared_ptr<const context> current_;
};

}  // namespace moldau::security::tls
