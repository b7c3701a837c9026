#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "core/schema/definitions.hpp"
#include "core/schema/formats/variants.hpp"
#include "core/wire/decompression_limit.hpp"
#include "moldau/connect/config.hpp"
#include "server/registry/admission.hpp"

namespace moldau::registry {

using connect::value;

namespace {

/// Applies `offset` and `limit`.
template <typename Item>
std::span<const Item> page_of(const http::request& request, std::span<const Item> all) {
  const auto number = [&](std::string_view name, std::size_t otherwise) {
    return connect::detail::parse<std::size_t>(request.query_value(name).value_or("")).value_or(otherwise);
  };
  all = all.subspan(std::min(number("offset", 0), all.size()));
  return all.first(std::min(number("limit", all.size()), all.size()));
}

api_reply page_reply(const http::request& request, std::span<const value> all) {
  return json_reply(value::array(page_of(request, all)));
}

/// Release 0.3 stored Protobuf with enums first, which some clients misread. Other texts stay as they are.
void update_former_text(const store& state, schema::definition& protobuf) {
  if (!protobuf.text.contains("\nenum ")) return;
  const auto parsed = state.parse(protobuf);
  if (!parsed || schema::former_protobuf_text(**parsed, false) != protobuf.text) return;
  protobuf.text = schema::printed_protobuf_text(**parsed, {});
}

/// Go's deserializers count each `map<>` in its place, and refuse a text that declares a map's entry. So they get a
/// text in which that count gives the id's positions. They fetch a record's schema by id, and its imports by version.
void print_for_go(const store& state, const http::request& request, schema::definition& protobuf) {
  // Other Go programs may copy the text. Older releases of Confluent's client send only the content type.
  const bool is_confluents = request.header("Confluent-Client-Version") ||
                             request.header("Confluent-Accept-Unknown-Properties") ||
                             request.header("Content-Type") == "application/vnd.schemaregistry.v1+json";
  const bool is_by_id = request.path.starts_with("/schemas/");
  if (!is_from_go(request) || !is_confluents || !(is_by_id || query_flag(request, "deleted"))) return;
  const auto parsed = state.parse(protobuf);
  if (!parsed) return;
  const schema::protobuf_source& source = schema::source_of(**parsed);
  if (!source.declares_entries && !(is_by_id && source.has_uncounted_entries)) return;
  const auto ordered =
      state.parse({.type = protobuf.type, .text = (*parsed)->serialized(), .references = protobuf.references});
  if (ordered) protobuf.text = (*ordered)->text(false);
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
    if (is_protobuf) print_for_go(state, request, version.schema);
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

schema::json_members shown_members(const stored_version& of) {
  auto members = version_members(of);
  if (of.timestamp_ms >= 0) members.emplace_back("ts", of.timestamp_ms);
  members.emplace_back("deleted", of.is_deleted);
  return members;
}

api_result<api_reply> version_reply(const store& state, const http::request& request, const stored_version& found) {
  MOLDAU_API_ASSIGN(const stored_version shown, as_requested(state, request, found));
  return json_reply(value::map(shown_members(shown)));
}

api_result<api_reply> text_reply(const store& state, const http::request& request, const stored_version& found) {
  MOLDAU_API_ASSIGN(stored_version shown, as_requested(state, request, found));
  return api_reply{.body = std::move(shown.schema.text)};
}

std::string_view subject_prefix(const http::request& request) {
  const std::string_view prefix = request.query_value("subjectPrefix").value_or("");
  return prefix.starts_with(":*:") ? prefix.substr(3) : without_default_context(prefix);
}

std::vector<std::string> matching_subjects(const store& state, const http::request& request,
                                           const subject_rights& rights) {
  const bool is_deleted_only = query_flag(request, "deletedOnly");
  const std::string_view prefix = subject_prefix(request);
  std::vector<std::string> out = state.subjects(is_deleted_only || query_flag(request, "deleted"));
  std::erase_if(out, [&](const std::string& each) {
    return !each.starts_with(prefix) || !rights.allows(subject_right::read, each) ||
           (is_deleted_only && !state.versions(each, false).empty());
  });
  return out;
}

api_result<api_reply> list_subjects(const store& state, const http::request& request, const subject_rights& rights) {
  if (names_context(subject_prefix(request))) return contexts_unsupported();
  const std::vector<std::string> names = matching_subjects(state, request, rights);
  return page_reply(request, std::vector<value>(names.begin(), names.end()));
}

api_result<api_reply> list_versions(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const std::string subject, subject_of(state, request));
  const bool is_deleted_only = query_flag(request, "deletedOnly");
  const store::version_list all = state.versions(subject, is_deleted_only || query_flag(request, "deleted"));
  if (all.empty()) return subject_not_found(subject);
  std::vector<value> numbers;
  for (const stored_version* each : all) {
    if (each->is_deleted || !is_deleted_only) numbers.emplace_back(each->version);
  }
  return page_reply(request, numbers);
}

/// The subjects that match, with their aliases. With `aliases=true`, a subject also matches by an alias.
std::map<std::string, std::vector<value>> subjects_with_aliases(const store& state, const http::request& request,
                                                                const subject_rights& rights) {
  std::map<std::string, std::vector<value>> out;
  for (const std::string& subject : matching_subjects(state, request, rights)) out.try_emplace(subject);
  if (!query_flag(request, "aliases")) return out;
  for (const auto& [alias, config] : state.configs()) {
    if (!alias || config["alias"].text().empty() || !alias->starts_with(subject_prefix(request))) continue;
    const std::string subject = state.resolve_alias(*alias);
    if (rights.allows(subject_right::read, subject) && rights.allows(subject_right::read, alias)) {
      out[subject].emplace_back(*alias);
    }
  }
  return out;
}

bool has_rule_of_type(const stored_version& version, std::string_view type) {
  for (std::size_t i = 0; i < version.rule_set.map_size(); ++i) {
    for (const value& rule : version.rule_set.map_value(i).items()) {
      if (rule["type"].text() == type) return true;
    }
  }
  return false;
}

api_result<api_reply> list_schemas(const store& state, const http::request& request, const subject_rights& rights) {
  if (names_context(subject_prefix(request))) return contexts_unsupported();
  const std::string_view rule_type = request.query_value("ruleType").value_or("");
  const auto subjects = subjects_with_aliases(state, request, rights);
  std::vector<const stored_version*> matches;
  for (const auto& [subject, aliases] : subjects) {
    const store::version_list all = state.versions(subject, query_flag(request, "deleted"));
    for (const stored_version* each : all) {
      if (each != all.back() && query_flag(request, "latestOnly")) continue;
      if (!rule_type.empty() && !has_rule_of_type(*each, rule_type)) continue;
      matches.push_back(each);
    }
  }
  // The process's limit for one expanded item holds here too. A response takes about three copies of each text.
  const std::size_t bytes_max = wire::decompressed_bytes_max / 3;
  std::size_t bytes = 0;
  std::vector<value> out;
  for (const stored_version* each : page_of<const stored_version*>(request, matches)) {
    bytes += each->schema.text.size();
    if (bytes > bytes_max) {
      return refuse(
          api_code::too_large,
          fmt::format("The list is too large for moldau.memory.bytes. Ask for it in pages, with offset and limit={}",
                      out.size()));
    }
    auto members = shown_members(*each);
    const auto& aliases = subjects.at(each->subject);
    if (!aliases.empty()) members.emplace_back("aliases", value::array(aliases));
    out.push_back(value::map(members));
  }
  return json_reply(value::array(out));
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
    if (each->is_deleted && !query_flag(request, "deleted")) continue;
    if (rights.allows(subject_right::read, each->subject)) ids.insert(each->id);
  }
  return page_reply(request, std::vector<value>(ids.begin(), ids.end()));
}

api_result<api_reply> look_up_schema(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const std::string subject, subject_of(state, request));
  const bool with_deleted = query_flag(request, "deleted");
  if (state.versions(subject, with_deleted).empty()) return subject_not_found(subject);
  MOLDAU_API_ASSIGN(const offered_schema offer, read_offer(state, request, subject));
  const stored_version* found = find_offer(state, subject, offer, offer_use::lookup);
  if (found == nullptr && with_deleted) found = find_offer(state, subject, offer, offer_use::lookup_with_deleted);
  if (found != nullptr) {
    if (auto safe = check_positions(state, found, offer); !safe) {
      return refuse(api_code::schema_not_found, std::move(safe.error().message));
    }
    MOLDAU_API_ASSIGN(api_reply out, version_reply(state, request, *found));
    out.warning = position_warning(state, *found, offer);
    return out;
  }
  if (!has_other_positions(state, subject, offer)) return refuse(api_code::schema_not_found, "Schema not found");
  return refuse(api_code::schema_not_found,
                "Schema not found. The subject has it with its maps written differently, so readers would mistake one "
                "nested message for another. Let the serializer register it, or declare nested messages before maps");
}

