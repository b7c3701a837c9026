#include "tests/sim/turn_workers.hpp"

#include <fmt/format.h>

#include <array>
#include <map>
#include <set>

#include "core/wire/protocol/share_acknowledge_request.hpp"
#include "core/wire/protocol/share_acknowledge_response.hpp"
#include "core/wire/protocol/share_fetch_request.hpp"
#include "core/wire/protocol/share_fetch_response.hpp"
#include "core/wire/protocol/share_group_heartbeat_request.hpp"
#include "core/wire/protocol/share_group_heartbeat_response.hpp"
#include "moldau/client/share_consumer.hpp"
#include "server/metadata/image.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

/// For the requests of one poll and its acknowledgements.
constexpr auto turn_latency_max = 150ms;

class turn_worker {
 public:
  turn_worker(share_context& context, wait_ledger& waits, const std::vector<std::string>& queues, std::size_t number,
              worker_rhythm rhythm)
      : context_(context),
        waits_(waits),
        queues_(queues),
        number_(number),
        rhythm_(rhythm),
        id_(fmt::format("worker-{}", number)),
        brokers_(context, id_) {}

  rt::task<result<void>> run_with_library() {
    MOLDAU_CO_TRY_ASSIGN(auto consumer,
                         client::share_consumer::make({.client = {.bootstrap_servers = context_.brokers.addresses(),
                                                                  .world = moldau::world(context_.world)},
                                                       .group_id = std::string(share_context::group),
                                                       .record_limit = rhythm_.has_record_limit,
                                                       .poll_records_max = rhythm_.poll_records_max,
                                                       .fetch_min_bytes = rhythm_.fetch_min_bytes,
                                                       .fetch_max_wait_ms = fetch_wait_ms()}));
    MOLDAU_CO_TRY(co_await consumer.subscribe(queues_));
    while (true) {
      MOLDAU_CO_TRY_ASSIGN(const auto polled, co_await consumer.poll(rhythm_.poll_timeout));
      for (const client::share_record& job : polled.records) waits_.note_delivered(std::string(job.topic), job.offset);
      if (!polled.records.empty()) co_await work();
      for (const client::share_record& job : polled.records) {
        if (decide_release(std::string(job.topic), job.offset, job.delivery_count)) consumer.release(job);
      }
      if (!polled.records.empty() && commits_now()) MOLDAU_CO_TRY(co_await consumer.commit());
      co_await context_.world.sleep_for(rhythm_.pause);
    }
  }

  /// Each poll asks one broker, and they take turns.
  rt::task<result<void>> run_by_hand() {
    while (true) {
      std::map<broker_id, std::set<topic_id>> led;
      for (const topic_id& topic : assigned_) led[context_.leader_of({name_of(topic), partition_id(0)})].insert(topic);
      for (const auto& [leader, session] : sessions_) led[leader];
      if (led.empty()) co_await context_.world.sleep_for(100ms);
      for (const auto& [leader, topics] : led) {
        MOLDAU_CO_TRY(co_await poll_by_hand(leader, topics));
        co_await context_.world.sleep_for(rhythm_.pause);
      }
    }
  }

  rt::task<void> keep_membership() {
    broker_sessions coordinator(context_, id_);
    for (std::int32_t epoch = 0;; co_await context_.world.sleep_for(1s)) {
      wire::protocol::share_group_heartbeat_request request{
          .group_id = share_context::group, .member_id = id_, .member_epoch = epoch};
      if (epoch == 0) request.subscribed_topic_names.emplace(queues_.begin(), queues_.end());
      const auto response =
          co_await coordinator.call<wire::protocol::share_group_heartbeat_response>(context_.coordinator(), request, 1);
      if (!response || response->message.error_code != errc::none) continue;
      epoch = response->message.member_epoch;
      if (!response->message.assignment) continue;
      assigned_.clear();
      for (const auto& topic : response->message.assignment->topic_partitions) assigned_.insert(topic.topic_id);
    }
  }

 private:
  static constexpr std::int8_t accept_type = 1;
  static constexpr std::int8_t release_type = 2;
  struct hand_session {
    std::int32_t epoch = 0;
    std::set<topic_id> topics;
    /// The acknowledgements that aren't sent yet.
    std::map<topic_id, std::map<offset, std::int8_t>> outcomes;
  };

  [[nodiscard]] std::int32_t fetch_wait_ms() const { return static_cast<std::int32_t>(rhythm_.fetch_wait.count()); }
  [[nodiscard]] std::string name_of(const topic_id& topic) const {
    return context_.brokers.newest_image()->find_topic(topic)->name;
  }
  [[nodiscard]] bool commits_now() const {
    using enum worker_rhythm::acknowledging;
    return rhythm_.style == by_commit || (rhythm_.style == at_random && context_.below(2) == 0);
  }

  rt::task<void> work() {
    waits_.note_poll(number_);
    const auto spread = static_cast<std::uint64_t>((rhythm_.work_time_max - rhythm_.work_time_min).count());
    co_await context_.world.sleep_for(rhythm_.work_time_min + std::chrono::milliseconds(context_.below(spread + 1)));
  }

  bool decide_release(const std::string& queue, offset at, std::int16_t delivery_count) {
    if (delivery_count > 1 || !context_.simulator.random().chance(rhythm_.release_chance)) return false;
    waits_.note_released(queue, at);
    return true;
  }

