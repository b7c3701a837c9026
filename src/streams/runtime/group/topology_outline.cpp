#include "streams/runtime/group/topology_outline.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "core/bytes/murmur2.hpp"
#include "streams/state/replaced_rows.hpp"
#include "streams/topology/plan.hpp"

namespace moldau::streams {
namespace {

std::set<std::string> input_names(const application_plan& plan, std::size_t subtopology) {
  std::set<std::string> out;
  for (const std::string& name : plan.groups[subtopology].nodes) {
    const source_spec& source = plan.parts().at(name).source;
    for (const std::string& topic : source.topics) out.insert(plan.topic_in_cluster(topic));
    if (!source.pattern.empty()) out.insert("the pattern " + source.pattern);
  }
  return out;
}

std::vector<const store_spec*> stores_in(const application_plan& plan, std::size_t subtopology) {
  std::vector<const store_spec*> out = plan.stores_of({.subtopology = static_cast<std::int32_t>(subtopology)});
  // A program can share tasks whether or not it keeps replaced rows.
  std::erase_if(out, [](const store_spec* store) { return holds_replaced_rows(*store); });
  return out;
}

std::uint32_t hash_lines(const std::set<std::string>& lines) {
  return static_cast<std::uint32_t>(bytes::murmur2(as_bytes(fmt::format("{}", fmt::join(lines, "\n")))));
}

}  // namespace

topology_outline outline_of(const application_plan& plan) {
  topology_outline out;
  for (std::size_t i = 0; i < plan.groups.size(); ++i) {
    std::set<std::string> stores;
    for (const store_spec* store : stores_in(plan, i)) {
      stores.insert(fmt::format("{},{},{},{}", store->name, plan.changelog_of(*store), store->format, store->windows));
    }
    out.push_back({.inputs = hash_lines(input_names(plan, i)), .stores = hash_lines(stores)});
  }
  return out;
}

bool have_in_common(const topology_outline& one, const topology_outline& other, std::size_t subtopology) {
  return subtopology < one.size() && subtopology < other.size() && one[subtopology] == other[subtopology];
}

std::optional<std::string> describe_difference(const application_plan& plan, const topology_outline& leader) {
  const topology_outline own = outline_of(plan);
  for (std::size_t i = 0; i < own.size(); ++i) {
    if (plan.groups[i].is_global || have_in_common(own, leader, i)) continue;
    std::vector<std::string> stores;
    for (const store_spec* store : stores_in(plan, i)) stores.push_back(store->name);
    const char* const theirs = i >= leader.size()                  ? "no such sub-topology"
                               : leader[i].inputs != own[i].inputs ? "other inputs"
                                                                   : "other stores";
    return fmt::format("sub-topology {} has the inputs [{}] and the stores [{}], but the group's leader has {}", i,
                       fmt::join(input_names(plan, i), ", "), fmt::join(stores, ", "), theirs);
  }
  return std::nullopt;
}

}  // namespace moldau::streams
