#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "moldau/core/ids.hpp"
#include "testing/sim/host.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/session.hpp"
#include "tests/sim/verdict.hpp"

namespace moldau::scenarios {

/// A topic's only producer. It writes one record at a time to partition 0, and stays with a broker until that one
/// refuses. So an acknowledged offset that doesn't exceed the last one shows a lost record.
class steady_writer {
 public:
  struct options {
    std::string topic;
    std::int16_t acks = 1;
    std::size_t record_bytes = 100;
    rt::duration pause = std::chrono::milliseconds(20);
  };
  struct acknowledgement {
    rt::duration at{};
    /// Since the record's first attempt.
    rt::duration waited{};
  };

  steady_writer(testing::sim::simulator& world, testing::sim::host& on, broker_group& brokers, verdict& out,
                options chosen);

  void start();
  /// Waits for the last response, and checks that the leader has committed every acknowledged offset.
  void finish();
  [[nodiscard]] const std::vector<acknowledgement>& acknowledgements() const { return acknowledgements_; }
  /// Of the records that were acknowledged after that time.
  [[nodiscard]] rt::duration longest_wait_since(rt::duration since) const;
  /// The records that are stored although their request was refused or cut off.
  [[nodiscard]] std::int64_t duplicates() const { return next_.value() - std::ssize(acknowledgements_); }

 private:
  rt::task<void> run();
  /// The record's offset; nothing if it wasn't acknowledged.
  rt::task<std::optional<offset>> write_once(session& link) const;
  [[nodiscard]] std::optional<std::size_t> find_leader() const;

  testing::sim::simulator& world_;
  testing::sim::host& host_;
  broker_group& brokers_;
  verdict& out_;
  options options_;
  std::vector<acknowledgement> acknowledgements_;
  offset next_{0};
  bool is_wanted_ = false;
  bool is_running_ = false;
};

}  // namespace moldau::scenarios
