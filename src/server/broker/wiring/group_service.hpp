#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "server/broker/lag/backlog.hpp"
#include "server/broker/wiring/coordinator_host.hpp"
#include "server/broker/wiring/lead_confirmation.hpp"
#include "server/coord/group_coordinator.hpp"

namespace moldau::broker {

inline constexpr std::string_view offsets_topic = "__consumer_offsets";

/// The group coordinators of one core: one for each partition of `__consumer_offsets` that it leads.
class group_service final : public host_of<coord::group_coordinator> {
 public:
  explicit group_service(shard& at);

  /// The shard has a new view of the cluster.
  void on_publish(const std::map<topic_id, std::string>& topics_deleted);
  /// For the lag of any broker's groups in this core's partitions.
  [[nodiscard]] backlog_finder& backlogs() { return backlogs_; }
  /// By the coordinators' clock.
  [[nodiscard]] std::int64_t now_ms() const { return now().monotonic_ms; }
  [[nodiscard]] lead_confirmation& leads() { return leads_; }

 private:
  std::unique_ptr<coord::coordinator> make_coordinator(partition_id partition,
                                                       coord::runtime::appender appender) override;
  [[nodiscard]] wire::codec codec() const override;
  /// Once, at the start: the offsets topic can't be made with fewer brokers than it has replicas.
  void warn_if_brokers_are_missing();

  backlog_finder backlogs_;
  lead_confirmation leads_;
  bool looked_for_brokers_ = false;
};

}  // namespace moldau::broker
