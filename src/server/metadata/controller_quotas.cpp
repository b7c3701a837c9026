#include <arpa/inet.h>
#include <fmt/format.h>

#include <cmath>
#include <cstddef>
#include <limits>
#include <map>
#include <set>
#include <utility>

#include "core/wire/arena.hpp"
#include "core/wire/metadata/client_quota_record.hpp"
#include "core/wire/protocol/alter_client_quotas_request.hpp"
#include "core/wire/protocol/alter_client_quotas_response.hpp"
#include "server/metadata/controller.hpp"
#include "server/metadata/quotas.hpp"
#include "server/metadata/records.hpp"

namespace moldau::metadata {
namespace {

using quota_change = wire::protocol::alter_client_quotas_request::entry_data;
using quota_operation = wire::protocol::alter_client_quotas_request::op_data;

/// Kafka's limit on the records of one request.
constexpr std::size_t quota_records_max = 10'000;

result<quota_entity> entity_of(const quota_change& change) {
  if (change.entity.empty()) return fail(errc::invalid_request, "A quota needs a user, a client id or an ip.");
  quota_entity out;
  for (const auto& part : change.entity) {
    if (part.entity_type != user_entity && part.entity_type != client_id_entity && part.entity_type != ip_entity) {
      return fail(errc::invalid_request, fmt::format("Quotas have no entity type '{}'.", part.entity_type));
    }
    if (part.entity_name && part.entity_name->empty()) {
      return fail(errc::invalid_request, fmt::format("The {} of a quota can't be empty.", part.entity_type));
    }
    if (!out.emplace(part.entity_type, part.entity_name).second) {
      return fail(errc::invalid_request, fmt::format("The entity names its {} twice.", part.entity_type));
    }
  }
  if (out.size() > 1 && out.contains(std::string(ip_entity))) {
    return fail(errc::invalid_request,
                "Invalid quota entity combination: an ip can't be combined with a user or a client id.");
  }
  return out;
}

/// Apache Kafka takes host names too, and each broker resolves them once.
result<void> check_quota_address(const std::optional<std::string>& name) {
  in6_addr parsed{};
  if (!name) return {};
  const bool is_address = inet_pton(AF_INET, name->c_str(), &parsed) == 1 ||
                          (inet_pton(AF_INET6, name->c_str(), &parsed) == 1 && !IN6_IS_ADDR_V4MAPPED(&parsed));
  if (is_address && !name->contains('\0')) return {};
  return fail(
      errc::invalid_request,
      fmt::format("'{}' is not a valid IP address. Write one address, such as 10.0.0.7 or 2001:db8::7.", *name));
}

/// The comparisons are written so that NaN fails too.
result<void> check_new_quota(const quota_entity& entity, const quota_operation& wanted) {
  const auto check_whole = [&](double max) -> result<void> {
    if (wanted.value > 0 && wanted.value <= max && wanted.value == std::floor(wanted.value)) return {};
    return fail(errc::invalid_request,
                fmt::format("{} must be a whole number between 1 and {:.0f}, not {}.", wanted.key, max, wanted.value));
  };
  if (const auto ip = entity.find(std::string(ip_entity)); ip != entity.end()) {
    MOLDAU_TRY(check_quota_address(ip->second));
    if (wanted.key == connection_creation_rate) return check_whole(std::numeric_limits<std::int32_t>::max());
    return fail(errc::invalid_request,
                fmt::format("An ip has no quota named '{}', only {}.", wanted.key, connection_creation_rate));
  }
  if (wanted.key == producer_byte_rate || wanted.key == consumer_byte_rate) return check_whole(0x1p63);
  if (wanted.key != request_percentage && wanted.key != controller_mutation_rate) {
    return fail(errc::invalid_request,
                fmt::format("Users and client ids have no quota named '{}', only {}, {}, {} and {}.", wanted.key,
                            producer_byte_rate, consumer_byte_rate, request_percentage, controller_mutation_rate));
  }
  if (wanted.value > 0 && std::isfinite(wanted.value)) return {};
  return fail(errc::invalid_request, fmt::format("{} must be a number above 0, not {}.", wanted.key, wanted.value));
}

result<std::vector<shared_bytes>> records_of_change(const image& now, const quota_entity& entity,
                                                    const quota_change& change) {
  static const quota_values no_quotas;
  const auto found = now.client_quotas->find(entity);
  const quota_values& present = found == now.client_quotas->end() ? no_quotas : found->second;
  std::vector<shared_bytes> out;
  std::set<std::string_view> keys;
  for (const quota_operation& one : change.ops) {
    if (!keys.insert(one.key).second) {
      return fail(errc::invalid_request, fmt::format("The quota {} is named twice.", one.key));
    }
    // Any quota may be removed, also one that Apache Kafka stored and moldau doesn't enforce.
    if (!one.remove) MOLDAU_TRY(check_new_quota(entity, one));
    const auto before = present.find(std::string(one.key));
    if (before == present.end() ? one.remove : !one.remove && before->second == one.value) continue;
    wire::metadata::client_quota_record record;
    for (const auto& part : change.entity) {
      record.entity.push_back({.entity_type = part.entity_type, .entity_name = part.entity_name});
    }
    record.key = one.key;
    record.value = one.remove ? 0 : one.value;
    record.remove = one.remove;
    out.push_back(encode_record(record, 0));
  }
  return out;
}

}  // namespace

outcome<wire::protocol::alter_client_quotas_response> controller::alter_client_quotas(
    const wire::protocol::alter_client_quotas_request& request, std::int64_t now_ms, wire::arena& arena) {
  std::map<quota_entity, int> mentions;
  for (const quota_change& change : request.entries) {
    if (auto entity = entity_of(change)) ++mentions[*std::move(entity)];
  }
  record_list records;
  const auto alter = [&](const quota_change& change) -> result<void> {
    MOLDAU_TRY_ASSIGN(const quota_entity entity, entity_of(change));
    if (mentions[entity] > 1) return fail(errc::invalid_request, "The request names this entity twice.");
    MOLDAU_TRY_ASSIGN(const record_list more, records_of_change(latest_, entity, change));
    if (records.size() + more.size() > quota_records_max) {
      return fail(errc::policy_violation, fmt::format("One request may change at most {} quotas.", quota_records_max));
    }
    records.insert(records.end(), more.begin(), more.end());
    return {};
  };
  wire::protocol::alter_client_quotas_response response;
  for (const quota_change& change : request.entries) {
    auto& out = response.entries.emplace_back();
    for (const auto& part : change.entity) {
      auto& echoed = out.entity.emplace_back();
      echoed.entity_type = arena.store(part.entity_type);
      echoed.entity_name.reset();
      if (part.entity_name) echoed.entity_name = arena.store(*part.entity_name);
    }
    out.error_message.reset();
    if (const auto done = alter(change); !done) {
      out.error_code = done.error().code;
      out.error_message = arena.store(std::string_view(done.error().message));
    }
  }
  if (request.validate_only) records.clear();
  return finish(std::move(response), std::move(records), now_ms);
}

}  // namespace moldau::metadata
