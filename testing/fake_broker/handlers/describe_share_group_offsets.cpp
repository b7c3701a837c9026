#include <algorithm>

#include "core/wire/protocol/describe_share_group_offsets_request.hpp"
#include "core/wire/protocol/describe_share_group_offsets_response.hpp"
#include "testing/fake_broker/apis.hpp"
#include "testing/fake_broker/group_call.hpp"
#include "testing/fake_broker/share_call.hpp"

namespace moldau::testing::fake {

using wire::protocol::describe_share_group_offsets_request;
using wire::protocol::describe_share_group_offsets_response;

namespace {

describe_share_group_offsets_response::describe_share_group_offsets_response_partition describe_share_partition(
    const call& what, const share_group& group, const topic& of, partition_id id) {
  const auto state = group.partitions.find({of.id, id});
  if (state == group.partitions.end()) return {.partition_index = id, .start_offset = no_offset};
  const partition_log& log = what.in.find({of.name, id})->log;
  const auto finished =
      std::ranges::count_if(state->second.deliveries, [](const auto& one) { return one.second.is_finished; });
  return {.partition_index = id,
          .start_offset = state->second.start,
          .leader_epoch = log.epoch(),
          .lag = std::max<std::int64_t>(log.end() - state->second.start - finished, 0)};
}

}  // namespace

outcome handle_describe_share_group_offsets(call& what) {
  return serve<describe_share_group_offsets_request, describe_share_group_offsets_response>(
      what, [&](const describe_share_group_offsets_request& asked, describe_share_group_offsets_response& out) {
        for (const auto& wanted : asked.groups) {
          auto& to = out.groups.emplace_back();
          to.group_id = wanted.group_id;
          to.error_code = what.judge([&] { return coordinates(what, wanted.group_id); });
          const share_group* const group = find_share_group(what, wanted.group_id);
          if (to.error_code != errc::none || group == nullptr) continue;
          const auto add = [&](const topic* of, partition_id id) {
            if (of == nullptr) return;
            if (to.topics.empty() || to.topics.back().topic_id != of->id) {
              to.topics.push_back({.topic_name = of->name, .topic_id = of->id});
            }
            to.topics.back().partitions.push_back(describe_share_partition(what, *group, *of, id));
          };
          if (!wanted.topics) {
            for (const auto& [key, state] : group->partitions) add(what.in.find(key.topic), key.partition);
            continue;
          }
          for (const auto& of : *wanted.topics) {
            for (const partition_id id : of.partitions) add(what.in.find(of.topic_name), id);
          }
        }
        return done;
      });
}

}  // namespace moldau::testing::fake
