#include "tests/sim/share_clients.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "core/wire/batch_builder.hpp"
#include "core/wire/protocol/describe_share_group_offsets_request.hpp"
#include "core/wire/protocol/describe_share_group_offsets_response.hpp"
#include "core/wire/protocol/produce_request.hpp"
#include "core/wire/protocol/produce_response.hpp"
#include "core/wire/protocol/share_fetch_request.hpp"
#include "core/wire/protocol/share_fetch_response.hpp"
#include "core/wire/protocol/share_group_heartbeat_request.hpp"
#include "core/wire/protocol/share_group_heartbeat_response.hpp"
#include "core/wire/record_reader.hpp"
#include "server/coord/utf16.hpp"
#include "server/metadata/image.hpp"
#include "server/replica/partition.hpp"

namespace moldau::scenarios {
namespace {

class share_worker {
 public:
  share_worker(share_context& context, std::string id)
      : context_(context), id_(std::move(id)), brokers_(context, id_), coordinator_(context, id_) {}

  /// Returns when it crashes.
  rt::task<void> run() {
    while (context_.is_settling || context_.below(80) != 0) {
      if (context_.world.now() >= next_heartbeat_) co_await heartbeat();
      std::set<broker_id> leaders;
      for (const auto& [id, name] : assigned_) leaders.insert(context_.leader_of(name));
      for (const auto& [broker, session] : sessions_) leaders.insert(broker);
      for (const broker_id leader : leaders) co_await fetch(leader);
      co_await context_.pause(!context_.is_settling && context_.below(40) == 0 ? 4000 : 200);
    }
  }

 private:
  enum verdict_type : std::int8_t { gap = 0, accept = 1, release = 2, reject = 3, renew = 4 };
  struct share_session {
    std::size_t id = 0;
    std::int32_t epoch = 0;
    /// The worker gave up on its previous request to open a session. A paused broker may read that request after this
    /// session's. The late request then replaces the session, and its closed connection ends it.
    bool follows_unanswered_open = false;
    std::set<topic_id_partition> partitions = {};
    std::map<topic_id_partition, std::map<offset, verdict_type>> held = {};
  };

  rt::task<void> heartbeat() {
    wire::protocol::share_group_heartbeat_request request{
        .group_id = share_context::group, .member_id = id_, .member_epoch = epoch_};
    if (epoch_ == 0) request.subscribed_topic_names.emplace(share_context::topics.begin(), share_context::topics.end());
    const auto response =
        co_await coordinator_.call<wire::protocol::share_group_heartbeat_response>(context_.coordinator(), request, 1);
    if (!response) co_return;
    const auto& got = response->message;
    if (got.error_code == errc::unknown_member_id || got.error_code == errc::fenced_member_epoch) epoch_ = 0;
    if (got.error_code != errc::none) co_return;
    epoch_ = got.member_epoch;
    next_heartbeat_ = context_.world.now() + std::chrono::milliseconds(got.heartbeat_interval_ms);
    if (!got.assignment) co_return;
    assigned_.clear();
    for (const auto& topic : got.assignment->topic_partitions) {
      for (const partition_id partition : topic.partitions) {
        assigned_[{topic.topic_id, partition}] =
            names_[{topic.topic_id, partition}] = {name_of(topic.topic_id), partition};
      }
    }
  }

  [[nodiscard]] std::string name_of(const topic_id& id) {
    const auto known = names_.lower_bound({id, partition_id(0)});
    if (known != names_.end() && known->first.topic == id && !known->second.topic.empty()) return known->second.topic;
    const auto image = context_.brokers.newest_image();
    const metadata::topic* topic = image == nullptr ? nullptr : image->find_topic(id);
    // Without it, the worker joins again.
    if (topic == nullptr) epoch_ = 0;
    return topic == nullptr ? std::string() : topic->name;
  }

  [[nodiscard]] leader_epoch epoch_on(broker_id broker, const topic_id_partition& id, leader_epoch otherwise) const {
    const topic_partition& name = names_.at(id);
    const replica::partition* found =
        context_.brokers.find_replica(static_cast<std::size_t>(broker.value() - 1), name.topic, name.partition);
    return found == nullptr ? otherwise : found->epoch();
  }

  [[nodiscard]] verdict_type judge(std::string_view value) const {
    const std::size_t number = std::stoul(std::string(value));
    if (number % 23 == 0) return release;
    if (number % 29 == 0) return reject;
    const std::uint64_t draw = context_.below(30);
    return draw == 0 ? release : draw == 1 ? renew : accept;
  }

