#include "server/broker/directories/directory_reporter.hpp"

#include <chrono>
#include <utility>

#include "server/broker/control_plane.hpp"
#include "server/broker/lifecycle.hpp"
#include "server/broker/replication/directory_assignment.hpp"
#include "server/broker/replication/partition_roles.hpp"
#include "server/broker/wiring/controller_channel.hpp"

namespace moldau::broker {

void directory_reporter::report(const metadata::image_changes* changes) {
  if (life_.phase() < node_phase::joining || life_.has_given_up()) return;
  auto requests =
      directories_to_tell(*node_.view().image, changes, node_.id(), node_.logs(), node_.roles().unreachable_replicas());
  if (!requests.empty()) life_.spawn(send(std::move(requests)));
}

rt::task<void> directory_reporter::send(std::vector<wire::protocol::assign_replicas_to_dirs_request> requests) {
  for (auto& request : requests) {
    request.broker_id = node_.id();
    request.broker_epoch = node_.broker_epoch();
    const auto got = co_await node_.controllers().ask<wire::protocol::assign_replicas_to_dirs_response>(request);
    if (!got) {
      // When a disk fails, the controller moves only the leaders that it knows to be there.
      if (life_.has_given_up() || std::exchange(is_retry_due_, true)) co_return;
      co_await life_.pause(std::chrono::seconds(1));
      is_retry_due_ = false;
      co_return report(nullptr);
    }
    if (const errc code = got->message.error_code; code != errc::none) {
      node_.log().warn("the controller refused to record which log directories this broker's partitions are in ({})",
                       name(code));
    }
    for (const auto& [id, code] : refused(got->message)) {
      node_.log().warn("the controller refused to record which log directory {}-{} is in ({})", id.topic.to_string(),
                       id.partition.value(), name(code));
    }
  }
}

}  // namespace moldau::broker