  template <typename Request>
  static void move_outcomes(hand_session& from, Request& into) {
    for (const auto& [topic, outcomes] : std::exchange(from.outcomes, {})) {
      into.topics.push_back({topic, {{.partition_index = partition_id(0)}}});
      for (const auto& [at, type] : outcomes) {
        into.topics.back().partitions.back().acknowledgement_batches.push_back({at, at, {type}});
      }
    }
  }

  wire::protocol::share_fetch_request make_fetch(hand_session& session, const std::set<topic_id>& topics) const {
    wire::protocol::share_fetch_request out{.group_id = share_context::group,
                                            .member_id = id_,
                                            .share_session_epoch = session.epoch++,
                                            .max_wait_ms = fetch_wait_ms(),
                                            .min_bytes = rhythm_.fetch_min_bytes,
                                            .max_records = rhythm_.poll_records_max,
                                            .share_acquire_mode = static_cast<std::int8_t>(rhythm_.has_record_limit)};
    for (const topic_id& topic : topics) {
      if (!session.topics.contains(topic) && !session.outcomes.contains(topic)) {
        out.topics.push_back({topic, {{.partition_index = partition_id(0)}}});
      }
    }
    for (const topic_id& topic : std::exchange(session.topics, topics)) {
      if (!topics.contains(topic)) out.forgotten_topics_data.push_back({topic, {partition_id(0)}});
    }
    move_outcomes(session, out);
    return out;
  }

  rt::task<result<void>> poll_by_hand(broker_id leader, const std::set<topic_id>& topics) {
    hand_session& session = sessions_[leader];
    const auto request = make_fetch(session, topics);
    MOLDAU_CO_TRY_ASSIGN(const auto fetched,
                         co_await brokers_.call<wire::protocol::share_fetch_response>(leader, request, 2));
    if (fetched.message.error_code != errc::none) co_return fail(fetched.message.error_code);
    std::map<std::pair<topic_id, offset>, std::int16_t> delivery_counts;
    for (const auto& topic : fetched.message.responses) {
      for (const auto& range : topic.partitions.at(0).acquired_records) {
        for (offset at = range.first_offset; at <= range.last_offset; ++at) {
          delivery_counts[{topic.topic_id, at}] = range.delivery_count;
          waits_.note_delivered(name_of(topic.topic_id), at);
        }
      }
    }
    if (delivery_counts.empty()) co_return result<void>();
    co_await work();
    for (const auto& [job, count] : delivery_counts) {
      const auto& [topic, at] = job;
      session.outcomes[topic][at] = decide_release(name_of(topic), at, count) ? release_type : accept_type;
    }
    if (!commits_now()) co_return result<void>();
    wire::protocol::share_acknowledge_request commit{
        .group_id = share_context::group, .member_id = id_, .share_session_epoch = session.epoch++};
    move_outcomes(session, commit);
    MOLDAU_CO_TRY(co_await brokers_.call<wire::protocol::share_acknowledge_response>(leader, commit, 2));
    co_return result<void>();
  }

  share_context& context_;
  wait_ledger& waits_;
  const std::vector<std::string>& queues_;
  std::size_t number_;
  worker_rhythm rhythm_;
  std::string id_;
  broker_sessions brokers_;
  std::set<topic_id> assigned_;
  std::map<broker_id, hand_session> sessions_;
};

}  // namespace

worker_rhythm worker_rhythm::draw(testing::sim::random_source& random) {
  const auto one_of = [&](const auto& choices) { return choices.at(random.below(choices.size())); };
  // A leader's lease on the group's state lasts a second, so the times lie on both sides of that.
  const auto work_time = one_of(std::array{60ms, 400ms, 950ms, 1500ms, 2500ms});
  return {.uses_library = random.chance(0.5),
          .has_record_limit = random.chance(0.5),
          .poll_records_max = one_of(std::array{1, 1, 2, 5}),
          .fetch_min_bytes = one_of(std::array{1, 1, 1, 150}),
          .fetch_wait = one_of(std::array{0ms, 100ms, 500ms}),
          .poll_timeout = one_of(std::array{0ms, 100ms, 1000ms}),
          .work_time_min = random.chance(0.5) ? work_time : 60ms,
          .work_time_max = work_time,
          .pause = one_of(std::array{40ms, 40ms, 300ms, 1100ms}),
          .style = static_cast<acknowledging>(random.below(3)),
          .release_chance = random.chance(0.5) ? 0.1 : 0};
}

rt::duration worker_rhythm::cycle_max() const {
  // The library fetches only while a poll waits, and a poll that ends before its fetch leaves the jobs to the next one.
  // Without a timeout, one more poll ends while the acknowledgements are sent.
  const int polls = !uses_library ? 1 : poll_timeout > 0ms ? 2 : 3;
  return work_time_max + polls * pause + fetch_wait + turn_latency_max;
}

rt::task<void> run_turn_worker(share_context& context, wait_ledger& waits, const std::vector<std::string>& queues,
                               std::size_t number, worker_rhythm rhythm) {
  const auto worker = std::make_shared<turn_worker>(context, waits, queues, number, rhythm);
  if (!rhythm.uses_library) {
    rt::spawn([](std::shared_ptr<turn_worker> kept) -> rt::task<void> { co_await kept->keep_membership(); }(worker));
  }
  const result<void> ended = co_await (rhythm.uses_library ? worker->run_with_library() : worker->run_by_hand());
  context.out.fail(fmt::format("worker {} fails: {} ({})", number, ended.error().message, name(ended.error().code)));
}

}  // namespace moldau::scenarios
