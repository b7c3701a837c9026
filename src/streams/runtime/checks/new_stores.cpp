#include "streams/runtime/checks/new_stores.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "streams/runtime/checks/abandoned_topics.hpp"
#include "streams/runtime/commit/store_formats.hpp"
#include "streams/runtime/commit/table_topics.hpp"
#include "streams/runtime/commit/task_commit.hpp"
#include "streams/state/replaced_rows.hpp"
#include "streams/state/waiting_records.hpp"
#include "streams/topology/derived_names.hpp"

namespace moldau::streams {
namespace {

/// One of `read_topics` whose records lead to the store. An internal topic that exists keeps its unread records, so
/// the search ends there.
std::optional<std::string> find_read_input(const application_plan& plan, const std::string& store,
                                           const std::set<std::string>& read_topics,
                                           const std::set<std::string>& existing_topics) {
  const topology_parts& parts = plan.parts();
  // The node that writes a store comes before the joins that read it.
  const auto writer = std::ranges::find_if(
      parts.order, [&](const std::string& name) { return std::ranges::count(parts.at(name).stores, store) > 0; });
  if (writer == parts.order.end()) return std::nullopt;
  std::set<std::string> seen;
  for (std::vector<std::string> next{*writer}; !next.empty();) {
    const node_spec& node = parts.at(next.back());
    next.pop_back();
    if (!seen.insert(node.name).second) continue;
    next.insert(next.end(), node.parents.begin(), node.parents.end());
    next.insert(next.end(), node.time_peers.begin(), node.time_peers.end());
    for (const std::string& topic : read_topics) {
      if (node.pattern && plan.matched_topics.contains(topic) && node.pattern->matches(topic)) return topic;
    }
    for (const std::string& topic : node.source.topics) {
      if (read_topics.contains(plan.topic_in_cluster(topic))) return plan.topic_in_cluster(topic);
      if (!parts.is_internal(topic) || existing_topics.contains(plan.topic_in_cluster(topic))) continue;
      for (const auto& [name, sink] : parts.nodes) {
        if (sink.sink.topic != topic) continue;
        // A foreign-key join looks up the right table's rows, so it needs only the left table's records.
        const bool is_of_foreign_key = !parts.internal_topics.at(topic).partitioned_like.empty();
        next.push_back(is_of_foreign_key ? sink.parents.front() : name);
      }
    }
  }
  return std::nullopt;
}

/// The internal topics that the last version of the program didn't write. Their commits are of a version before it.
std::set<std::string> find_unwritten_topics(const application_plan& plan, const group_commits& commits) {
  std::set<std::string> committed_topics;
  for (const auto& [partition, commit] : commits) committed_topics.insert(partition.topic);
  std::set<std::string> out;
  for (const auto& [topic, input] : plan.inputs) {
    if (plan.parts().is_internal(input.topic)) out.insert(topic);
  }
  // The writer of a copy commits nothing until the copied topic has a record.
  for (const auto& [topic, copy] : plan.parts().input_copies) {
    const std::string name = plan.topic_in_cluster(copy);
    if (!committed_topics.contains(topic) && committed_topics.contains(name)) out.erase(name);
  }
  const std::vector<name_id> written = read_program_facts(plan.parts(), commits).written_topics;
  std::erase_if(out, [&](const std::string& topic) { return std::ranges::contains(written, id_of(topic)); });
  return out;
}

/// A store of the commits that the program no longer has, and whose default name differs only in the step's number.
std::optional<std::string> find_former_name(const topology_parts& parts, const store_spec& store,
                                            const program_facts& committed) {
  constexpr std::size_t digits = 10;
  constexpr std::int32_t removed_steps_max = 200;
  std::string former = usual_name_of(parts, store.name);
  const std::size_t at = former.find("-000000");
  if (at == std::string::npos) return std::nullopt;
  for (std::int32_t number = 0; number < parts.next_number + removed_steps_max; ++number) {
    former.replace(at + 1, digits, fmt::format("{:010}", number));
    if (!parts.stores.contains(former) && committed.mentions(former)) return former;
  }
  return std::nullopt;
}

result<void> check_table_topics(const application_plan& plan, const application_options& options,
                                const group_commits& commits) {
  const std::optional<replaced_topic> found = find_replaced_topic(plan.parts(), commits);
  if (!found) return {};
  const std::string problem = fmt::format(
      "store {0} has the rows of another topic than {1}, {2}. To drop those rows, stop all instances and run `moldau "
      "streams reset {3} --execute`. To keep them, for example if {1} has the same keys, run `moldau group reset {3} "
      "--to +0 --accept-state-loss --execute` instead",
      found->store, found->topic,
      found->is_recreated ? "which has no committed offsets and seems to have been deleted and created again"
                          : "which its table now reads",
      plan.application_id);
  // With at-least-once, a later task may commit before the first commit of the table's topic.
  const bool is_certain = !found->is_recreated || options.guarantee == guarantee::exactly_once;
  if (is_certain) return fail(errc::invalid_argument, problem);
  options.client.log(client::log_severity::warn, problem);
  return {};
}

std::string_view describe_stale_rows(const topology_parts& parts, const store_spec& store) {
  const bool is_of_table = std::ranges::any_of(parts.nodes, [&](const auto& each) {
    return each.second.counts_group_members && each.second.stores.front() == store.name;
  });
  if (is_of_table) return "it may subtract other values for the table's rows than it has added, and keep wrong totals";
  if (parts.contents.at(store.name).is_state) return "it may mix the keys of two groupings";
  return "it keeps the rows that the former steps have computed";
}

/// A table's aggregate subtracts each old row by the present steps, so their change leaves wrong totals for good. A
/// stored table's row stays outdated until its next update, which may never come.
result<void> check_changed_steps(const application_plan& plan, const application_options& options,
                                 const store_spec& store, const std::vector<program_facts>& commits) {
  const topology_parts& parts = plan.parts();
  const auto differs = [&](const program_facts& each) { return has_changed_steps(parts, store, each); };
  if (std::ranges::none_of(commits, differs)) return {};
  std::string problem = fmt::format(
      "the steps before store {} have changed, so {}: undo the change, or stop all instances and run `moldau streams "
      "reset {} --execute`",
      store.name, describe_stale_rows(parts, store), plan.application_id);
  if (parts.interpreter) {
    const store_contents& contents = parts.contents.at(store.name);
    // The program can't name the store of a foreign-key join's subscriptions.
    const std::string how = store.format.contains("subscriptions")
                                ? "give the foreign-key join store=ms.Store("
                                : fmt::format(R"(pass the store as ms.Store("{}", )", store.name);
    problem += fmt::format(R"(. If the change gives the same results for all earlier records, or if you accept the )"
                           R"(difference, {}accept_steps="{}"))",
                           how, contents.steps);
    if (contents.depends_on_steps) return fail(errc::invalid_argument, problem);
  }
  options.client.log(client::log_severity::warn, problem);
  return {};
}

}  // namespace

std::vector<std::string> find_copies_that_reopen_windows(const application_plan& plan, const group_commits& commits) {
  const topology_parts& parts = plan.parts();
  const std::set<std::string> unwritten_topics = find_unwritten_topics(plan, commits);
  const program_facts committed = read_program_facts(parts, commits);
  // Steps that already follow a repartition topic keep their times in its commits.
  program_facts staying;
  for (const auto& [partition, commit] : commits) {
    const auto input = plan.inputs.find(partition.topic);
    if (input == plan.inputs.end() || unwritten_topics.contains(partition.topic)) continue;
    if (parts.is_internal(input->second.topic))
      staying.merge(read_commit(parts, partition.topic, commit.metadata).program);
  }
  const auto has_times = [&](const std::string& name) {
    const node_spec& node = parts.at(name);
    return std::ranges::any_of(node.stores, [&](const std::string& each) {
      const store_spec& store = parts.stores.at(each);
      const bool is_timed = store.kind != store_kind::key_value || store.history_ms || !node.suppression_store.empty();
      return is_timed && !holds_replaced_rows(store) && !holds_waiting_records(store) && committed.mentions(each) &&
             !staying.mentions(each);
    });
  };
  std::vector<std::string> out;
  for (const auto& [topic, copy] : parts.input_copies) {
    const std::string name = plan.topic_in_cluster(copy);
    const std::vector<std::string>& readers = plan.groups[plan.inputs.at(name).subtopology].nodes;
    if (unwritten_topics.contains(name) && std::ranges::any_of(readers, has_times)) out.push_back(topic);
  }
  return out;
}

result<void> check_new_stores(const application_plan& plan, const application_options& options,
                              const group_commits& commits, const std::set<std::string>& existing_topics) {
  std::set<std::string> read_topics;
  program_facts committed;
  std::vector<program_facts> each_commit;
  for (const auto& [partition, commit] : commits) {
    // Offsets without metadata were chosen by a reset.
    if (commit.offset.value() > 0 && !commit.metadata.empty()) read_topics.insert(partition.topic);
    committed.merge(each_commit.emplace_back(read_commit(plan.parts(), partition.topic, commit.metadata).program));
  }
  MOLDAU_TRY(check_table_topics(plan, options, commits));
  for (const auto& [name, store] : plan.parts().stores)
    MOLDAU_TRY(check_changed_steps(plan, options, store, each_commit));
  std::set<std::string> last_read_topics = read_topics;
  std::set<std::string> written_topics = existing_topics;
  const std::set<std::string> unwritten_topics = find_unwritten_topics(plan, commits);
  for (const std::string& topic : unwritten_topics) {
    last_read_topics.erase(topic);
    written_topics.erase(topic);
  }
  const auto warn = [&](const std::string& finding) {
    options.client.log(
        client::log_severity::warn,
        fmt::format("{}. If its results depend on them, stop all instances and run `moldau streams reset {} --execute`",
                    finding, plan.application_id));
  };
  for (const auto& [name, store] : plan.parts().stores) {
    if (!store.logged || !store.source_topic.empty() || plan.parts().batch_stores.contains(name)) continue;
    if (holds_replaced_rows(store) || holds_waiting_records(store)) continue;
    if (committed.of(name).holds_results && !plan.parts().stores_with_held_results.contains(name)) {
      options.client.log(
          client::log_severity::warn,
          fmt::format("store {} no longer holds its results back, as with emit_on_close or suppress. The results that "
                      "the last version still held are sent only if their rows change again. To get them all, stop "
                      "all instances and run `moldau streams reset {} --execute`",
                      name, plan.application_id));
    }
    if (committed.mentions(name)) {
      // Commits name the written topics since they name the ends of changelogs.
      if (committed.of(name).changelog_end == 0) continue;
      const std::optional<std::string> own = find_read_input(plan, name, read_topics, existing_topics);
      if (!own || last_read_topics.contains(*own)) continue;
      if (const auto missed = find_read_input(plan, name, last_read_topics, written_topics)) {
        warn(fmt::format("store {} lacks the records of {} that a version of the program without it has read", name,
                         *missed));
      }
      continue;
    }
    // Commits of early releases name no stores, and none names a store without a format.
    if ((committed == program_facts() || store.format.empty()) && existing_topics.contains(plan.changelog_of(store)))
      continue;
    const std::optional<std::string> topic = find_read_input(plan, name, read_topics, existing_topics);
    if (!topic) continue;
    if (const std::optional<std::string> former = find_former_name(plan.parts(), store, committed)) {
      return fail(errc::invalid_argument,
                  fmt::format("store {} is now called {}, because it had no name of its own and the steps before it "
                              "have changed, so its rows would be lost. "
                              "Undo the change, or give the store a name, with which it starts empty. To fill it "
                              "again, stop all instances and run `moldau streams reset {} --execute`",
                              *former, name, plan.application_id));
    }
    warn(fmt::format("store {} is new, and lacks the records of {} that the application has already read", name,
                     *topic));
  }
  return {};
}

}  // namespace moldau::streams
