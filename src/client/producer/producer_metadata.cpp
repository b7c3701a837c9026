#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "client/cluster/meaning.hpp"
#include "client/default_log.hpp"
#include "client/interceptors.hpp"
#include "client/producer/producer_impl.hpp"
#include "client/time.hpp"
#include "core/wire/protocol/init_producer_id_request.hpp"
#include "core/wire/protocol/init_producer_id_response.hpp"

namespace moldau::client {

namespace {

/// The moment when a record was given to `send`, for the batch that it comes into when its topic is known.
class moment final : public clock {
 public:
  explicit moment(rt::time_point at) : at_(at) {}
  [[nodiscard]] rt::time_point now() const override { return at_; }

 private:
  rt::time_point at_;
};

/// As `metadata.max.idle.ms` is in Java by default.
constexpr auto topic_idle_max = std::chrono::minutes(5);
/// A broker may not know of a partition yet that has just been added through another one.
constexpr auto new_partition_grace = std::chrono::seconds(1);

/// An error while the oldest record for a partition beyond `partitions` is within that time.
error awaited_partition(producer_topic& topic, std::size_t partitions, rt::time_point now) {
  const std::lock_guard held(topic.mutex);
  const auto beyond = std::ranges::find_if(topic.kept, [&](const kept_record& one) {
    return one.partition && std::cmp_greater_equal(one.partition->value(), partitions);
  });
  if (beyond == topic.kept.end() || now - beyond->sent_at >= new_partition_grace) return {errc::none, {}};
  return no_partition(topic.name(), *beyond->partition, partitions);
}

}  // namespace

void producer::impl::look_up(producer_topic& topic) {
  const bool begins = !std::exchange(topic.is_looked_up, true);
  if (begins) {
    topic.trouble = {errc::timed_out, fmt::format("timed out while asking the brokers for topic '{}'", topic.name())};
  }
  expire_kept(topic);
  if (!begins) return;
  // Before anybody can choose a partition, and on this thread, whose chance it is.
  if (!std::exchange(is_seeded_, true)) random_.seed(runtime_.world().random());
  // Those that come together are asked for together: for ten thousand topics that are a few questions.
  to_look_up_.push_back(&topic);
  if (to_look_up_.size() > 1) return;
  runtime_.world().post([self = shared_from_this()] {
    self->running_.spawn(self->look_up_topics(std::exchange(self->to_look_up_, {})));
  });
}

error producer::impl::trouble_with(const producer_topic& topic) const {
  const topic_view* known = cluster_->view().topic(topic.name());
  if (known == nullptr || known->code == errc::unknown_topic_or_partition ||
      (known->code == errc::none && known->partitions.empty())) {
    return {errc::unknown_topic_or_partition, fmt::format("there is no topic '{}'", topic.name())};
  }
  if (known->code == errc::none) return {errc::none, {}};
  return {known->code, fmt::format("topic '{}' can't be used: {}", topic.name(), meaning(known->code))};
}

/// Asks for the topics, which may make the brokers create them, until each is there or nobody waits for it any more.
rt::task<void> producer::impl::look_up_topics(std::vector<producer_topic*> topics) {
  const auto self = shared_from_this();
  // Each record has a time of its own.
  retry_timer timer(*cluster_, INT64_MAX);
  while (true) {
    std::set<std::string> names;
    std::erase_if(topics, [&](producer_topic* topic) {
      const std::lock_guard held(topic->mutex);
      topic->is_looked_up = !topic->kept.empty();
      if (topic->is_looked_up) names.insert(topic->name());
      return !topic->is_looked_up;
    });
    if (topics.empty()) break;
    const auto asked = co_await cluster_->refresh(std::move(names), true);
    if (!asked && topics.size() > 1 && !cluster_->is_closed() && !may_retry(asked.error().code) &&
        !peer::is_refusal(asked.error().code)) {
      // It may be the name of one of them that can't be asked for.
      for (producer_topic* topic : topics) running_.spawn(look_up_topics({topic}));
      break;
    }
    std::erase_if(topics, [&](producer_topic* topic) { return settle(*topic, asked); });
    arm_metadata_timer();
    // What was placed doesn't wait for the others.
    pump();
    if (!topics.empty()) static_cast<void>(co_await timer.wait());
  }
}

/// After a question for the topic: whether it is done with. Who sends to it from then on has it looked up anew.
bool producer::impl::settle(producer_topic& topic, const result<void>& asked) {
  error why = asked ? trouble_with(topic) : asked.error();
  if (asked && why.code != errc::none) log_by_default(*cluster_, why.message, may_retry(why.code));
  if (why.code == errc::none && !cluster_->is_closed()) {
    why = awaited_partition(topic, cluster_->view().topic(topic.name())->partitions.size(), now());
  }
  if (why.code == errc::none) {
    place_kept(topic);
  } else {
    topic.trouble = std::move(why);
    if (!cluster_->is_closed() && may_retry(topic.trouble.code)) return false;
    drop_kept(topic, topic.trouble);
  }
  topic.is_looked_up = false;
  return true;
}

/// Sends the records that waited for their topic on. Senders wait meanwhile, so that order holds.
void producer::impl::place_kept(producer_topic& topic) {
  std::vector<std::pair<kept_record, error>> failed;
  {
    const std::lock_guard held(topic.mutex);
    const lane_list lanes = lanes_of(topic);
    mark_avoided(topic, lanes);
    for (kept_record& kept : topic.kept) {
      outgoing_record record{.topic = topic.name(),
                             .partition = kept.partition,
                             .key = kept.key,
                             .value = kept.value,
                             .headers = kept.headers,
                             .timestamp_ms = kept.timestamp_ms};
      partition_lane* lane = nullptr;
      std::optional<error> thrown;
      try {
        lane = choose(topic, lanes, record, kept.charged_bytes);
      } catch (...) {
        thrown = caught_exception("choose_partition");
      }
      const auto added =
          lane == nullptr ? result<accumulator::appended>(moldau::fail(errc::unknown_topic_or_partition))
                          : accumulator_.append(*lane, {kept.timestamp_ms, kept.key, kept.value, kept.headers},
                                                {.tag = kept.tag, .waiting = kept.waiting ? &*kept.waiting : nullptr},
                                                moment(kept.sent_at), accumulator::source::kept);
      accumulator_.budget().give_back(std::exchange(kept.charged_bytes, 0));
      if (added) continue;
      error why = thrown.value_or(no_partition(topic.name(), kept.partition.value_or(partition_id(-1)), lanes.size()));
      failed.emplace_back(std::move(kept), std::move(why));
    }
    topic.released += topic.kept.size();
    topic.kept.clear();
    topic.kept_timer.reset();
    topic.set_lanes(lanes);
    topic.used_at = now();
  }
  for (auto& [kept, why] : failed) fail(kept, topic, why);
  reported_.notify_all();
}

/// Gives up what has waited for the topic for too long, and looks again when the next one's time is over.
void producer::impl::expire_kept(producer_topic& topic) {
  // Who never waits for memory still gives the brokers the time for an answer.
  const std::int64_t block_ms = options_.max_block_ms > 0 ? options_.max_block_ms : options_.client.request_timeout_ms;
  const rt::duration limit = wait_time(std::min(block_ms, options_.delivery_timeout_ms));
  std::deque<kept_record> over;
  {
    const std::lock_guard held(topic.mutex);
    const auto at = now();
    while (!topic.kept.empty() && at - topic.kept.front().sent_at >= limit) {
      over.push_back(std::move(topic.kept.front()));
      topic.kept.pop_front();
    }
    topic.kept_timer.reset();
    if (!topic.kept.empty()) {
      topic.kept_timer =
          runtime_.world().post_at(topic.kept.front().sent_at + limit, [weak = weak_from_this(), &topic] {
            if (const auto self = weak.lock()) self->expire_kept(topic);
          });
    }
  }
  fail_kept(topic, std::move(over), topic.trouble);
}

void producer::impl::drop_kept(producer_topic& topic, const error& why) {
  std::deque<kept_record> dropped;
  {
    const std::lock_guard held(topic.mutex);
    dropped.swap(topic.kept);
    topic.kept_timer.reset();
  }
  fail_kept(topic, std::move(dropped), why);
}

void producer::impl::fail_kept(producer_topic& topic, std::deque<kept_record> records, const error& why) {
  if (records.empty()) return;
  topic.released += records.size();
  for (kept_record& record : records) fail(record, topic, why);
  reported_.notify_all();
}

/// The lanes of the partitions that there are by the last news; without news those from before.
lane_list producer::impl::lanes_of(producer_topic& topic) {
  const lane_list before = topic.lanes() != nullptr ? *topic.lanes() : lane_list{};
  if (trouble_with(topic).code != errc::none) return before;
  const topic_view& known = *cluster_->view().topic(topic.name());
  const std::size_t count = known.partitions.size();
  if (std::exchange(topic.id, known.id) != known.id) {
    for (partition_lane* lane : topic.all_lanes) accumulator_.begin_anew(*lane);
  } else if (count < before.size() && !known.id.is_zero()) {
    // A topic never shrinks: this broker hasn't heard of all its partitions yet. Without ids, which clusters on an old
    // protocol don't give, fewer partitions are the only sign that it was made again.
    return before;
  }
  while (topic.all_lanes.size() < count) {
    const partition_id next(static_cast<std::int32_t>(topic.all_lanes.size()));
    topic.all_lanes.push_back(&accumulator_.add_lane(topic.name(), next));
  }
  return {topic.all_lanes.begin(), topic.all_lanes.begin() + static_cast<std::ptrdiff_t>(count)};
}

/// After news of the cluster: topics with other partitions than before, and partitions whose leader is gone or takes
/// nothing.
void producer::impl::sync_topics() {
  for (producer_topic* topic : topics_.all()) {
    if (topic->lanes() == nullptr) continue;
    {
      const std::lock_guard held(topic->mutex);
      // What is sent now must not overtake records that wait for a partition: `place_kept` opens it for both.
      if (topic->kept.empty()) topic->set_lanes(lanes_of(*topic));
    }
    mark_avoided(*topic, *topic->lanes());
  }
  drop_vanished();
}

/// Keeps records without a key away from partitions that have no leader, or whose leader takes nothing.
void producer::impl::mark_avoided(producer_topic& topic, const lane_list& lanes) {
  for (partition_lane* lane : lanes) {
    const partition_view* view = cluster_->view().partition(lane->topic(), lane->partition());
    const bool is_led = view != nullptr && view->leader != no_broker;
    const auto leader = is_led ? nodes_.find(view->leader) : nodes_.end();
    lane->avoid(!is_led || (leader != nodes_.end() && leader->second.is_avoided));
    if (view != nullptr && !is_led) watch_leaderless();
  }
  const auto sticky = topic.sticky.current(UINT32_MAX, [](std::int32_t) { return false; });
  if (sticky && static_cast<std::size_t>(*sticky) < lanes.size() &&
      lanes[static_cast<std::size_t>(*sticky)]->is_avoided()) {
    topic.sticky.change_to(next_sticky(lanes));
  }
}

/// No record waits for an avoided partition, so nothing else would notice that it has a leader again.
void producer::impl::watch_leaderless() {
  if (leaderless_timer_ || is_closing_) return;
  const auto at = later(now(), std::max<std::int64_t>(options_.client.retry_backoff_max_ms, 100));
  leaderless_timer_ = runtime_.world().post_at(at, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self || self->is_closing_) return;
    self->running_.spawn([](std::shared_ptr<impl> mine) -> rt::task<void> {
      std::set<std::string> topics = mine->topics_in_use();
      std::erase_if(topics, [&](const std::string& name) {
        const topic_view* known = mine->cluster_->view().topic(name);
        return known == nullptr || !known->has_leaderless_partition();
      });
      if (!topics.empty()) static_cast<void>(co_await mine->cluster_->refresh(std::move(topics)));
      mine->leaderless_timer_.reset();
      mine->sync_topics();
      mine->pump();
    }(self));
  });
}

