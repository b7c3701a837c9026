#include "streams/runtime/topics/stored_layout.hpp"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "streams/runtime/checks/new_stores.hpp"
#include "streams/runtime/commit/task_commit.hpp"
#include "streams/topology/former_layout.hpp"
#include "streams/topology/plan.hpp"
#include "streams/topology/serde_topics.hpp"
#include "streams/topology/start_conditions.hpp"

namespace moldau::streams {
namespace {

/// The application's traces in the cluster.
struct stored_layout {
  /// Without the application's id.
  std::set<std::string> topics = {};
  group_commits commits = {};
  /// Of all commits.
  program_facts facts = {};
  /// Some commit describes the application, so it hasn't been reset since.
  bool is_described = false;
  /// It has such a commit, or offsets and stores: other tools erase the description when they set offsets.
  bool has_run = false;

  [[nodiscard]] bool has_store(const store_spec& store) const {
    return topics.contains(store.name + "-changelog") || facts.mentions(store.name);
  }
};

std::set<std::string> optional_topics_of(const topology_parts& parts) {
  std::set<std::string> out;
  for (const auto& [topic, copy] : parts.input_copies) out.insert(copy);
  for (const auto& [topic, number] : parts.gathering_topics) out.insert(topic);
  return out;
}

bool has_default_values(const topology_parts& parts) {
  return parts.interpreter && parts.interpreter->has_default_values();
}

bool has_several_layouts(const topology_parts& parts) {
  return !optional_topics_of(parts).empty() || !parts.derived_names.empty() || !parts.stores_without_grace.empty() ||
         has_default_values(parts) ||
         std::ranges::any_of(parts.nodes, [](const auto& each) { return each.second.is_commutative; });
}

/// An instance may start while the group has no coordinator, if the topics alone tell the layout.
bool needs_commits(const topology_parts& parts, const stored_layout& found) {
  const auto has_topic = [&](const std::string& topic) { return found.topics.contains(topic); };
  const auto has_store = [&](const std::string& store) { return found.has_store(parts.stores.at(store)); };
  return has_default_values(parts) || !std::ranges::all_of(optional_topics_of(parts), has_topic) ||
         !std::ranges::all_of(parts.stores_without_grace, has_store);
}

rt::task<result<stored_layout>> find_stored_layout(client::admin& admin, const topology_parts& parts,
                                                   std::string application_id) {
  constexpr std::chrono::seconds timeout{10};
  stored_layout out;
  const std::string prefix = application_id + "-";
  MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await admin.list_topics());
  for (const client::listed_topic& topic : listed) {
    if (topic.name.starts_with(prefix)) out.topics.insert(topic.name.substr(prefix.size()));
  }
  auto commits = co_await admin.group_offsets(application_id).within(timeout);
  if (!commits && needs_commits(parts, out))
    co_return fail(commits.error().code, "the commits can't be read: " + commits.error().message);
  if (commits) out.commits = *std::move(commits);
  const bool has_stores =
      std::ranges::any_of(parts.stores, [&](const auto& each) { return out.has_store(each.second); });
  for (const auto& [partition, commit] : out.commits) {
    out.is_described |= !commit.metadata.empty();
    out.has_run |= has_stores || out.is_described;
  }
  out.facts = read_program_facts(parts, out.commits);
  co_return out;
}

bool has_read_inputs_directly(const topology_parts& parts, const stored_layout& found) {
  const auto has_topic = [&](const std::string& topic) { return found.topics.contains(topic); };
  return found.has_run && !found.facts.repartitions_inputs &&
         std::ranges::none_of(optional_topics_of(parts), has_topic);
}

result<void> adopt(const std::shared_ptr<topology>& in, const stored_layout& found, const std::string& application_id,
                   const std::map<std::string, std::int32_t>& sources) {
  const topology_parts& parts = in->parts();
  const auto is_in_use = [&](const std::string& topic) { return found.topics.contains(topic); };
  if (has_read_inputs_directly(parts, found)) read_all_inputs_directly(*in);
  use_numbered_names(*in, is_in_use);
  if (found.has_run && !parts.input_copies.empty()) {
    MOLDAU_TRY_ASSIGN(const application_plan plan, plan_application(in, application_id, sources));
    for (const std::string& topic : find_copies_that_reopen_windows(plan, found.commits)) remove_input_copy(*in, topic);
  }
  keep_sorting(*in, is_in_use);
  for (const std::string& store : parts.stores_without_grace) {
    if (!found.has_store(parts.stores.at(store)))
      return fail(errc::invalid_argument, describe_missing_grace(parts, store));
  }
  if (has_default_values(parts))
    MOLDAU_TRY(parts.interpreter->choose_value_form(!found.is_described || found.facts.has_plain_values));
  // A serde's subjects are named after its stores and topics.
  if (parts.reads_inputs_directly || !parts.stored_names.empty()) bind_serdes(parts, application_id);
  return {};
}

}  // namespace

std::shared_ptr<topology> copy_of(std::shared_ptr<const topology> original) {
  const auto both = std::make_shared<std::pair<std::shared_ptr<const topology>, topology>>();
  both->second.parts() = original->parts();
  both->first = std::move(original);
  return {both, &both->second};
}

rt::task<result<std::shared_ptr<const topology>>> adopt_stored_layout(client::admin& admin,
                                                                      std::shared_ptr<const topology> of,
                                                                      std::string application_id,
                                                                      std::map<std::string, std::int32_t> sources) {
  if (!has_several_layouts(of->parts())) co_return of;
  MOLDAU_CO_TRY_ASSIGN(const stored_layout found, co_await find_stored_layout(admin, of->parts(), application_id));
  const std::shared_ptr<topology> out = copy_of(std::move(of));
  MOLDAU_CO_TRY(adopt(out, found, application_id, sources));
  co_return std::shared_ptr<const topology>(out);
}

}  // namespace moldau::streams
