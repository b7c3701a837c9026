#include "core/wire/protocol/alter_share_group_offsets_request.hpp"
#include "core/wire/protocol/alter_share_group_offsets_response.hpp"
#include "testing/fake_broker/apis.hpp"
#include "testing/fake_broker/share_call.hpp"

namespace moldau::testing::fake {

using wire::protocol::alter_share_group_offsets_request;
using wire::protocol::alter_share_group_offsets_response;

outcome handle_alter_share_group_offsets(call& what) {
  return serve<alter_share_group_offsets_request, alter_share_group_offsets_response>(
      what, [&](const alter_share_group_offsets_request& asked, alter_share_group_offsets_response& out) {
        out.error_code = what.judge([&] {
          if (const errc wrong = check_empty_share_group(what, asked.group_id, true); wrong != errc::none) return wrong;
          share_group& group = *find_share_group(what, asked.group_id);
          for (const auto& wanted : asked.topics) {
            const topic* const of = what.in.find(wanted.topic_name);
            out.responses.push_back({.topic_name = wanted.topic_name, .topic_id = of == nullptr ? uuid() : of->id});
            for (const auto& one : wanted.partitions) {
              const bool exists = of != nullptr && what.in.find({of->name, one.partition_index}) != nullptr;
              if (exists) group.partitions[{of->id, one.partition_index}] = {.start = one.start_offset};
              out.responses.back().partitions.push_back(
                  {.partition_index = one.partition_index,
                   .error_code = exists ? errc::none : errc::unknown_topic_or_partition});
            }
          }
          return errc::none;
        });
        return done;
      });
}

}  // namespace moldau::testing::fake
