#include "broker/access/throttle.hpp"

#include <algorithm>
#include <chrono>
#include <limits>
#include <optional>
#include <string_view>

#include "broker/node.hpp"
#include "broker/shard.hpp"

namespace moldau::broker {
namespace {

std::optional<client_quota> quota_of(shard& at, const request& what, quota_kind kind) {
  const quota_table* table = at.view().quotas.get();
  if (table == nullptr) return std::nullopt;
  const std::string_view principal = what.peer->principal;
  return table->find(kind, principal.substr(principal.find(':') + 1), what.client_id);
}

}  // namespace

std::int32_t charge_quota(shard& at, request& what, quota_kind kind, std::uint64_t bytes) {
  const auto quota = quota_of(at, what, kind);
  if (!quota) return 0;
  const rt::time_point now = at.world().now();
  const rt::duration pause = at.owner().quota_usage().record(*quota, bytes, now);
  what.peer->muted_until = now + pause;
  return static_cast<std::int32_t>(std::chrono::duration_cast<std::chrono::milliseconds>(pause).count());
}

rt::duration charge_quota_without_pause(shard& at, const request& what, quota_kind kind, std::uint64_t bytes) {
  const auto quota = quota_of(at, what, kind);
  return quota ? at.owner().quota_usage().record(*quota, bytes, at.world().now()) : rt::duration::zero();
}

std::uint64_t fetch_allowance(shard& at, const request& what) {
  constexpr std::int32_t unlimited = std::numeric_limits<std::int32_t>::max();
  const auto quota = quota_of(at, what, quota_kind::fetch);
  if (!quota) return unlimited;
  quota_usage& usage = at.owner().quota_usage();
  if (usage.record(*quota, 0, at.world().now()) > usage.burst()) return 0;
  const double burst_bytes = quota->bytes_per_second * std::chrono::duration<double>(usage.burst()).count();
  return static_cast<std::uint64_t>(std::clamp<double>(burst_bytes, 1, unlimited));
}

}  // namespace moldau::broker
