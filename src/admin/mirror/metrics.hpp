#pragma once

#include <cstdint>
#include <string>

#include "admin/mirror/records/copier.hpp"
#include "admin/mirror/state.hpp"

namespace moldau::mirror {

/// A running mirror's metrics in Prometheus' text format.
[[nodiscard]] std::string format_metrics(const copier& records, const link_record& link, std::int64_t now_ms);

}  // namespace moldau::mirror
