#include "streams/topology/derived_names.hpp"

#include <algorithm>

#include "streams/topology/step_names.hpp"

namespace moldau::streams {

std::string derive_name(topology_parts& parts, const std::string& usual, std::string_view base,
                        std::string_view ending) {
  // Two joins of one stream share its repartition topic.
  if (const auto known = parts.derived_names.find(usual); known != parts.derived_names.end()) return known->second;
  if (!is_generated_name(usual) || base.empty() || is_generated_name(base)) return usual;
  if (parts.is_internal(usual + "-repartition")) return usual;
  std::string name = std::string(base).append(ending);
  if (usual_name_of(parts, name) != name) return usual;
  parts.derived_names[usual] = name;
  return name;
}

std::string usual_name_of(const topology_parts& parts, const std::string& name) {
  const auto found = std::ranges::find_if(parts.derived_names, [&](const auto& each) { return each.second == name; });
  return found == parts.derived_names.end() ? name : found->first;
}

}  // namespace moldau::streams
