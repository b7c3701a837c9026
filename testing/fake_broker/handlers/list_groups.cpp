#include <algorithm>

#include "core/wire/protocol/list_groups_request.hpp"
#include "core/wire/protocol/list_groups_response.hpp"
#include "testing/fake_broker/apis.hpp"
#include "testing/fake_broker/share_call.hpp"

namespace moldau::testing::fake {

using wire::protocol::list_groups_request;
using wire::protocol::list_groups_response;

namespace {

bool admits(const std::vector<std::string_view>& filter, std::string_view what) {
  return filter.empty() || std::ranges::find(filter, what) != filter.end();
}

}  // namespace

outcome handle_list_groups(call& what) {
  return serve<list_groups_request, list_groups_response>(what, [&](const list_groups_request& asked,
                                                                    list_groups_response& out) {
    out.error_code = what.judge([&] {
      for (auto& [id, of] : what.in.groups) {
        // A coordinator tells of its own.
        if (what.in.coordinator_of(id) != what.on.id) continue;
        of.tick(what.now());
        if (!admits(asked.states_filter, of.state_name()) || !admits(asked.types_filter, "classic")) continue;
        out.groups.push_back({.group_id = id,
                              .protocol_type = of.protocol_type(),
                              .group_state = of.state_name(),
                              .group_type = "classic"});
      }
      for (const auto& [id, of] : what.in.share_groups) {
        if (what.in.coordinator_of(id) != what.on.id) continue;
        const std::string_view state = find_share_group(what, id)->state_name();
        if (!admits(asked.states_filter, state) || !admits(asked.types_filter, "share")) continue;
        out.groups.push_back({.group_id = id, .protocol_type = "share", .group_state = state, .group_type = "share"});
      }
      return errc::none;
    });
    return done;
  });
}

}  // namespace moldau::testing::fake
