#include "admin/console/sent_changes.hpp"

#include <fmt/format.h>

#include <utility>

#include "admin/console/guard.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::console {
namespace {

constexpr std::size_t remembered_changes_max = 1000;
constexpr std::size_t idempotency_key_bytes_max = 128;

/// Empty for a request without a key.
std::string key_of_change(const http::request& request) {
  const auto key = request.header("Idempotency-Key");
  return key ? fmt::format("{} {} {}", request.path, key->substr(0, idempotency_key_bytes_max), request.user) : "";
}

}  // namespace

std::optional<http::response> sent_changes::begin(const http::request& request, std::int64_t now_ms) {
  std::string key = key_of_change(request);
  if (key.empty()) return std::nullopt;
  if (const auto known = responses_.find(key); known != responses_.end()) {
    if (known->second) return known->second;
    return error_response(409, "pending", "The first attempt is still under way. Try again to see its outcome.");
  }
  const auto age_ms = connect::detail::parse<std::int64_t>(request.header("Idempotency-Age").value_or(""));
  if (age_ms && *age_ms > now_ms - complete_since_ms_) {
    return error_response(409, "conflict",
                          "The console no longer knows whether your first attempt has succeeded, probably because it "
                          "was restarted. Check that before you send this again.");
  }
  responses_.emplace(std::move(key), std::nullopt);
  return std::nullopt;
}

void sent_changes::finish(const http::request& request, const http::response& response, std::int64_t now_ms) {
  std::string key = key_of_change(request);
  if (key.empty() || response.status != 200) {
    responses_.erase(key);
    return;
  }
  responses_[key] = response;
  finished_.emplace_back(std::move(key), now_ms);
  if (finished_.size() <= remembered_changes_max) return;
  responses_.erase(finished_.front().first);
  complete_since_ms_ = finished_.front().second;
  finished_.pop_front();
}

}  // namespace moldau::console
