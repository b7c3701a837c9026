#include "router.hpp"

#include <utility>

#include "change.hpp"
#include "common/s3/config_keys.hpp"
#include "data/java_text.hpp"

namespace moldau::connectors::iceberg {

result<std::span<const std::string>> table_router::tables_of(const connect::record& one) {
  const std::span<const std::string> none;
  const bool is_tombstone = one.value.is_null();
  if (is_tombstone && !options_.upserts) return none;
  if (options_.routes_by_topic) return tables_for(one.topic);
  if (options_.route_field.empty()) return options_.tables;
  const value* const route = find_member(is_tombstone ? one.key : one.value, options_.route_field);
  if (route != nullptr && !route->is_null()) {
    return route->kind() == value_kind::string ? tables_for(route->text()) : tables_for(data::java_text(*route));
  }
  // In these streams a tombstone only repeats the delete event before it.
  if (is_tombstone && (options_.route_field.starts_with("source.") || !options_.cdc_field.empty())) return none;
  return bad_data(is_tombstone ? "A tombstone can't be routed, because its key has no field " + options_.route_field +
                                     ". Use iceberg.tables.route-by-topic"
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
  }
  for (const std::string& name : options_.tables) {
    const auto matches = options_.of_table(name).route.value_or(data::java_pattern()).matches(route);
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
