#include "core/wire/protocol/share_acknowledge_request.hpp"
#include "core/wire/protocol/share_acknowledge_response.hpp"
#include "testing/fake_broker/apis.hpp"
#include "testing/fake_broker/share_call.hpp"

namespace moldau::testing::fake {

using wire::protocol::share_acknowledge_request;
using wire::protocol::share_acknowledge_response;

outcome handle_share_acknowledge(call& what) {
  return serve<share_acknowledge_request, share_acknowledge_response>(
      what, [&](const share_acknowledge_request& asked, share_acknowledge_response& out) {
        share_group* const group = find_share_group(what, asked.group_id.value_or(""));
        const std::string_view member = asked.member_id.value_or("");
        out.error_code = asked.share_session_epoch == 0
                             ? errc::invalid_share_session_epoch
                             : check_share_session(what, group, member, asked.share_session_epoch);
        if (out.error_code != errc::none) return done;
        out.acquisition_lock_timeout_ms = what.in.options.share_lock_duration_ms;
        for (const auto& of : asked.topics) {
          out.responses.push_back({.topic_id = of.topic_id});
          for (const auto& one : of.partitions) {
            const errc code = what.judge([&] {
              return apply_acknowledgement_batches(what, *group, member, {of.topic_id, one.partition_index},
                                                   one.acknowledgement_batches);
            });
            out.responses.back().partitions.push_back(
                {.partition_index = one.partition_index,
                 .error_code = code,
                 .current_leader = {.leader_id = no_broker, .leader_epoch = no_leader_epoch}});
          }
        }
        if (asked.share_session_epoch == -1) end_share_session(what, *group, member);
        return done;
      });
}

}  // namespace moldau::testing::fake
