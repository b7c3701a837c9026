#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "server/tiering/async_store.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::scenarios {

/// An object store that all simulated hosts share. It lives on a host of its own, so a request takes effect even if
/// its sender has died.
class memory_store {
 public:
  enum class fault : std::uint8_t {
    none,
    slow,            ///< Requests take up to two seconds.
    throttling,      ///< Half of the requests are refused.
    down,            ///< All are refused.
    lost_responses,  ///< Some fail at once, and take effect later.
    damaged_reads,   ///< Some responses have a wrong byte.
    damaged_writes,  ///< Some objects are stored with a wrong byte.
  };

  explicit memory_store(testing::sim::simulator& world);

  void set_fault(fault now) { fault_ = now; }
  [[nodiscard]] std::unique_ptr<tiering::async_store> connect(rt::world& from);
  [[nodiscard]] std::map<std::string, shared_bytes>& objects() { return objects_; }
  [[nodiscard]] std::size_t open_uploads() const { return uploads_.size(); }
  [[nodiscard]] std::uint64_t writes() const { return writes_; }
  /// The sizes of the ranges that were read for a waiting client or replica.
  [[nodiscard]] const std::vector<std::uint64_t>& urgent_reads() const { return urgent_reads_; }

 private:
  class connection;
  using outcome = result<object_store::response>;

  void send(object_store::request what, std::function<void(outcome)> respond);
  outcome apply(const object_store::request& what);
  shared_bytes damaged_if(fault cause, const shared_bytes& content);

  testing::sim::simulator& world_;
  testing::sim::host& host_;
  fault fault_ = fault::none;
  std::map<std::string, shared_bytes> objects_;
  /// By key and id.
  std::map<std::pair<std::string, std::string>, std::string> uploads_;
  std::uint64_t writes_ = 0;
  std::vector<std::uint64_t> urgent_reads_;
};

}  // namespace moldau::scenarios
