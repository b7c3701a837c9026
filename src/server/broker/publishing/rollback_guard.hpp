#pragma once

#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/cluster_view.hpp"
#include "server/broker/wiring/producer_ids.hpp"
#include "server/metadata/replica_report.hpp"

namespace moldau::storage {
class log_manager;
}

namespace moldau::broker {

class applied_metadata;
class broker_membership;
class controller_channel;
class lifecycle;
class metadata_recorder;
class node_services;

/// Notices metadata that is older than a broker's logs, and goes on with it if the operator says so. Lives on core 0.
class rollback_guard {
 public:
  struct dependencies {
    node_services& node;
    lifecycle& life;
    const cluster_view& view;
    metadata_recorder& recorder;
    broker_membership& membership;
    controller_channel& controllers;
    /// The usable log directories.
    const std::vector<std::string>& directories;
  };

  explicit rollback_guard(dependencies parts);

  /// Call it before the logs are opened. Errors: they don't fit the metadata.
  [[nodiscard]] rt::task<result<void>> check_metadata_age();
  /// Has the controller skip the producer ids and leader epochs that the logs have used. Call it before they get roles.
  [[nodiscard]] rt::task<result<void>> adopt_older_metadata(storage::log_manager& logs);
  /// Returns a block only after a log directory has recorded it.
  [[nodiscard]] rt::task<result<producer_ids::block>> allocate_producer_ids();

 private:
  rt::task<std::vector<metadata::replica_report>> report_later_epochs(storage::log_manager& logs);

  node_services& node_;
  rt::world& world_;
  lifecycle& life_;
  const cluster_view& view_;
  metadata_recorder& recorder_;
  applied_metadata& applied_;
  broker_membership& membership_;
  controller_channel& controllers_;
  const std::vector<std::string>& directories_;
};

}  // namespace moldau::broker
