#include <nlohmann/json.hpp>

#include "sql/views/errors.hpp"
#include "sql/views/node.hpp"
#include "sql/views/plan.hpp"

namespace moldau::sql {
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(table_request, name, view, key_type, value_type, is_plain_name)
}  // namespace moldau::sql

namespace moldau::views {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(sort_column, column, is_descending, has_nulls_first)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(aggregate_call, kind, argument, is_distinct, order, scale)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(node, kind, inputs, types, is_append_only, key_count, source, sql, picked, calls,
                                   has_empty_group, join, matches_null, is_lookup, remembers_matches, order, offset,
                                   limit, rank, comparison)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(view_input, request, mode, columns)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(view_column, name, type)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(plan, inputs, columns, key, key_columns, uses_clock, is_stateless, order, time_zone,
                                   explanation, operators)

namespace {

/// It also covers the operators' state and the row format.
constexpr int plan_format_version = 1;

}  // namespace

std::string write_nodes(const std::vector<node>& nodes) {
  return nlohmann::json(nodes).dump();
}

std::vector<node> read_nodes(std::string_view text) {
  return nlohmann::json::parse(text).get<std::vector<node>>();
}

std::string write_plan(const plan& from) {
  nlohmann::json document = from;
  document["version"] = plan_format_version;
  return document.dump();
}

result<plan> read_plan(std::string_view text) {
  return catch_errors(errc::malformed, "the view's stored plan is damaged", [&] {
    const auto document = nlohmann::json::parse(text);
    if (const int version = document.at("version"); version != plan_format_version) {
      throw error{errc::unsupported_version,
                  fmt::format("the view's plan has the format version {}, but this release reads only version {}; "
                              "upgrade moldau, or create the view again",
                              version, plan_format_version)};
    }
    return document.get<plan>();
  });
}

}  // namespace moldau::views
