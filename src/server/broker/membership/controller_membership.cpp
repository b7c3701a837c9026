#include "server/broker/membership/controller_membership.hpp"

#include <chrono>
#include <utility>

#include "core/wire/protocol/controller_registration_request.hpp"
#include "core/wire/protocol/controller_registration_response.hpp"
#include "server/broker/authentication/node_security.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/lifecycle.hpp"
#include "server/broker/membership/registration_parts.hpp"
#include "server/broker/publishing/metadata_publisher.hpp"
#include "server/broker/wiring/controller_channel.hpp"
#include "server/broker/wiring/metadata_service.hpp"

namespace moldau::broker {
namespace {

constexpr auto controller_registration_interval = std::chrono::seconds(1);

/// A standby controller has the ACLs once it has applied its own registration. The high watermark can't tell: a
/// follower's never exceeds its own log, however far behind that is.
rt::task<void> await_acls(control_plane& node, lifecycle& life, uuid incarnation) {
  while (!node.are_acls_loaded() && !life.has_given_up()) {
    const auto image = node.view().image;
    const auto own = image->controllers->find(node.id());
    if (own != image->controllers->end() && own->second->incarnation == incarnation) {
      // The image may still be on its way to the cores.
      if (co_await node.metadata().await_applied(image->provenance.last_offset + 1))
        node.publisher().note_acls_loaded();
      co_return;
    }
    co_await life.pause(controller_registration_interval);
  }
}

}  // namespace

bool controller_membership::is_registered() const {
  return node_.view().image->controllers->contains(node_.id());
}

bool controller_membership::needs_registration() const {
  // A quorum of one needs no registration until it grows. But one that Apache Kafka or a larger quorum has left would
  // misstate this node's features.
  return is_registered() || !node_.metadata().quorum().voters().is_only_voter({node_.id(), directory_});
}

rt::task<result<void>> controller_membership::await_registration() {
  // The only voter's image is complete once it leads.
  while (!has_tried_ && (needs_registration() || !node_.metadata().leads())) {
    MOLDAU_CO_TRY(life_.check_waiting());
    co_await life_.pause(controller_registration_interval);
  }
  co_return result<void>{};
}

rt::task<void> controller_membership::keep_registered() {
  while (node_.cluster_id().empty() || node_.metadata().quorum().leader() == no_broker || !needs_registration()) {
    if (life_.has_given_up()) co_return;
    co_await life_.pause(controller_registration_interval);
  }
  wire::protocol::controller_registration_request wanted;
  wanted.controller_id = node_.id();
  wanted.incarnation_id = co_await node_.metadata().replica().new_incarnation();
  add_listeners(wanted, node_.listeners(), true);
  add_features(wanted, node_.static_config());
  while (!life_.has_given_up()) {
    const auto got = co_await node_.controllers().ask<wire::protocol::controller_registration_response>(wanted);
    if (!std::exchange(has_tried_, true)) life_.notify();
    if (got && got->message.error_code == errc::none) {
      if (node_.view().access != nullptr || node_.security().has_listeners()) {
        co_await await_acls(node_, life_, wanted.incarnation_id);
      }
      // As in Kafka, a controller that is unregistered while it runs registers again.
      for (const bool state : {false, true}) {
        while (!life_.has_given_up() && is_registered() == state)
          co_await life_.pause(controller_registration_interval);
      }
      continue;
    }
    if (got) {
      node_.log().warn("the active controller refused this controller's registration ({})",
                       name(got->message.error_code));
    }
    co_await life_.pause(controller_registration_interval);
  }
}

}  // namespace moldau::broker
