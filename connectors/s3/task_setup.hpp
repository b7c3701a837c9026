#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <string>
#include <utility>

#include "common/s3/connection_config.hpp"

/// Validation and start-up of the sink and the source. `Keys` is a vendor's set of keys, such as `confluent_sink_keys`.
namespace moldau::connectors::s3 {

[[nodiscard]] inline std::int64_t wall_clock_ms() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
}

/// The bucket and the clock, which tests replace.
struct task_environment {
  store_factory make_store = make_s3_client;
  std::function<std::int64_t()> now_ms = wall_clock_ms;
  std::launch background_policy = std::launch::async;
};

/// Reads the options by the keys of one connector class, or returns the first mistake.
template <typename Keys>
auto read_options(const connect::settings& with) -> result<decltype(Keys::read(with, std::declval<mistakes&>()))> {
  mistakes found;
  auto options = Keys::read(with, found);
  if (!found.empty()) return connect::fatal(found.front().message);
  return options;
}

/// Checks the settings, and then the connection.
template <typename Keys>
mistakes check_options(const connect::settings& with) {
  mistakes found;
  const auto options = Keys::read(with, found);
  if (found.empty() && has_valid_values(Keys::definition(), with))
    found = try_connection(with, options.connection, options.prefix);
  if constexpr (requires { Keys::own_name(std::string()); }) {
    for (connect::config_mistake& one : found) one.name = Keys::own_name(one.name);
  }
  return found;
}

}  // namespace moldau::connectors::s3
