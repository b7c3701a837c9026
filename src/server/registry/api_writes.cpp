#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "core/schema/definitions.hpp"
#include "server/registry/admission.hpp"

namespace moldau::registry {

using connect::value;

namespace {

/// All versions of an id have one text, guid and contract.
void share_id(const stored_version& from, stored_version& to) {
  to.id = from.id;
  to.schema = from.schema;
  to.guid = from.guid;
  to.metadata = from.metadata;
  to.rule_set = from.rule_set;
  to.other_guids = from.other_guids;
}

/// Confluent's hash doesn't separate its parts, so different schemas can have the same.
std::string unused_guid(const store& state, const stored_version& of) {
  std::string guid = guid_of(of.schema, of.metadata, of.rule_set);
  while (!state.versions_with_guid(guid).empty()) guid = guid_of({.text = guid});
  return guid;
}

/// A schema that another subject has with the same contract keeps its id.
api_result<void> assign_id(const store& state, const offered_schema& offer, const contract& terms, stored_version& to) {
  if (const stored_version* const known = find_in_any_subject(state, offer, terms)) {
    share_id(*known, to);
    return {};
  }
  if (state.highest_id() == INT32_MAX) return refuse(api_code::not_permitted, "All schema ids are used up");
  to.id = state.highest_reserved_id() + 1;
  to.metadata = terms.metadata;
  to.rule_set = terms.rule_set;
  to.guid = unused_guid(state, to);
  return {};
}

contract new_contract(const store& state, const offered_schema& offer, const stored_version& made, bool names_version) {
  const contract own = inherited_contract(state, made.subject, offer);
  return names_version || !version_property(own.metadata).is_null() ? with_version(own, made.version) : own;
}

api_result<std::int32_t> next_version(const store& state, const std::string& subject) {
  const stored_version* const last = state.find(subject, -1, true);
  if (last != nullptr && last->version == INT32_MAX) return refuse(api_code::not_permitted, "All versions are used up");
  return last == nullptr ? 1 : last->version + 1;
}

api_reply registered_reply(const stored_version& version, bool is_new) {
  api_reply out = json_reply(value::map(version_members(version)));
  if (is_new) out.records.push_back(version_record(version));
  return out;
}

/// Takes the text and the GUID as the other registry had them, because records depend on both.
api_result<void> read_imported(const store& state, const offered_schema& offer, stored_version& to) {
  if (!offer.is_descriptor()) to.schema = offer.given;
  to.metadata = offer.terms.metadata;
  to.rule_set = offer.terms.rule_set;
  to.is_deleted = offer.body["deleted"].boolean();
  const value& given = offer.body["guid"];
  // An empty rule set counts in Confluent's hash.
  const value hashed_rules = to.rule_set.is_null() ? offer.body["ruleSet"] : to.rule_set;
  const auto guid = given.is_null() ? std::optional(guid_of(to.schema, offer.body["metadata"], hashed_rules))
                                    : parse_guid(given.text());
  if (!guid) return refuse(api_code::invalid_schema, "Invalid schema: \"guid\" must be a UUID");
  to.guid = *guid;
  // Such a text is from release 0.5, whose GUID fits it, or was printed for Go, and then Java's client would misread
  // it.
  if (!given.is_null() && !offer.is_descriptor() &&
      offer.layout.declared_positions != offer.layout.compiled_positions && to.guid != guid_of(to.schema) &&
      to.guid != guid_of(to.schema, to.metadata, to.rule_set)) {
    return refuse(api_code::invalid_schema,
                  "Invalid schema: this text was printed for Go's deserializer, and isn't the one with this GUID. "
                  "Copy the version from GET /schemas");
  }
  for (const stored_version* each : state.versions_with_guid(to.guid)) {
    if (each->guid != to.guid || each->id == to.id) continue;
    if (contract::of(*each) == offer.terms && (each->schema == to.schema || is_same_schema(state, *each, offer)))
      continue;
    return refuse(api_code::not_permitted,
                  fmt::format("The guid {} belongs to the schema with id {}", to.guid, each->id));
  }
  return {};
}

/// Releases up to 0.5 printed an imported schema anew, which changed its GUID and folded its maps.
bool was_reprinted(const stored_version& stored, const offered_schema& offer, const stored_version& imported) {
  return stored.subject == imported.subject && stored.version == imported.version && stored.guid != imported.guid &&
         contract::of(stored) == offer.terms && stored.schema.references == imported.schema.references &&
         stored.schema.text == offer.parsed->text(false);
}

/// Gives all versions of an id the imported text and GUID. Their old GUID keeps working.
api_reply restore_imported(const store::version_list& uses, const stored_version& imported) {
  api_reply out = registered_reply(imported, false);
  for (const stored_version* each : uses) {
    stored_version restored = *each;
    restored.schema = imported.schema;
    restored.other_guids.insert(std::exchange(restored.guid, imported.guid));
    if (each->subject == imported.subject && each->version == imported.version)
      restored.is_deleted |= imported.is_deleted;
    out.records.push_back(version_record(restored));
  }
  return out;
}

/// Confluent's registry drops soft-deleted versions when an import begins. Here they keep serving their records.
std::string advice_if_deleted(const stored_version& obstacle) {
  if (!obstacle.is_deleted) return {};
  return fmt::format(" Version {} of '{}' is only soft-deleted. If no record needs it, delete it permanently.",
                     obstacle.version, obstacle.subject);
}

/// In IMPORT mode the request chooses id and version, and compatibility isn't checked.
api_result<api_reply> import_version(const store& state, const offered_schema& offer, stored_version made) {
  MOLDAU_API_TRY(read_imported(state, offer, made));
  const store::version_list uses = state.versions_with_id(made.id);
  if (std::ranges::any_of(uses, [&](const stored_version* each) { return was_reprinted(*each, offer, made); })) {
    return restore_imported(uses, made);
  }
  const stored_version imported = made;
  for (const stored_version* each : uses) {
    const bool has_text = each->schema == imported.schema || is_same_schema(state, *each, offer);
    const bool has_metadata = !offer.has_metadata() || contract::of(*each).metadata == offer.terms.metadata;
    const bool has_rules = !offer.has_rules() || have_same_rules(each->rule_set, offer.terms.rule_set);
    if (!has_text || !has_metadata || !has_rules) {
      return refuse(api_code::not_permitted, fmt::format("Overwrite new schema with id {} is not permitted.{}", made.id,
                                                         advice_if_deleted(*each)));
    }
    if (!offer.body["guid"].is_null() && each->guid != imported.guid && !each->other_guids.contains(imported.guid)) {
      return refuse(api_code::not_permitted, fmt::format("The schema with id {} has the guid {}", made.id, each->guid));
    }
    if (each->subject == made.subject && each->is_deleted == made.is_deleted &&
        (made.version == 0 || made.version == each->version)) {
      return registered_reply(*each, false);
    }
    share_id(*each, made);
  }
  if (made.version == 0) {
    MOLDAU_API_ASSIGN(made.version, next_version(state, made.subject));
  }
  if (const stored_version* const taken = state.find(made.subject, made.version, true); taken && taken->id != made.id) {
    return refuse(api_code::not_permitted, fmt::format("Version {} has the id {} already.{}", made.version, taken->id,
                                                       advice_if_deleted(*taken)));
  }
  return registered_reply(made, true);
}

/// A request that names a version asks for a new one, unless it repeats a stored version with its id. So does -1,
/// unless the latest version has this schema.
const stored_version* find_registered(const store& state, const std::string& subject, const offered_schema& offer) {
  const stored_version* const known = find_offer(state, subject, offer, offer_use::registration);
  const std::int64_t wanted = offer.body["version"].integer();
  if (known == nullptr || wanted == 0) return known;
  if (wanted != -1) return offer.body["id"].integer() > 0 ? known : nullptr;
  const stored_version* const latest = state.find(subject, -1, false);
  const bool is_latest = (latest == known && (offer.has_metadata() || contract::of(*latest).metadata.is_null())) ||
                         (is_same_schema(state, *latest, offer) && !version_property(latest->metadata).is_null() &&
                          new_contract(state, offer, *latest, true) == contract::of(*latest));
  return is_latest ? latest : nullptr;
}

/// A schema that is registered again replaces its soft-deleted versions, unless a reference names them.
void drop_replaced_versions(const store& state, const stored_version& made, std::vector<log_record>& records) {
  for (const stored_version* each : state.versions_with_id(made.id)) {
    if (each->subject == made.subject && each->is_deleted && state.referrers(*each).empty()) {
      records.push_back(version_tombstone(*each));
    }
  }
}

api_result<api_reply> register_version(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const std::string subject, subject_of(state, request));
  MOLDAU_API_ASSIGN(const offered_schema offer, read_offer(state, request, subject, state.find(subject, -1, false)));
  const auto wanted_id = schema::read_count(offer.body["id"]);
  const std::int32_t wanted_version = schema::read_count(offer.body["version"]).value_or(0);
  stored_version made{.subject = subject, .version = wanted_version, .schema = offer.canonical};
  const bool is_importing = effective_mode(state, subject) == "IMPORT";
  if (is_importing && wanted_id) {
    made.id = *wanted_id;
    return import_version(state, offer, std::move(made));
  }
  if (const stored_version* const known = find_registered(state, subject, offer)) {
    MOLDAU_API_TRY(check_positions(state, known, offer));
    api_reply out = registered_reply(*known, false);
    out.warning = position_warning(state, *known, offer);
    if (wanted_id.value_or(known->id) == known->id) return out;
    return refuse(api_code::id_mismatch, fmt::format("The schema is registered with the id {}", known->id));
  }
  MOLDAU_API_TRY(check_writable(state, subject));
  if (is_importing || wanted_id) {
    return refuse(api_code::not_permitted,
                  fmt::format("Subject {} is not in {} mode", subject, is_importing ? "read-write" : "import"));
  }
  MOLDAU_API_TRY(check_new_schema(state, subject, offer));
  for (const schema::reference& each : made.schema.references) {
    if (state.find(each.subject, each.version, false) != nullptr) continue;
    return refuse(api_code::invalid_schema, fmt::format("Invalid schema: the reference '{}' is deleted", each.name));
  }
  if (const auto reasons = check_compatibility(state, subject, offer); !reasons.empty()) {
    return refuse(
        api_code::incompatible,
        fmt::format("Schema being registered is incompatible with an earlier schema for subject \"{}\" ({}): {}",
                    subject, effective_compatibility(state, subject), fmt::join(reasons, "; ")));
  }
  MOLDAU_API_ASSIGN(made.version, next_version(state, subject));
  if (wanted_version != 0 && wanted_version != made.version) {
    return refuse(api_code::invalid_schema, "Version is not one more than previous version");
  }
  MOLDAU_API_TRY(assign_id(state, offer, new_contract(state, offer, made, offer.body["version"].integer() != 0), made));
  api_reply out = registered_reply(made, true);
  out.warning = position_warning(state, made, offer);
  drop_replaced_versions(state, made, out.records);
  return out;
}

/// A soft-deleted schema still serves old records, so its references must outlast a permanent delete too.
api_result<void> check_unreferenced(const store& state, const store::version_list& doomed, bool is_permanent) {
  for (const stored_version* each : doomed) {
    for (const stored_version* user : state.referrers(*each)) {
      if ((user->is_deleted && !is_permanent) || std::ranges::count(doomed, user) > 0) continue;
      return refuse(api_code::still_referenced,
                    fmt::format("Version {} of '{}' refers to version {} of '{}'", user->version, user->subject,
                                each->version, each->subject));
    }
  }
  return {};
}

/// A subject's settings end with its last version.
void drop_settings(const store& state, const std::string& subject, std::vector<log_record>& records) {
  if (!state.config(subject).is_null()) records.push_back(config_record(subject, {}));
  if (state.mode(subject)) records.push_back(mode_record(subject, std::nullopt));
}

api_result<api_reply> delete_subject(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const std::string subject, subject_of(state, request));
  const bool is_permanent = query_flag(request, "permanent");
  const store::version_list all = state.versions(subject, true);
  const store::version_list live = state.versions(subject, false);
  if (all.empty()) return subject_not_found(subject);
  MOLDAU_API_TRY(check_writable(state, subject));
  if (is_permanent && !live.empty()) {
    return refuse(api_code::subject_not_soft_deleted,
                  fmt::format("Subject '{}' was not deleted first before being permanently deleted", subject));
  }
  if (!is_permanent && live.empty()) {
    return refuse(api_code::subject_soft_deleted,
                  fmt::format("Subject '{}' was soft deleted. Set permanent=true to delete permanently", subject));
  }
  const store::version_list& doomed = is_permanent ? all : live;
  MOLDAU_API_TRY(check_unreferenced(state, doomed, is_permanent));
  std::vector<value> numbers;
  std::vector<log_record> records;
  for (const stored_version* each : doomed) {
    numbers.emplace_back(each->version);
    if (is_permanent) records.push_back(version_tombstone(*each));
  }
  if (!is_permanent) {
    records.push_back(delete_subject_record(subject, all.back()->version));
    drop_settings(state, subject, records);
  }
  return json_reply(value::array(numbers), std::move(records));
}

