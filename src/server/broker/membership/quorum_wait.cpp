#include "server/broker/membership/quorum_wait.hpp"

#include <fmt/format.h>

#include "server/broker/lifecycle.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/quorum/applied_metadata.hpp"
#include "server/broker/wiring/metadata_service.hpp"

namespace moldau::broker {
namespace {

constexpr auto quorum_warning_interval = std::chrono::seconds(30);
/// A voter that finds the metadata rolled back stays this many election timeouts, so that the others hear its log too.
constexpr std::int64_t rollback_election_timeouts = 5;

}  // namespace

rt::task<result<void>> await_quorum_leader(node_services& node, lifecycle& life, metadata_service& metadata) {
  rt::world& world = node.main_world();
  const rt::time_point begun = world.now();
  const auto most = std::chrono::milliseconds(node.static_config().int32("initial.broker.registration.timeout.ms"));
  const metadata_log& replica = metadata.replica();
  bool told = false;
  rt::duration warn_after = silent_start_wait;
  const auto rollback_delay = std::chrono::milliseconds(
      rollback_election_timeouts * node.static_config().int32("controller.quorum.election.timeout.ms"));
  rt::time_point last_not_lost = begun;
  while (node.cluster_id().empty() || !metadata.quorum().has_live_leader()) {
    MOLDAU_CO_TRY(life.check_waiting());
    if (replica.is_refused()) {
      co_return fail(
          errc::inconsistent_cluster_id,
          replica.obstacle() +
              ". Its data is unchanged. If the other nodes hold the cluster that you want, give this node empty "
              "log directories; if this node holds it, stop the others, give them empty ones and start all; "
              "otherwise correct the controllers' addresses");
    }
    if (!replica.quorum().has_lost_committed()) last_not_lost = world.now();
    if (world.now() - last_not_lost >= rollback_delay) {
      co_return fail(errc::inconsistent_cluster_id, fmt::format("no voter has the latest metadata; {}. {}",
                                                                replica.describe_rollback(), lost_metadata_advice));
    }
    const rt::duration waited = world.now() - begun;
    // Controllers wait for one another for as long as it takes.
    if (!node.static_config().is_controller() && waited >= most) {
      co_return fail(errc::timed_out, fmt::format("the cluster can't be reached: {}", replica.obstacle()));
    }
    if (waited >= warn_after && !metadata.quorum().has_live_leader()) {
      told = true;
      warn_after = waited + quorum_warning_interval;
      node.log().warn("waits for a majority of the metadata quorum: {}", replica.obstacle());
    }
    co_await life.pause(std::chrono::milliseconds(200));
  }
  if (told) node.log().info("node {} leads the metadata quorum", metadata.quorum().leader().value());
  co_return result<void>{};
}

}  // namespace moldau::broker
