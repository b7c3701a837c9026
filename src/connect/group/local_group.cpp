#include "connect/group/local_group.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "moldau/client/admin.hpp"

namespace moldau::connect {

std::string worker_client_id(std::string_view address, std::string_view machine) {
  return fmt::format("connect-{}{}{}", address, machine.empty() ? "" : "@", machine);
}

bool is_worker_on(std::string_view machine, std::string_view client_id) {
  if (client_id.ends_with(fmt::format("@{}", machine))) return true;
  // A worker's client.id may come before the address.
  const std::string_view without_port = client_id.substr(0, client_id.rfind(':'));
  const std::array<std::string_view, 4> own_hosts{machine, "localhost", "127.0.0.1", "[::1]"};
  return !client_id.substr(without_port.size()).contains('@') &&
         std::ranges::any_of(own_hosts,
                             [&](std::string_view host) { return without_port.ends_with(worker_client_id(host, {})); });
}

result<void> check_group_is_local(client::client_options to_cluster, const std::string& group,
                                  std::string_view machine) {
  MOLDAU_TRY_ASSIGN(auto admin, client::admin::make(std::move(to_cluster)));
  const auto described = admin.describe_groups({group}).get();
  // The group may be new. Any other error comes again when the worker joins.
  if (!described || !described->contains(group) || !described->at(group)) return {};
  for (const client::group_member_info& member : described->at(group)->members) {
    if (is_worker_on(machine, member.client_id)) continue;
    return fail(errc::invalid_config,
                fmt::format("the group {} has a worker on another machine ({}), but without listeners this worker is "
                            "reachable only from its own. Set listeners=http://:8083 on every worker of the group, and "
                            "give REST a login",
                            group, member.client_id));
  }
  return {};
}

}  // namespace moldau::connect
