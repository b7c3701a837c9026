#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "core/peer/connection.hpp"
#include "core/rt/callback_list.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "server/broker/fetch_ahead.hpp"
#include "server/broker/wiring/lazy_connection.hpp"

namespace moldau::broker {

/// Tells one leader at once how far this core's followers have synced. It has a connection of its own, because a fetch
/// that waits for records occupies its lane's.
///
/// A lost report costs only time, since the next fetch carries the synced offset too. So reports get no response, apart
/// from one a second, which shows that the connection works. Lives on one core, in a `shared_ptr`.
class sync_reporter final : public std::enable_shared_from_this<sync_reporter>, private peer::answer_handler {
 public:
  explicit sync_reporter(rt::world& world) : world_(world) {}
  sync_reporter(const sync_reporter&) = delete;
  sync_reporter& operator=(const sync_reporter&) = delete;

  /// Call it before `connect`. Only the first call counts.
  void configure(broker_id self, std::shared_ptr<const connection_factory> factory, peer::connection_options options);
  /// Opens the connection in the background, unless it is open, or has failed to open a moment ago.
  void connect(const rt::endpoint& leader);
  /// Whether reports can be expected to arrive.
  [[nodiscard]] bool is_ready() const;
  /// Sends it together with the other reports of this pass of the core. Without a connection it is dropped.
  void report(const synced_partition& partition);
  /// Called once, when the connection ends: reports may have been lost.
  void add_loss_listener(rt::callback& listener) { loss_listeners_.add(listener); }
  rt::task<void> stop();

 private:
  void on_answer(result<shared_bytes> /*body*/) override {}
  rt::task<void> open(rt::endpoint leader);
  void send_queued();
  rt::task<void> send(sync_report report);

  rt::world& world_;
  broker_id self_ = no_broker;
  std::unique_ptr<lazy_connection> opener_;
  std::shared_ptr<peer::connection> connection_;
  bool is_opening_ = false;
  bool has_failed_to_open_ = false;
  rt::time_point next_open_{};
  std::vector<synced_partition> queued_;
  rt::time_point next_probe_{};
  /// Set while a report waits for its response.
  std::optional<rt::time_point> probe_sent_;
  rt::callback_list loss_listeners_;
  rt::gate running_;
  bool stopping_ = false;
};

}  // namespace moldau::broker
