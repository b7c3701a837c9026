#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "core/wire/protocol/alter_user_scram_credentials_request.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_response.hpp"
#include "core/wire/protocol/describe_user_scram_credentials_request.hpp"
#include "core/wire/protocol/describe_user_scram_credentials_response.hpp"
#include "server/broker/authentication/scram_lockout.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/forwarding.hpp"
#include "server/broker/handlers.hpp"
#include "server/metadata/image.hpp"
#include "server/metadata/scram.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::alter_user_scram_credentials_request;
using wire::protocol::alter_user_scram_credentials_response;
using wire::protocol::describe_user_scram_credentials_request;
using wire::protocol::describe_user_scram_credentials_response;

/// Tells mechanisms and iterations, never salts or keys.
rt::task<describe_user_scram_credentials_response> answer_describe_users(
    shard& at, request& what, const describe_user_scram_credentials_request& asked) {
  const auto image = at.view().image;
  what.keep_alive = image;
  std::map<std::string_view, std::size_t> times_asked;
  if (asked.users && !asked.users->empty()) {
    for (const auto& user : *asked.users) ++times_asked[user.name];
  } else {
    for (const auto& [type, users] : *image->scram) {
      for (const auto& [user, credential] : users) times_asked[user] = 1;
    }
  }
  describe_user_scram_credentials_response out;
  out.error_message.reset();
  for (const auto& [user, times] : times_asked) {
    auto& told = out.results.emplace_back();
    told.user = user;
    told.error_message.reset();
    if (times > 1) {
      told.error_code = errc::duplicate_resource;
      told.error_message = "Cannot describe SCRAM credentials for the same user twice in a single request";
      continue;
    }
    for (const auto& [type, users] : *image->scram) {
      const auto found = users.find(user);
      if (found != users.end())
        told.credential_infos.push_back({.mechanism = type, .iterations = found->second.iterations});
    }
    if (told.credential_infos.empty()) {
      told.error_code = errc::resource_not_found;
      told.error_message = "Attempt to describe a user credential that does not exist";
    }
  }
  co_return out;
}

/// Takes the users whose change would lock somebody out from the request, and returns the reasons by user.
rt::task<std::map<std::string_view, error>> remove_lockouts(shard& at, const peer_info& caller,
                                                            alter_user_scram_credentials_request& message) {
  std::map<std::string_view, error> refused;
  for (const auto& one : message.deletions) {
    const auto mechanism = metadata::scram_mechanism_of(one.mechanism);
    if (!mechanism) continue;
    const auto checked = check_scram_deletion(at, caller, one.name, *mechanism);
    if (!checked) refused.emplace(one.name, checked.error());
  }
  // The controller refuses a user who is named twice.
  std::set<std::string_view> seen;
  for (const auto& one : message.upsertions) {
    const auto mechanism = metadata::scram_mechanism_of(one.mechanism);
    if (!mechanism || !seen.insert(one.name).second) continue;
    const scram_password next{one.name, *mechanism, one.salt, one.iterations, one.salted_password};
    const auto checked = co_await check_scram_password(at, caller, next);
    if (!checked) refused.emplace(one.name, checked.error());
  }
  const auto is_refused = [&](const auto& one) { return refused.contains(one.name); };
  std::erase_if(message.deletions, is_refused);
  std::erase_if(message.upsertions, is_refused);
  co_return refused;
}

}  // namespace

rt::task<answer> describe_user_scram_credentials(shard& at, request& what) {
  return serve<describe_user_scram_credentials_request>(at, what, answer_describe_users);
}

/// Both the broker and the controller check the request, because each knows only its own password.
rt::task<answer> alter_user_scram_credentials(shard& at, request& what) {
  auto message = decode_request<alter_user_scram_credentials_request>(at, what);
  if (!message) co_return answer::close_connection();
  const auto refused = co_await remove_lockouts(at, *what.peer, *message);
  const auto add_refused = [&](alter_user_scram_credentials_response& out) {
    for (const auto& [user, why] : refused) {
      out.results.push_back(
          {.user = user, .error_code = why.code, .error_message = what.arena.store(std::string_view(why.message))});
    }
  };
  if (what.peer->controller) co_return co_await answer_by_controller(at, what, *message, add_refused);
  auto done = co_await forward_message<alter_user_scram_credentials_response>(at, what, *message, what.api_version);
  if (!done) co_return answer_forwarded(at, what, std::unexpected<error>(done.error()));
  add_refused(done->message);
  co_return answer_with(at, what, encode_response(what, done->message));
}

}  // namespace moldau::broker
