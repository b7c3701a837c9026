#include "core/wire/protocol/describe_quorum_request.hpp"
#include "core/wire/protocol/describe_quorum_response.hpp"
#include "server/broker/api_table.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/forwarding.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/metadata_service.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::describe_quorum_request;
using wire::protocol::describe_quorum_response;

/// How long a client's question waits for the quorum's leader.
constexpr std::int64_t leader_timeout_ms = 2'000;

rt::task<describe_quorum_response> answer_describe_quorum(shard& at, request& what,
                                                          const describe_quorum_request& message) {
  control_plane& owner = at.control();
  auto out = co_await at.world().call_on(0, [&]() -> rt::task<describe_quorum_response> {
    const metadata_log& replica = owner.metadata().replica();
    co_return replica.quorum().describe(message, replica.now_ms(), owner.main_world().wall_ms(), what.arena);
  });
  if (what.api_version < 2) {
    // KIP-853 came with version 2: directories and addresses can't be told before.
    out.nodes.clear();
    for (auto& topic : out.topics) {
      for (auto& partition : topic.partitions) {
        for (auto* replicas : {&partition.current_voters, &partition.observers}) {
          for (auto& replica : *replicas) replica.replica_directory_id = uuid{};
        }
      }
    }
  }
  co_return out;
}

}  // namespace

rt::task<answer> describe_quorum(shard& at, request& what) {
  if (!what.peer->controller) {
    if (!what.api->errors->is_well_formed(at, what)) co_return answer::close_connection();
    // Without another node that leads and responds, this node's own view is the answer.
    const auto told = co_await forward_to_quorum_leader(at, what, leader_timeout_ms);
    if (told) co_return answer_forwarded(at, what, told);
  }
  co_return co_await serve<describe_quorum_request>(at, what, answer_describe_quorum);
}

}  // namespace moldau::broker
