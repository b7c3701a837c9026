#pragma once

#include <functional>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/cluster_view.hpp"
#include "server/broker/node_services.hpp"

namespace moldau::peer {
struct traffic;
}  // namespace moldau::peer
namespace moldau::storage {
class log_manager;
}  // namespace moldau::storage

namespace moldau::broker {

class broker_membership;
class controller_channel;
class directory_health;
class directory_mover;
class lifecycle;
class metadata_publisher;
class metadata_service;
class node_listeners;
class partition_roles;
class producer_ids;
class quorum_meter;
struct schema_query;

/// Asks the schema registry, on core 0, until the deadline. The result has a text for each query: empty if the schema
/// is registered for its subject, and otherwise the reason. An error means that the registry can't tell now.
using schema_lookup =
    std::function<rt::task<result<std::vector<std::string>>>(std::vector<schema_query>, rt::time_point deadline)>;

/// The parts of a node that live on core 0. A handler on another core reaches them through `call_on(0, …)`.
///
/// It can't start or stop the node. Asking for a part before the start has made it fails an assertion.
class control_plane : public node_services {
 public:
  [[nodiscard]] virtual const lifecycle& life() const = 0;
  /// The newest image and configuration; the image is empty before the metadata log was read.
  [[nodiscard]] virtual const cluster_view& view() const = 0;
  [[nodiscard]] virtual metadata_publisher& publisher() = 0;
  [[nodiscard]] virtual const directory_health& directories() const = 0;
  [[nodiscard]] virtual node_listeners& ports() = 0;
  /// Empty until the program sets it. Meanwhile, topics with schema validation give a retriable error.
  [[nodiscard]] virtual const schema_lookup& find_schemas() const = 0;

  // These exist once the node takes part in the quorum.
  [[nodiscard]] virtual metadata_service& metadata() = 0;
  /// The way to the active controller, here or elsewhere.
  [[nodiscard]] virtual controller_channel& controllers() = 0;
  [[nodiscard]] virtual const broker_membership& membership() const = 0;
  [[nodiscard]] virtual quorum_meter& meter() = 0;
  [[nodiscard]] virtual const peer::traffic& quorum_traffic() const = 0;

  // These exist once a broker serves clients.
  [[nodiscard]] virtual storage::log_manager& logs() = 0;
  [[nodiscard]] virtual partition_roles& roles() = 0;
  [[nodiscard]] virtual directory_mover& mover() = 0;
  [[nodiscard]] virtual producer_ids& ids() = 0;
};

}  // namespace moldau::broker
