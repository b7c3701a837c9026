#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <memory>
#include <set>
#include <utility>

#include "core/base/topic_name.hpp"
#include "core/config/topic_rules.hpp"
#include "core/wire/protocol/metadata_request.hpp"
#include "core/wire/protocol/metadata_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/access/throttle.hpp"
#include "server/broker/auto_create.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/topic_view.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::metadata_request;
using wire::protocol::metadata_response;

/// KIP-516: from here on topics may be asked for by id. Versions 10 and 11 have the field already.
constexpr std::int16_t topic_ids_since = 12;

/// Operations bits that stand for "not asked for".
constexpr std::int32_t not_asked = INT32_MIN;

metadata_response::metadata_response_topic describe(const metadata::topic& topic, const metadata::image& image) {
  metadata_response::metadata_response_topic out;
  out.name = topic.name;
  out.topic_id = topic.id;
  out.is_internal = is_internal_topic(topic.name);
  out.partitions.reserve(topic.partitions.size());
  for (const auto& partition : topic.partitions) {
    auto& to = out.partitions.emplace_back();
    to.partition_index = partition->id;
    to.leader_id = partition->leader;
    to.leader_epoch = partition->leader_epoch;
    to.replica_nodes = partition->replicas;
    to.isr_nodes = partition->isr;
    for (const broker_id replica : partition->replicas) {
      const auto* broker = image.find_broker(replica);
      if (broker == nullptr || broker->fenced || !broker->may_be_online(partition->directory_of(replica))) {
        to.offline_replicas.push_back(replica);
      }
    }
    const auto* leader = image.find_broker(partition->leader);
    if (leader == nullptr || leader->fenced) {
      to.error_code = errc::leader_not_available;
      to.leader_id = no_broker;
    }
  }
  return out;
}

metadata_response::metadata_response_topic unknown(std::optional<std::string_view> name, const topic_id& id,
                                                   errc code) {
  metadata_response::metadata_response_topic out;
  out.name = name;
  out.topic_id = id;
  out.error_code = code;
  return out;
}

/// What Kafka answers to a whole request that asks for more than its version may.
metadata_response refuse_all(const metadata_request& message, errc code) {
  metadata_response out;
  out.cluster_authorized_operations = not_asked;
  for (const auto& wanted : *message.topics) {
    out.topics.push_back(unknown(wanted.name.value_or(""), wanted.topic_id, code));
  }
  return out;
}

bool asks_too_much(const request& what, const metadata_request& message) {
  return message.topics && what.api_version < topic_ids_since &&
         std::ranges::any_of(*message.topics, [](const auto& one) { return !one.name || !one.topic_id.is_zero(); });
}

/// Whether asking for this topic would create it (auto.create.topics.enable).
bool would_create(shard& at, const metadata_request& message, std::string_view name) {
  return message.allow_auto_topic_creation && at.image().find_topic(name) == nullptr &&
         at.config().boolean("auto.create.topics.enable");
}

/// A client that would create a topic needs the permission for that, too.
bool may_ask_for(shard& at, request& what, const metadata_request& message, std::string_view name, audit logged) {
  return authorize(at, what, privileges::describe_topic, name, logged) &&
         (!would_create(at, message, name) || has_cluster_privilege(at, what, privileges::create_in_cluster) ||
          authorize(at, what, privileges::create_topic, name, logged));
}

rt::task<void> make_missing(shard& at, request& what, const metadata_request& message, creation_refusals& refused) {
  if (!message.topics) co_return;
  // The HTTP listener creates topics in its users' names. Its producer would bring back a deleted one, as the node.
  if (what.client_id.starts_with(http_writer_prefix) && is_from_node(at, what)) co_return;
  std::set<std::string, std::less<>> missing;
  for (const auto& topic : *message.topics) {
    if (topic.name && !topic.name->empty() && would_create(at, message, *topic.name) &&
        !base::topic_name_mistake(*topic.name) && may_ask_for(at, what, message, *topic.name, audit::no)) {
      missing.emplace(*topic.name);
    }
  }
  if (!missing.empty()) co_await auto_create(at, {missing.begin(), missing.end()}, &what, &refused);
}

/// KIP-430: what the client may do to each topic that it may see.
void tell_topic_operations(shard& at, const request& what, metadata_response& out) {
  for (auto& topic : out.topics) {
    if (!topic.name || topic.error_code == errc::topic_authorization_failed) continue;
    topic.topic_authorized_operations = authorized_operations(at, what, metadata::acl_resource::topic, *topic.name);
  }
}

/// For a cluster whose brokers are all fenced. librdkafka drops every broker that a response omits, and may never
/// connect again after a response without any.
void add_this_broker(shard& at, request& what, metadata_response& out) {
  const node_services& self = at.owner();
  const auto add = [&](std::string_view host, std::uint16_t port) {
    out.brokers.push_back({.node_id = self.id(), .host = what.arena.store(host), .port = port});
  };
  // Only the registration has the listeners that were added at run time.
  const metadata::broker_registration* own = at.image().find_broker(self.id());
  if (const metadata::listener* registered = own == nullptr ? nullptr : own->find_listener(what.peer->listener)) {
    return add(registered->host, registered->port);
  }
  const auto listener = std::ranges::find(self.listeners(), what.peer->listener, &advertised_listener::name);
  if (listener != self.listeners().end()) add(listener->host, listener->port);
}