/// Another broker may listen at a broker's old address, and keep the connection open.
void producer::impl::drop_moved_connections() {
  checked_view_ = cluster_->view().version();
  for (auto& [id, known] : nodes_) {
    const auto listed = cluster_->view().nodes().find(id);
    if (!known.connection || listed == cluster_->view().nodes().end()) continue;
    const rt::endpoint& at = known.connection->remote();
    if (at.host != listed->second.at.host || at.port != listed->second.at.port) known.connection.reset();
  }
}

/// Creates no topic: a deleted one stays deleted until something is sent to it.
rt::task<void> producer::impl::refresh_topics_in_use() {
  const auto refreshed = co_await cluster_->refresh(topics_in_use());
  if (refreshed) sync_topics();
}

/// Gives up what waits for partitions that went with a deleted topic. A sender may still have the old list in its hand,
/// and what it adds is found here the next time: a lane without a leader makes the producer ask for news.
void producer::impl::drop_vanished() {
  auto finished = finished_list();
  for (partition_lane* lane : accumulator_.active_lanes()) {
    const producer_topic& topic = *topics_.find(lane->topic());
    // Without ids it may be a broker that hasn't heard of them yet.
    if (topic.id.is_zero() || topic.lanes() == nullptr) continue;
    const std::size_t count = topic.lanes()->size();
    if (static_cast<std::size_t>(lane->partition().value()) < count) continue;
    accumulator_.drop_waiting(
        *lane,
        {errc::unknown_topic_or_partition,
         fmt::format("topic '{}' was deleted and made again with {} partitions: partition {} no longer exists",
                     lane->topic(), count, lane->partition().value())},
        finished);
  }
  finish(std::move(finished));
}

