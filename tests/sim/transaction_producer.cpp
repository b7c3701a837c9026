#include <fmt/format.h>

#include <set>
#include <vector>

#include "core/rt/spawn.hpp"
#include "core/wire/batch_builder.hpp"
#include "core/wire/protocol/add_offsets_to_txn_request.hpp"
#include "core/wire/protocol/add_offsets_to_txn_response.hpp"
#include "core/wire/protocol/add_partitions_to_txn_request.hpp"
#include "core/wire/protocol/add_partitions_to_txn_response.hpp"
#include "core/wire/protocol/end_txn_request.hpp"
#include "core/wire/protocol/end_txn_response.hpp"
#include "core/wire/protocol/init_producer_id_request.hpp"
#include "core/wire/protocol/init_producer_id_response.hpp"
#include "core/wire/protocol/produce_request.hpp"
#include "core/wire/protocol/produce_response.hpp"
#include "core/wire/protocol/txn_offset_commit_request.hpp"
#include "core/wire/protocol/txn_offset_commit_response.hpp"
#include "core/wire/protocol/write_txn_markers_request.hpp"
#include "core/wire/protocol/write_txn_markers_response.hpp"
#include "server/coord/record.hpp"
#include "server/metadata/image.hpp"
#include "tests/sim/transaction_clients.hpp"

namespace moldau::scenarios {
namespace {

namespace protocol = wire::protocol;

constexpr std::int32_t simulated_transaction_timeout_ms = 6000;

/// Sends a request a little later, over a connection of its own. `keep` owns what the request views.
template <typename Response, typename Request>
rt::task<void> deliver_late(transaction_context& context, topic_partition at, Request request, std::int16_t version,
                            [[maybe_unused]] std::shared_ptr<const void> keep) {
  ++context.running;
  // The short delays land among the markers.
  co_await context.pause(context.one_in(2) ? 20 : 1500);
  leader_sessions brokers(context, "late");
  const std::function<errc(const Response&)> ignore = [](const Response&) { return errc::none; };
  co_await brokers.attempt<Response>(at, request, version, ignore);
  --context.running;
}

class transactional_producer {
 public:
  transactional_producer(transaction_context& context, std::size_t index)
      : context_(context),
        index_(index),
        instance_(++context.instances.at(index)),
        is_new_(index % 2 == 0),
        texts_(std::make_shared<texts>(texts{.id = transaction_context::id_of(index)})),
        coordinator_(transaction_context::transaction_coordinator_of(index)),
        brokers_(context, fmt::format("{}.{}", texts_->id, instance_)) {}

  rt::task<void> run() {
    while (!context_.stopping && (self_.is_set() || !is_zombie())) {
      if (!self_.is_set() || must_raise_epoch_) {
        co_await initialize();
      } else {
        co_await run_transaction();
        co_await context_.pause(context_.one_in(2) ? 1 : 1000);
      }
    }
  }

 private:
  /// The bytes that requests view.
  struct texts {
    std::string id;
    std::vector<shared_bytes> batches;
  };

  [[nodiscard]] bool is_zombie() const { return instance_ != context_.instances.at(index_); }

  template <typename Response, typename Request>
  void send_late(const topic_partition& at, const Request& request, std::int16_t version) {
    rt::spawn(deliver_late<Response>(context_, at, request, version, texts_));
  }

  /// Retries until there is a final answer. Sets `is_in_doubt_` if an attempt may take effect unseen.
  template <typename Response, typename Request>
  rt::task<errc> ask(const topic_partition& at, const Request& request, std::int16_t version,
                     std::function<errc(const Response&)> inspect) {
    for (;;) {
      const errc code = co_await brokers_.attempt<Response>(at, request, version, inspect);
      if (!leader_sessions::is_retriable(code)) {
        static const std::set<errc> expected{errc::none,
                                             errc::producer_fenced,
                                             errc::invalid_producer_epoch,
                                             errc::invalid_producer_id_mapping,
                                             errc::invalid_txn_state,
                                             errc::transaction_abortable};
        if (!expected.contains(code))
          context_.out.fail(fmt::format("{} got {} for a {}", texts_->id, name(code), Request::message_name));
        co_return code;
      }
      is_in_doubt_ |= code != errc::concurrent_transactions;
      co_await context_.pause(200);
    }
  }