api_result<api_reply> delete_version(const store& state, const http::request& request) {
  const bool is_permanent = query_flag(request, "permanent");
  MOLDAU_API_ASSIGN(const std::int32_t number, version_number_of(request));
  MOLDAU_API_ASSIGN(const stored_version* const found, version_of(state, request, is_permanent || number != -1));
  MOLDAU_API_TRY(check_writable(state, found->subject));
  const std::string named = fmt::format("Subject '{}' Version {}", found->subject, found->version);
  if (is_permanent && !found->is_deleted) {
    return refuse(api_code::version_not_soft_deleted,
                  named + " was not deleted first before being permanently deleted");
  }
  if (!is_permanent && found->is_deleted) {
    return refuse(api_code::version_soft_deleted,
                  named + " was soft deleted. Set permanent=true to delete permanently");
  }
  MOLDAU_API_TRY(check_unreferenced(state, {found}, is_permanent));
  if (is_permanent) return json_reply(found->version, {version_tombstone(*found)});
  stored_version deleted = *found;
  deleted.is_deleted = true;
  std::vector<log_record> records = {version_record(deleted)};
  if (state.versions(found->subject, false).size() == 1) drop_settings(state, found->subject, records);
  return json_reply(found->version, std::move(records));
}

}  // namespace

std::span<const api_route> write_routes() {
  static constexpr api_route routes[] = {
      {http::method::post, "/subjects/{subject}/versions", api_access::write, register_version},
      {http::method::del, "/subjects/{subject}", api_access::write, delete_subject},
      {http::method::del, "/subjects/{subject}/versions/{version}", api_access::write, delete_version},
  };
  return routes;
}

}  // namespace moldau::registry
