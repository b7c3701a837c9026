#pragma once

#include <span>
#include <string>
#include <string_view>

#include "core/rt/task.hpp"
#include "server/http_produce/records.hpp"

namespace moldau::http_produce {

/// The client id of HTTP producers, for quotas and in logs.
inline constexpr std::string_view client_id = "moldau-rest";
/// The listener's name in the audit log.
inline constexpr std::string_view listener_name = "http";

/// Writes records with acks=all, and checks no rights. The program supplies it, since a server library has no client.
/// Lives on core 0, and must be stopped before it is destroyed.
class writer {
 public:
  virtual ~writer() = default;

  /// Returns when each record has its `delivered` or its `failure`.
  [[nodiscard]] virtual rt::task<void> write(const std::string& topic, std::span<record> records) = 0;
  /// Records that aren't acknowledged within a few seconds fail.
  virtual rt::task<void> stop() = 0;
};

}  // namespace moldau::http_produce
