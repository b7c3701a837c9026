#include "server/broker/transactions/verifier.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <numeric>

#include "core/wire/protocol/add_partitions_to_txn_request.hpp"
#include "core/wire/protocol/add_partitions_to_txn_response.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/transactions/transaction_calls.hpp"
#include "server/metadata/image.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {
namespace {

/// How often the coordinator is asked for one write whose tickets keep being cancelled.
constexpr int verification_rounds_max = 3;
/// Above the coordinator's own wait for a commit. The producer's connection is held up for so long at most.
constexpr std::int64_t verification_timeout_ms = 10'000;
/// From this version on, AddPartitionsToTxn is the brokers'.
constexpr std::int16_t verification_request_since = 4;

error verification_refusal(errc code) {
  switch (code) {
    case errc::producer_fenced:
    case errc::invalid_producer_epoch:
      return {errc::invalid_producer_epoch,
              "The producer is fenced by a newer epoch, or its transaction has timed out."};
    case errc::transaction_abortable:
    case errc::invalid_txn_state:
      return {errc::transaction_abortable, "The partition was not added to the transaction."};
    case errc::cluster_authorization_failed:
      return {errc::transaction_abortable, "This broker lacks ClusterAction on the cluster, which verification needs."};
    case errc::invalid_producer_id_mapping:
    case errc::invalid_request:
      return {errc::invalid_producer_id_mapping, "The producer id doesn't belong to the transactional id."};
    case errc::concurrent_transactions:
      return {code, "The producer's previous transaction isn't complete yet."};
    case errc::unknown_server_error:
      return {code, "The transaction coordinator can't add the partition: see its log."};
    default:
      return {errc::coordinator_not_available,
              fmt::format("The transaction can't be verified with its coordinator now: {}.", name(code))};
  }
}

}  // namespace

/// The state of one call of `admit`.
class transaction_verifier::admission {
 public:
  admission(transaction_verifier& owner, transactional_origin origin, std::span<transactional_write> writes,
            std::function<void(std::size_t)> append)
      : owner_(owner), origin_(origin), writes_(writes), append_(std::move(append)), unsettled_(writes.size()) {
    std::iota(unsettled_.begin(), unsettled_.end(), std::size_t{0});
  }

  /// Admits or refuses what needs no coordinator, and returns the partitions to ask about.
  std::vector<topic_partition> take_tickets() {
    shard& at = owner_.shard_;
    const auto now_ms =
        std::chrono::duration_cast<std::chrono::milliseconds>(at.world().now().time_since_epoch()).count();
    std::vector<topic_partition> out;
    tickets_.clear();
    for (const std::size_t i : std::exchange(unsettled_, {})) {
      replica::partition* partition = leader_for(i);
      if (partition == nullptr) continue;
      const storage::producer_state& producers = partition->log().producers();
      const auto& batch = writes_[i].batch;
      // The log answers a duplicate without writing it.
      if (batch && producers.duplicate_of(*batch) != nullptr) {
        append_(i);
        continue;
      }
      auto ticket = owner_.guard_.begin(describe(i, *partition), producers, now_ms);
      if (!ticket) {
        writes_[i].refusal = std::move(ticket).error();
      } else if (!*ticket || (origin_.protocol < coord::epoch_bump_protocol &&
                              !at.config().boolean("transaction.partition.verification.enable"))) {
        append(i, *partition);
      } else {
        tickets_.emplace_back(i, **ticket);
        out.push_back({partition->topic(), writes_[i].partition.partition});
      }
    }
    return out;
  }

  /// Leaves the writes whose tickets were cancelled for another round.
  void apply(const verdict& answer) {
    for (std::size_t n = 0; n < tickets_.size(); ++n) {
      const auto [i, ticket] = tickets_[n];
      replica::partition* partition = leader_for(i);
      if (partition == nullptr) continue;
      const storage::producer_state& producers = partition->log().producers();
      const auto* known = producers.find(origin_.producer.id);
      // A coordinator that doesn't know yet that it was replaced may vouch for a transaction that its successor ended.
      const bool is_stale = known != nullptr && known->coordinator_epoch > answer.coordinator_epoch.value();
      if (answer.codes[n] != errc::none || is_stale) {
        refuse(i, answer.codes[n] != errc::none ? answer.codes[n] : errc::not_coordinator);
        continue;
      }
      auto is_valid = owner_.guard_.confirm(describe(i, *partition), ticket, producers);
      if (!is_valid) {
        writes_[i].refusal = std::move(is_valid).error();
      } else if (*is_valid) {
        append(i, *partition);
      } else {
        unsettled_.push_back(i);
      }
    }
  }

  void refuse_rest() {
    for (const auto& [i, ticket] : tickets_) refuse(i, errc::concurrent_transactions);
  }