/// Version 0 has no list of offline replicas. Its clients expect only replicas on the listed brokers, and an error if
/// some are missing.
void omit_unavailable_replicas(metadata_response& out) {
  std::set<broker_id> listed;
  for (const auto& broker : out.brokers) listed.insert(broker.node_id);
  const auto is_unavailable = [&](broker_id replica) { return !listed.contains(replica); };
  for (auto& topic : out.topics) {
    for (auto& partition : topic.partitions) {
      std::erase_if(partition.isr_nodes, is_unavailable);
      if (std::erase_if(partition.replica_nodes, is_unavailable) > 0 && partition.error_code == errc::none) {
        partition.error_code = errc::replica_not_available;
      }
    }
  }
}

/// Clients retry an unknown topic until their timeout, which helps against a quota but not against a rule.
errc missing_topic_error(std::string_view name, const creation_refusals& refused) {
  if (base::topic_name_mistake(name)) return errc::invalid_topic_exception;
  const auto found = refused.find(name);
  const bool breaks_rule =
      found != refused.end() && config::is_rule_violation(found->second.code, found->second.message);
  return breaks_rule ? errc::policy_violation : errc::unknown_topic_or_partition;
}

metadata_response tell(shard& at, request& what, const metadata_request& message, const creation_refusals& refused) {
  if (asks_too_much(what, message)) return refuse_all(message, errc::invalid_request);
  // The strings of the answer live in this image.
  auto view = std::make_shared<cluster_view>(at.view());
  what.keep_alive = view;
  const metadata::image& image = *view->image;
  metadata_response out;
  out.cluster_id = at.owner().cluster_id();
  out.cluster_authorized_operations =
      message.include_cluster_authorized_operations ? authorized_cluster_operations(at, what) : not_asked;
  for (const auto& [id, broker] : *image.brokers) {
    if (broker->fenced) continue;
    const auto* listener = broker->find_listener(what.peer->listener);
    if (listener == nullptr) continue;
    auto& to = out.brokers.emplace_back();
    to.node_id = id;
    to.host = listener->host;
    to.port = listener->port;
    if (broker->rack) to.rack = *broker->rack;
  }
  if (out.brokers.empty()) add_this_broker(at, what, out);
  // Clients send admin requests to the "controller", and any broker that is there forwards them.
  if (!out.brokers.empty()) out.controller_id = out.brokers[at.world().random() % out.brokers.size()].node_id;

  const bool all = !message.topics || (what.api_version == 0 && message.topics->empty());
  if (all) {
    image.topics.for_each([&](const topic_id&, const std::shared_ptr<const metadata::topic>& topic) {
      if (authorize(at, what, privileges::describe_topic, topic->name, audit::no))
        out.topics.push_back(describe(*topic, image));
    });
    std::ranges::sort(out.topics, {}, [](const auto& topic) { return *topic.name; });
    if (message.include_topic_authorized_operations) tell_topic_operations(at, what, out);
    return out;
  }
  std::set<std::string_view> seen;
  std::set<topic_id> seen_ids;
  for (const auto& wanted : *message.topics) {
    if (wanted.name && (!wanted.name->empty() || wanted.topic_id.is_zero())) {
      if (!seen.insert(*wanted.name).second) continue;
      const metadata::topic* topic = image.find_topic(*wanted.name);
      if (!may_ask_for(at, what, message, *wanted.name, audit::yes)) {
        out.topics.push_back(unknown(*wanted.name, {}, errc::topic_authorization_failed));
      } else if (topic != nullptr) {
        out.topics.push_back(describe(*topic, image));
      } else {
        out.topics.push_back(unknown(*wanted.name, {}, missing_topic_error(*wanted.name, refused)));
      }
      continue;
    }
    if (!seen_ids.insert(wanted.topic_id).second) continue;
    const metadata::topic* topic = image.find_topic(wanted.topic_id);
    if (topic != nullptr && !authorize(at, what, privileges::describe_topic, topic->name)) {
      out.topics.push_back(unknown(std::nullopt, wanted.topic_id, errc::topic_authorization_failed));
    } else if (topic != nullptr) {
      out.topics.push_back(describe(*topic, image));
    } else {
      out.topics.push_back(unknown(std::nullopt, wanted.topic_id, errc::unknown_topic_id));
    }
  }
  if (message.include_topic_authorized_operations) tell_topic_operations(at, what, out);
  return out;
}

}  // namespace

rt::task<answer> metadata(shard& at, request& what) {
  const auto message = decode_request<metadata_request>(at, what);
  if (!message) co_return answer::close_connection();
  creation_refusals refused;
  if (!asks_too_much(what, *message)) co_await make_missing(at, what, *message, refused);
  metadata_response out = tell(at, what, *message, refused);
  if (what.api_version == 0) omit_unavailable_replicas(out);
  error_counts errors = settle_errors(out);
  std::size_t size = out.encoded_size(what.api_version);
  if (size >= large_response_bytes && !at.answers().try_grow(size, what.answer_memory)) {
    // Of thousands of topics it takes several times what is sent, and after a start all clients ask at once: who has to
    // wait holds none of it, and is told what is so then.
    out = {};
    what.keep_alive.reset();
    co_await at.answers().grow(size, what.answer_memory);
    out = tell(at, what, *message, refused);
    errors = settle_errors(out);
    size = out.encoded_size(what.api_version);
  }
  co_return answer_with(at, what, encode_response(what, out, size, std::move(errors)));
}

}  // namespace moldau::broker