  /// Without an id it fences its predecessors; with one it only goes on, unless it is fenced itself.
  rt::task<void> initialize() {
    protocol::init_producer_id_request request;
    request.transactional_id = texts_->id;
    request.transaction_timeout_ms = simulated_transaction_timeout_ms;
    request.producer_id = self_.id;
    request.producer_epoch = self_.epoch;
    const auto inspect = [this](const protocol::init_producer_id_response& response) {
      self_ = {response.producer_id, response.producer_epoch};
      return response.error_code;
    };
    co_await ask<protocol::init_producer_id_response>(coordinator_, request, 4, inspect);
    if (self_.epoch.value() == INT16_MAX) context_.out.fail("a producer was given the epoch of the last marker");
    sequences_.clear();
    must_raise_epoch_ = false;
    if (!self_.is_set() || is_zombie() || !context_.one_in(2)) co_return;
    if (const auto number = co_await fetch_stable_offset(context_, index_)) context_.ledger.note_cell_read(*number);
  }

  rt::task<void> run_transaction() {
    const std::size_t number = context_.ledger.begin(index_);
    texts_ = std::make_shared<texts>(texts{.id = texts_->id});
    partitions_.clear();
    is_in_doubt_ = false;
    bool is_whole = true;
    for (std::uint64_t left = 1 + context_.below(3); left > 0 && is_whole; --left) {
      const auto record = context_.ledger.add_record(number);
      const std::string_view topic = transaction_context::topics.at(context_.below(transaction_context::topics.size()));
      is_whole = co_await write(topic, std::to_string(number), std::to_string(record.record));
    }
    if (is_whole && context_.one_in(2)) {
      context_.ledger.add_cell(number, transaction_ledger::cell::table_row);
      is_whole = co_await write(transaction_context::table, texts_->id, std::to_string(number));
    }
    if (is_whole && context_.one_in(2)) {
      context_.ledger.add_cell(number, transaction_ledger::cell::group_offset);
      is_whole = co_await commit_offset(number);
    }
    if (context_.one_in(25)) {
      // A crash.
      self_ = {};
      co_return;
    }
    if (!is_zombie() && context_.one_in(25)) {
      rt::spawn(run_transactional_producer(context_, index_));
      co_await context_.pause(30);
    }
    if (context_.one_in(60)) co_await context_.pause(2 * simulated_transaction_timeout_ms);
    const bool has_ended = co_await end(number, is_whole && !context_.one_in(5));
    // In the old protocol, a request that is still under way would become part of the next transaction.
    must_raise_epoch_ = !has_ended || (!is_new_ && (is_in_doubt_ || !is_whole));
  }

  rt::task<bool> add_partition(const topic_partition& partition) {
    if (!partitions_.insert(partition).second || is_new_) co_return true;
    protocol::add_partitions_to_txn_request request;
    request.v3_and_below_transactional_id = texts_->id;
    request.v3_and_below_producer_id = self_.id;
    request.v3_and_below_producer_epoch = self_.epoch;
    request.v3_and_below_topics.push_back({.name = partition.topic, .partitions = {partition.partition}});
    const auto inspect = [](const protocol::add_partitions_to_txn_response& response) {
      return response.results_by_topic_v3_and_below.at(0).results_by_partition.at(0).partition_error_code;
    };
    co_return co_await ask<protocol::add_partitions_to_txn_response>(coordinator_, request, 3, inspect) == errc::none;
  }

  rt::task<bool> write(std::string_view topic, std::string key, std::string value) {
    const topic_partition partition{std::string(topic), partition_id(0)};
    if (!co_await add_partition(partition)) co_return false;
    wire::batch_builder builder(256);
    wire::codec_context codecs;
    builder.begin({.producer_id = self_.id,
                   .producer_epoch = self_.epoch,
                   .base_sequence = sequences_[partition]++,
                   .is_transactional = true});
    builder.append(context_.world.wall_ms(), as_bytes(key), as_bytes(value)).value();
    protocol::produce_request request;
    request.transactional_id = texts_->id;
    request.acks = -1;
    request.timeout_ms = 2000;
    auto& of_topic = request.topic_data.emplace_back();
    of_topic.name = topic;
    auto& data = of_topic.partition_data.emplace_back();
    data.index = partition.partition;
    data.records = texts_->batches.emplace_back(builder.finish(codecs).value()).view();
    const std::int16_t version = is_new_ ? 12 : 11;
    if (context_.one_in(8)) {
      send_late<protocol::produce_response>(partition, request, version);
      // The producer gives the batch up.
      if (context_.one_in(2)) co_return false;
    }
    const auto inspect = [](const protocol::produce_response& response) {
      return response.responses.at(0).partition_responses.at(0).error_code;
    };
    co_return co_await ask<protocol::produce_response>(partition, request, version, inspect) == errc::none;
  }