/// The newest version that has the property of each parameter `key`, with the corresponding `value`.
api_result<api_reply> find_by_metadata(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const std::string subject, subject_of(state, request));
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
  // Each context counts its own ids. Confluent's server also searches the contexts for a subject that lacks the id.
  const std::string_view subject = without_default_context(request.query_value("subject").value_or(""));
  const bool is_elsewhere = id && state.is_in_other_context(*id, subject) &&
                            std::ranges::count(found, subject, &stored_version::subject) == 0;
  if (id && (names_context(subject) || is_elsewhere)) return contexts_unsupported();
  if (!found.empty()) return found;
  return refuse(api_code::schema_not_found, id ? fmt::format("Schema {} not found", *id) : "Schema not found");
}

/// The newest of the versions in the subject that the query names, preferably one that isn't deleted; or null.
const stored_version* use_in_subject(const store& state, const store::version_list& uses,
                                     const http::request& request) {
  const std::string subject = state.resolve_alias(without_default_context(request.query_value("subject").value_or("")));
  const stored_version* out = nullptr;
  for (const stored_version* each : uses) {
    if (each->subject == subject && (out == nullptr || out->is_deleted || !each->is_deleted)) out = each;
  }
  return out;
}

api_result<api_reply> get_schema(const store& state, const http::request& request, const subject_rights& rights) {
  MOLDAU_API_ASSIGN(const store::version_list uses, uses_of_id(state, request));
  MOLDAU_API_ASSIGN(stored_version shown, as_requested(state, request, *uses.front()));
  shown.is_deleted = std::ranges::all_of(uses, &stored_version::is_deleted);
  auto members = shown_members(shown);
  std::erase_if(members, [](const value::entry& each) {
    return each.first.text() == "subject" || each.first.text() == "version" || each.first.text() == "id";
  });
  if (const stored_version* const use = use_in_subject(state, uses, request);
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

api_result<std::vector<std::string>> reasons_against(const store& state, const http::request& request,
                                                     const std::string& subject, const stored_version* only) {
  MOLDAU_API_ASSIGN(const offered_schema offer, read_offer(state, request, subject));
  if (only == nullptr && find_offer(state, subject, offer, offer_use::lookup) != nullptr) {
    return std::vector<std::string>();
  }
  MOLDAU_API_TRY(check_new_schema(state, subject, offer));
  return check_compatibility(state, subject, offer, only);
}

api_result<api_reply> test_compatibility(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const std::string subject, subject_of(state, request));
  const stored_version* only = nullptr;
  if (!request.parameter("version").empty()) {
    MOLDAU_API_ASSIGN(const std::int32_t number, version_number_of(request));
    only = state.find(subject, number, false);
    if (only == nullptr && number != -1) {
      return refuse(api_code::version_not_found, fmt::format("Version {} not found.", number));
    }
  }
  const auto found = reasons_against(state, request, subject, only);
  // A verbose response reports an invalid schema as a reason.
  if (!found && (found.error().code != api_code::invalid_schema || !query_flag(request, "verbose"))) {
    return std::unexpected(found.error());
  }
  const std::vector<std::string> reasons = found ? *found : std::vector{found.error().message};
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

api_result<api_reply> list_contexts(const store&, const http::request& request) {
  const bool has_prefix = std::string_view(".").starts_with(request.query_value("contextPrefix").value_or(""));
  return page_reply(request, std::vector<value>(has_prefix ? 1 : 0, value(".")));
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
