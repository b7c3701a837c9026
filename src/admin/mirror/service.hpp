#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "admin/mirror/plain/plain_options.hpp"
#include "admin/mirror/site.hpp"
#include "admin/mirror/state.hpp"

namespace moldau::mirror {

struct service_options {
  scope copied = {};
  /// Of new topics. 0: as many as the source's topic has, if there are enough brokers.
  std::int16_t replication_factor = 0;
  /// Of batches as they are stored. 0: no limit.
  std::int64_t bytes_per_second = 0;
  /// Between checks of topics, settings and ACLs.
  std::int64_t refresh_interval_ms = 10'000;
  /// Between copies of the groups' offsets, and between reports of the lag.
  std::int64_t commit_interval_ms = 5'000;
  /// Stops a partition whose last copied records the source can't confirm, although no key differs.
  bool has_strict_history = false;
  /// Keeps all groups' offsets back while a partition is blocked at the source, and not only those of its own groups.
  bool has_strict_groups = false;
  /// Ends once the destination has all that the source had at the start. Fails if a partition is blocked for the
  /// source's `api_timeout_ms`.
  bool runs_once = false;
  /// Serves /metrics.
  std::optional<rt::endpoint> metrics_listener = {};
  /// Polled on the world's core.
  std::function<bool()> should_stop = [] { return false; };
  note_sink note = [](const std::string&) {};
  /// Makes it a plain mirror, for sites with `is_plain`. That uses only the topics of `copied`, the replication factor,
  /// the intervals, `runs_once`, `should_stop` and `note`.
  std::optional<plain_options> plain = {};
};

/// Mirrors until it is stopped, or until all topics are promoted. It outlasts outages of either site after its start.
/// Errors: `fenced_instance_id` when another mirror of the same source has started; `inconsistent_cluster_id`; those
/// of the start; with `runs_once`, any problem that is left.
[[nodiscard]] rt::task<result<void>> run_service(site& source, site& destination, service_options options);

}  // namespace moldau::mirror
