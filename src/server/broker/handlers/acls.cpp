#include <algorithm>
#include <memory>
#include <string_view>
#include <vector>

#include "core/wire/protocol/create_acls_request.hpp"
#include "core/wire/protocol/create_acls_response.hpp"
#include "core/wire/protocol/delete_acls_request.hpp"
#include "core/wire/protocol/delete_acls_response.hpp"
#include "core/wire/protocol/describe_acls_request.hpp"
#include "core/wire/protocol/describe_acls_response.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/handlers.hpp"
#include "server/metadata/acls.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::create_acls_request;
using wire::protocol::create_acls_response;
using wire::protocol::describe_acls_request;
using wire::protocol::describe_acls_response;

// Without an authorizer there are no access rules. Clients such as MirrorMaker 2 take SECURITY_DISABLED for that and go
// on, but give up when the API is missing.
constexpr std::string_view no_authorizer_on_broker = "No Authorizer is configured on the broker";
constexpr std::string_view no_authorizer = "No Authorizer is configured.";

rt::task<describe_acls_response> answer_describe_acls(shard& at, request& what, const describe_acls_request& message) {
  describe_acls_response out;
  if (at.view().access == nullptr) {
    out.error_code = errc::security_disabled;
    out.error_message = no_authorizer_on_broker;
    co_return out;
  }
  const auto filter = metadata::acl_filter::from(message);
  if (const auto valid = filter.check(); !valid) {
    out.error_code = valid.error().code;
    out.error_message = what.arena.store(std::string_view(valid.error().message));
    co_return out;
  }
  // The response's strings live in this image.
  what.keep_alive = at.view().image;
  std::vector<const metadata::acl*> found;
  for (const auto& [id, one] : *at.image().acls) {
    if (filter.matches(one)) found.push_back(&one);
  }
  std::ranges::sort(found, [](const auto* a, const auto* b) { return *a < *b; });
  for (const metadata::acl* one : found) {
    const auto* last = out.resources.empty() ? nullptr : &out.resources.back();
    if (last == nullptr || last->resource_type != one->resource_type || last->resource_name != one->resource_name ||
        last->pattern_type != one->pattern_type) {
      out.resources.push_back({.resource_type = one->resource_type,
                               .resource_name = one->resource_name,
                               .pattern_type = one->pattern_type});
    }
    out.resources.back().acls.push_back({.principal = one->principal,
                                         .host = one->host,
                                         .operation = one->operation,
                                         .permission_type = one->permission});
  }
  co_return out;
}

answer refuse_without_authorizer(shard& at, request& what) {
  return what.api->errors->refuse(at, what, {errc::security_disabled, std::string(no_authorizer)});
}

/// Logs one line for a request, however many such ACLs it has.
void warn_of_host_names(const shard& at, const create_acls_request& message, const create_acls_response& out) {
  for (std::size_t i = 0; i < std::min(message.creations.size(), out.results.size()); ++i) {
    const auto& created = message.creations[i];
    if (out.results[i].error_code != errc::none || metadata::can_match_a_client(created.host)) continue;
    at.log().warn("the new ACL for {:?} on the host {:?} allows nothing: a host must be * or one IP address",
                  created.principal.substr(0, 200), created.host.substr(0, 200));
    return;
  }
}

}  // namespace

rt::task<answer> describe_acls(shard& at, request& what) {
  return serve<describe_acls_request>(at, what, answer_describe_acls);
}

rt::task<answer> create_acls(shard& at, request& what) {
  if (at.view().access == nullptr) co_return refuse_without_authorizer(at, what);
  const auto message = decode_request<create_acls_request>(at, what);
  if (!message) co_return answer::close_connection();
  co_return co_await answer_by_controller(
      at, what, *message, [&](const create_acls_response& out) { warn_of_host_names(at, *message, out); });
}

rt::task<answer> delete_acls(shard& at, request& what) {
  if (at.view().access == nullptr) co_return refuse_without_authorizer(at, what);
  co_return co_await serve_by_controller<wire::protocol::delete_acls_request>(at, what);
}

}  // namespace moldau::broker
