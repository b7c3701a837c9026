#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/rt/event.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/quorum/applied_metadata.hpp"
#include "server/broker/quorum/metadata_files.hpp"
#include "server/broker/wiring/lazy_connection.hpp"
#include "server/raft/quorum.hpp"
#include "server/storage/log.hpp"

namespace moldau::broker {

struct metadata_log_options {
  /// The metadata log directory.
  std::string directory;
  raft::quorum_options quorum;
  storage::storage_options storage;
  storage::log_options log;
  /// Other nodes that may know who leads: `controller.quorum.bootstrap.servers`, or the voters.
  std::vector<rt::endpoint> others;
  /// This node connects to the controllers' listener of this name: the first of `controller.listener.names`.
  std::string listener = {};
  /// `controller.quorum.request.timeout.ms`, `controller.quorum.fetch.max.bytes` and `.fetch.snapshot.max.bytes`
  std::int64_t request_timeout_ms = 2'000;
  std::int32_t fetch_bytes_max = 1'048'576;
  std::int32_t fetch_snapshot_bytes_max = 1'048'576;
  std::shared_ptr<const connection_factory> connections;
  /// Counts this node's Raft requests and their responses; may be null.
  std::shared_ptr<peer::traffic> traffic;
  /// Empty while this node's directories aren't formatted.
  std::string cluster_id;
  /// This controller is new, and its properties name it as one of the quorum.
  bool joins_as_voter = false;
  /// `controller.quorum.auto.join.enable`
  bool auto_join = false;
  /// The last change that this node's log directories have acted on. No leader without it is accepted.
  std::optional<committed_batch> applied;
  /// The cluster has told its id, or this node has founded it: formats the directories for good.
  std::function<rt::task<result<void>>(const std::string& id)> on_cluster_id;
  /// The high watermark, the log's end or the leader is another one. Called often.
  std::function<void()> on_news;
  /// What this leader appended and isn't committed will not be, as far as it knows.
  std::function<void()> on_lost_lead;
  /// Nothing of the log may be answered any more.
  std::function<void(const error&)> on_failed;

  [[nodiscard]] bool is_controller() const { return !quorum.endpoints.empty(); }
};

/// What `metadata_log` does for its parts.
class quorum_host {
 public:
  /// Queues what the quorum has decided. Effects are carried out in order.
  virtual void carry_out(raft::quorum_effects effects) = 0;
  /// Ends this replica for good.
  virtual void on_failed(const error& why) = 0;
  /// Whether this replica is stopping or has failed.
  [[nodiscard]] virtual bool is_ending() const = 0;
  /// Returns early when this replica ends.
  virtual rt::task<void> pause(std::int64_t ms) = 0;
  /// Notified after each effect, and when this replica ends.
  [[nodiscard]] virtual rt::event& news() = 0;
  /// The log must be open.
  [[nodiscard]] virtual storage::log& log() = 0;
  [[nodiscard]] virtual std::int64_t now_ms() const = 0;

 protected:
  ~quorum_host() = default;
};

/// What all parts of a `metadata_log` work with. It belongs to that log, and is used on core 0 only.
struct quorum_part {
  quorum_host& host_;
  rt::world& world_;
  const metadata_log_options& options_;
  base::logger& logger_;
  metadata_files& files_;
  raft::quorum& quorum_;
};

}  // namespace moldau::broker
