#include <cstddef>
#include <map>
#include <string_view>

#include "core/wire/protocol/alter_replica_log_dirs_request.hpp"
#include "core/wire/protocol/alter_replica_log_dirs_response.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/replication/directory_mover.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::alter_replica_log_dirs_request;
using wire::protocol::alter_replica_log_dirs_response;

rt::task<alter_replica_log_dirs_response> answer_alter_replica_log_dirs(shard& at, request& /*what*/,
                                                                        const alter_replica_log_dirs_request& message) {
  // As in Kafka, the last directory counts for a partition that is named twice.
  std::map<std::string_view, std::map<partition_id, std::string_view>> wanted;
  for (const auto& directory : message.dirs) {
    for (const auto& topic : directory.topics) {
      for (const partition_id partition : topic.partitions) wanted[topic.name][partition] = directory.path;
    }
  }
  alter_replica_log_dirs_response out;
  co_await at.world().call_on(0, [&]() -> rt::task<void> {
    for (const auto& [topic, partitions] : wanted) {
      auto& to = out.results.emplace_back();
      to.topic_name = topic;
      for (const auto& [partition, path] : partitions) {
        const errc code = co_await at.control().mover().request(topic, partition, path);
        to.partitions.push_back({.partition_index = partition, .error_code = code});
      }
    }
  });
  co_return out;
}

}  // namespace

rt::task<answer> alter_replica_log_dirs(shard& at, request& what) {
  return serve<alter_replica_log_dirs_request>(at, what, answer_alter_replica_log_dirs);
}

}  // namespace moldau::broker
