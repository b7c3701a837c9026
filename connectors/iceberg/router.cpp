#include "router.hpp"

#include <algorithm>
#include <utility>

#include "change.hpp"
#include "common/s3/config_keys.hpp"
#include "common/topic_lookup.hpp"
#include "core/values/field_path.hpp"
#include "core/values/java_text.hpp"

namespace moldau::connectors::iceberg {
namespace {

bool has_filler_route(const connect::record& one, const change& what, std::string_view path) {
  constexpr std::string_view old_row = "before.";
  if (what.is_envelope && !path.starts_with(old_row)) return false;
  if (what.is_envelope) path.remove_prefix(old_row.size());
  return (what.is_envelope || is_rewritten_delete(*what.row)) && !one.key.is_null() && one.key.find(path) == nullptr &&
         looks_like_filler(*what.row, path);
}

}  // namespace

bool table_router::follows_its_delete(const connect::record& one, bool is_delete_event) {
  if (last_deletes_.empty() && !is_delete_event) return false;
  const source_partition partition(one.original_topic, one.original_partition);
  const auto before = last_deletes_.extract(partition);
  if (is_delete_event) last_deletes_[partition] = {one.original_offset, one.key};
  return before && before.mapped().offset < one.original_offset && before.mapped().key == one.key;
}

bool table_router::is_keyless_tombstone_of_delete(const connect::record& one) {
  const auto what = one.key.is_null() && !one.value.is_null() ? read_change(one, options_) : change();
  return follows_its_delete(one, what && what->is_delete) && one.value.is_null();
}

std::int64_t table_router::restart_offset(const source_partition& partition, std::int64_t offset) const {
  const auto found = last_deletes_.find(partition);
  return found == last_deletes_.end() ? offset : std::min(offset, found->second.offset);
}

std::int64_t table_router::safe_offset(const source_partition& partition, std::int64_t offset) {
  const auto found = last_deletes_.find(partition);
  if (found == last_deletes_.end()) return offset;
  delete_event& last = found->second;
  // Some streams have no tombstones, and would otherwise show a lag until their next record.
  if (!last.was_last) {
    const auto end = topic_lookup(context_).end_offset(partition.first, partition.second);
    last.was_last = end && *end <= offset;
  }
  // A later offset follows a transaction's marker or a filtered record, and no tombstone is that far from its event.
  return *last.was_last || offset > last.offset + 1 ? offset : std::min(offset, last.offset);
}

result<std::span<const std::string>> table_router::tables_of(const connect::record& one) {
  const std::span<const std::string> none;
  const bool is_tombstone = one.value.is_null();
  if (is_tombstone && !options_.upserts) return none;
  if (options_.routes_by_topic || options_.route_field.empty()) {
    if (options_.upserts && is_keyless_tombstone_of_delete(one)) return none;
    if (options_.routes_by_topic) return tables_for(one.topic);
    return options_.tables;
  }
  const value* const route = values::find_field(is_tombstone ? one.key : one.value, options_.route_field);
  const auto what = options_.upserts ? read_change(one, options_) : change();
  const bool is_delete_event = !is_tombstone && what && what->is_delete;
  const bool is_repeated_delete = options_.upserts && follows_its_delete(one, is_delete_event);
  if (route != nullptr && !route->is_null()) {
    if (is_delete_event && has_filler_route(one, *what, options_.route_field)) {
      return bad_data("A delete can't be routed, because its field " + options_.route_field +
                      " is empty or has its default, as if the source hadn't logged it. Put the field into the "
                      "record's key, or use iceberg.tables.route-by-topic");
    }
    return route->kind() == value_kind::string ? tables_for(route->text()) : tables_for(values::java_text(*route));
  }
  if (is_tombstone && is_repeated_delete) return none;
  return bad_data(is_tombstone ? "A tombstone can't be routed, because its key has no field " + options_.route_field +
                                     " and no delete event precedes it. Use iceberg.tables.route-by-topic, or with "
                                     "ExtractNewRecordState delete.tombstone.handling.mode=rewrite"
                               : "The record has no value in the route field " + options_.route_field);
}

result<std::span<const std::string>> table_router::tables_for(std::string_view route) {
  if (last_route_ == route) return last_tables_;
  last_route_.reset();
  last_tables_.clear();
  if (options_.is_dynamic) {
    if (!is_table_name(route))
      return bad_data("The route '" + std::string(route.substr(0, 100)) + "' isn't NAMESPACE.TABLE");
    last_tables_.push_back(s3::lower_case(std::string(route)));
    if (const auto other = table_names_.add(std::string(route), last_tables_.back())) {
      context_.log(connect::severity::warning,
                   "The routes " + *other + " and " + std::string(route) + " both become the table " +
                       last_tables_.back() + ", so their rows mix, and upserts with equal keys replace each other");
    }
  }
  for (const std::string& name : options_.tables) {
    const auto matches = options_.of_table(name).route.value_or(values::java_pattern()).matches(route);
    if (!matches) return bad_data(matches.error().message);
    if (*matches) last_tables_.push_back(name);
  }
  if (last_tables_.empty() && !std::exchange(has_warned_, true)) {
    context_.log(connect::severity::warning,
                 "Records that match no route-regex are dropped; the first has the route '" +
                     std::string(route.substr(0, 100)) + "'");
  }
  last_route_ = route;
  return last_tables_;
}

}  // namespace moldau::connectors::iceberg
