#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/client/options.hpp"
#include "moldau/client/producer.hpp"
#include "tests/sim/verdict.hpp"

namespace moldau::scenarios {

/// Producers, consumers and an admin on a changing cluster, and the record of their progress. Their metadata never
/// expires by age.
class changing_clients {
 public:
  static constexpr std::string_view topic = "events";
  static constexpr std::int32_t partitions = 4;
  /// Its replicas are on brokers 3 and 4, so it has no leader while both are away.
  static constexpr std::int32_t last_partition = 3;

  static constexpr std::int64_t request_timeout_ms = 3'000;
  static constexpr std::int64_t backoff_max_ms = 250;
  static constexpr std::int64_t fetch_wait_ms = 400;
  static constexpr std::int64_t send_interval_ms = 400;
  static constexpr std::int64_t session_timeout_ms = 4'000;
  /// One request timeout, the retry and reconnect backoffs, and the time until the next record is sent and fetched.
  static constexpr std::chrono::milliseconds recovery_limit{request_timeout_ms + 2 * backoff_max_ms + send_interval_ms +
                                                            fetch_wait_ms};
  /// A rebalance also waits for the session of a member id whose JoinGroup response was lost.
  static constexpr std::chrono::milliseconds group_recovery_limit =
      recovery_limit + std::chrono::milliseconds(session_timeout_ms);

  explicit changing_clients(verdict& out) : out_(out) {}

  [[nodiscard]] client::client_options options(rt::world& on, const std::string& name);

  rt::task<void> run_producer(rt::world& on, client::acks acks, bool has_keys);
  /// Assigns all partitions to itself. The rack may be empty.
  rt::task<void> run_reader(rt::world& on, std::string rack);
  rt::task<void> run_member(rt::world& on, std::string name, std::string rack, bool is_cooperative);
  rt::task<void> run_admin(rt::world& on);

  /// Only work that starts from now on counts as progress.
  void begin_period() { ++period_; }
  /// The first producer, reader or admin without progress in this period; empty if there is none.
  [[nodiscard]] std::string stalled_client(bool with_last_partition) const;
  /// The same for the group.
  [[nodiscard]] std::string stalled_group(bool with_last_partition) const;

  void stop_producers() { producers_stop_ = true; }
  [[nodiscard]] bool have_producers_ended() const { return producers_ended_ == has_keys_.size(); }
  /// A record that was acknowledged with acks=all and hasn't reached the reader and the group; empty if there is none.
  [[nodiscard]] std::string unread_record() const;
  void stop_consumers() { consumers_stop_ = true; }
  [[nodiscard]] bool have_consumers_ended() const { return consumers_running_ == 0; }
  [[nodiscard]] std::size_t acknowledged() const { return acknowledged_.size(); }

 private:
  /// The latest period of a record that has arrived, by producer's acks and partition.
  using arrivals = std::map<std::pair<int, std::int32_t>, int>;
  /// Partition and number of a record of the acks=all producer.
  using record_id = std::pair<std::int32_t, std::uint64_t>;
  struct payload {
    int acks = 0;
    int period = 0;
    std::uint64_t number = 0;
  };

  [[nodiscard]] static payload parse(bytes_view value);
  [[nodiscard]] std::string missing_from(const arrivals& of, std::string_view who, bool with_last_partition) const;

  verdict& out_;
  int period_ = 0;
  /// By acks.
  std::map<int, bool> has_keys_;
  arrivals at_reader_;
  arrivals at_group_;
  int admin_period_ = -1;
  std::string admin_error_;
  /// The member that was assigned each partition last.
  std::array<std::string, partitions> owners_;
  std::set<record_id> acknowledged_;
  std::set<record_id> read_;
  std::set<record_id> read_by_group_;
  bool producers_stop_ = false;
  bool consumers_stop_ = false;
  std::size_t producers_ended_ = 0;
  std::size_t consumers_running_ = 0;
};

}  // namespace moldau::scenarios
