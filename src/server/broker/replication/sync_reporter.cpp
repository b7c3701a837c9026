#include "server/broker/replication/sync_reporter.hpp"

#include <chrono>
#include <cstdint>
#include <utility>

#include "core/base/assert.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"

namespace moldau::broker {
namespace {

/// Every leader that accepts reports serves this version.
constexpr std::int16_t sync_report_fetch_version = 15;

constexpr auto reporter_reopen_delay = std::chrono::seconds(1);
/// Also how long a probe may be unanswered before followers stop fetching ahead.
constexpr auto reporter_probe_interval = std::chrono::seconds(1);

}  // namespace

void sync_reporter::configure(broker_id self, std::shared_ptr<const connection_factory> factory,
                              peer::connection_options options) {
  if (opener_ != nullptr) return;
  self_ = self;
  options.on_end = [weak = weak_from_this()](const error&) {
    if (const auto reporter = weak.lock()) reporter->loss_listeners_.call_all();
  };
  opener_ = std::make_unique<lazy_connection>(world_, std::move(factory), node_role::broker, std::move(options));
}

void sync_reporter::connect(const rt::endpoint& leader) {
  MOLDAU_ASSERT(opener_ != nullptr);
  if (connection_ != nullptr && connection_->is_open() && opener_->is_to(leader)) return;
  if (stopping_ || is_opening_ || world_.now() < next_open_) return;
  running_.spawn(open(leader));
}

rt::task<void> sync_reporter::open(rt::endpoint leader) {
  is_opening_ = true;
  auto opened = co_await opener_->to(leader);
  is_opening_ = false;
  next_open_ = world_.now() + reporter_reopen_delay;
  const bool had_failed = std::exchange(has_failed_to_open_, !opened);
  if (opened) {
    connection_ = *std::move(opened);
  } else if (!had_failed && !stopping_) {
    world_.log()
        .named("replicas")
        .info("followers wait for each sync before they fetch, because a further connection to {} has failed: {}",
              leader.to_string(), opened.error().message);
  }
}

bool sync_reporter::is_ready() const {
  return connection_ != nullptr && connection_->is_open() &&
         (!probe_sent_ || world_.now() - *probe_sent_ < reporter_probe_interval);
}

void sync_reporter::report(const synced_partition& partition) {
  queued_.push_back(partition);
  if (queued_.size() == sync_report::partitions_max) return send_queued();
  if (queued_.size() > 1) return;
  world_.post([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->send_queued();
  });
}

void sync_reporter::send_queued() {
  sync_report report{.partitions = std::exchange(queued_, {})};
  if (report.partitions.empty() || stopping_ || connection_ == nullptr || !connection_->is_open()) return;
  report.wants_response = !probe_sent_ && world_.now() >= next_probe_;
  running_.spawn(send(std::move(report)));
}

rt::task<void> sync_reporter::send(sync_report report) {
  const std::shared_ptr<peer::connection> connection = connection_;
  const std::vector<std::byte> field = report.encode();
  wire::protocol::fetch_request request;
  request.replica_state.replica_id = self_;
  request.unknown_tags.push_back({.tag = sync_report_tag, .data = field});
  if (!report.wants_response) {
    if (!connection->start(sync_report_fetch_version, request, {}, *this, peer::answered::no)) connection->close();
    co_return;
  }
  probe_sent_ = world_.now();
  const auto response = co_await connection->call_body(sync_report_fetch_version, request, 0);
  if (!response) connection->close();
  probe_sent_.reset();
  next_probe_ = world_.now() + reporter_probe_interval;
}

rt::task<void> sync_reporter::stop() {
  stopping_ = true;
  if (opener_ != nullptr) opener_->close();
  co_await running_.drained();
}

}  // namespace moldau::broker
