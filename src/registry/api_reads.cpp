#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "moldau/connect/config.hpp"
#include "registry/offers.hpp"
#include "schema/definitions.hpp"
#include "schema/formats/variants.hpp"

namespace moldau::registry {

using connect::value;

namespace {

/// Applies `offset` and `limit`.
api_reply page_reply(const http::request& request, std::span<const value> all) {
  const auto number = [&](std::string_view name, std::size_t otherwise) {
    return connect::detail::parse<std::size_t>(request.query_value(name).value_or("")).value_or(otherwise);
  };
  all = all.subspan(std::min(number("offset", 0), all.size()));
  return json_reply(value::array(all.first(std::min(number("limit", all.size()), all.size()))));
}

/// Release 0.3 stored Protobuf with enums first, which some clients misread. Other texts stay as they are.
void update_former_text(const store& state, schema::definition& protobuf) {
  if (!protobuf.text.contains("\nenum ")) return;
  const auto parsed = state.parse(protobuf);
  if (!parsed || schema::former_protobuf_text(**parsed, false) != protobuf.text) return;
  protobuf.text = schema::printed_protobuf_text(**parsed, {});
}

/// The version with its text in the `format` that the request asks for.
api_result<stored_version> as_requested(const store& state, const http::request& request, stored_version version) {
  const std::string_view wanted = request.query_value("format").value_or("");
  const bool is_protobuf = version.schema.type == schema::format::protobuf;
  const bool resolves = wanted == "resolved" && !version.schema.references.empty();
  if (resolves && version.schema.type != schema::format::avro) {
    return refuse(api_code::bad_request, "format=resolved is supported for Avro only");
  }
  if (!resolves && !(is_protobuf && wanted == "serialized")) {
    if (is_protobuf) update_former_text(state, version.schema);
    return version;
  }
  const auto parsed = state.parse(version.schema);
  if (!parsed) return refuse(api_code::invalid_schema, "Invalid schema: " + parsed.error().message);
  auto text = resolves ? schema::resolved_avro_text(**parsed, false) : (*parsed)->serialized();
  if (!text) return refuse(api_code::invalid_schema, "Invalid schema: " + text.error().message);
  version.schema.text = *std::move(text);
  if (resolves) version.schema.references.clear();
  return version;
}

api_result<api_reply> version_reply(const store& state, const http::request& request, const stored_version& found) {
  MOLDAU_API_ASSIGN(const stored_version shown, as_requested(state, request, found));
  auto members = version_members(shown);
  if (found.is_deleted) members.emplace_back("deleted", true);
  return json_reply(value::map(members));
}

api_result<api_reply> text_reply(const store& state, const http::request& request, const stored_version& found) {
  MOLDAU_API_ASSIGN(stored_version shown, as_requested(state, request, found));
  return api_reply{.body = std::move(shown.schema.text)};
}

std::vector<std::string> matching_subjects(const store& state, const http::request& request,
                                           const subject_rights& rights) {
  const bool is_deleted_only = query_flag(request, "deletedOnly");
  std::string_view prefix = request.query_value("subjectPrefix").value_or("");
  if (prefix.starts_with(":*:") || prefix.starts_with(":.:")) prefix.remove_prefix(3);
  std::vector<std::string> out = state.subjects(is_deleted_only || query_flag(request, "deleted"));
  std::erase_if(out, [&](const std::string& each) {
    return !each.starts_with(prefix) || !rights.allows(subject_right::read, each) ||
           (is_deleted_only && !state.versions(each, false).empty());
  });
  return out;
}

api_result<api_reply> list_subjects(const store& state, const http::request& request, const subject_rights& rights) {
  const std::vector<std::string> names = matching_subjects(state, request, rights);
  return page_reply(request, std::vector<value>(names.begin(), names.end()));
}

api_result<api_reply> list_versions(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const std::string subject, subject_of(request));
  const bool is_deleted_only = query_flag(request, "deletedOnly");
  const store::version_list all = state.versions(subject, is_deleted_only || query_flag(request, "deleted"));
  if (all.empty()) return subject_not_found(subject);
  std::vector<value> numbers;
  for (const stored_version* each : all) {
    if (each->is_deleted || !is_deleted_only) numbers.emplace_back(each->version);
  }
  return page_reply(request, numbers);
}

api_result<api_reply> list_schemas(const store& state, const http::request& request, const subject_rights& rights) {
  std::vector<value> out;
  for (const std::string& subject : matching_subjects(state, request, rights)) {
    const store::version_list all = state.versions(subject, query_flag(request, "deleted"));
    for (const stored_version* each : all) {
      if (each == all.back() || !query_flag(request, "latestOnly")) out.push_back(value::map(version_members(*each)));
    }
  }
  return page_reply(request, out);
}

api_result<api_reply> get_version(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const stored_version* const found, version_of(state, request, query_flag(request, "deleted")));
  return version_reply(state, request, *found);
}

