#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/config/broker_config.hpp"
#include "core/rt/callback_list.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/quorum/metadata_log.hpp"
#include "server/metadata/controller.hpp"
#include "server/metadata/loader.hpp"
#include "server/metadata/snapshots.hpp"
#include "server/raft/quorum.hpp"
#include "server/raft/snapshot.hpp"
#include "server/storage/log.hpp"
#include "server/storage/offset_gate.hpp"

namespace moldau::broker {

/// This node's replica of the metadata log, the images that come out of it, and the controller while this node leads:
/// the metadata half of a node.
///
/// Lives on core 0. Requests are answered once their records are committed and the image that holds them has been
/// handed to `on_update` and that has returned, so that this node knows a topic when its creation is answered.
class metadata_service final {
 public:
  struct options {
    /// All but the functions.
    metadata_log::options log;
    metadata::controller_options controller;
    metadata::snapshot_policy snapshots;
    /// `metadata.max.retention.bytes` and `.ms`
    metadata_files::retention kept;
    /// The cluster has told its id, or this node has founded it: formats the directories for good.
    std::function<rt::task<result<void>>(const std::string& id)> on_cluster_id;
    /// May be empty. At the start, it gets the image at the end of this node's log, which may not be committed.
    std::function<rt::task<void>(const metadata::image&)> on_stored;
    /// Applies a new image to the broker.
    std::function<rt::task<void>(metadata::image_update)> on_update;
    /// The active controller is another one, or there is one again.
    std::function<void()> on_leader;
    /// Nothing of the metadata log may be answered any more.
    std::function<void(const error&)> on_failed;
  };

  metadata_service(rt::world& world, options options);
  ~metadata_service();

  /// Opens the log. Errors: what the files hold can't be used, with a sentence; `kafka_storage_error`.
  [[nodiscard]] rt::task<result<void>> open();
  /// Publishes what is known to be committed, and takes part in the quorum. Errors: as `open`.
  [[nodiscard]] rt::task<result<void>> start();
  /// A leader hands over to another voter.
  [[nodiscard]] rt::task<void> resign() { return log_.resign(); }
  [[nodiscard]] rt::task<void> stop(bool clean);

  /// Runs one of the controller's handlers and waits until what it wrote is applied:
  /// `co_await service.call([&](metadata::controller& c, std::int64_t now_ms) { return c.create_topics(…); })`.
  /// Errors: `not_controller`, also when the lead is lost before that; `kafka_storage_error` when the metadata log
  /// can't be written any more.
  template <typename Handler>
  auto call(Handler handler)
      -> rt::task<result<decltype(handler(std::declval<metadata::controller&>(), 0L).response)>> {
    auto response = tell(std::move(handler));
    if (response) MOLDAU_CO_TRY(co_await await_own_records());
    co_return response;
  }
  /// The wait of `call`. Await it at once after a `tell` that has succeeded.
  [[nodiscard]] rt::task<result<void>> await_own_records();
  /// As `call`, but waits for nothing: not for what the handler wrote, nor for what was written before.
  template <typename Handler>
  auto tell(Handler handler) -> result<decltype(handler(std::declval<metadata::controller&>(), 0L).response)> {
    if (!leads()) return fail(errc::not_controller, "this node isn't the active controller");
    // The quorum writes records of its own when the voters change.
    controller_->skip_to(quorum().end_offset());
    controller_->note_committed(quorum().high_watermark().value_or(offset(0)));
    auto out = handler(*controller_, log_.now_ms());
    if (!out.records.empty()) MOLDAU_TRY(log_.append(out.records));
    return std::move(out.response);
  }
  /// Until everything below `end` is applied. Errors: `kafka_storage_error`; `closed`, when this node stops before.
  [[nodiscard]] storage::offset_gate::awaiter await_applied(offset end) { return applied_.wait(end); }

  [[nodiscard]] const raft::quorum& quorum() const { return log_.quorum(); }
  [[nodiscard]] metadata_log& replica() { return log_; }
  [[nodiscard]] const metadata_log& replica() const { return log_; }
  /// Whether the active controller is in this process.
  [[nodiscard]] bool leads() const { return lead_ != nullptr; }
  /// Where the leader of the quorum takes requests; nothing while there is none, and when it is this node.
  [[nodiscard]] std::optional<rt::endpoint> leader_endpoint() const;
  [[nodiscard]] const std::shared_ptr<const metadata::image>& image() const { return loader_.current(); }

  [[nodiscard]] storage::log& log() { return log_.log(); }
  /// Those on disk.
  [[nodiscard]] const std::set<raft::snapshot_id>& snapshots() { return log_.files().snapshots(); }
  [[nodiscard]] std::string path_of(raft::snapshot_id id) { return log_.files().path_of(id); }
  /// Called when the log has grown, or its high watermark or its leader is another one.
  void on_progress(rt::callback& what) { on_progress_.add(what); }
  /// Called when this node's controller becomes active the next time.
  void on_active(rt::callback& what) { on_active_.add(what); }

 private:
  void news();
  void on_lost_lead();
  void on_failed(const error& why);
  rt::task<void> apply_loop();
  rt::task<result<void>> load_until(metadata::loader& into, offset end);
  rt::task<result<void>> load_snapshot();
  rt::task<void> publish();
  /// Once all that former leaders wrote is applied.
  rt::task<result<void>> activate_if_due();
  rt::task<void> poll_loop();
  rt::task<result<void>> snapshot_if_due();

  rt::world& world_;
  options options_;
  base::logger logger_;
  metadata_log log_;
  metadata::loader loader_;
  std::unique_ptr<metadata::controller> controller_;
  /// While this node's controller is active: what is applied. Its waits fail when the lead is lost.
  std::shared_ptr<storage::offset_gate> lead_;
  broker_id known_leader_ = no_broker;
  leader_epoch known_epoch_{0};

  rt::event news_;
  /// Everything below has been applied to the broker.
  storage::offset_gate applied_;
  rt::event poll_event_;
  std::unique_ptr<rt::timer> poll_timer_;
  rt::gate running_;
  rt::time_point last_snapshot_;
  rt::callback_list on_progress_;
  rt::callback_list on_active_;
  /// While `start` can still tell it.
  bool starting_ = false;
  std::optional<error> failure_;
  bool stopping_ = false;
};

}  // namespace moldau::broker
