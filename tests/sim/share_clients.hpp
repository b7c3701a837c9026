#pragma once

#include <array>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "moldau/core/record.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/session.hpp"
#include "tests/sim/share_ledger.hpp"

namespace moldau::scenarios {

/// Shared by the clients of the scenario `shares`, which speak the protocol by hand; outlives them.
struct share_context {
  static constexpr std::string_view group = "workers";
  /// The first gains partitions, the second is compacted, and the third has a short retention.
  static constexpr std::array<std::string_view, 3> topics{"jobs", "table", "fleeting"};
  static constexpr std::string_view dead_letters = "dlq.workers";
  static constexpr std::chrono::milliseconds lock_duration{2000};

  testing::sim::simulator& simulator;
  rt::world& world;
  broker_group& brokers;
  verdict& out;
  share_ledger& ledger;
  bool producers_stop = false;
  /// Workers no longer crash or stall.
  bool is_settling = false;
  std::size_t sessions = 0;

  [[nodiscard]] std::uint64_t below(std::uint64_t bound) const { return world.random() % bound; }
  [[nodiscard]] auto pause(std::uint64_t most_ms) const {
    return world.sleep_for(std::chrono::microseconds(1 + below(most_ms * 1000)));
  }
  [[nodiscard]] broker_id leader_of(const topic_partition& partition) const;
  [[nodiscard]] broker_id coordinator() const;
};

/// One client's connections.
class broker_sessions {
 public:
  broker_sessions(share_context& context, std::string name) : context_(context), name_(std::move(name)) {}

  template <typename Response, typename Request>
  rt::task<result<reply<Response>>> call(broker_id to, const Request& request, std::int16_t version) {
    MOLDAU_CO_TRY_ASSIGN(session* const connection, co_await connect(to));
    co_return co_await connection->call<Response>(request, version);
  }
  void close(broker_id to) { sessions_.erase(to); }

 private:
  rt::task<result<session*>> connect(broker_id to);

  share_context& context_;
  std::string name_;
  std::map<broker_id, std::unique_ptr<session>> sessions_;
};

[[nodiscard]] rt::task<void> run_share_producer(share_context& context);
/// Accepts, releases, rejects and renews; stalls, crashes and comes back as another member.
[[nodiscard]] rt::task<void> run_share_worker(share_context& context, std::size_t number);
/// The start offset and the lag of each of the group's partitions; none after an error.
[[nodiscard]] rt::task<std::map<topic_partition, std::pair<offset, std::int64_t>>> describe_share_offsets(
    share_context& context);
/// Calls `on_record` for all records in the bytes of a fetch.
void for_each_record(bytes_view batches, const std::function<void(const record_view&)>& on_record);

}  // namespace moldau::scenarios
