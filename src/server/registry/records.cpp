#include "server/registry/records.hpp"

#include <fmt/format.h>

#include "core/schema/definitions.hpp"
#include "core/values/json.hpp"

namespace moldau::registry {

using connect::value;

namespace {

std::string scope_key(std::string_view key_type, const scope& of) {
  return values::to_json(value::map({{"keytype", key_type}, {"subject", of ? value(*of) : value()}, {"magic", 0}}));
}

}  // namespace

std::vector<value::entry> version_members(const stored_version& of) {
  schema::json_members out = {{"subject", of.subject}, {"version", of.version}, {"id", of.id}, {"guid", of.guid}};
  if (!of.metadata.is_null()) out.emplace_back("metadata", of.metadata);
  if (!of.rule_set.is_null()) out.emplace_back("ruleSet", of.rule_set);
  schema::add_definition(out, of.schema);
  return out;
}

log_record version_tombstone(const stored_version& of) {
  const value key = value::map({{"keytype", "SCHEMA"}, {"subject", of.subject}, {"version", of.version}, {"magic", 1}});
  return {.key = values::to_json(key), .value = std::nullopt};
}

log_record version_record(const stored_version& of) {
  auto members = version_members(of);
  members.emplace_back("deleted", of.is_deleted);
  if (!of.other_guids.empty()) {
    members.emplace_back("otherGuids", value::array(std::vector<value>(of.other_guids.begin(), of.other_guids.end())));
  }
  return {.key = version_tombstone(of).key, .value = values::to_json(value::map(members))};
}

log_record delete_subject_record(const std::string& subject, std::int32_t last_version) {
  return {.key = scope_key("DELETE_SUBJECT", subject),
          .value = values::to_json(value::map({{"subject", subject}, {"version", last_version}}))};
}

log_record config_record(const scope& of, const value& config) {
  return {.key = scope_key("CONFIG", of),
          .value = config.is_null() ? std::nullopt : std::optional(values::to_json(config))};
}

log_record mode_record(const scope& of, std::optional<std::string_view> mode) {
  return {.key = scope_key("MODE", of),
          .value = mode ? std::optional(values::to_json(value::map({{"mode", *mode}}))) : std::nullopt};
}

log_record highest_id_record(std::int32_t id, std::optional<std::int64_t> copied_ms) {
  const std::string gap = copied_ms ? fmt::format(R"(,"copiedMs":{})", *copied_ms) : "";
  return {.key = R"({"magic":0,"keytype":"NOOP"})", .value = fmt::format(R"({{"highestId":{}{}}})", id, gap)};
}

log_record barrier_record() {
  return {.key = R"({"keytype":"NOOP","magic":0})", .value = std::nullopt};
}

}  // namespace moldau::registry
