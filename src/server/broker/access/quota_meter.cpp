#include "server/broker/access/quota_meter.hpp"

#include <fmt/format.h>

#include <chrono>
#include <string>
#include <utility>

namespace moldau::broker {
namespace {

constexpr auto throttle_log_interval = std::chrono::minutes(1);

std::string describe_quota_holder(const client_quota& quota) {
  constexpr std::size_t name_bytes_max = 200;
  if (quota.kind == quota_kind::connection) return fmt::format("the address {}", *quota.user);
  std::string out;
  if (quota.user) out = fmt::format("the user {:?}", quota.user->substr(0, name_bytes_max));
  if (quota.client_id) {
    out += fmt::format("{}the client id {:?}", out.empty() ? "" : " with ", quota.client_id->substr(0, name_bytes_max));
  }
  return out;
}

}  // namespace

quota_meter::quota_meter(rt::world& world, base::metrics& in) : world_(world) {
  for (std::size_t i = 0; i < quota_kind_count; ++i) {
    const base::labels with{{"quota", std::string(quota_name(static_cast<quota_kind>(i)))}};
    by_kind_[i].pauses =
        in.make_counter("moldau_quota_throttled_total", "Requests and connections that were above a quota", with);
    by_kind_[i].pause_ms =
        in.make_counter("moldau_quota_throttle_milliseconds_total", "Pauses that quotas imposed on them", with);
  }
}

void quota_meter::note_pause(const client_quota& quota, rt::duration pause) {
  if (pause <= rt::duration::zero()) return;
  series& own = by_kind_[std::to_underlying(quota.kind)];
  own.pauses->add();
  own.pause_ms->add(static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(pause).count()));
  const rt::time_point now = world_.now();
  if (now < own.log_due) return;
  own.log_due = now + throttle_log_interval;
  world_.log().named("quotas").info("{} is above its {}", describe_quota_holder(quota), quota_name(quota.kind));
}

}  // namespace moldau::broker
