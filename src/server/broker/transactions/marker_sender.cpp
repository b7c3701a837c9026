#include "server/broker/transactions/marker_sender.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <deque>
#include <iterator>
#include <tuple>

#include "core/bytes/endian.hpp"
#include "core/rt/completion.hpp"
#include "core/wire/protocol/write_txn_markers_request.hpp"
#include "core/wire/protocol/write_txn_markers_response.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/transactions/transaction_calls.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {
namespace {

constexpr auto marker_retry_backoff = std::chrono::milliseconds(100);
/// A marker that takes longer is reported in the log.
constexpr auto marker_overdue_after = std::chrono::seconds(30);

}  // namespace

void marker_sender::send(transaction what, const std::set<topic_partition>& partitions) {
  const auto made = std::make_shared<job>(
      job{.what = std::move(what), .unwritten = partitions.size(), .started = shard_.world().now()});
  for (const topic_partition& partition : partitions) ready_.push_back({made, partition});
  if (partitions.empty()) finished_.push_back(made);
  metrics_.pending_markers->add(static_cast<double>(partitions.size()));
  schedule_flush();
}

void marker_sender::on_publish() {
  if (link_ != nullptr) drop_fenced_brokers(shard_, *link_);
  if (backing_off_.empty()) return;
  std::ranges::move(std::exchange(backing_off_, {}), std::back_inserter(ready_));
  schedule_flush();
}

void marker_sender::schedule_flush() {
  if (!is_stopped_ && !std::exchange(is_flush_scheduled_, true)) running_.spawn(flush());
}

rt::task<void> marker_sender::flush() {
  rt::completion<bool> turn;
  shard_.world().post([&turn] { turn.set(true); });
  co_await turn;
  is_flush_scheduled_ = false;
  if (is_stopped_) co_return;
  std::map<broker_id, std::vector<item>> of_leader;
  for (item& one : std::exchange(ready_, {})) {
    const auto epoch = one.of->what.coordinator_epoch();
    if (!epoch) {
      metrics_.pending_markers->add(-1);
      continue;
    }
    if (one.of->fenced_epoch == *epoch) {
      backing_off_.push_back(std::move(one));
      continue;
    }
    one.of->what.marker.coordinator_epoch = epoch->value();
    const auto leader = leader_of(one, *epoch);
    if (!leader) {
      mark_written(one);
    } else if (*leader == no_broker) {
      retry_later(std::move(one), "the partition has no leader");
    } else {
      of_leader[*leader].push_back(std::move(one));
    }
  }
  for (auto& [leader, items] : of_leader) running_.spawn(send_to(leader, std::move(items)));
  for (const auto& done : std::exchange(finished_, {})) {
    if (done->what.coordinator_epoch()) done->what.on_written();
  }
}

std::optional<broker_id> marker_sender::leader_of(const item& one, leader_epoch coordinator_epoch) const {
  if (const auto* partition = find_in_metadata(shard_, one.partition.topic, one.partition.partition))
    return partition->leader;
  // A lead begins before its metadata is published. Older metadata may lack a topic that the transaction wrote to.
  const auto* own = find_in_metadata(shard_, transaction_state_topic, one.of->what.coordinator_partition);
  if (own == nullptr || own->leader_epoch < coordinator_epoch) return no_broker;
  return std::nullopt;
}

rt::task<void> marker_sender::send_to(broker_id leader, std::vector<item> items) {
  std::vector<marker_write> writes;
  writes.reserve(items.size());
  for (const item& one : items) {
    writes.push_back(
        {.marker = one.of->what.marker, .topic = one.partition.topic, .partition = one.partition.partition});
  }
  if (leader == shard_.owner().id()) {
    co_await write_markers(shard_, writes);
  } else {
    co_await ask_peer(leader, writes);
  }
  for (std::size_t i = 0; i < items.size(); ++i) settle(std::move(items[i]), leader, writes[i]);
}