/// Fails the records that wait for a leader, or with `no_broker` all records, after a connection was refused.
void producer::impl::drop_refused(broker_id leader, const error& why) {
  auto finished = finished_list();
  for (partition_lane* lane : accumulator_.active_lanes()) {
    const partition_view* view = cluster_->view().partition(lane->topic(), lane->partition());
    if (leader == no_broker || (view != nullptr && view->leader == leader))
      accumulator_.drop_waiting(*lane, why, finished);
  }
  finish(std::move(finished));
}

rt::task<void> producer::impl::refresh_leaders() {
  const auto self = shared_from_this();
  retry_timer timer(*cluster_, options_.delivery_timeout_ms);
  while (!cluster_->is_closed()) {
    std::set<std::string> topics;
    for (const partition_lane* lane : accumulator_.active_lanes()) topics.emplace(lane->topic());
    if (topics.empty()) break;
    // As Java's producer does: what is sent to a deleted topic makes it again, where the brokers do that.
    const auto asked = co_await cluster_->refresh(topics, true);
    if (asked) sync_topics();
    if (!asked && peer::is_refusal(asked.error().code)) drop_refused(no_broker, asked.error());
    const bool led = asked && std::ranges::all_of(accumulator_.active_lanes(), [&](const partition_lane* lane) {
                       const partition_view* view = cluster_->view().partition(lane->topic(), lane->partition());
                       // The cluster is about to replace a leader that can't be reached.
                       if (view == nullptr || view->leader == no_broker) return false;
                       const auto known = nodes_.find(view->leader);
                       return known == nodes_.end() || known->second.connect_failure.empty();
                     });
    if (led) break;
    // Those that are led go on meanwhile.
    if (asked) pump();
    if (!co_await timer.wait()) break;
    auto finished = finished_list();
    accumulator_.expire(runtime_.world().now(), finished);
    finish(std::move(finished));
  }
  refreshing_ = false;
  pump();
}

