#include "core/wire/protocol/delete_share_group_offsets_request.hpp"
#include "core/wire/protocol/delete_share_group_offsets_response.hpp"
#include "testing/fake_broker/apis.hpp"
#include "testing/fake_broker/share_call.hpp"

namespace moldau::testing::fake {

using wire::protocol::delete_share_group_offsets_request;
using wire::protocol::delete_share_group_offsets_response;

outcome handle_delete_share_group_offsets(call& what) {
  return serve<delete_share_group_offsets_request, delete_share_group_offsets_response>(
      what, [&](const delete_share_group_offsets_request& asked, delete_share_group_offsets_response& out) {
        out.error_code = what.judge([&] {
          if (const errc wrong = check_empty_share_group(what, asked.group_id, false); wrong != errc::none)
            return wrong;
          share_group& group = *find_share_group(what, asked.group_id);
          for (const auto& wanted : asked.topics) {
            const topic* const of = what.in.find(wanted.topic_name);
            const uuid id = of == nullptr ? uuid() : of->id;
            const auto erased = std::erase_if(group.partitions, [&](const auto& one) { return one.first.topic == id; });
            out.responses.push_back({.topic_name = wanted.topic_name,
                                     .topic_id = id,
                                     .error_code = erased > 0 ? errc::none : errc::unknown_topic_or_partition});
          }
          return errc::none;
        });
        return done;
      });
}

}  // namespace moldau::testing::fake