rt::task<void> marker_sender::ask_peer(broker_id leader, std::span<marker_write> writes) {
  wire::protocol::write_txn_markers_request request;
  std::deque<std::array<std::byte, sizeof(std::int64_t)>> decisions;
  std::map<producer_id, std::size_t> place_of;
  std::map<std::tuple<producer_id, std::string_view, partition_id>, marker_write*> asked;
  for (marker_write& one : writes) {
    const auto [at, is_new] = place_of.try_emplace(one.marker.producer.id, request.markers.size());
    if (is_new) {
      auto& marker = request.markers.emplace_back();
      marker.producer_id = one.marker.producer.id;
      marker.producer_epoch = one.marker.producer.epoch;
      marker.transaction_result = one.marker.commit;
      marker.coordinator_epoch = one.marker.coordinator_epoch;
      marker.transaction_version = static_cast<std::int8_t>(one.marker.protocol);
      bytes::store_be(decisions.emplace_back().data(), one.marker.decision.value());
      marker.unknown_tags.push_back({.tag = marker_decision_tag, .data = decisions.back()});
    }
    auto& topics = request.markers[at->second].topics;
    if (topics.empty() || topics.back().name != one.topic) topics.emplace_back().name = one.topic;
    topics.back().partition_indexes.push_back(one.partition);
    asked[{one.marker.producer.id, one.topic, one.partition}] = &one;
  }
  if (link_ == nullptr) link_ = std::make_unique<broker_link>(link_to_brokers(shard_, "txn-markers"));
  const auto response = co_await link_->ask<wire::protocol::write_txn_markers_response>(leader, request);
  for (marker_write& one : writes) one.outcome = response ? errc::unknown_server_error : response.error().code;
  if (!response) co_return;
  for (const auto& marker : response->message.markers) {
    for (const auto& topic : marker.topics) {
      for (const auto& partition : topic.partitions) {
        const auto found = asked.find({marker.producer_id, topic.name, partition.partition_index});
        if (found != asked.end()) found->second->outcome = partition.error_code;
      }
    }
  }
}

void marker_sender::settle(item one, broker_id leader, const marker_write& attempt) {
  if (attempt.outcome == errc::none) return mark_written(one);
  const auto epoch = one.of->what.coordinator_epoch();
  const bool is_final =
      attempt.outcome == errc::transaction_coordinator_fenced || attempt.outcome == errc::invalid_producer_epoch;
  // A coordinator that is still in office under a newer epoch tries again with that.
  if (is_final && epoch == leader_epoch(attempt.marker.coordinator_epoch) &&
      std::exchange(one.of->fenced_epoch, *epoch) != *epoch) {
    shard_.log().warn(
        "broker {} refuses the marker of transaction {:?} for {}-{} with {}: the transaction is left to the next "
        "leader of {}-{}",
        leader.value(), one.of->what.transactional_id, one.partition.topic, one.partition.partition.value(),
        name(attempt.outcome), transaction_state_topic, one.of->what.coordinator_partition.value());
  }
  // Unlike Kafka's coordinator, this one doesn't give up on a node that has yet to be upgraded.
  retry_later(std::move(one),
              attempt.outcome == errc::unsupported_version
                  ? fmt::format("broker {} runs a version without transactions and must be upgraded", leader.value())
                  : fmt::format("the request to broker {} failed with {}", leader.value(), name(attempt.outcome)));
}

void marker_sender::retry_later(item one, std::string_view reason) {
  if (is_stopped_) return;
  rt::world& world = shard_.world();
  if (world.now() - one.of->started >= marker_overdue_after && !std::exchange(one.of->was_reported, true)) {
    shard_.log().warn("transaction {:?} still waits for its marker in {}-{}, and read_committed consumers with it: {}",
                      one.of->what.transactional_id, one.partition.topic, one.partition.partition.value(), reason);
  }
  backing_off_.push_back(std::move(one));
  if (retry_timer_ != nullptr) return;
  retry_timer_ = world.post_at(world.now() + marker_retry_backoff, [this] {
    const auto fired = std::move(retry_timer_);
    on_publish();
  });
}

void marker_sender::mark_written(const item& one) {
  metrics_.pending_markers->add(-1);
  if (--one.of->unwritten > 0) return;
  // Not from here: a partition wakes its waiters from inside its own work.
  finished_.push_back(one.of);
  schedule_flush();
}

rt::task<void> marker_sender::stop() {
  is_stopped_ = true;
  retry_timer_.reset();
  if (link_ != nullptr) link_->close();
  co_await running_.drained();
}

}  // namespace moldau::broker
