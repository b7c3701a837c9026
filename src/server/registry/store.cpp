#include "server/registry/store.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "core/schema/definitions.hpp"
#include "core/schema/formats/protobuf_forms.hpp"
#include "core/values/json.hpp"

namespace moldau::registry {

using connect::value;
using connect::value_kind;

namespace {

void read_guids(const value& json, stored_version& to) {
  const std::string derived =
      guid_from_base64(json["md5"].text()).value_or(guid_of(to.schema, to.metadata, to.rule_set));
  for (const value& each : json["otherGuids"].items()) to.other_guids.emplace(each.text());
  if (json["guid"].text().empty()) {
    to.guid = derived;
    // Releases up to 0.5 left the metadata and the rules out of the GUIDs of Confluent's records.
    to.other_guids.insert(guid_of(to.schema));
  } else {
    to.guid = json["guid"].text();
    // They also stored such a GUID when they deleted the version.
    if (!to.metadata.is_null() || !to.rule_set.is_null()) to.other_guids.insert(derived);
  }
  to.other_guids.erase(to.guid);
}

}  // namespace

schema::definition comparable_definition(const schema::parsed_schema& parsed, std::vector<schema::reference> references,
                                         bool normalize) {
  if (normalize) {
    std::ranges::sort(references, {},
                      [](const schema::reference& each) { return std::tie(each.subject, each.version, each.name); });
    references.erase(std::ranges::unique(references).begin(), references.end());
  }
  const bool is_protobuf = parsed.type() == schema::format::protobuf;
  return {.type = parsed.type(),
          .text = is_protobuf ? schema::comparable_protobuf_text(parsed, normalize) : parsed.text(normalize),
          .references = std::move(references)};
}

result<void> store::apply(const log_record& record) {
  const value key = values::parse_json(record.key).value_or(value());
  const value json = values::parse_json(record.value.value_or("")).value_or(value());
  const std::string_view type = key["keytype"].text();
  if (type == "NOOP") {
    highest_id_ = std::max(highest_id_, schema::read_count(json["highestId"]).value_or(0));
    if (json["copiedMs"].kind() == value_kind::int64) gap_copied_ms_ = json["copiedMs"].integer();
    return {};
  }
  if (record.value && json.kind() != value_kind::map) return fail(errc::malformed, "its value isn't a JSON object");
  const scope subject = key["subject"].is_null() ? scope() : scope(key["subject"].text());
  if (subject && names_context(*subject)) {
    if (const auto id = schema::read_count(json["id"]); id && type == "SCHEMA") {
      context_ids_.emplace(subject->substr(subject->find(':', 1) + 1), *id);
    }
    return fail(errc::malformed, "contexts aren't supported");
  }
  const auto version = schema::read_count(type == "SCHEMA" ? key["version"] : json["version"]);
  if (type == "SCHEMA" && subject && version) return apply_version({*subject, *version}, json, record.timestamp_ms);
  if (type == "CONFIG") {
    configs_[subject] = json;
    if (json.is_null()) configs_.erase(subject);
  } else if (type == "MODE") {
    modes_[subject] = json["mode"].text();
    if (json["mode"].text().empty()) modes_.erase(subject);
  } else if (type == "DELETE_SUBJECT" && subject) {
    if (version) soft_delete(*subject, *version);
  } else if (type == "CLEAR_SUBJECT") {
    std::vector<version_key> cleared;
    for (const auto& [its_key, each] : versions_) {
      if (record.value && each.is_deleted && (!subject || each.subject == *subject)) cleared.push_back(its_key);
    }
    for (const version_key& each : cleared) erase(each);
  } else {
    return fail(errc::malformed, "its key is of an unknown kind");
  }
  return {};
}

result<void> store::apply_version(const version_key& key, const value& json, std::int64_t timestamp_ms) {
  if (json.is_null()) {
    erase(key);
    return {};
  }
  const auto id = schema::read_count(json["id"]);
  if (!id) return fail(errc::malformed, "it has no id");
  highest_id_ = std::max(highest_id_, *id);
  auto schema = schema::read_definition(json);
  if (!schema) return fail(errc::malformed, std::move(schema.error().message));
  stored_version made{.subject = key.first,
                      .version = key.second,
                      .id = *id,
                      .schema = *std::move(schema),
                      .is_deleted = json["deleted"].boolean(),
                      .metadata = json["metadata"],
                      .rule_set = json["ruleSet"],
                      .timestamp_ms = timestamp_ms};
  read_guids(json, made);
  erase(key);
  by_id_[made.id].insert(key);
  by_guid_[made.guid].insert(key);
  for (const std::string& each : made.other_guids) by_other_guid_[each].insert(key);
  versions_.emplace(key, std::move(made));
  return {};
}

void store::erase(const version_key& key) {
  const auto node = versions_.extract(key);
  if (!node) return;
  const auto unlist = [&](auto& index, const auto& under) {
    index[under].erase(key);
    if (index[under].empty()) index.erase(under);
  };
  unlist(by_id_, node.mapped().id);
  unlist(by_guid_, node.mapped().guid);
  for (const std::string& each : node.mapped().other_guids) unlist(by_other_guid_, each);
  for (const bool normalize : {false, true}) fingerprints_.erase({node.mapped().id, normalize});
}

void store::soft_delete(std::string_view subject, std::int32_t last_version) {
  const auto end = versions_.upper_bound({std::string(subject), last_version});
  for (auto at = versions_.lower_bound({std::string(subject), 0}); at != end; ++at) at->second.is_deleted = true;
}

std::int32_t store::highest_reserved_id() const {
  constexpr std::int64_t gap_min = 100'000;
  constexpr std::int64_t gap_max = 1'000'000;
  if (!copied_ms_ || copied_ms_ == gap_copied_ms_) return highest_id_;
  // The size varies, so that two copies of one source are unlikely to give out the same ids.
  const std::int64_t gap = gap_min + (std::max<std::int64_t>(*copied_ms_, 0) % (gap_max - gap_min));
  return highest_id_ + static_cast<std::int32_t>(std::min<std::int64_t>(gap, (INT32_MAX - highest_id_) / 2));
}

void store::clear() {
  store empty;
  empty.highest_id_ = highest_id_;
  empty.default_compatibility_ = default_compatibility_;
  *this = std::move(empty);
}

std::vector<std::string> store::subjects(bool with_deleted) const {
  std::vector<std::string> out;
  for (const auto& [key, each] : versions_) {
    if ((with_deleted || !each.is_deleted) && (out.empty() || out.back() != key.first)) out.push_back(key.first);
  }
  return out;
}

store::version_list store::versions(std::string_view subject, bool with_deleted) const {
  version_list out;
  auto at = versions_.lower_bound({std::string(subject), 0});
  for (; at != versions_.end() && at->first.first == subject; ++at) {
    if (with_deleted || !at->second.is_deleted) out.push_back(&at->second);
  }
  return out;
}

const stored_version* store::find(std::string_view subject, std::int32_t version, bool with_deleted) const {
  if (version == -1) {
    const version_list all = versions(subject, with_deleted);
    return all.empty() ? nullptr : all.back();
  }
  const auto found = versions_.find({std::string(subject), version});
  return found == versions_.end() || (found->second.is_deleted && !with_deleted) ? nullptr : &found->second;
}

store::version_list store::listed(const std::set<version_key>& keys) const {
  version_list out;
  for (const version_key& key : keys) out.push_back(&versions_.at(key));
  return out;
}

store::version_list store::versions_with_id(std::int32_t id) const {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? version_list() : listed(found->second);
}

store::version_list store::versions_with_guid(const std::string& guid) const {
  const std::string lower_case = parse_guid(guid).value_or(guid);
  for (const auto* index : {&by_guid_, &by_other_guid_}) {
    if (const auto found = index->find(lower_case); found != index->end()) return listed(found->second);
  }
  return {};
}

store::version_list store::distinct_schemas() const {
  version_list out;
  out.reserve(by_id_.size());
  for (const auto& [id, keys] : by_id_) out.push_back(&versions_.at(*keys.begin()));
  return out;
}

store::version_list store::referrers(const stored_version& of) const {
  const auto names_it = [&](const schema::reference& to) {
    return to.version == of.version && to.subject == of.subject;
  };
  version_list out;
  for (const auto& [key, each] : versions_) {
    if (std::ranges::any_of(each.schema.references, names_it)) out.push_back(&each);
  }
  return out;
}

value store::config(const scope& of) const {
  const auto found = configs_.find(of);
  return found == configs_.end() ? value() : found->second;
}

std::optional<std::string> store::mode(const scope& of) const {
  const auto found = modes_.find(of);
  return found == modes_.end() ? std::nullopt : std::optional(found->second);
}

std::string store::resolve_alias(std::string_view subject) const {
  const value own = config(std::string(subject));
  const std::string_view alias = without_default_context(own["alias"].text());
  return std::string(alias.empty() ? subject : alias);
}

result<std::unique_ptr<schema::parsed_schema>> store::parse(const schema::definition& schema) const {
  const auto fetch = [this](const schema::reference& to) -> result<schema::definition> {
    if (const stored_version* const found = find(to.subject, to.version, true)) return found->schema;
    return fail(errc::invalid_argument, fmt::format("the subject '{}' has no version {}", to.subject, to.version));
  };
  MOLDAU_TRY_ASSIGN(const auto dependencies, schema::resolve_references(schema, fetch));
  return schema::parse_schema(schema, dependencies);
}

const std::string& store::fingerprint(const stored_version& of, bool normalize) const {
  const auto [entry, is_new] = fingerprints_.try_emplace({of.id, normalize});
  if (!is_new) return entry->second;
  if (const auto parsed = parse(of.schema)) {
    entry->second = guid_of(comparable_definition(**parsed, of.schema.references, normalize));
  }
  return entry->second;
}

}  // namespace moldau::registry
