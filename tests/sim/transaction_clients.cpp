#include "tests/sim/transaction_clients.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "core/wire/protocol/offset_fetch_request.hpp"
#include "core/wire/protocol/offset_fetch_response.hpp"
#include "core/wire/record_control.hpp"
#include "core/wire/record_reader.hpp"
#include "server/coord/utf16.hpp"
#include "server/metadata/image.hpp"

namespace moldau::scenarios {
namespace {

using record_handler = std::function<void(std::string_view, std::string_view)>;

/// Filters one response as a consumer does, and returns the position after it.
template <typename PartitionData>
offset deliver_committed(const PartitionData& data, offset position, const record_handler& on_record, verdict& out) {
  if (data.records.is_null()) return position;
  std::multimap<offset, producer_id> aborts;
  if (data.aborted_transactions) {
    for (const auto& one : *data.aborted_transactions) aborts.emplace(one.first_offset, one.producer_id);
  }
  std::set<producer_id> aborting;
  wire::batch_iterator batches(data.records.bytes());
  while (const auto batch = batches.next().value()) {
    if (batch->last_offset() >= data.last_stable_offset) out.fail("a response reaches beyond the last stable offset");
    while (!aborts.empty() && aborts.begin()->first <= batch->last_offset())
      aborting.insert(aborts.extract(aborts.begin()).mapped());
    auto records = wire::record_reader::over(batch->header(), batch->payload());
    for (record_view record; records.next(record).value();) {
      if (batch->is_control()) {
        if (wire::decode_control_key(record.key).value() == wire::control_record_type::abort)
          aborting.erase(batch->producer_id());
      } else if (record.offset >= position && !aborting.contains(batch->producer_id())) {
        on_record(as_text(record.key.value()), as_text(record.value.value()));
      }
    }
    position = std::max(position, batch->next_offset());
  }
  return position;
}

}  // namespace

topic_partition transaction_context::transaction_coordinator_of(std::size_t producer) {
  return {"__transaction_state", partition_id(coord::partition_of_key(id_of(producer), state_partitions))};
}

topic_partition transaction_context::group_coordinator_of(std::size_t producer) {
  return {"__consumer_offsets",
          partition_id(coord::partition_of_key(id_of(producer), broker_group::offsets_partitions))};
}

bool leader_sessions::is_retriable(errc code) {
  static constexpr std::array retriable{errc::network_exception,         errc::not_coordinator,
                                        errc::coordinator_not_available, errc::coordinator_load_in_progress,
                                        errc::concurrent_transactions,   errc::not_leader_or_follower,
                                        errc::not_enough_replicas,       errc::not_enough_replicas_after_append,
                                        errc::request_timed_out,         errc::unknown_topic_or_partition,
                                        errc::kafka_storage_error,       errc::unstable_offset_commit};
  return std::ranges::find(retriable, code) != retriable.end();
}

rt::task<session*> leader_sessions::connect(const topic_partition& at) {
  if (!leaders_.contains(at)) {
    const auto image = context_.brokers.newest_image();
    const metadata::partition* known = image == nullptr ? nullptr : image->find_partition(at.topic, at.partition);
    if (known == nullptr || known->leader == no_broker) co_return nullptr;
    leaders_[at] = known->leader;
  }
  const broker_id leader = leaders_[at];
  auto& to = sessions_[leader];
  if (to == nullptr) {
    const rt::endpoint address{fmt::format("broker-{}", leader.value()), 9092};
    to = std::make_unique<session>(name_, context_.world, address, context_.out, std::chrono::seconds(3));
  }
  if (!to->connected() && !co_await to->connect()) co_return nullptr;
  co_return to.get();
}

rt::task<void> read_committed(transaction_context& context, std::string topic, record_handler on_record,
                              std::function<bool(offset)> is_done) {
  using wire::protocol::fetch_response;
  leader_sessions brokers(context, "reader-" + topic);
  const topic_partition partition{topic, partition_id(0)};
  offset position{0};
  const std::function<errc(const fetch_response&)> inspect = [&](const fetch_response& response) {
    if (response.error_code != errc::none) return response.error_code;
    const auto& data = response.responses.at(0).partitions.at(0);
    if (data.error_code == errc::none) position = deliver_committed(data, position, on_record, context.out);
    return data.error_code;
  };
  while (!is_done(position)) {
    wire::protocol::fetch_request request;
    request.isolation_level = 1;
    request.max_wait_ms = 1000;
    request.min_bytes = 1;
    auto& of_topic = request.topics.emplace_back();
    of_topic.topic = topic;
    auto& wanted = of_topic.partitions.emplace_back();
    wanted.fetch_offset = position;
    wanted.partition = partition.partition;
    wanted.partition_max_bytes = context.one_in(2) ? 300 : 100'000;
    // Followers serve version 11 and later.
    const errc code = co_await brokers.attempt<fetch_response>(partition, request, 10, inspect);
    if (code != errc::none || !context.stopping) co_await context.pause(200);
  }
}

rt::task<std::optional<std::size_t>> fetch_stable_offset(transaction_context& context, std::size_t producer) {
  using wire::protocol::offset_fetch_response;
  const std::string group = transaction_context::id_of(producer);
  const topic_partition coordinator = transaction_context::group_coordinator_of(producer);
  leader_sessions brokers(context, "offsets-" + group);
  wire::protocol::offset_fetch_request request;
  request.group_id = group;
  request.require_stable = true;
  request.topics->push_back({.name = transaction_context::topics[0], .partition_indexes = {partition_id(0)}});
  offset found = no_offset;
  const std::function<errc(const offset_fetch_response&)> inspect = [&](const offset_fetch_response& response) {
    if (response.error_code != errc::none) return response.error_code;
    found = response.topics.at(0).partitions.at(0).committed_offset;
    return response.topics.at(0).partitions.at(0).error_code;
  };
  for (;;) {
    const errc code = co_await brokers.attempt<offset_fetch_response>(coordinator, request, 7, inspect);
    if (code == errc::none) break;
    co_await context.pause(200);
  }
  if (found == no_offset) co_return std::nullopt;
  co_return static_cast<std::size_t>(found.value());
}

}  // namespace moldau::scenarios
