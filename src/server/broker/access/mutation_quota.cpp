#include "server/broker/access/mutation_quota.hpp"

#include <fmt/format.h>

#include <chrono>

#include "server/broker/access/throttle.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {

mutation_quota::mutation_quota(shard& at, request& what, std::int16_t strict_since)
    : shard_(at),
      what_(what),
      quota_(quota_of(at, what, quota_kind::mutation)),
      is_strict_(what.api_version >= strict_since) {}

metadata::mutation_charge mutation_quota::charge() {
  if (!quota_) return {};
  return [this](std::size_t partitions) -> result<void> {
    node_services& owner = shard_.owner();
    const rt::time_point now = owner.main_world().now();
    if (!is_strict_) {
      pause_ = owner.quota_usage().record(*quota_, partitions, now);
      return {};
    }
    const rt::duration overdraft = owner.quota_usage().try_record(*quota_, partitions, now);
    if (overdraft == rt::duration::zero()) return {};
    pause_ = overdraft;
    return fail(errc::throttling_quota_exceeded,
                fmt::format("The client's controller_mutation_rate of {} partitions per second is used up. Retry in "
                            "{} ms.",
                            quota_->per_second, std::chrono::duration_cast<std::chrono::milliseconds>(pause_).count()));
  };
}

std::int32_t mutation_quota::finish() {
  return quota_ ? pause_client(shard_, what_, *quota_, pause_) : 0;
}

}  // namespace moldau::broker
