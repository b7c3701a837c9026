#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "core/rt/world.hpp"
#include "moldau/client/options.hpp"

/// A client without a log function warns of lasting problems on standard error.
namespace moldau::client {

class cluster;

/// Limits the rate of warnings. Texts that differ only in their digits count as one problem. Not thread safe.
class warning_filter {
 public:
  /// Whether to print the text now. The failure of a retried step is printed only if it keeps recurring.
  [[nodiscard]] bool admit(std::string_view text, bool is_retried, std::int64_t now_ms);

 private:
  struct problem {
    std::int64_t first_ms = 0;
    std::int64_t last_ms = 0;
    std::int64_t silent_until_ms = INT64_MIN;
    std::size_t count = 0;
  };

  std::map<std::string, problem> problems_;
  std::int64_t period_end_ms_ = INT64_MIN;
  std::size_t lines_in_period_ = 0;
};

/// The libraries for users turn the default log on. The product's own programs report problems themselves.
void enable_default_log();

/// Does nothing if the client has a log function. A line is dropped if standard error has no room for it.
void log_by_default(cluster& of, std::string_view text, bool is_retried = false);
void log_by_default(const client_options& options, rt::world& home, std::string_view text, bool is_retried);

/// Warns of skipped or repeated records, of which the limit on the rate must drop none.
void log_unfiltered(cluster& of, std::string_view text);

/// Call it for each failure of a step that is retried. A log function gets the text only if `is_new`.
void log_retry(cluster& of, std::string_view text, bool is_new = true);

}  // namespace moldau::client
