#include "core/wire/protocol/share_group_describe_request.hpp"
#include "core/wire/protocol/share_group_describe_response.hpp"
#include "testing/fake_broker/apis.hpp"
#include "testing/fake_broker/group_call.hpp"
#include "testing/fake_broker/share_call.hpp"

namespace moldau::testing::fake {

using wire::protocol::share_group_describe_request;
using wire::protocol::share_group_describe_response;

outcome handle_share_group_describe(call& what) {
  return serve<share_group_describe_request, share_group_describe_response>(
      what, [&](const share_group_describe_request& asked, share_group_describe_response& out) {
        for (const std::string_view id : asked.group_ids) {
          auto& to = out.groups.emplace_back();
          to.group_id = id;
          const share_group* const group = find_share_group(what, id);
          to.error_code = what.judge([&] {
            if (const errc wrong = coordinates(what, id); wrong != errc::none) return wrong;
            return group == nullptr ? errc::group_id_not_found : errc::none;
          });
          if (to.error_code != errc::none || group == nullptr) continue;
          to.group_state = group->state_name();
          to.group_epoch = to.assignment_epoch = group->epoch;
          to.assignor_name = "simple";
          for (const auto& [member_id, member] : group->members) {
            to.members.push_back({.member_id = member_id,
                                  .member_epoch = group->epoch,
                                  .client_id = member.client_id,
                                  .client_host = "/127.0.0.1",
                                  .subscribed_topic_names = {member.topics.begin(), member.topics.end()}});
            auto& assigned = to.members.back().assignment.topic_partitions;
            for (const std::string& name : member.topics) {
              const topic* const of = what.in.find(name);
              if (of == nullptr) continue;
              assigned.push_back({.topic_id = of->id, .topic_name = name});
              for (std::int32_t i = 0; i < std::ssize(of->partitions); ++i) assigned.back().partitions.emplace_back(i);
            }
          }
        }
        return done;
      });
}

}  // namespace moldau::testing::fake
