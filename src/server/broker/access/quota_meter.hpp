#pragma once

#include <array>
#include <memory>

#include "core/base/log.hpp"
#include "core/base/metrics.hpp"
#include "core/rt/world.hpp"
#include "server/broker/access/client_quotas.hpp"

namespace moldau::broker {

/// One core's metrics and log lines about throttled clients.
class quota_meter {
 public:
  /// Both outlive it.
  quota_meter(rt::world& world, base::metrics& in);

  /// Counts a request or connection that is above `quota`. A zero `pause` counts nothing.
  void note_pause(const client_quota& quota, rt::duration pause);

 private:
  struct series {
    std::unique_ptr<base::counter> pauses;
    std::unique_ptr<base::counter> pause_ms;
    rt::time_point log_due{};
  };

  rt::world& world_;
  std::array<series, quota_kind_count> by_kind_;
};

}  // namespace moldau::broker
