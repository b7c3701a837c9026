#include <cstddef>
#include <set>
#include <utility>

#include "core/wire/arena.hpp"
#include "core/wire/metadata/access_control_entry_record.hpp"
#include "core/wire/metadata/remove_access_control_entry_record.hpp"
#include "core/wire/protocol/create_acls_request.hpp"
#include "core/wire/protocol/create_acls_response.hpp"
#include "core/wire/protocol/delete_acls_request.hpp"
#include "core/wire/protocol/delete_acls_response.hpp"
#include "server/metadata/acl_index.hpp"
#include "server/metadata/acls.hpp"
#include "server/metadata/controller.hpp"
#include "server/metadata/records.hpp"

namespace moldau::metadata {
namespace {

/// Kafka's limit on the records of one request.
constexpr std::size_t acls_per_request_max = 10'000;
constexpr std::string_view too_many_acls = "One request may create or delete at most 10000 ACLs.";
/// The quorum's core serves nobody else while it compares filters with ACLs.
constexpr std::size_t acl_comparisons_max = 2'000'000;
constexpr std::string_view too_many_acl_comparisons =
    "The filters would have to be compared with too many ACLs. Send fewer filters in one request, or give each a "
    "resource name and a principal.";

shared_bytes record_of_acl(const uuid& id, const acl& from) {
  wire::metadata::access_control_entry_record out;
  out.id = id;
  out.resource_type = from.resource_type;
  out.resource_name = from.resource_name;
  out.pattern_type = from.pattern_type;
  out.principal = from.principal;
  out.host = from.host;
  out.operation = from.operation;
  out.permission_type = from.permission;
  return encode_record(out, 0);
}

}  // namespace

outcome<wire::protocol::create_acls_response> controller::create_acls(
    const wire::protocol::create_acls_request& request, std::int64_t now_ms, wire::arena& arena) {
  wire::protocol::create_acls_response response;
  response.results.reserve(request.creations.size());
  std::set<acl> added;
  for (const auto& one : request.creations) {
    auto& out = response.results.emplace_back();
    out.error_message.reset();
    if (request.creations.size() > acls_per_request_max) {
      out.error_code = errc::policy_violation;
      out.error_message = too_many_acls;
      continue;
    }
    acl wanted{.resource_type = one.resource_type,
               .resource_name = std::string(one.resource_name),
               .pattern_type = one.resource_pattern_type,
               .principal = std::string(one.principal),
               .host = std::string(one.host),
               .operation = one.operation,
               .permission = one.permission_type};
    if (const auto valid = check_new_acl(wanted, metadata_version()); !valid) {
      out.error_code = valid.error().code;
      out.error_message = arena.store(std::string_view(valid.error().message));
      continue;
    }
    added.insert(std::move(wanted));
  }
  // Creating an ACL that exists succeeds and changes nothing.
  for (const auto& [id, existing] : *latest_.acls) added.erase(existing);
  record_list records;
  records.reserve(added.size());
  for (const acl& one : added) records.push_back(record_of_acl(random_uuid(), one));
  return finish(std::move(response), std::move(records), now_ms);
}

outcome<wire::protocol::delete_acls_response> controller::delete_acls(
    const wire::protocol::delete_acls_request& request, std::int64_t now_ms, wire::arena& arena) {
  wire::protocol::delete_acls_response response;
  response.filter_results.reserve(request.filters.size());
  std::set<uuid> removed;
  std::size_t matches = 0;
  constexpr std::size_t repeated_bytes_max = std::size_t{4} << 20U;
  std::size_t repeated_bytes = 0;
  bool is_too_large = request.filters.size() > acls_per_request_max;
  bool is_too_slow = false;
  acl_index index(*latest_.acls);
  for (const auto& fields : request.filters) {
    auto& out = response.filter_results.emplace_back();
    out.error_message.reset();
    // Checked before the filter, so that a request with one filter is never refused for this.
    is_too_slow = index.comparisons() > acl_comparisons_max;
    if (is_too_large || is_too_slow) continue;
    const auto filter = acl_filter::from(fields);
    if (const auto valid = filter.check(); !valid) {
      out.error_code = valid.error().code;
      out.error_message = arena.store(std::string_view(valid.error().message));
      continue;
    }
    for (const acl_index::entry* found : index.find(filter)) {
      const auto& [id, one] = *found;
      if (!removed.insert(id).second)
        repeated_bytes += one.resource_name.size() + one.principal.size() + one.host.size();
      // Filters may overlap, and the response lists an ACL once for each.
      is_too_large = removed.size() > acls_per_request_max || ++matches > 10 * acls_per_request_max ||
                     repeated_bytes > repeated_bytes_max;
      if (is_too_large) break;
      out.matching_acls.push_back({.error_code = errc::none,
                                   .error_message = std::nullopt,
                                   .resource_type = one.resource_type,
                                   .resource_name = arena.store(std::string_view(one.resource_name)),
                                   .pattern_type = one.pattern_type,
                                   .principal = arena.store(std::string_view(one.principal)),
                                   .host = arena.store(std::string_view(one.host)),
                                   .operation = one.operation,
                                   .permission_type = one.permission});
    }
  }
  if (is_too_large || is_too_slow) {
    removed.clear();
    for (auto& out : response.filter_results) {
      out.error_code = errc::invalid_request;
      out.error_message = is_too_large ? too_many_acls : too_many_acl_comparisons;
      out.matching_acls.clear();
    }
  }
  record_list records;
  records.reserve(removed.size());
  for (const uuid& id : removed) {
    wire::metadata::remove_access_control_entry_record record;
    record.id = id;
    records.push_back(encode_record(record, 0));
  }
  return finish(std::move(response), std::move(records), now_ms);
}

}  // namespace moldau::metadata
