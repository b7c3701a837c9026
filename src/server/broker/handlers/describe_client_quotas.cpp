#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <set>
#include <string>

#include "core/wire/protocol/describe_client_quotas_request.hpp"
#include "core/wire/protocol/describe_client_quotas_response.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/metadata/quotas.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::describe_client_quotas_request;
using wire::protocol::describe_client_quotas_response;

// How a component of the filter selects names.
constexpr std::int8_t match_exact_name = 0;
constexpr std::int8_t match_default_name = 1;
constexpr std::int8_t match_any_name = 2;

result<void> check_quota_filter(const describe_client_quotas_request& filter) {
  std::set<std::string_view> types;
  for (const auto& one : filter.components) {
    if (one.entity_type != metadata::user_entity && one.entity_type != metadata::client_id_entity &&
        one.entity_type != metadata::ip_entity) {
      return fail(one.entity_type.empty() ? errc::invalid_request : errc::unsupported_version,
                  fmt::format("Quotas have no entity type '{}'.", one.entity_type));
    }
    if (!types.insert(one.entity_type).second) {
      return fail(errc::invalid_request, fmt::format("The filter names the entity type {} twice.", one.entity_type));
    }
    if (one.match_type < match_exact_name || one.match_type > match_any_name) {
      return fail(errc::invalid_request, fmt::format("The filter has the unknown match type {}.", one.match_type));
    }
    if (one.match.has_value() != (one.match_type == match_exact_name)) {
      return fail(errc::invalid_request, "An exact match needs a name, and other matches can't have one.");
    }
  }
  if (types.size() > 1 && types.contains(metadata::ip_entity)) {
    return fail(errc::invalid_request,
                "Invalid entity filter component combination: an ip can't be combined with a user or a client id.");
  }
  return {};
}

bool matches_quota_filter(const describe_client_quotas_request& filter, const metadata::quota_entity& entity) {
  if (filter.strict && entity.size() != filter.components.size()) return false;
  return std::ranges::all_of(filter.components, [&](const auto& one) {
    const auto part = entity.find(std::string(one.entity_type));
    if (part == entity.end()) return false;
    if (one.match_type == match_default_name) return !part->second.has_value();
    return one.match_type == match_any_name || part->second == one.match;
  });
}

rt::task<describe_client_quotas_response> answer_describe_client_quotas(shard& at, request& what,
                                                                        const describe_client_quotas_request& message) {
  describe_client_quotas_response out;
  if (const auto valid = check_quota_filter(message); !valid) {
    out.error_code = valid.error().code;
    out.error_message = what.arena.store(std::string_view(valid.error().message));
    out.entries.reset();
    co_return out;
  }
  // The response's strings live in this image.
  what.keep_alive = at.view().image;
  auto& entries = out.entries.emplace();
  for (const auto& [entity, values] : *at.image().client_quotas) {
    if (!matches_quota_filter(message, entity)) continue;
    auto& entry = entries.emplace_back();
    for (const auto& [type, name] : entity) entry.entity.push_back({.entity_type = type, .entity_name = name});
    for (const auto& [key, value] : values) entry.values.push_back({.key = key, .value = value});
  }
  co_return out;
}

}  // namespace

rt::task<answer> describe_client_quotas(shard& at, request& what) {
  return serve<describe_client_quotas_request>(at, what, answer_describe_client_quotas);
}

}  // namespace moldau::broker
