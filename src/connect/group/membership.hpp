#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "connect/group/balance.hpp"
#include "connect/group/protocol.hpp"
#include "connect/stores/topic_stores.hpp"
#include "moldau/client/group_member.hpp"

namespace moldau::connect {

/// A worker's place among the workers of its `group.id`: joins, leads if it is chosen, and has the herder run what is
/// its own. Lives on its world's core.
class membership {
 public:
  struct options {
    rt::world& home;
    const worker_config& config;
    topic_config_store& configs;
    herder& work;
    /// Where other workers reach this one's REST, with a slash at the end.
    std::string url = {};
    /// This machine's name if REST is on loopback by default, and otherwise empty. Such a worker refuses to join
    /// workers on other machines, which couldn't forward requests to it.
    std::string local_host_name = {};
  };

  explicit membership(options chosen);
  ~membership();

  /// Before `start`.
  void set_url(std::string url) { in_.url = std::move(url); }
  /// Returns once this worker has its part.
  rt::task<result<void>> start();
  rt::task<void> stop();
  /// Connectors or tasks came or went: their work has to be divided.
  void configs_changed();

  [[nodiscard]] bool is_leader() const { return is_leader_; }
  /// From the moment that it joins the group anew until it has carried out its part.
  [[nodiscard]] bool is_rebalancing() const { return is_joining_ || unfinished_parts_ > 0; }
  /// Empty while nobody leads.
  [[nodiscard]] const std::string& leader_url() const { return leader_url_; }
  /// Whether requests between workers are signed.
  [[nodiscard]] bool is_sessioned() const { return version_ == 2; }

 private:
  class work_in_group;

  /// `claimed` is the work that this worker reported when it joined.
  void take_part(worker_part part, assignment claimed, bool leads, std::int32_t generation);
  rt::task<void> carry_out(worker_part part, assignment claimed, std::int32_t generation, std::uint64_t change);
  void lose_work();
  /// Sets `done` once earlier parts are carried out, so that the next leader learns the work that really runs here.
  rt::task<void> prepare_to_join(promise<void> done);
  rt::task<void> stop_work(assignment what);
  [[nodiscard]] rt::task<result<std::map<std::string, shared_bytes>>> lead(std::string protocol,
                                                                           std::vector<client::group_peer> members);
  void publish();
  void rejoin(std::string why);
  [[nodiscard]] assignment configured() const;

  options in_;
  std::shared_ptr<work_in_group> member_work_;
  std::optional<client::group_member> member_;
  cooperative_balancer balancer_;
  assignment mine_;
  bool has_part_ = false;
  bool is_joining_ = true;
  bool is_leader_ = false;
  std::string leader_url_;
  std::int16_t version_ = 2;
  std::int32_t generation_ = -1;
  std::unique_ptr<rt::timer> rejoin_timer_;
  rt::gate running_;
  /// One part after the other.
  bool is_busy_ = false;
  rt::event idle_;
  int unfinished_parts_ = 0;
  /// Counts parts and lost memberships. Only the latest of them decides which work runs.
  std::uint64_t latest_change_ = 0;
  bool is_stopping_ = false;
};

}  // namespace moldau::connect
