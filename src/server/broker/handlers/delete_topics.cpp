#include <optional>
#include <string_view>
#include <vector>

#include "core/wire/protocol/delete_topics_request.hpp"
#include "core/wire/protocol/delete_topics_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/access/mutation_quota.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {
namespace {

using deleted_topic = wire::protocol::delete_topics_response::deletable_topic_result;

/// The result for a topic that mustn't reach the controller; nothing if the client may delete it. Only a client that
/// may describe a topic learns whether it exists, and which name an id has.
std::optional<deleted_topic> refuse_deletion(shard& at, request& what, std::optional<std::string_view> name,
                                             const topic_id& id) {
  deleted_topic out{.name = name, .topic_id = id, .error_message = std::nullopt};
  const metadata::topic* known = name ? at.image().find_topic(*name) : at.image().find_topic(id);
  if (!name && known == nullptr) {
    // The controller's own image is newer, and may have this id under a name that wasn't checked.
    out.error_code = errc::unknown_topic_id;
    return out;
  }
  const std::string_view resource = name ? *name : known->name;
  const bool may_delete = authorize(at, what, privileges::delete_topic, resource);
  const bool may_describe =
      authorize(at, what, privileges::describe_topic, resource, may_delete && name ? audit::yes : audit::no);
  if (may_delete && (may_describe || !name)) return std::nullopt;
  if (may_describe && known == nullptr) {
    out.error_code = errc::unknown_topic_or_partition;
    return out;
  }
  if (may_describe) out.name = what.arena.store(resource);
  deny(out, what, may_delete ? privileges::describe_topic : privileges::delete_topic);
  return out;
}

}  // namespace

rt::task<answer> delete_topics(shard& at, request& what) {
  auto message = decode_request<wire::protocol::delete_topics_request>(at, what);
  if (!message) co_return answer::close_connection();
  std::vector<deleted_topic> refused;
  const auto is_refused = [&](std::optional<std::string_view> name, const topic_id& id) {
    const auto refusal = refuse_deletion(at, what, name, id);
    if (refusal) refused.push_back(*refusal);
    return refusal.has_value();
  };
  if (!has_cluster_privilege(at, what, privileges::delete_in_cluster)) {
    std::erase_if(message->topic_names, [&](std::string_view name) { return is_refused(name, {}); });
    std::erase_if(message->topics, [&](const auto& topic) { return is_refused(topic.name, topic.topic_id); });
  }
  constexpr std::int16_t strict_since = 5;
  mutation_quota quota(at, what, strict_since);
  const auto complete = [&](wire::protocol::delete_topics_response& out) {
    out.throttle_time_ms = quota.finish();
    out.responses.insert(out.responses.end(), refused.begin(), refused.end());
  };
  co_return co_await answer_by_controller(at, what, *message, complete, quota.charge());
}

}  // namespace moldau::broker
