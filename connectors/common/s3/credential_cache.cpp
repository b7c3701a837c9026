#include "credential_cache.hpp"

#include <algorithm>
#include <utility>

namespace moldau::connectors::s3 {
namespace {

/// Instances and containers have new credentials at least this long before the old ones expire.
constexpr std::time_t refresh_margin_s = 300;
/// Keeps a service that fails, or returns the same credentials again, from being asked for every request.
constexpr std::time_t refresh_interval_min_s = 10;

}  // namespace

credential_cache::credential_cache(credential_options options, credential_environment environment)
    : options_(std::move(options)), environment_(std::move(environment)) {}

result<void> credential_cache::refresh() {
  auto found = find_credentials(options_, environment_);
  next_refresh_s_ = environment_.now_s() + refresh_interval_min_s;
  if (!found) return std::unexpected(found.error());
  next_refresh_s_ = std::max(next_refresh_s_, found->expiry_s.value_or(0) - refresh_margin_s);
  current_ = *std::move(found);
  return {};
}

result<credentials> credential_cache::get() {
  if (current_ && (!current_->expiry_s || environment_.now_s() < std::min(next_refresh_s_, *current_->expiry_s))) {
    return *current_;
  }
  const auto refreshed = refresh();
  if (!refreshed) {
    if (!current_ || environment_.now_s() >= current_->expiry_s) return std::unexpected(refreshed.error());
    if (environment_.warn) {
      environment_.warn("The AWS credentials expire soon and can't be refreshed: " + refreshed.error().message);
    }
  }
  return current_.value();
}

bool credential_cache::replace() {
  const std::optional<credentials> rejected = current_;
  return refresh() && current_ != rejected;
}

}  // namespace moldau::connectors::s3
