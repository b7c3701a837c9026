#include <set>
#include <string_view>
#include <vector>

#include "broker/access/authorize.hpp"
#include "broker/access/mutation_quota.hpp"
#include "broker/controller_call.hpp"
#include "broker/handlers.hpp"
#include "wire/protocol/create_partitions_request.hpp"
#include "wire/protocol/create_partitions_response.hpp"

namespace moldau::broker {

rt::task<answer> create_partitions(shard& at, request& what) {
  auto message = decode_request<wire::protocol::create_partitions_request>(at, what);
  if (!message) co_return answer::close_connection();
  std::set<std::string_view> denied;
  std::erase_if(message->topics, [&](const auto& topic) {
    if (authorize(at, what, privileges::alter_topic, topic.name)) return false;
    denied.insert(topic.name);
    return true;
  });
  constexpr std::int16_t strict_since = 3;
  mutation_quota quota(at, what, strict_since);
  const auto complete = [&](wire::protocol::create_partitions_response& out) {
    out.throttle_time_ms = quota.finish();
    for (const std::string_view name : denied) {
      auto& topic = out.results.emplace_back();
      topic.name = name;
      deny(topic, what, privileges::alter_topic);
    }
  };
  co_return co_await answer_by_controller(at, what, *message, complete, quota.charge());
}

}  // namespace moldau::broker
