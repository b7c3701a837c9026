#include "connect/tasks/mask_check.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <vector>

#include "connect/transforms/field_protection.hpp"
#include "connect/transforms/marked_deletions.hpp"
#include "connect/transforms/nested_fields.hpp"
#include "core/values/common_settings.hpp"
#include "core/values/inferred_types.hpp"
#include "core/values/wrapped_rows.hpp"

namespace moldau::connect {
namespace {

constexpr std::size_t checked_schemas_max = 1000;

bool names_one_topic(const settings& connector) {
  const auto is_one_name = [&](std::string_view key) {
    const std::vector<std::string> names = connector.list(key);
    return names.size() == 1 && names[0].find_first_of("*+?|[{") == std::string::npos;
  };
  return !connector.text("query").empty() ||
         std::ranges::any_of(std::array{"topics", "topic", "kafka.topic", "table.whitelist", "table.include.list"},
                             is_one_name);
}

/// The path of a field that has this name at any depth and in any case; empty if there is none.
std::string find_similar_field(const schema& type, const value& one, std::string_view name) {
  const std::size_t count = type && type.type() == schema_type::structure ? type.field_count() : one.map_size();
  // From the end, so that a change event's `after` comes before its `before`.
  for (std::size_t i = count; i-- > 0;) {
    const bool is_entry = one.kind() == value_kind::map;
    const std::string_view own = is_entry ? one.map_key(i).text() : type.field_name(i);
    if (detail::equals_without_case(own, name)) return std::string(own);
    const std::string inner =
        is_entry ? find_similar_field({}, one.map_value(i), name) : find_similar_field(type.field_type(i), {}, name);
    if (!inner.empty()) return fmt::format("{}.{}", own, inner);
  }
  return {};
}

/// A change event has its row twice, so a path into one of them would leave the other unprotected.
bool has_field(const value& part, std::string_view name, bool follows_paths) {
  if (part.find(name) != nullptr) return true;
  return follows_paths && name.contains('.') && !values::is_change_event(part) &&
         match_path(part.type(), part, name) == path_match::exact;
}

/// The remedy, if the record itself shows that the field would pass unprotected. Otherwise empty.
std::string describe_leak(const value& part, std::string_view name) {
  if (values::is_change_event(part)) {
    return values::is_document_event(part)
               ? "MongoDB's change events have their document as text, so put ExtractNewDocumentState before this "
                 "transform, or move this transform to the sink"
           : name.contains('.') ? "The records are change events, so put ExtractNewRecordState before this transform"
                                : "";
  }
  const path_match match = match_path(part.type(), part, name);
  if (match == path_match::other_case) return "The records have that name in another case";
  return match == path_match::inside_text ? "It would be inside a text, so name the text's own field" : "";
}

std::string suggest_name(const std::string& similar) {
  if (similar.empty()) return "Check the name";
  if (similar.starts_with("after.")) {
    return fmt::format("The change events have it as {}, so put ExtractNewRecordState before this transform", similar);
  }
  return fmt::format("The records have {}, and only the exact name of an outermost field matches", similar);
}

}  // namespace

mask_check::mask_check(std::string alias, std::string_view class_name, const field_protection& transform,
                       const settings& connector)
    : alias_(std::move(alias)),
      short_class_(class_name.substr(class_name.rfind('.') + 1)),
      is_key_(transform.protects_key()),
      is_strict_(values::common::is_on(connector, values::common::strict_masks)),
      has_one_topic_(names_one_topic(connector)) {
  for (const std::string& name : transform.protected_fields()) fields_[name];
}

mask_check::mask_check(std::string alias, std::string_view class_name, const std::vector<std::string>& changed_fields)
    : alias_(std::move(alias)),
      short_class_(class_name.substr(class_name.rfind('.') + 1)),
      is_key_(class_name.ends_with("$Key")),
      is_mask_(false) {
  for (const std::string& name : changed_fields) fields_[name];
}

void mask_check::note_unmatched(const value& part, const std::string& field) {
  field_state& state = fields_.at(field);
  if (state.has_matched || std::exchange(state.is_reported, true)) return;
  const std::string similar = find_similar_field(part.type(), part, field);
  state.warning = fmt::format("The transform {} ({}) has so far not found the field {}. {}", alias_, short_class_,
                              field, suggest_name(similar));
}

void mask_check::report_unmatched(task_status& status) {
  for (auto& [name, state] : fields_) {
    if (state.has_matched || state.warning.empty()) continue;
    status.warn(fmt::format("{} {}", alias_, name), std::exchange(state.warning, {}));
  }
}

result<void> mask_check::check(const record& in, task_status& status) {
  const value& part = is_key_ ? in.key : in.value;
  const schema& type = part.type();
  if (type ? checked_.contains(type.raw()) : part.kind() != value_kind::map) return {};
  // Heartbeats and the like hold no rows.
  if (type && type.name().starts_with("io.debezium.connector.")) return {};
  // A schema that was inferred from one document says nothing about the others.
  const bool has_schema = type && !values::is_inferred_schema(type);
  // The row of a deletion has only the key's fields.
  const bool is_deletion = !type && part[deletion_marker] == value(true);
  for (auto& [name, state] : fields_) {
    if (!has_field(part, name, is_mask_)) {
      if (is_deletion) continue;
      if (!is_mask_) {
        note_unmatched(part, name);
        continue;
      }
      const bool is_new = !state.has_matched && (is_strict_ || !state.is_reported);
      if (has_schema || is_new || (is_strict_ && !describe_leak(part, name).empty()))
        MOLDAU_TRY(report(in, part, has_schema, name, status));
      continue;
    }
    if (!std::exchange(state.has_matched, true)) status.warn(fmt::format("{} {}", alias_, name), "");
    if (has_schema && state.topics.insert(in.topic).second) {
      status.warn(fmt::format("{} {} {}", alias_, name, in.topic), "");
    }
  }
  if (checked_.size() == checked_schemas_max) checked_.clear();
  if (type) checked_.emplace(type.raw(), type);
  return {};
}

result<void> mask_check::report(const record& in, const value& part, bool has_schema, const std::string& field,
                                task_status& status) {
  field_state& state = fields_.at(field);
  const std::string similar = find_similar_field(part.type(), part, field);
  const std::string leak = is_strict_ ? describe_leak(part, field) : "";
  const bool is_proven = !leak.empty() || (is_strict_ && !similar.empty()) ||
                         (has_schema && (!similar.empty() || has_one_topic_ || state.topics.contains(in.topic)));
  if (!is_proven && (state.has_matched || state.is_reported)) return {};
  std::string remedy = suggest_name(similar);
  if (!similar.empty() && is_strict_ && !similar.starts_with("after.")) {
    remedy = fmt::format("The records have {}, so write that name", similar);
  } else if (similar.empty() && !leak.empty()) {
    remedy = leak;
  } else if (similar.empty() && state.topics.contains(in.topic)) {
    remedy = "Earlier records had it. If it was renamed, its data is no longer hidden";
  }
  const std::string text = fmt::format("The transform {} ({}) {} the field {}{}. {}", alias_, short_class_,
                                       is_proven ? "doesn't find" : "has so far not found", field,
                                       is_proven ? " in " + in.topic : "", remedy);
  if (is_proven && is_strict_) return fatal(text + ". To go on regardless, set moldau.strict.masks=false");
  state.is_reported = true;
  if (is_proven) state.topics.erase(in.topic);
  status.warn(is_proven ? fmt::format("{} {} {}", alias_, field, in.topic) : fmt::format("{} {}", alias_, field), text);
  return {};
}

}  // namespace moldau::connect