  wire::protocol::share_fetch_request request_for(broker_id leader, share_session& session) {
    wire::protocol::share_fetch_request out{
        .group_id = share_context::group, .member_id = id_, .share_session_epoch = session.epoch, .max_bytes = 0};
    std::set<topic_id_partition> wanted;
    for (const auto& [id, name] : assigned_) {
      if (context_.leader_of(name) == leader) wanted.insert(id);
    }
    for (const auto& [id, records] : session.held) wanted.insert(id);
    for (const topic_id_partition& id : session.partitions) {
      if (!wanted.contains(id)) out.forgotten_topics_data.push_back({id.topic, {id.partition}});
    }
    session.partitions = wanted;
    for (const topic_id_partition& id : wanted) {
      out.topics.push_back({id.topic, {{.partition_index = id.partition}}});
      for (const auto& [at, type] : session.held[id]) {
        out.topics.back().partitions.back().acknowledgement_batches.push_back({at, at, {type}});
        out.is_renew_ack |= type == renew;
        if (type != renew) context_.ledger.note_giving_up({names_.at(id), at}, session.id, type == accept);
      }
    }
    if (wanted.empty() && session.epoch > 0) out.share_session_epoch = -1;
    if (out.is_renew_ack) return out;
    out.max_wait_ms = static_cast<std::int32_t>(context_.below(300));
    out.min_bytes = context_.below(4) == 0 ? 200 : 1;
    out.max_bytes = context_.below(4) == 0 ? 200 : 100'000;
    out.max_records = static_cast<std::int32_t>(1 + context_.below(30));
    out.batch_size = 5;
    out.share_acquire_mode = static_cast<std::int8_t>(context_.below(2));
    return out;
  }

  rt::task<void> fetch(broker_id leader) {
    share_session& session = sessions_[leader];
    if (session.epoch == 0) {
      session.id = ++context_.sessions;
      session.follows_unanswered_open = unanswered_opens_.erase(leader) > 0;
    }
    const auto request = request_for(leader, session);
    const auto sent = std::exchange(session.held, {});
    std::map<topic_id_partition, leader_epoch> epochs;
    for (const topic_id_partition& id : session.partitions) {
      if (leader != no_broker) epochs[id] = epoch_on(leader, id, no_leader_epoch);
    }
    share_ledger::exchange how{.session = session.id, .sent = context_.simulator.now()};
    const auto response = co_await brokers_.call<wire::protocol::share_fetch_response>(leader, request, 2);
    how.received = context_.simulator.now();
    if (!response || response->message.error_code != errc::none || request.share_session_epoch == -1) {
      const errc code = response ? response->message.error_code : errc::none;
      const bool was_replaced = code == errc::share_session_not_found && session.follows_unanswered_open;
      if (code != errc::none && !was_replaced) context_.out.fail(fmt::format("a ShareFetch fails with {}", name(code)));
      if (!response && request.share_session_epoch == 0) unanswered_opens_.insert(leader);
      sessions_.erase(leader);
      brokers_.close(leader);
      co_return;
    }
    ++session.epoch;
    context_.ledger.note_session_open(session.id, how.sent);
    std::int64_t count = 0;
    for (const auto& topic : response->message.responses) {
      for (const auto& part : topic.partitions) {
        const topic_id_partition id{topic.topic_id, part.partition_index};
        how.epoch_before = epochs.at(id);
        how.epoch_after = epoch_on(leader, id, leader_epoch(INT32_MAX));
        if (const auto own = sent.find(id); own != sent.end() && part.acknowledge_error_code == errc::none) {
          for (const auto& [at, type] : own->second) {
            if (type == renew) session.held[id][at] = accept;
            if (type == accept || type == reject)
              context_.ledger.note_finished({names_.at(id), at}, type == reject, how);
          }
        }
        count += take_records(part, id, how, session);
      }
    }
    if (count > request.max_records) context_.out.fail("a response exceeds its record limit");
  }

  std::int64_t take_records(const wire::protocol::share_fetch_response::partition_data& part,
                            const topic_id_partition& id, const share_ledger::exchange& how, share_session& session) {
    std::map<offset, std::string> values;
    for_each_record(part.records.bytes(),
                    [&](const record_view& one) { values[one.offset] = as_text(one.value.value()); });
    std::int64_t count = 0;
    for (const auto& range : part.acquired_records) {
      for (offset at = range.first_offset; at <= range.last_offset; ++at, ++count) {
        const auto value = values.find(at);
        session.held[id][at] = value == values.end() ? gap : judge(value->second);
        if (value != values.end())
          context_.ledger.note_delivered({names_.at(id), at}, value->second, range.delivery_count, how);
      }
    }
    return count;
  }

