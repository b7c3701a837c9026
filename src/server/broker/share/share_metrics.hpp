#pragma once

#include <array>
#include <memory>
#include <string>

#include "core/base/metrics.hpp"

namespace moldau::broker {

/// One core's part of the metrics of share groups. Every name is in docs/reference/metrics.md.
struct share_metrics {
  explicit share_metrics(base::metrics& in)
      : sessions(in.make_gauge("moldau_share_sessions", "Open share sessions")),
        delivered(in.make_counter("moldau_share_records_delivered_total", "Records that share consumers acquired")),
        expired_locks(in.make_counter("moldau_share_locks_expired_total", "Records whose lock expired")),
        exhausted(in.make_counter("moldau_share_records_exhausted_total", "Records that reached the delivery limit")),
        deleted(in.make_counter("moldau_share_records_deleted_total",
                                "Records deleted before a share group finished them")),
        dead_letters(in.make_counter("moldau_share_dead_letters_total", "Dead letters written")),
        stuck(
            in.make_gauge("moldau_share_operations_stuck", "Loads, state writes and dead letters that keep failing")) {
    constexpr std::array types{"gap", "accept", "release", "reject", "renew"};
    for (std::size_t i = 0; i < types.size(); ++i) {
      acknowledged[i] =
          in.make_counter("moldau_share_records_acknowledged_total", "Records acknowledged", {{"type", types[i]}});
    }
  }

  std::unique_ptr<base::gauge> sessions;
  std::unique_ptr<base::counter> delivered;
  std::unique_ptr<base::counter> expired_locks;
  std::unique_ptr<base::counter> exhausted;
  std::unique_ptr<base::counter> deleted;
  std::unique_ptr<base::counter> dead_letters;
  std::unique_ptr<base::gauge> stuck;
  /// By `acknowledgement_type`.
  std::array<std::unique_ptr<base::counter>, 5> acknowledged;
};

}  // namespace moldau::broker
