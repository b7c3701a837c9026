#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "sql/serve/postgres/messages.hpp"

namespace moldau::serve::postgres {

inline constexpr std::string_view server_version = "15.0";
/// Whichever name a client connects with. Tools compare it with the catalog's.
inline constexpr std::string_view database_name = "moldau";

/// A session's variables. It refuses a value that the answers wouldn't follow, and stores those that change nothing.
class settings {
 public:
  settings();

  /// Names are in lower case.
  [[nodiscard]] outcome<void> set(const std::string& name, std::string value);
  [[nodiscard]] std::optional<std::string> find(const std::string& name) const;
  /// Appends a ParameterStatus for each value that clients follow and that differs from `known`, which may be null.
  void report(std::string& to, const settings* known) const;

  [[nodiscard]] const std::string& time_zone_name() const { return values_.at("timezone"); }
  /// Null for UTC.
  [[nodiscard]] const std::chrono::time_zone* time_zone() const { return time_zone_; }
  [[nodiscard]] bool waits_for_writes() const { return waits_for_writes_; }
  [[nodiscard]] std::int64_t timeout_ms() const { return timeout_ms_; }

 private:
  [[nodiscard]] outcome<void> set_time_zone(std::string& name);

  std::map<std::string, std::string> values_;
  const std::chrono::time_zone* time_zone_ = nullptr;
  bool waits_for_writes_ = false;
  std::int64_t timeout_ms_ = 0;
};

}  // namespace moldau::serve::postgres
