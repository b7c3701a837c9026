#include <algorithm>
#include <cstddef>
#include <utility>

#include "client/admin/admin_impl.hpp"
#include "core/wire/protocol/create_acls_request.hpp"
#include "core/wire/protocol/create_acls_response.hpp"
#include "core/wire/protocol/delete_acls_request.hpp"
#include "core/wire/protocol/delete_acls_response.hpp"
#include "core/wire/protocol/describe_acls_request.hpp"
#include "core/wire/protocol/describe_acls_response.hpp"

namespace moldau::client {
namespace {

/// DescribeAcls and DeleteAcls name a filter's fields alike. The result views `from`.
template <typename Fields>
Fields fields_of_filter(const acl_filter& from) {
  Fields out;
  out.resource_type_filter = static_cast<std::int8_t>(from.resource);
  out.resource_name_filter = from.name;
  out.pattern_type_filter = static_cast<std::int8_t>(from.pattern);
  out.principal_filter = from.principal;
  out.host_filter = from.host;
  out.operation = static_cast<std::int8_t>(from.operation);
  out.permission_type = static_cast<std::int8_t>(from.permission);
  return out;
}

template <typename Resource, typename Entry>
acl_binding binding_of(const Resource& resource, const Entry& entry) {
  return {.resource = static_cast<acl_resource>(resource.resource_type),
          .name = std::string(resource.resource_name),
          .pattern = static_cast<acl_pattern>(resource.pattern_type),
          .principal = std::string(entry.principal),
          .host = std::string(entry.host),
          .operation = static_cast<acl_operation>(entry.operation),
          .permission = static_cast<acl_permission>(entry.permission_type)};
}

/// Apache Kafka closes the connection at a value that is unknown, which would look like a network failure.
template <typename Acl>
result<void> check_acl_values(const Acl& acl) {
  if (acl.resource != acl_resource::unknown && acl.pattern != acl_pattern::unknown &&
      acl.operation != acl_operation::unknown && acl.permission != acl_permission::unknown) {
    return {};
  }
  return fail(errc::invalid_argument,
              "an ACL or filter needs a resource type, a pattern, an operation and a permission");
}

}  // namespace

rt::task<result<outcomes<acl_binding>>> admin::impl::create_acls(call_token call, std::vector<acl_binding> acls) {
  using wire::protocol::create_acls_response;
  const auto self = shared_from_this();
  wire::protocol::create_acls_request request;
  for (const acl_binding& one : acls) {
    MOLDAU_CO_TRY(check_acl_values(one));
    request.creations.push_back({.resource_type = static_cast<std::int8_t>(one.resource),
                                 .resource_name = one.name,
                                 .resource_pattern_type = static_cast<std::int8_t>(one.pattern),
                                 .principal = one.principal,
                                 .host = one.host,
                                 .operation = static_cast<std::int8_t>(one.operation),
                                 .permission_type = static_cast<std::int8_t>(one.permission)});
  }
  auto ask = plainly<create_acls_response>(std::move(request));
  const auto retry_reason = [](const auto& response) { return not_controller_among(response->results); };
  MOLDAU_CO_TRY_ASSIGN(const auto answer,
                       co_await ask_controller<create_acls_response>(call, std::move(ask), retry_reason));
  if (answer->results.size() != acls.size())
    co_return fail(errc::malformed, "the response to CreateAcls has another number of results");
  outcomes<acl_binding> out;
  std::vector<acl_binding> created;
  for (std::size_t i = 0; i < acls.size(); ++i) {
    const auto& one = answer->results[i];
    out.insert_or_assign(acls[i], outcome_of(one.error_code, one.error_message, "ACL"));
    if (one.error_code == errc::none) created.push_back(acls[i]);
  }
  co_await await_acls(call, std::move(created), true);
  co_return out;
}

rt::task<result<std::vector<acl_binding>>> admin::impl::describe_acls(call_token call, acl_filter only) {
  using wire::protocol::describe_acls_response;
  const auto self = shared_from_this();
  MOLDAU_CO_TRY(check_acl_values(only));
  auto ask = plainly<describe_acls_response>(fields_of_filter<wire::protocol::describe_acls_request>(only));
  const auto retry_reason = [](const auto&) { return errc::none; };
  MOLDAU_CO_TRY_ASSIGN(const auto answer, co_await ask_any<describe_acls_response>(call, std::move(ask), retry_reason));
  MOLDAU_CO_TRY(outcome_of(answer->error_code, answer->error_message, "ACLs"));
  std::vector<acl_binding> out;
  for (const auto& resource : answer->resources) {
    for (const auto& entry : resource.acls) out.push_back(binding_of(resource, entry));
  }
  std::ranges::sort(out);
  co_return out;
}

rt::task<result<outcomes<acl_filter, std::vector<acl_binding>>>> admin::impl::delete_acls(
    call_token call, std::vector<acl_filter> filters) {
  using wire::protocol::delete_acls_request;
  using wire::protocol::delete_acls_response;
  const auto self = shared_from_this();
  delete_acls_request request;
  for (const acl_filter& one : filters) {
    MOLDAU_CO_TRY(check_acl_values(one));
    request.filters.push_back(fields_of_filter<delete_acls_request::delete_acls_filter>(one));
  }
  auto ask = plainly<delete_acls_response>(std::move(request));
  const auto retry_reason = [](const auto& response) { return not_controller_among(response->filter_results); };
  MOLDAU_CO_TRY_ASSIGN(const auto answer,
                       co_await ask_controller<delete_acls_response>(call, std::move(ask), retry_reason));
  if (answer->filter_results.size() != filters.size()) {
    co_return fail(errc::malformed, "the response to DeleteAcls has another number of results");
  }
  outcomes<acl_filter, std::vector<acl_binding>> out;
  std::vector<acl_binding> all_deleted;
  for (std::size_t i = 0; i < filters.size(); ++i) {
    const auto& of_filter = answer->filter_results[i];
    result<void> done = outcome_of(of_filter.error_code, of_filter.error_message, "ACLs");
    std::vector<acl_binding> deleted;
    for (const auto& one : of_filter.matching_acls) {
      if (done) done = outcome_of(one.error_code, one.error_message, "ACL");
      if (one.error_code == errc::none) deleted.push_back(binding_of(one, one));
    }
    std::ranges::sort(deleted);
    all_deleted.insert(all_deleted.end(), deleted.begin(), deleted.end());
    if (done) {
      out.insert_or_assign(filters[i], std::move(deleted));
    } else {
      out.insert_or_assign(filters[i], std::unexpected(done.error()));
    }
  }
  co_await await_acls(call, std::move(all_deleted), false);
  co_return out;
}

async<outcomes<acl_binding>> admin::create_acls(std::vector<acl_binding> acls) {
  return impl_->home().start<outcomes<acl_binding>>([self = impl_, acls = std::move(acls)](call_token call) mutable {
    return self->create_acls(std::move(call), std::move(acls));
  });
}

async<std::vector<acl_binding>> admin::describe_acls(acl_filter only) {
  return impl_->home().start<std::vector<acl_binding>>([self = impl_, only = std::move(only)](call_token call) mutable {
    return self->describe_acls(std::move(call), std::move(only));
  });
}

async<outcomes<acl_filter, std::vector<acl_binding>>> admin::delete_acls(std::vector<acl_filter> filters) {
  return impl_->home().start<outcomes<acl_filter, std::vector<acl_binding>>>(
      [self = impl_, filters = std::move(filters)](call_token call) mutable {
        return self->delete_acls(std::move(call), std::move(filters));
      });
}

}  // namespace moldau::client