api_result<api_reply> get_version_text(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const stored_version* const found, version_of(state, request, query_flag(request, "deleted")));
  return text_reply(state, request, *found);
}

api_result<api_reply> list_referrers(const store& state, const http::request& request, const subject_rights& rights) {
  MOLDAU_API_ASSIGN(const stored_version* const found, version_of(state, request, true));
  std::set<std::int32_t> ids;
  for (const stored_version* each : state.referrers(*found)) {
    if (!each->is_deleted && rights.allows(subject_right::read, each->subject)) ids.insert(each->id);
  }
  return page_reply(request, std::vector<value>(ids.begin(), ids.end()));
}

api_result<api_reply> look_up_schema(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const std::string subject, subject_of(request));
  const bool with_deleted = query_flag(request, "deleted");
  if (state.versions(subject, with_deleted).empty()) return subject_not_found(subject);
  MOLDAU_API_ASSIGN(const offered_schema offer, read_offer(state, request, subject));
  const stored_version* found = find_offer(state, subject, offer, offer_use::lookup);
  if (found == nullptr && with_deleted) found = find_offer(state, subject, offer, offer_use::lookup_with_deleted);
  if (found != nullptr) return version_reply(state, request, *found);
  if (!has_other_positions(state, subject, offer)) return refuse(api_code::schema_not_found, "Schema not found");
  return refuse(api_code::schema_not_found,
                "Schema not found. The subject has it with its maps written differently, so readers would mistake one "
                "nested message for another. Register it as the serializer sends it");
}

/// The newest version that has the property of each parameter `key`, with the corresponding `value`.
api_result<api_reply> find_by_metadata(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const std::string subject, subject_of(request));
  std::vector<std::string_view> keys;
  std::vector<std::string_view> values;
  for (const auto& [name, text] : request.query) {
    if (name == "key") keys.emplace_back(text);
    if (name == "value") values.emplace_back(text);
  }
  if (keys.size() != values.size()) return refuse(api_code::bad_request, "Each key needs a value");
  const store::version_list all = state.versions(subject, query_flag(request, "deleted"));
  if (all.empty()) return subject_not_found(subject);
  for (auto each = all.rbegin(); each != all.rend(); ++each) {
    const auto has_property = [&](std::string_view key, std::string_view text) {
      return (*each)->metadata["properties"][key] == value(text);
    };
    if (!(*each)->metadata.is_null() && std::equal(keys.begin(), keys.end(), values.begin(), has_property)) {
      return version_reply(state, request, **each);
    }
  }
  return refuse(api_code::schema_not_found, "Schema not found");
}

/// The versions that have the id or guid in the path; at least one.
api_result<store::version_list> uses_of_id(const store& state, const http::request& request) {
  const auto id = connect::detail::parse<std::int32_t>(request.parameter("id"));
  auto found = id ? state.versions_with_id(*id) : state.versions_with_guid(std::string(request.parameter("guid")));
  if (!found.empty()) return found;
  return refuse(api_code::schema_not_found, id ? fmt::format("Schema {} not found", *id) : "Schema not found");
}

/// The newest of the versions in the subject that the query names, preferably one that isn't deleted; or null.
const stored_version* use_in_subject(const store::version_list& uses, const http::request& request) {
  std::string_view subject = request.query_value("subject").value_or("");
  if (subject.starts_with(":.:")) subject.remove_prefix(3);
  const stored_version* out = nullptr;
  for (const stored_version* each : uses) {
    if (each->subject == subject && (out == nullptr || out->is_deleted || !each->is_deleted)) out = each;
  }
  return out;
}

api_result<api_reply> get_schema(const store& state, const http::request& request, const subject_rights& rights) {
  MOLDAU_API_ASSIGN(const store::version_list uses, uses_of_id(state, request));
  MOLDAU_API_ASSIGN(const stored_version shown, as_requested(state, request, *uses.front()));
  auto members = version_members(shown);
  std::erase_if(members, [](const value::entry& each) {
    return each.first.text() == "subject" || each.first.text() == "version" || each.first.text() == "id";
  });
  if (const stored_version* const use = use_in_subject(uses, request);
      use != nullptr && rights.allows(subject_right::read, use->subject)) {
    members.emplace_back("subject", use->subject);
    members.emplace_back("version", use->version);
  }
  if (query_flag(request, "fetchMaxId")) members.emplace_back("maxId", state.highest_id());
  return json_reply(value::map(members));
}

api_result<api_reply> get_schema_text(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const store::version_list uses, uses_of_id(state, request));
  return text_reply(state, request, *uses.front());
}

