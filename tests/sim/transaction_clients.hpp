#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/topic_partition.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/session.hpp"
#include "tests/sim/transaction_ledger.hpp"

namespace moldau::scenarios {

/// Shared by the clients of the scenario `transactions`, which speak the protocol by hand; outlives them.
struct transaction_context {
  static constexpr std::size_t producers = 4;
  /// Each has one partition. The table is compacted.
  static constexpr std::array<std::string_view, 3> topics{"first", "second", "third"};
  static constexpr std::string_view table = "table";
  static constexpr std::int32_t state_partitions = 2;

  rt::world& world;
  broker_group& brokers;
  verdict& out;
  transaction_ledger& ledger;
  /// Producers end their transactions, and then themselves.
  bool stopping = false;
  /// Producers and late requests.
  std::size_t running = 0;
  /// Counts the instances of each producer; all but the last are zombies.
  std::array<std::size_t, producers> instances{};

  [[nodiscard]] std::uint64_t below(std::uint64_t bound) const { return world.random() % bound; }
  [[nodiscard]] bool one_in(std::uint64_t n) const { return below(n) == 0; }
  [[nodiscard]] auto pause(std::uint64_t most_ms) const {
    return world.sleep_for(std::chrono::microseconds(1 + below(most_ms * 1000)));
  }

  /// Also the name of the producer's group, and its key in the table.
  [[nodiscard]] static std::string id_of(std::size_t producer) { return "producer-" + std::to_string(producer); }
  [[nodiscard]] static topic_partition transaction_coordinator_of(std::size_t producer);
  [[nodiscard]] static topic_partition group_coordinator_of(std::size_t producer);
};

/// One client's connections. It keeps to the leaders that it knows until a request fails, as real clients do.
class leader_sessions {
 public:
  leader_sessions(transaction_context& context, std::string name) : context_(context), name_(std::move(name)) {}

  /// One attempt. `inspect` takes what it needs from the response and returns its error.
  template <typename Response, typename Request>
  rt::task<errc> attempt(const topic_partition& at, const Request& request, std::int16_t version,
                         const std::function<errc(const Response&)>& inspect) {
    errc code = errc::network_exception;
    if (session* to = co_await connect(at)) {
      const auto response = co_await to->call<Response>(request, version);
      if (response) code = inspect(response->message);
    }
    if (code != errc::none) leaders_.erase(at);
    co_return code;
  }
  [[nodiscard]] static bool is_retriable(errc code);

 private:
  /// Null if the partition has no leader, or that can't be reached.
  rt::task<session*> connect(const topic_partition& at);

  transaction_context& context_;
  std::string name_;
  std::map<topic_partition, broker_id> leaders_;
  std::map<broker_id, std::unique_ptr<session>> sessions_;
};

/// One instance of a producer: commits and aborts, crashes, stalls, leaves zombies, and has requests delivered late.
/// Producers with even numbers use the new protocol.
[[nodiscard]] rt::task<void> run_transactional_producer(transaction_context& context, std::size_t producer);

/// Reads a topic with `read_committed` and calls `on_record(key, value)`, until `is_done(position)`.
[[nodiscard]] rt::task<void> read_committed(transaction_context& context, std::string topic,
                                            std::function<void(std::string_view, std::string_view)> on_record,
                                            std::function<bool(offset)> is_done);
/// The producer's group's offset, once it is stable.
[[nodiscard]] rt::task<std::optional<std::size_t>> fetch_stable_offset(transaction_context& context,
                                                                       std::size_t producer);

}  // namespace moldau::scenarios