  rt::task<bool> commit_offset(std::size_t number) {
    const topic_partition group = transaction_context::group_coordinator_of(index_);
    partitions_.insert(group);
    if (!is_new_) {
      const protocol::add_offsets_to_txn_request add{.transactional_id = texts_->id,
                                                     .producer_id = self_.id,
                                                     .producer_epoch = self_.epoch,
                                                     .group_id = texts_->id};
      const auto error_of = [](const protocol::add_offsets_to_txn_response& response) { return response.error_code; };
      if (co_await ask<protocol::add_offsets_to_txn_response>(coordinator_, add, 3, error_of) != errc::none)
        co_return false;
    }
    protocol::txn_offset_commit_request request;
    request.transactional_id = texts_->id;
    request.group_id = texts_->id;
    request.producer_id = self_.id;
    request.producer_epoch = self_.epoch;
    request.topics.push_back({.name = transaction_context::topics[0],
                              .partitions = {{.partition_index = partition_id(0),
                                              .committed_offset = offset(static_cast<std::int64_t>(number))}}});
    const std::int16_t version = is_new_ ? 5 : 3;
    if (context_.one_in(6)) {
      send_late<protocol::txn_offset_commit_response>(group, request, version);
      is_in_doubt_ = true;
      if (context_.one_in(2)) co_return false;
    }
    const auto inspect = [](const protocol::txn_offset_commit_response& response) {
      return response.topics.at(0).partitions.at(0).error_code;
    };
    co_return co_await ask<protocol::txn_offset_commit_response>(group, request, version, inspect) == errc::none;
  }

  rt::task<bool> end(std::size_t number, bool commit) {
    using outcome = transaction_ledger::outcome;
    const protocol::end_txn_request request{
        .transactional_id = texts_->id, .producer_id = self_.id, .producer_epoch = self_.epoch, .committed = commit};
    const std::int16_t version = is_new_ ? 5 : 3;
    const auto image = context_.brokers.newest_image();
    const bool was_in_doubt = std::exchange(is_in_doubt_, context_.one_in(6));
    if (commit) context_.ledger.set_outcome(number, outcome::unknown);
    if (is_in_doubt_) send_late<protocol::end_txn_response>(coordinator_, request, version);
    coord::transaction_writer next;
    const auto inspect = [&next](const protocol::end_txn_response& response) {
      next = {response.producer_id, response.producer_epoch};
      return response.error_code;
    };
    const bool has_ended =
        co_await ask<protocol::end_txn_response>(coordinator_, request, version, inspect) == errc::none;
    if (commit && has_ended) context_.ledger.set_outcome(number, outcome::committed);
    if (!has_ended && !is_in_doubt_) context_.ledger.set_outcome(number, outcome::aborted);
    is_in_doubt_ |= was_in_doubt;
    if (!has_ended || !is_new_) co_return has_ended;
    const auto* state = image == nullptr ? nullptr : image->find_partition(coordinator_.topic, coordinator_.partition);
    if (state != nullptr && context_.one_in(5)) repeat_markers(commit, state->leader_epoch);
    self_ = next;
    sequences_.clear();
    co_return true;
  }

  /// As if a connection that the coordinator has abandoned delivered them.
  void repeat_markers(bool commit, leader_epoch coordinator_epoch) {
    for (const topic_partition& partition : partitions_) {
      const auto topic = std::make_shared<const std::string>(partition.topic);
      protocol::write_txn_markers_request request;
      request.markers.push_back({.producer_id = self_.id,
                                 .producer_epoch = self_.epoch + 1,
                                 .transaction_result = commit,
                                 .topics = {{.name = *topic, .partition_indexes = {partition.partition}}},
                                 .coordinator_epoch = coordinator_epoch.value(),
                                 .transaction_version = 2});
      rt::spawn(deliver_late<protocol::write_txn_markers_response>(context_, partition, request, 2, topic));
    }
  }

  transaction_context& context_;
  std::size_t index_;
  std::size_t instance_;
  bool is_new_;
  std::shared_ptr<texts> texts_;
  topic_partition coordinator_;
  leader_sessions brokers_;
  coord::transaction_writer self_;
  std::map<topic_partition, std::int32_t> sequences_;
  std::set<topic_partition> partitions_;
  bool must_raise_epoch_ = false;
  bool is_in_doubt_ = false;
};

}  // namespace

rt::task<void> run_transactional_producer(transaction_context& context, std::size_t producer) {
  ++context.running;
  transactional_producer instance(context, producer);
  co_await instance.run();
  --context.running;
}

}  // namespace moldau::scenarios