api_result<api_reply> list_uses(const store& state, const http::request& request, const subject_rights& rights) {
  MOLDAU_API_ASSIGN(const store::version_list uses, uses_of_id(state, request));
  const bool wants_names = request.path.ends_with("subjects") || request.path.ends_with("subjects/");
  std::vector<value> out;
  for (const stored_version* each : uses) {
    if (each->is_deleted && !query_flag(request, "deleted")) continue;
    if (!rights.allows(subject_right::read, each->subject)) continue;
    value shown =
        wants_names ? value(each->subject) : value::map({{"subject", each->subject}, {"version", each->version}});
    if (out.empty() || out.back() != shown) out.push_back(std::move(shown));
  }
  return page_reply(request, out);
}

api_result<api_reply> list_ids(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const store::version_list uses, uses_of_id(state, request));
  std::set<std::int32_t> ids;
  for (const stored_version* each : uses) ids.insert(each->id);
  std::vector<value> out;
  for (const std::int32_t id : ids) out.push_back(value::map({{"context", "."}, {"id", id}}));
  return json_reply(value::array(out));
}

api_result<api_reply> test_compatibility(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const std::string subject, subject_of(request));
  const stored_version* only = nullptr;
  if (!request.parameter("version").empty()) {
    MOLDAU_API_ASSIGN(const std::int32_t number, version_number_of(request));
    only = state.find(subject, number, false);
    if (only == nullptr && number != -1) {
      return refuse(api_code::version_not_found, fmt::format("Version {} not found.", number));
    }
  }
  MOLDAU_API_ASSIGN(const offered_schema offer, read_offer(state, request, subject));
  std::vector<std::string> reasons;
  if (only != nullptr || find_offer(state, subject, offer, offer_use::lookup) == nullptr) {
    MOLDAU_API_TRY(check_no_rules(offer));
    reasons = check_compatibility(state, subject, offer, only);
    if (const auto valid = offer.parsed->check_new(); !valid) reasons.push_back(valid.error().message);
  }
  schema::json_members out = {{"is_compatible", reasons.empty()}};
  if (query_flag(request, "verbose")) {
    out.emplace_back("messages", value::array(std::vector<value>(reasons.begin(), reasons.end())));
  }
  return json_reply(value::map(out));
}

api_result<api_reply> get_root(const store&, const http::request&) {
  return json_reply(value::map({}));
}

/// As Connect's REST API does, this names the release whose API it follows.
api_result<api_reply> get_server_version(const store&, const http::request&) {
  return json_reply(value::map({{"version", "8.3.1"}, {"commitId", "moldau"}}));
}

/// Confluent's server names its kind of licence here.
api_result<api_reply> get_deployment(const store&, const http::request&) {
  return json_reply(value::map({{"attributes", value::array(std::vector<value>())}}));
}

api_result<api_reply> get_cluster_id(const store& state, const http::request&) {
  const value clusters =
      value::map({{"kafka-cluster", state.cluster_id()}, {"schema-registry-cluster", "schema-registry"}});
  return json_reply(
      value::map({{"scope", value::map({{"path", value::array(std::vector<value>())}, {"clusters", clusters}})}}));
}

api_result<api_reply> list_types(const store&, const http::request&) {
  return json_reply(value::array({"JSON", "PROTOBUF", "AVRO"}));
}

api_result<api_reply> list_contexts(const store&, const http::request&) {
  return json_reply(value::array({"."}));
}

}  // namespace

std::span<const api_route> read_routes() {
  using enum api_access;
  using http::method;
  static constexpr api_route routes[] = {
      {method::get, "/", read, get_root},
      {method::get, "/contexts", read, list_contexts},
      {method::get, "/v1/metadata/id", read, get_cluster_id},
      {method::get, "/v1/metadata/version", read, get_server_version},
      {method::get, "/v1/metadata/deployment", read, get_deployment},
      {method::get, "/subjects", read, list_subjects},
      {method::post, "/subjects/{subject}", read, look_up_schema},
      {method::get, "/subjects/{subject}/metadata", read, find_by_metadata},
      {method::get, "/subjects/{subject}/versions", read, list_versions},
      {method::get, "/subjects/{subject}/versions/{version}", read, get_version},
      {method::get, "/subjects/{subject}/versions/{version}/schema", read, get_version_text},
      {method::get, "/subjects/{subject}/versions/{version}/referencedby", read, list_referrers},
      {method::get, "/schemas", read, list_schemas},
      {method::get, "/schemas/types", read, list_types},
      {method::get, "/schemas/guids/{guid}", read_by_id, get_schema},
      {method::get, "/schemas/guids/{guid}/ids", read, list_ids},
      {method::get, "/schemas/ids/{id}", read_by_id, get_schema},
      {method::get, "/schemas/ids/{id}/schema", read_by_id, get_schema_text},
      {method::get, "/schemas/ids/{id}/subjects", read, list_uses},
      {method::get, "/schemas/ids/{id}/versions", read, list_uses},
      {method::post, "/compatibility/subjects/{subject}/versions", read, test_compatibility},
      {method::post, "/compatibility/subjects/{subject}/versions/{version}", read, test_compatibility},
  };
  return routes;
}

}  // namespace moldau::registry
