#include "server/registry/rights.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "core/schema/definitions.hpp"
#include "moldau/connect/config.hpp"
#include "server/registry/requests.hpp"

namespace moldau::registry {
namespace {

api_result<void> require_right(const subject_rights& rights, subject_right needed, const scope& of) {
  if (rights.allows(needed, of)) return {};
  return refuse(api_code::forbidden, rights.denial(needed, of));
}

bool may_read_any(const store& state, store::version_list versions, const subject_rights& rights) {
  std::set<const stored_version*> seen(versions.begin(), versions.end());
  for (std::size_t i = 0; i < versions.size(); ++i) {
    if (rights.allows(subject_right::read, versions[i]->subject)) return true;
    for (const stored_version* user : state.referrers(*versions[i])) {
      if (seen.insert(user).second) versions.push_back(user);
    }
  }
  return false;
}

api_result<void> require_version(const store& state, const std::string& subject, std::int32_t version,
                                 const subject_rights& rights) {
  // "latest" would name different versions with and without the deleted ones.
  const stored_version* const found = version > 0 ? state.find(subject, version, true) : nullptr;
  if (found != nullptr && may_read_any(state, {found}, rights)) return {};
  return require_right(rights, subject_right::read, subject);
}

/// A reference would otherwise make any schema readable.
api_result<void> require_references(const store& state, const http::request& request, const subject_rights& rights) {
  MOLDAU_API_ASSIGN(const connect::value body, body_object(request));
  // The handler reports a body without a schema.
  for (const schema::reference& each : schema::read_definition(body).value_or(schema::definition()).references) {
    MOLDAU_API_TRY(require_version(state, each.subject, each.version, rights));
  }
  return {};
}

api_result<void> require_id(const store& state, const http::request& request, const subject_rights& rights) {
  const auto id = connect::detail::parse<std::int32_t>(request.parameter("id"));
  const auto uses = id ? state.versions_with_id(*id) : state.versions_with_guid(std::string(request.parameter("guid")));
  if (uses.empty() || may_read_any(state, uses, rights)) return {};
  return refuse(api_code::forbidden,
                fmt::format("The user {:?} may read no subject that has this schema", request.user));
}

}  // namespace

api_result<void> check_rights(const api_route& route, const store& state, const http::request& request,
                              const subject_rights& rights) {
  if (route.pattern.contains("{id}") || route.pattern.contains("{guid}")) return require_id(state, request, rights);
  const bool is_change = route.access == api_access::write;
  // The mode IMPORT lets a user choose ids, which all subjects share.
  if (is_change && route.pattern.starts_with("/mode")) return require_right(rights, subject_right::configure, {});
  if (!route.pattern.contains("{subject}")) {
    // Lists leave out the subjects that the user may not read.
    return is_change ? require_right(rights, subject_right::configure, {}) : api_result<void>();
  }
  if (route.pattern.starts_with("/config") || route.pattern.starts_with("/mode")) {
    MOLDAU_API_ASSIGN(const scope of, scope_of(request));
    if (!of && !is_change) return {};
    return require_right(rights, is_change ? subject_right::configure : subject_right::read, of);
  }
  // A request through an alias needs the rights on the subject that it reaches.
  MOLDAU_API_ASSIGN(const std::string subject, subject_of(state, request));
  if (route.verb == http::method::get && route.pattern.contains("{version}")) {
    return require_version(state, subject, version_number_of(request).value_or(-1), rights);
  }
  // A serializer looks up the imports of its schema. The response holds only the schema that was sent.
  if (route.verb == http::method::post && route.pattern == "/subjects/{subject}" &&
      may_read_any(state, state.versions(subject, false), rights)) {
    return require_references(state, request, rights);
  }
  const subject_right needed = !is_change                        ? subject_right::read
                               : route.verb == http::method::del ? subject_right::remove
                                                                 : subject_right::write;
  MOLDAU_API_TRY(require_right(rights, needed, subject));
  return route.verb == http::method::post ? require_references(state, request, rights) : api_result<void>();
}

}  // namespace moldau::registry
