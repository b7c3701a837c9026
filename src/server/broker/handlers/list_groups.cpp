#include <algorithm>
#include <vector>

#include "core/wire/protocol/list_groups_request.hpp"
#include "core/wire/protocol/list_groups_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/wiring/group_service.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::list_groups_request;
using wire::protocol::list_groups_response;
using listed = std::vector<coord::listed_group>;

rt::task<list_groups_response> answer_list_groups(shard& at, request& what, const list_groups_request& message) {
  list_groups_response out;
  const coord::group_filter wanted(message.states_filter, message.types_filter);
  listed all;
  for (unsigned core = 0; core < at.world().core_count(); ++core) {
    auto some = co_await at.world().call_on(core, [&]() -> rt::task<result<listed>> {
      auto coordinators = at.on_core(core).groups().all();
      if (!coordinators) co_return std::unexpected<error>(std::move(coordinators).error());
      listed found;
      for (const auto* one : *coordinators) {
        std::ranges::move(one->list(wanted), std::back_inserter(found));
      }
      co_return found;
    });
    if (!some) {
      out.error_code = some.error().code;
      co_return out;
    }
    std::ranges::move(*some, std::back_inserter(all));
  }
  if (!has_cluster_privilege(at, what, privileges::inspect_cluster)) {
    std::erase_if(all,
                  [&](const auto& one) { return !authorize(at, what, privileges::describe_group, one.id, audit::no); });
  }
  const listed& groups = keep(what, std::move(all));
  out.groups.reserve(groups.size());
  for (const auto& one : groups) {
    out.groups.push_back(
        {.group_id = one.id, .protocol_type = one.protocol_type, .group_state = one.state, .group_type = one.type});
  }
  co_return out;
}

}  // namespace

rt::task<answer> list_groups(shard& at, request& what) {
  return serve<list_groups_request>(at, what, answer_list_groups);
}

}  // namespace moldau::broker
