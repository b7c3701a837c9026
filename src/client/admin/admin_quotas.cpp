#include <utility>

#include "client/admin/admin_impl.hpp"
#include "core/wire/protocol/alter_client_quotas_request.hpp"
#include "core/wire/protocol/alter_client_quotas_response.hpp"
#include "core/wire/protocol/describe_client_quotas_request.hpp"
#include "core/wire/protocol/describe_client_quotas_response.hpp"

namespace moldau::client {
namespace {

// How a component of a filter selects names.
constexpr std::int8_t quota_match_exact = 0;
constexpr std::int8_t quota_match_default = 1;
constexpr std::int8_t quota_match_any = 2;

template <typename Parts>
quota_entity quota_entity_of(const Parts& parts) {
  quota_entity out;
  for (const auto& part : parts) out.emplace(part.entity_type, part.entity_name);
  return out;
}

}  // namespace

rt::task<result<std::map<quota_entity, quota_values>>> admin::impl::describe_client_quotas(call_token call,
                                                                                           quota_filter only) {
  using wire::protocol::describe_client_quotas_response;
  const auto self = shared_from_this();
  wire::protocol::describe_client_quotas_request request;
  request.strict = only.strict;
  for (const auto& [type, name] : only.named) {
    request.components.push_back(
        {.entity_type = type, .match_type = name ? quota_match_exact : quota_match_default, .match = name});
  }
  for (const std::string& type : only.types) {
    request.components.push_back({.entity_type = type, .match_type = quota_match_any, .match = std::nullopt});
  }
  auto ask = plainly<describe_client_quotas_response>(std::move(request));
  const auto retry_reason = [](const auto&) { return errc::none; };
  MOLDAU_CO_TRY_ASSIGN(const auto answer,
                       co_await ask_any<describe_client_quotas_response>(call, std::move(ask), retry_reason));
  MOLDAU_CO_TRY(outcome_of(answer->error_code, answer->error_message, "quotas"));
  std::map<quota_entity, quota_values> out;
  if (!answer->entries) co_return out;
  for (const auto& entry : *answer->entries) {
    quota_values& values = out[quota_entity_of(entry.entity)];
    for (const auto& one : entry.values) values.emplace(one.key, one.value);
  }
  co_return out;
}

rt::task<result<outcomes<quota_entity>>> admin::impl::alter_client_quotas(call_token call,
                                                                          std::map<quota_entity, quota_changes> changes,
                                                                          bool validate_only) {
  using wire::protocol::alter_client_quotas_response;
  const auto self = shared_from_this();
  wire::protocol::alter_client_quotas_request request;
  request.validate_only = validate_only;
  for (const auto& [entity, values] : changes) {
    auto& entry = request.entries.emplace_back();
    for (const auto& [type, name] : entity) entry.entity.push_back({.entity_type = type, .entity_name = name});
    for (const auto& [key, value] : values)
      entry.ops.push_back({.key = key, .value = value.value_or(0), .remove = !value});
  }
  auto ask = plainly<alter_client_quotas_response>(std::move(request));
  const auto retry_reason = [](const auto& response) { return not_controller_among(response->entries); };
  MOLDAU_CO_TRY_ASSIGN(const auto answer,
                       co_await ask_controller<alter_client_quotas_response>(call, std::move(ask), retry_reason));
  outcomes<quota_entity> out;
  for (const auto& entry : answer->entries) {
    out.insert_or_assign(quota_entity_of(entry.entity), outcome_of(entry.error_code, entry.error_message, "quota"));
  }
  for (const auto& [entity, values] : changes)
    out.try_emplace(entity, fail(errc::malformed, "the response has no result for this entity"));
  std::erase_if(changes, [&](const auto& one) { return validate_only || !out.at(one.first); });
  co_await await_quotas(call, std::move(changes));
  co_return out;
}

async<std::map<quota_entity, quota_values>> admin::describe_client_quotas(quota_filter only) {
  return impl_->home().start<std::map<quota_entity, quota_values>>(
      [self = impl_, only = std::move(only)](call_token call) mutable {
        return self->describe_client_quotas(std::move(call), std::move(only));
      });
}

async<outcomes<quota_entity>> admin::alter_client_quotas(std::map<quota_entity, quota_changes> changes,
                                                         bool validate_only) {
  return impl_->home().start<outcomes<quota_entity>>(
      [self = impl_, changes = std::move(changes), validate_only](call_token call) mutable {
        return self->alter_client_quotas(std::move(call), std::move(changes), validate_only);
      });
}

}  // namespace moldau::client