 private:
  replica::partition* leader_for(std::size_t i) {
    replica::partition* partition = owner_.shard_.find_partition(writes_[i].partition);
    if (partition != nullptr && partition->leads()) return partition;
    writes_[i].refusal = {errc::not_leader_or_follower, {}};
    return nullptr;
  }
  [[nodiscard]] partition_guard::write describe(std::size_t i, const replica::partition& partition) const {
    const auto& batch = writes_[i].batch;
    return {.partition = partition.id(),
            .epoch = partition.epoch(),
            .producer = origin_.producer,
            .first_sequence = batch ? std::optional(batch->base_sequence()) : std::nullopt,
            .protocol = origin_.protocol};
  }
  void append(std::size_t i, const replica::partition& partition) {
    // The append takes the batch away.
    const partition_guard::write described = describe(i, partition);
    append_(i);
    owner_.guard_.finish(described, partition.log().producers());
  }
  void refuse(std::size_t i, errc code) {
    writes_[i].refusal = verification_refusal(code);
    owner_.metrics_.refused_writes->add();
  }

  transaction_verifier& owner_;
  transactional_origin origin_;
  std::span<transactional_write> writes_;
  std::function<void(std::size_t)> append_;
  std::vector<std::size_t> unsettled_;
  std::vector<std::pair<std::size_t, partition_guard::ticket>> tickets_;
};

rt::task<void> transaction_verifier::admit(transactional_origin origin, std::span<transactional_write> writes,
                                           std::function<void(std::size_t)> append) {
  admission state(*this, origin, writes, std::move(append));
  for (int round = 0;; ++round) {
    const std::vector<topic_partition> partitions = state.take_tickets();
    if (partitions.empty()) co_return;
    if (round == verification_rounds_max) co_return state.refuse_rest();
    const coord::add_partitions_request request{origin.transactional_id, origin.producer, partitions, origin.protocol};
    state.apply(co_await ask(request));
  }
}

rt::task<transaction_verifier::verdict> transaction_verifier::ask(coord::add_partitions_request request) {
  rt::world& world = shard_.world();
  const rt::time_point started = world.now();
  for (;;) {
    verdict answer = co_await ask_once(request);
    if (request.protocol < coord::epoch_bump_protocol || answer.codes.front() != errc::concurrent_transactions)
      co_return answer;
    const auto limit = std::chrono::milliseconds(shard_.config().int32("add.partitions.to.txn.retry.backoff.max.ms"));
    if (world.now() - started >= limit) co_return answer;
    const auto backoff = std::chrono::milliseconds(shard_.config().int32("add.partitions.to.txn.retry.backoff.ms"));
    co_await world.sleep_for(backoff);
  }
}

rt::task<transaction_verifier::verdict> transaction_verifier::ask_once(coord::add_partitions_request request) {
  verdict out{.codes = std::vector<errc>(request.partitions.size(), errc::coordinator_not_available)};
  const auto place = place_of_transaction(shard_, request.transactional_id);
  const auto* known = place ? find_in_metadata(shard_, transaction_state_topic, place->partition) : nullptr;
  if (known == nullptr || known->leader == no_broker || is_closed_) co_return out;
  out.coordinator_epoch = known->leader_epoch;
  if (known->leader != shard_.owner().id()) {
    out.codes = co_await ask_peer(known->leader, request);
  } else if (request.protocol >= coord::epoch_bump_protocol) {
    const errc added = co_await add_to_transaction(shard_, request);
    std::ranges::fill(out.codes, added);
  } else {
    out.codes = co_await verify_in_transaction(shard_, request);
  }
  co_return out;
}

rt::task<std::vector<errc>> transaction_verifier::ask_peer(broker_id coordinator,
                                                           coord::add_partitions_request request) {
  wire::protocol::add_partitions_to_txn_request message;
  auto& transaction = message.transactions.emplace_back();
  transaction.transactional_id = request.transactional_id;
  transaction.producer_id = request.producer.id;
  transaction.producer_epoch = request.producer.epoch;
  transaction.verify_only = request.protocol < coord::epoch_bump_protocol;
  std::map<std::pair<std::string_view, partition_id>, errc> codes;
  for (const topic_partition& one : request.partitions)
    codes[{one.topic, one.partition}] = errc::coordinator_not_available;
  for (const auto& [partition, code] : codes) {
    auto& topics = transaction.topics;
    if (topics.empty() || topics.back().name != partition.first) topics.emplace_back().name = partition.first;
    topics.back().partitions.push_back(partition.second);
  }
  if (link_ == nullptr) link_ = std::make_unique<broker_link>(link_to_brokers(shard_, "txn-verification"));
  const peer::call_options options{.timeout_ms = verification_timeout_ms, .version_min = verification_request_since};
  const auto response =
      co_await link_->ask<wire::protocol::add_partitions_to_txn_response>(coordinator, message, options);
  const errc whole = response ? response->message.error_code : response.error().code;
  if (whole != errc::none) co_return std::vector<errc>(request.partitions.size(), whole);
  for (const auto& of_transaction : response->message.results_by_transaction) {
    for (const auto& topic : of_transaction.topic_results) {
      for (const auto& one : topic.results_by_partition)
        codes[{topic.name, one.partition_index}] = one.partition_error_code;
    }
  }
  std::vector<errc> out;
  out.reserve(request.partitions.size());
  for (const topic_partition& one : request.partitions) out.push_back(codes[{one.topic, one.partition}]);
  co_return out;
}

void transaction_verifier::on_publish() {
  if (link_ != nullptr) drop_fenced_brokers(shard_, *link_);
}

void transaction_verifier::close() {
  is_closed_ = true;
  if (link_ != nullptr) link_->close();
}

}  // namespace moldau::broker