/// The topics to be asked about. As in Java, one that nothing has been sent to for long is forgotten: programs may send
/// to ever new ones, and the old may be gone. A sender may still have the list of its lanes in its hand, and they work
/// as before.
std::set<std::string> producer::impl::topics_in_use() {
  for (const partition_lane* lane : accumulator_.active_lanes()) topics_.find(lane->topic())->used_at = now();
  std::set<std::string> out;
  for (producer_topic* topic : topics_.all()) {
    if (topic->lanes() == nullptr) continue;
    std::uint64_t records = 0;
    for (const partition_lane* lane : topic->all_lanes) records += lane->numbered();
    if (std::exchange(topic->used_records, records) != records) topic->used_at = now();
    if (now() - topic->used_at < topic_idle_max) {
      out.insert(topic->name());
    } else {
      topic->forget_lanes();
      cluster_->view().drop(topic->name());
    }
  }
  return out;
}

/// What is known of the topics is renewed now and then, so that new partitions are found. That alone makes no topic:
/// one that was deleted stays so until something is sent to it.
void producer::impl::arm_metadata_timer() {
  if (metadata_timer_ || is_closing_) return;
  const auto at = later(now(), std::max(options_.client.metadata_max_age_ms, options_.client.retry_backoff_ms));
  metadata_timer_ = runtime_.world().post_at(at, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self || self->is_closing_) return;
    self->metadata_timer_.reset();
    self->running_.spawn([](std::shared_ptr<impl> mine) -> rt::task<void> {
      co_await mine->refresh_topics_in_use();
      mine->arm_metadata_timer();
      mine->pump();
    }(self));
  });
}

rt::task<void> producer::impl::learn_identity() {
  using namespace wire::protocol;
  const auto self = shared_from_this();
  const auto got = co_await cluster_->with_retries(
      destination::any(),
      [](peer::connection& to) {
        return to.call<init_producer_id_response>(
            init_producer_id_request{.transactional_id = std::nullopt, .transaction_timeout_ms = INT32_MAX});
      },
      [](const auto& answer) { return answer->error_code; });
  if (got && (*got)->error_code == errc::none) {
    learning_identity_ = false;
    accumulator_.set_identity({(*got)->producer_id, (*got)->producer_epoch});
    pump();
    co_return;
  }
  const error why =
      got ? error{(*got)->error_code, fmt::format("the broker gave no producer id: {}", meaning((*got)->error_code))}
          : got.error();
  if (may_retry(why.code) && !cluster_->is_closed()) {
    static_cast<void>(co_await cluster_->nap(wait_time(options_.client.retry_backoff_max_ms)));
    learning_identity_ = false;
    pump();
    co_return;
  }
  learning_identity_ = false;
  auto finished = finished_list();
  accumulator_.drop_waiting(why, finished);
  finish(std::move(finished));
}

}  // namespace moldau::client
