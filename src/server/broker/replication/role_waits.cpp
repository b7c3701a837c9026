#include "server/broker/replication/role_waits.hpp"

#include <utility>

#include "server/broker/control_plane.hpp"
#include "server/broker/replication/partition_roles.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {

rt::task<void> await_leads(shard& at, std::vector<topic_id_partition> keys) {
  co_await at.world().call_on(0, [&] { return at.control().roles().await_leads(std::move(keys)); });
}

rt::task<void> await_replicas(shard& at, std::vector<std::string> topics) {
  co_await at.world().call_on(0, [&] { return at.control().roles().await_topics(std::move(topics)); });
}

}  // namespace moldau::broker
