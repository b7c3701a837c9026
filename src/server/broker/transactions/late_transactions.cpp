#include "server/broker/transactions/late_transactions.hpp"

#include <chrono>

#include "core/config/broker_config.hpp"
#include "server/broker/shard.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {
namespace {

constexpr auto late_transaction_check_interval = std::chrono::minutes(1);
/// Kafka's allowance beyond `transaction.max.timeout.ms`.
constexpr auto late_transaction_allowance = std::chrono::minutes(5);

}  // namespace

void late_transaction_watch::start() {
  if (timer_ != nullptr || is_stopped_) return;
  timer_ = shard_.world().post_at(shard_.world().now() + late_transaction_check_interval, [this] {
    const auto fired = std::move(timer_);
    check();
    start();
  });
}

void late_transaction_watch::stop() {
  is_stopped_ = true;
  timer_.reset();
}

void late_transaction_watch::check() {
  const rt::time_point now = shard_.world().now();
  const auto limit =
      std::chrono::milliseconds(shard_.config().int32("transaction.max.timeout.ms")) + late_transaction_allowance;
  const auto before = std::exchange(open_, {});
  double late = 0;
  for (const auto& [id, partition] : shard_.partitions()) {
    if (!partition->leads() || !partition->log().producers().has_open_transactions()) continue;
    const offset first = partition->log().last_stable_offset();
    const auto known = before.find(id);
    sighting& seen = open_[id];
    seen = known != before.end() && known->second.first_offset == first ? known->second : sighting{first, now};
    if (now - seen.since < limit) continue;
    ++late;
    if (std::exchange(seen.was_reported, true)) continue;
    shard_.log().warn(
        "{}-{} has a transaction at offset {} that is open for longer than transaction.max.timeout.ms: read_committed "
        "consumers and compaction stop there. `moldau transaction` can find and abort it",
        partition->topic(), id.partition.value(), first.value());
  }
  late_.set(late);
}

}  // namespace moldau::broker
