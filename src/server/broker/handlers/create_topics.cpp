#include <algorithm>
#include <chrono>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/access/mutation_quota.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/replication/role_waits.hpp"

namespace moldau::broker {
namespace {

/// Nodes that start together register within moments. Few clients would retry a creation that came in between.
constexpr std::chrono::milliseconds creation_hold_max{5000};
constexpr std::chrono::milliseconds creation_retry_interval{100};

}  // namespace

rt::task<answer> create_topics(shard& at, request& what) {
  auto message = decode_request<wire::protocol::create_topics_request>(at, what);
  if (!message) co_return answer::close_connection();
  std::set<std::string_view> denied;
  if (!has_cluster_privilege(at, what, privileges::create_in_cluster)) {
    std::erase_if(message->topics, [&](const auto& topic) {
      if (authorize(at, what, privileges::create_topic, topic.name)) return false;
      denied.insert(topic.name);
      return true;
    });
  }
  constexpr std::int16_t strict_since = 6;
  mutation_quota quota(at, what, strict_since);
  const rt::time_point hold_until =
      at.world().now() + std::min(std::chrono::milliseconds(message->timeout_ms), creation_hold_max);
  bool awaits_brokers = false;
  const auto complete = [&](wire::protocol::create_topics_response& out) {
    const auto is_early = [](const auto& topic) { return topic.error_code == errc::leader_not_available; };
    awaits_brokers = !out.topics.empty() && std::ranges::all_of(out.topics, is_early) && at.world().now() < hold_until;
    if (awaits_brokers) return;
    out.throttle_time_ms = quota.finish();
    for (auto& topic : out.topics) {
      if (topic.error_code != errc::none ||
          authorize(at, what, privileges::describe_topic_configs, topic.name, audit::no)) {
        continue;
      }
      topic.topic_config_error_code = errc::topic_authorization_failed;
      topic.num_partitions = -1;
      topic.replication_factor = -1;
      topic.configs.emplace();
    }
    for (const std::string_view name : denied) {
      auto& topic = out.topics.emplace_back();
      topic.name = name;
      deny(topic, what, privileges::create_topic);
    }
  };
  answer done = co_await answer_by_controller(at, what, *message, complete, quota.charge());
  while (std::exchange(awaits_brokers, false)) {
    co_await at.world().sleep_for(creation_retry_interval);
    done = co_await answer_by_controller(at, what, *message, complete, quota.charge());
  }
  // The topics are usable on this node when the response leaves.
  std::vector<std::string> names;
  for (const auto& topic : message->topics) names.emplace_back(topic.name);
  if (at.owner().has_pending_roles()) co_await await_replicas(at, std::move(names));
  co_return done;
}

}  // namespace moldau::broker
