#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "admin/console/options.hpp"
#include "admin/console/sample.hpp"
#include "admin/console/view_sampler.hpp"
#include "admin/operations/record_counts.hpp"
#include "admin/operations/risks.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::console {

/// Adds the sample's brokers to the bootstrap servers, so that new clients connect while a configured one is down.
[[nodiscard]] options add_bootstrap_servers(options to, const cluster_sample& from);

/// Takes samples of a cluster, and changes nothing in it.
class cluster_sampler {
 public:
  /// `chosen` must outlive it. `now_ms` is a monotonic clock. Errors: those of `client::admin::make`.
  [[nodiscard]] static result<cluster_sampler> make(const options& chosen, std::function<std::int64_t()> now_ms);

  /// Blocks. Fails only if brokers or topics can't be listed; other failures become the sample's warnings.
  [[nodiscard]] result<cluster_sample> take(const cluster_sample& before);
  /// Makes `take` fail at once. Any thread.
  void close();

 private:
  cluster_sampler(const options& chosen, std::function<std::int64_t()> now_ms, client::admin brokers,
                  client::admin controller);

  [[nodiscard]] result<void> read_topics(cluster_sample& out);
  void read_groups(cluster_sample& out);
  void read_commits(cluster_sample& out);
  void read_share_offsets(cluster_sample& out);
  void read_offsets(cluster_sample& out);
  void find_gaps(cluster_sample& out, const cluster_sample& before);
  void read_transactions(cluster_sample& out);
  void add_quorum(cluster_sample& out, const result<client::described_quorum>& quorum) const;
  void judge_brokers(cluster_sample& out,
                     const client::outcomes<broker_id, std::vector<client::described_log_dir>>& directories);
  void add_rebalances(cluster_sample& out);
  void add_risks(cluster_sample& out, const result<client::described_quorum>& quorum);

  const options& options_;
  std::function<std::int64_t()> now_ms_;
  client::admin admin_;
  /// Has its own connections: a broker holds a request for a missing controller, and all requests behind it.
  client::admin controller_admin_;
  view_sampler views_;
  operations::gap_finder gaps_;
  /// These take many requests, so several samples share them while the nodes stay as they were.
  operations::cluster_risks risks_;
  operations::cluster_outline risks_outline_;
  std::int64_t risks_due_ms_ = 0;
  struct broker_settings {
    std::vector<client::config_entry> entries;
    std::int64_t due_ms = 0;
  };
  std::map<broker_id, broker_settings> settings_;
};

}  // namespace moldau::console
