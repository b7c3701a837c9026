#include "connect/stores/topic_log.hpp"

#include <fmt/format.h>

#include <utility>

#include "connect/await.hpp"
#include "connect/tasks/chain.hpp"

namespace moldau::connect {
namespace {

/// Repeats `attempt` while the broker that it asks hasn't yet heard of a topic that is known to exist.
template <typename Attempt>
auto once_topic_is_known(rt::world& home, Attempt attempt) -> decltype(attempt()) {
  const rt::time_point deadline = home.now() + std::chrono::minutes(1);
  while (true) {
    auto outcome = co_await attempt();
    if (outcome || outcome.error().code != errc::unknown_topic_or_partition || home.now() >= deadline)
      co_return outcome;
    co_await home.sleep_for(std::chrono::milliseconds(100));
  }
}

}  // namespace

topic_log::topic_log(options chosen, reader apply)
    : in_(std::move(chosen)),
      apply_(std::move(apply)),
      topic_(in_.topic.empty() ? in_.config.text(fmt::format("{}.storage.topic", in_.role)) : in_.topic) {}

rt::task<result<void>> topic_log::make_topic() {
  // An existing topic needs no right to create topics.
  MOLDAU_CO_TRY_ASSIGN(const auto existing, co_await on_home(in_.home, in_.admin.describe_topics({topic_})));
  if (existing.at(topic_)) co_return co_await check_compaction();
  client::new_topic wanted{.name = topic_, .partitions = in_.partitions};
  if (in_.config.is_distributed()) {
    wanted.replication_factor =
        static_cast<std::int16_t>(in_.config.integer(fmt::format("{}.storage.replication.factor", in_.role)));
    for (auto& [name, text] : with_prefix(in_.config.all(), fmt::format("{}.storage.", in_.role))) {
      if (name == "topic" || name == "partitions" || name == "replication.factor" || name == "file.filename") continue;
      wanted.configs.emplace(name, text);
    }
  }
  wanted.configs["cleanup.policy"] = "compact";
  MOLDAU_CO_TRY_ASSIGN(auto made, co_await on_home(in_.home, in_.admin.create_topics({wanted})));
  const bool fits_cluster =
      wanted.replication_factor > 1 && !in_.config.is_given(fmt::format("{}.storage.replication.factor", in_.role));
  if (fits_cluster && !made.at(topic_) && made.at(topic_).error().code == errc::invalid_replication_factor) {
    // Only the controller knows whether more brokers are about to start.
    wanted.replication_factor = -1;
    MOLDAU_CO_TRY_ASSIGN(made, co_await on_home(in_.home, in_.admin.create_topics({wanted})));
  }
  const rt::time_point deadline = in_.home.now() + std::chrono::minutes(1);
  while (!made.at(topic_) && made.at(topic_).error().code == errc::leader_not_available && in_.home.now() < deadline) {
    // The cluster is waiting for its other brokers.
    co_await in_.home.sleep_for(std::chrono::seconds(1));
    MOLDAU_CO_TRY_ASSIGN(made, co_await on_home(in_.home, in_.admin.create_topics({wanted})));
  }
  const auto& outcome = made.at(topic_);
  if (outcome) co_return result<void>();
  if (outcome.error().code != errc::topic_already_exists) {
    std::string why = fmt::format("topic {} can't be made: {}", topic_, outcome.error().message);
    if (outcome.error().code == errc::invalid_replication_factor) {
      why +=
          " With fewer brokers, lower config.storage.replication.factor, offset.storage.replication.factor and "
          "status.storage.replication.factor in the worker's file, or set them to -1 for the brokers' default";
    }
    co_return fail(outcome.error().code, std::move(why));
  }
  co_return co_await check_compaction();
}

rt::task<result<void>> topic_log::check_compaction() {
  const client::config_resource which{.name = topic_};
  MOLDAU_CO_TRY_ASSIGN(const auto described, co_await on_home(in_.home, in_.admin.describe_configs({which})));
  const auto& configs = described.at(which);
  if (!configs) co_return result<void>();
  for (const client::config_entry& one : *configs) {
    if (one.name == "cleanup.policy" && one.value.value_or("compact") != "compact") {
      co_return fail(errc::invalid_config,
                     fmt::format("topic {} has cleanup.policy={}, with which {}s would be lost; it has to be compact",
                                 topic_, *one.value, in_.role));
    }
  }
  co_return result<void>();
}

rt::task<result<void>> topic_log::start() {
  MOLDAU_CO_TRY(co_await make_topic());
  const std::string id = fmt::format("connect-{}s", in_.role);
  MOLDAU_CO_TRY_ASSIGN(client::client_options to_cluster, in_.config.client_options(id));
  if (in_.cluster) to_cluster = *in_.cluster;
  MOLDAU_CO_TRY_ASSIGN(producer_, client::producer::make({.client = to_cluster, .linger_ms = 0}));
  MOLDAU_CO_TRY_ASSIGN(consumer_, client::consumer::make({.client = to_cluster,
                                                          .offset_reset = client::offset_reset::earliest,
                                                          .auto_commit = false,
                                                          .isolation = client::isolation::read_committed}));
  const auto list_partitions = [&]() -> rt::task<result<std::vector<partition_id>>> {
    co_return co_await on_home(in_.home, consumer_->partitions_of(topic_));
  };
  MOLDAU_CO_TRY_ASSIGN(const auto partitions, co_await once_topic_is_known(in_.home, list_partitions));
  if (in_.must_match && partitions.size() != static_cast<std::size_t>(in_.partitions)) {
    co_return fail(errc::invalid_config, fmt::format("topic {} has {} partitions where it needs {}", topic_,
                                                     partitions.size(), in_.partitions));
  }
  std::vector<topic_partition> all;
  for (const partition_id one : partitions) all.push_back({topic_, one});
  const auto list_starts = [&]() -> rt::task<result<decltype(positions_)>> {
    co_return co_await on_home(in_.home, consumer_->beginning_offsets(all));
  };
  MOLDAU_CO_TRY_ASSIGN(positions_, co_await once_topic_is_known(in_.home, list_starts));
  MOLDAU_CO_TRY(co_await on_home(in_.home, consumer_->assign(positions_)));
  running_.spawn(read());
  const auto read_all = [&] { return read_to_end(std::chrono::minutes(5), log_end::stable); };
  co_return co_await once_topic_is_known(in_.home, read_all);
}

rt::task<void> topic_log::read() {
  while (!is_stopping_) {
    const auto got = co_await on_home(in_.home, consumer_->poll(std::chrono::seconds(1)));
    if (is_stopping_) break;
    if (!got) {
      in_.home.log().named("connect").warn("topic {} can't be read just now: {}", topic_, got.error().message);
      co_await in_.home.sleep_for(std::chrono::milliseconds(100));
      continue;
    }
    for (const client::record_batch& batch : got->batches) {
      for (const record_view& one : batch) {
        if (batch.partition() == partition_id(0)) applied_end_ = one.offset.value() + 1;
        std::optional<std::string_view> content;
        if (one.value) content = as_text(*one.value);
        positions_[{topic_, batch.partition()}] = one.offset + 1;
        apply_(one.key ? as_text(*one.key) : std::string_view(), content);
      }
      positions_[{topic_, batch.partition()}] = batch.next_offset();
    }
    advanced_.notify_all();
  }
  advanced_.notify_all();
}

rt::task<result<bool>> topic_log::has_reached(const std::map<topic_partition, moldau::offset>& ends) {
  for (const auto& [partition, end] : ends) {
    if (positions_[partition] >= end) continue;
    // What ends a transaction is no record, but takes an offset.
    MOLDAU_CO_TRY_ASSIGN(const moldau::offset next, co_await on_home(in_.home, consumer_->position(partition)));
    if (next < end) co_return false;
  }
  co_return true;
}

rt::task<result<void>> topic_log::read_to_end(rt::duration longest, log_end end) {
  std::map<topic_partition, client::offset_spec> all;
  for (const auto& [partition, position] : positions_) all[partition] = client::offset_spec::latest();
  const client::isolation level =
      end == log_end::stable ? client::isolation::read_committed : client::isolation::read_uncommitted;
  MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await on_home(in_.home, in_.admin.list_offsets(std::move(all), level)));
  std::map<topic_partition, moldau::offset> ends;
  for (const auto& [partition, one] : listed) {
    if (!one) co_return std::unexpected(one.error());
    ends[partition] = one->offset;
  }
  bool is_late = false;
  const auto timer = in_.home.post_at(in_.home.now() + longest, [&] {
    is_late = true;
    advanced_.notify_all();
  });
  while (true) {
    MOLDAU_CO_TRY_ASSIGN(const bool is_there, co_await has_reached(ends));
    if (is_there) co_return result<void>();
    if (is_late) {
      co_return fail(errc::timed_out, fmt::format("topic {} couldn't be read to its end in time{}", topic_,
                                                  end == log_end::stable ? "" : "; a transaction may be open in it"));
    }
    if (is_stopping_) co_return fail(errc::closed, "the worker is stopping");
    co_await advanced_.wait();
  }
}

rt::task<result<void>> topic_log::write(std::string key, std::optional<std::string> content) {
  client::outgoing_record out{.topic = topic_, .key = as_bytes(key)};
  if (content) out.value = as_bytes(*content);
  const auto done = co_await on_home(in_.home, producer_->send(out));
  if (!done) co_return std::unexpected(done.error());
  co_return result<void>();
}

rt::task<void> topic_log::stop() {
  if (std::exchange(is_stopping_, true)) co_return;
  if (consumer_) consumer_->wakeup();
  advanced_.notify_all();
  co_await running_.drained();
  if (consumer_) static_cast<void>(co_await on_home(in_.home, consumer_->close()));
  if (producer_) static_cast<void>(co_await on_home(in_.home, producer_->close(5'000)));
}

}  // namespace moldau::connect
