#pragma once

#include <optional>
#include <string>

namespace moldau::real_world {

/// How many CPUs' time the control groups leave this process (`docker run --cpus`, a limit of Kubernetes, CPUQuota of
/// systemd), rounded up as Java does; nothing if they set no limit. /proc and /sys are looked for in `root`.
[[nodiscard]] std::optional<unsigned> cpu_quota(const std::string& root = {});

}  // namespace moldau::real_world