  share_context& context_;
  std::string id_;
  broker_sessions brokers_;
  broker_sessions coordinator_;
  std::int32_t epoch_ = 0;
  rt::time_point next_heartbeat_ = rt::time_point::min();
  std::map<topic_id_partition, topic_partition> assigned_;
  std::map<topic_id_partition, topic_partition> names_;
  std::map<broker_id, share_session> sessions_;
  std::set<broker_id> unanswered_opens_;
};

}  // namespace

broker_id share_context::leader_of(const topic_partition& partition) const {
  const auto image = brokers.newest_image();
  const metadata::partition* known =
      image == nullptr ? nullptr : image->find_partition(partition.topic, partition.partition);
  return known == nullptr ? no_broker : known->leader;
}

broker_id share_context::coordinator() const {
  return leader_of(
      {"__consumer_offsets", partition_id(coord::partition_of_key(group, broker_group::offsets_partitions))});
}

rt::task<result<session*>> broker_sessions::connect(broker_id to) {
  if (to == no_broker) co_return fail(errc::leader_not_available);
  auto& connection = sessions_[to];
  if (connection == nullptr) {
    const rt::endpoint address{fmt::format("broker-{}", to.value()), 9092};
    connection = std::make_unique<session>(name_, context_.world, address, context_.out, std::chrono::seconds(4));
  }
  if (!connection->connected()) MOLDAU_CO_TRY(co_await connection->connect());
  co_return connection.get();
}

void for_each_record(bytes_view batches, const std::function<void(const record_view&)>& on_record) {
  wire::batch_iterator all(batches);
  while (const auto batch = all.next().value()) {
    auto records = wire::record_reader::over(batch->header(), batch->payload());
    for (record_view record; records.next(record).value();) on_record(record);
  }
}

rt::task<void> run_share_producer(share_context& context) {
  broker_sessions brokers(context, "producer");
  wire::codec_context codecs;
  for (std::size_t number = 0; !context.producers_stop;) {
    co_await context.pause(400);
    const std::string_view topic = share_context::topics.at(context.below(4) % 3);
    const topic_partition to{std::string(topic),
                             partition_id(static_cast<std::int32_t>(topic == "jobs" ? context.below(3) : 0))};
    wire::batch_builder builder;
    builder.begin({});
    std::vector<std::pair<std::string, std::string>> records(1 + context.below(context.below(10) == 0 ? 60 : 8));
    for (auto& [key, value] : records) {
      key = std::to_string(context.below(20));
      value = std::to_string(++number);
      builder.append(context.world.wall_ms(), as_bytes(key), as_bytes(value)).value();
    }
    const shared_bytes batch = builder.finish(codecs).value();
    wire::protocol::produce_request request{.acks = -1, .timeout_ms = 2000};
    request.topic_data.push_back({.name = topic, .partition_data = {{.index = to.partition, .records = batch.view()}}});
    const auto response = co_await brokers.call<wire::protocol::produce_response>(context.leader_of(to), request, 9);
    if (!response) continue;
    const auto& outcome = response->message.responses.at(0).partition_responses.at(0);
    for (std::size_t i = 0; outcome.error_code == errc::none && i < records.size(); ++i) {
      context.ledger.note_produced({to, outcome.base_offset + static_cast<std::int64_t>(i)}, records[i].first,
                                   records[i].second);
    }
  }
}

rt::task<void> run_share_worker(share_context& context, std::size_t number) {
  for (std::size_t life = 0;; ++life) {
    share_worker worker(context, fmt::format("worker-{}-{}", number, life));
    co_await worker.run();
  }
}

rt::task<std::map<topic_partition, std::pair<offset, std::int64_t>>> describe_share_offsets(share_context& context) {
  broker_sessions brokers(context, "describer");
  wire::protocol::describe_share_group_offsets_request request;
  request.groups.push_back({.group_id = share_context::group, .topics = std::nullopt});
  std::map<topic_partition, std::pair<offset, std::int64_t>> out;
  const auto response =
      co_await brokers.call<wire::protocol::describe_share_group_offsets_response>(context.coordinator(), request, 1);
  if (!response) co_return out;
  for (const auto& topic : response->message.groups.at(0).topics) {
    for (const auto& part : topic.partitions)
      out[{std::string(topic.topic_name), part.partition_index}] = {part.start_offset, part.lag};
  }
  co_return out;
}

}  // namespace moldau::scenarios
