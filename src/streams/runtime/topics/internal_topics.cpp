#include "streams/runtime/topics/internal_topics.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "streams/runtime/checks/abandoned_topics.hpp"
#include "streams/runtime/checks/lost_table_rows.hpp"
#include "streams/runtime/checks/new_stores.hpp"
#include "streams/runtime/checks/partition_check.hpp"
#include "streams/runtime/checks/stored_keys.hpp"
#include "streams/runtime/commit/store_formats.hpp"
#include "streams/runtime/commit/task_commit.hpp"
#include "streams/runtime/services/key_check.hpp"
#include "streams/runtime/task/failures.hpp"
#include "streams/runtime/topics/stored_layout.hpp"

namespace moldau::streams {
namespace {

using partition_numbers = std::map<std::string, std::int32_t>;

/// Of those topics that exist.
rt::task<result<partition_numbers>> partitions_now(client::admin& admin, std::vector<std::string> topics,
                                                   std::stop_token stop = {}) {
  partition_numbers out;
  if (topics.empty()) co_return out;
  MOLDAU_CO_TRY_ASSIGN(const auto described, co_await admin.describe_topics(std::move(topics)).stopped_by(stop));
  for (const auto& [name, topic] : described) {
    if (topic) {
      out[name] = static_cast<std::int32_t>(topic->partitions.size());
    } else if (topic.error().code != errc::unknown_topic_or_partition) {
      co_return moldau::fail(topic.error().code, fmt::format("topic {}: {}", name, topic.error().message));
    }
  }
  co_return out;
}

/// The topics that the topology names; with patterns, all topics of the cluster.
rt::task<result<partition_numbers>> source_partitions(client::admin& admin, const topology_parts& parts,
                                                      std::stop_token stop = {}) {
  MOLDAU_CO_TRY_ASSIGN(partition_numbers out, co_await partitions_now(admin, source_topics(parts), stop));
  if (!has_patterns(parts)) co_return out;
  MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await admin.list_topics().stopped_by(stop));
  for (const client::listed_topic& topic : listed) {
    if (!topic.is_internal && topic.partitions > 0)
      out.try_emplace(topic.name, static_cast<std::int32_t>(topic.partitions));
  }
  co_return out;
}

/// Brokers before Kafka 3.6 don't know this setting, and by default have no such limit.
constexpr const char* future_limit_setting = "message.timestamp.after.max.ms";

client::new_topic describe_new(const planned_topic& topic, const application_options& options,
                               bool lifts_future_limit) {
  client::new_topic out{.name = topic.name,
                        .partitions = topic.partitions,
                        .replication_factor = options.replication_factor,
                        .configs = topic.settings};
  // The application's own topics must take every time that it has accepted from its input.
  if (lifts_future_limit) out.configs[future_limit_setting] = std::to_string(INT64_MAX);
  if (topic.is_changelog) {
    out.configs["message.timestamp.type"] = "CreateTime";
    // The stores ask for their retention and the usual extra time.
    const std::int64_t usual_extra_ms = application_options{}.changelog_extra_retention_ms;
    const auto retention = out.configs.find("retention.ms");
    std::int64_t ms = 0;
    if (retention != out.configs.end()) {
      std::from_chars(retention->second.data(), retention->second.data() + retention->second.size(), ms);
    }
    if (ms >= usual_extra_ms) {
      ms -= usual_extra_ms;
      retention->second = std::to_string(ms + std::min(options.changelog_extra_retention_ms, INT64_MAX - ms));
    }
  }
  for (const auto* settings : {&options.topic_settings, &topic.chosen_settings}) {
    for (const auto& [name, value] : *settings) out.configs[name] = value;
  }
  return out;
}

std::vector<std::string> internal_names(const application_plan& plan) {
  std::vector<std::string> out;
  for (const planned_topic& topic : plan.internal_topics) out.push_back(topic.name);
  return out;
}

rt::task<result<void>> create_missing(client::admin& admin, const application_plan& plan,
                                      const application_options& options, bool lifts_future_limit) {
  MOLDAU_CO_TRY_ASSIGN(const partition_numbers found, co_await partitions_now(admin, internal_names(plan)));
  std::vector<client::new_topic> missing;
  for (const planned_topic& topic : plan.internal_topics) {
    if (!found.contains(topic.name)) missing.push_back(describe_new(topic, options, lifts_future_limit));
  }
  if (options.dead_letter_topic == default_dead_letter_topic(options)) {
    const std::vector<std::string> names{options.dead_letter_topic};
    MOLDAU_CO_TRY_ASSIGN(const partition_numbers dead_letters, co_await partitions_now(admin, names));
    // Dead letters have the timestamps of their records, and must outlast those.
    client::new_topic topic{.name = names.front(), .partitions = 1, .replication_factor = options.replication_factor};
    topic.configs["retention.ms"] = "-1";
    if (dead_letters.empty()) missing.push_back(std::move(topic));
  }
  if (missing.empty()) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(const auto made, co_await admin.create_topics(std::move(missing)));
  for (const auto& [name, outcome] : made) {
    // Another instance may have been quicker.
    if (!outcome && outcome.error().code != errc::topic_already_exists) {
      co_return moldau::fail(outcome.error().code,
                             fmt::format("topic {} can't be made: {}", name, outcome.error().message));
    }
  }
  co_return result<void>();
}

/// Nothing for no limit.
std::optional<std::int64_t> parse_retention_ms(std::string_view text) {
  std::int64_t ms = -1;
  std::from_chars(text.data(), text.data() + text.size(), ms);
  return ms < 0 ? std::nullopt : std::optional(ms);
}

/// The retention that a changelog's store asks for; nothing if it needs none, or if the user has chosen one.
std::optional<std::int64_t> wanted_retention_ms(const planned_topic& topic, const application_options& options) {
  const std::string setting = "retention.ms";
  if (!topic.is_changelog || !topic.settings.contains(setting) || topic.chosen_settings.contains(setting) ||
      options.topic_settings.contains(setting)) {
    return std::nullopt;
  }
  return parse_retention_ms(describe_new(topic, options, false).configs.at(setting));
}

rt::task<result<void>> raise_retention(client::admin& admin, const application_options& options,
                                       client::config_resource topic, std::int64_t from_ms, std::int64_t to_ms) {
  std::map<client::config_resource, std::vector<client::config_change>> changes;
  changes[topic].push_back({.name = "retention.ms", .value = std::to_string(to_ms)});
  const auto outcomes = co_await admin.alter_configs(std::move(changes));
  const result<void> raised = outcomes ? outcomes->at(topic) : result<void>(std::unexpected(outcomes.error()));
  const std::string change = fmt::format("retention.ms of {} from {} to {}", topic.name, from_ms, to_ms);
  if (raised) {
    options.client.log(client::log_severity::info, "raised " + change);
    co_return result<void>();
  }
  const std::string why =
      fmt::format("the store's windows need a rise of {}, which failed: {}", change, raised.error().message);
  // Rows of open windows would be deleted, not only the margin.
  if (from_ms < to_ms - options.changelog_extra_retention_ms) co_return moldau::fail(raised.error().code, why);
  options.client.log(client::log_severity::warn, why);
  co_return result<void>();
}

/// A store keeps its rows longer after a rise of the grace period, and so must its changelog. It is never lowered.
rt::task<result<void>> raise_retentions(client::admin& admin, const application_plan& plan,
                                        const application_options& options) {
  std::map<std::string, std::int64_t> wanted;
  std::vector<client::config_resource> resources;
  for (const planned_topic& topic : plan.internal_topics) {
    const std::optional<std::int64_t> ms = wanted_retention_ms(topic, options);
    if (!ms) continue;
    wanted[topic.name] = *ms;
    resources.push_back({.name = topic.name});
  }
  if (resources.empty()) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(const auto described, co_await admin.describe_configs(std::move(resources)));
  for (const auto& each : described) {
    const client::config_resource& topic = each.first;
    if (!each.second) {
      const error& why = each.second.error();
      // The topic has just been created, and this broker doesn't know it yet.
      if (why.code == errc::unknown_topic_or_partition) continue;
      const std::string text = fmt::format("retention.ms of {} can't be checked: {}", topic.name, why.message);
      if (why.retriable()) co_return moldau::fail(why.code, text);
      options.client.log(client::log_severity::warn, text);
      continue;
    }
    const auto setting = std::ranges::find(*each.second, "retention.ms", &client::config_entry::name);
    if (setting == each.second->end()) continue;
    const std::optional<std::int64_t> now_ms = parse_retention_ms(setting->value.value_or(""));
    if (!now_ms || *now_ms >= wanted.at(topic.name)) continue;
    MOLDAU_CO_TRY(co_await raise_retention(admin, options, topic, *now_ms, wanted.at(topic.name)));
  }
  co_return result<void>();
}

rt::task<result<void>> check_partitions(client::admin& admin, const application_plan& plan, std::stop_token stop) {
  MOLDAU_CO_TRY_ASSIGN(const partition_numbers found, co_await partitions_now(admin, internal_names(plan), stop));
  for (const planned_topic& topic : plan.internal_topics) {
    const auto now = found.find(topic.name);
    if (now == found.end() || now->second == topic.partitions) continue;
    // The largest topic that a pattern matched may have been deleted, which moves no key.
    if (now->second > topic.partitions && !plan.patterns.empty()) continue;
    co_return moldau::fail(
        errc::invalid_partitions,
        fmt::format(
            "topic {0} has {1} partitions and the application needs {2}, because the topics that it reads have "
            "changed and keys have moved. If no moved key has been processed yet, which the next start checks, you can "
            "keep the rows of its named stores: read each such topic as a stream, and "
            "call repartition() with {1} partitions before its other steps; for a table, follow that with to_table(). "
            "A reset alone gives partial results unless all stores follow a change of the key. To start over with {2} "
            "partitions, {3}{4}",
            topic.name, now->second, topic.partitions, split_keys_remedy(plan.application_id),
            plan.parts().input_copies.empty() ? ""
                                              : ". If no topic has changed, the cause is a new join of two stores with "
                                                "different numbers of partitions, and that reset is enough"));
  }
  co_return result<void>();
}

/// They serve only a warning, so the application needs no right to read them.
rt::task<void> find_output_retentions(client::admin& admin, application_plan& plan, partition_numbers outputs) {
  std::vector<client::config_resource> resources;
  for (const auto& [topic, partitions] : outputs) resources.push_back({.name = topic});
  const auto described = co_await admin.describe_configs(std::move(resources)).within(std::chrono::seconds(10));
  if (!described) co_return;
  for (const auto& [topic, entries] : *described) {
    if (!entries) continue;
    std::map<std::string, std::string> settings;
    for (const client::config_entry& each : *entries) settings[each.name] = each.value.value_or("");
    if (!settings["cleanup.policy"].contains("delete") || settings["message.timestamp.type"] == "LogAppendTime")
      continue;
    if (const auto ms = parse_retention_ms(settings["retention.ms"]))
      plan.output_retentions_ms[topic.name] = settings["moldau.log.keep.old.records"] == "true" ? INT64_MAX : *ms;
  }
}

rt::task<void> inspect_outputs(client::admin& admin, application_plan& plan, const application_options& options) {
  std::set<std::string> outputs;
  for (const auto& [name, node] : plan.parts().nodes) {
    if (node.kind != node_kind::sink || node.sink.topic.empty()) continue;
    if (!plan.parts().is_internal(node.sink.topic)) outputs.insert(node.sink.topic);
  }
  if (!options.dead_letter_topic.empty() && options.dead_letter_topic != default_dead_letter_topic(options))
    outputs.insert(options.dead_letter_topic);
  if (!plan.parts().late_topic.empty()) outputs.insert(plan.parts().late_topic);
  const auto found = co_await partitions_now(admin, std::vector(outputs.begin(), outputs.end()));
  for (const std::string& topic : outputs) {
    if (!found || found->contains(topic)) continue;
    options.client.log(client::log_severity::warn,
                       fmt::format("topic {} doesn't exist: nothing is committed while records wait for it", topic));
  }
  if (found && !found->empty()) co_await find_output_retentions(admin, plan, *found);
}

/// For a group without commits of the users' topics. A crash during the very first commit looks the same, so this is no
/// refusal.
rt::task<void> warn_of_lost_offsets(client::admin& admin, const application_plan& plan,
                                    const application_options& options, partition_numbers existing) {
  std::map<topic_partition, client::offset_spec> changelogs;
  for (const planned_topic& topic : plan.internal_topics) {
    for (std::int32_t number = 0; topic.is_changelog && number < existing[topic.name]; ++number) {
      changelogs[{topic.name, partition_id(number)}] = client::offset_spec::latest();
    }
  }
  if (changelogs.empty()) co_return;
  const auto ends = co_await admin.list_offsets(std::move(changelogs), client::isolation::read_committed)
                        .within(std::chrono::seconds(10));
  if (!ends) co_return;
  const auto filled =
      std::ranges::find_if(*ends, [](const auto& each) { return each.second && each.second->offset.value() > 0; });
  if (filled == ends->end()) co_return;
  options.client.log(
      client::log_severity::warn,
      fmt::format(
          "the application has state in {}, but no committed offsets: they may have expired "
          "(offsets.retention.minutes), or been deleted with the input topics. It starts where auto.offset.reset says, "
          "so its stores may count records twice or miss some. To start over, stop all "
          "instances and run `moldau streams reset {} --execute`",
          filled->first.topic, plan.application_id));
}

/// Each task checks its own commit too. But by then a task without any commit may have written rows in the new format.
rt::task<result<void>> check_committed_formats(client::admin& admin, application_plan& plan,
                                               const application_options& options, client::partitioner usual) {
  constexpr std::chrono::seconds timeout{10};
  std::vector<const store_spec*> stores;
  for (const auto& [name, store] : plan.parts().stores) stores.push_back(&store);
  const auto commits = co_await admin.group_offsets(plan.application_id).within(timeout);
  plan.may_have_abandoned_topics = !commits || mentions_abandoned_topics(*commits, plan);
  // An instance may start while the group has no coordinator.
  if (!commits) co_return result<void>();
  keep_partitioners(plan, usual, *commits);
  result<void> batches;
  for (const auto& [partition, commit] : *commits) {
    const program_facts committed = read_commit(plan.parts(), partition.topic, commit.metadata).program;
    MOLDAU_CO_TRY(check_formats(plan.parts(), stores, committed, plan.application_id));
    if (batches) batches = check_waiting_records(plan.parts(), committed);
  }
  if (!batches) {
    // Running instances finish their batches before they give up their tasks.
    const std::string& id = plan.application_id;
    const std::vector<std::string> ids{id};
    const auto groups = co_await admin.describe_groups(ids).within(timeout);
    if (!groups || !groups->at(id) || groups->at(id)->members.empty()) co_return batches;
  }
  MOLDAU_CO_TRY_ASSIGN(const partition_numbers found, co_await partitions_now(admin, internal_names(plan)));
  const auto is_internal = [&](const auto& each) { return found.contains(each.first.topic); };
  if (std::ranges::all_of(*commits, is_internal)) co_await warn_of_lost_offsets(admin, plan, options, found);
  std::set<std::string> existing;
  for (const auto& [topic, partitions] : found) existing.insert(topic);
  co_return check_new_stores(plan, options, *commits, existing);
}

/// An application keeps the form of keys that its commits have, since its stores and topics hold them that way.
rt::task<result<void>> choose_key_form(client::admin& admin, const application_plan& plan,
                                       const application_options& options, const client::consumer_options& reading) {
  interpreter_hooks* const interpreter = plan.parts().interpreter.get();
  if (interpreter == nullptr || !interpreter->has_ambiguous_keys()) co_return result<void>();
  std::optional<bool> is_canonical;
  if (!plan.inputs.empty() || !plan.patterns.empty()) {
    const auto commits = co_await admin.group_offsets(plan.application_id);
    if (!commits) co_return fail(commits.error().code, "the commits can't be read: " + commits.error().message);
    for (const auto& [partition, commit] : *commits) {
      if (commit.metadata.empty()) continue;
      is_canonical = is_canonical.value_or(true) &&
                     read_commit(plan.parts(), partition.topic, commit.metadata).program.has_canonical_keys;
    }
  }
  const bool was_canonical = interpreter->uses_canonical_keys();
  if (was_canonical && !is_canonical.has_value()) MOLDAU_CO_TRY(co_await check_stored_keys(admin, reading, plan));
  MOLDAU_CO_TRY(interpreter->choose_key_form(is_canonical));
  if (was_canonical && !interpreter->uses_canonical_keys()) {
    options.client.log(
        client::log_severity::warn,
        fmt::format("the application's state is of release 0.5, so keys are equal only if their bytes "
                    "are: confirm that with canonical_keys=False, or run `moldau streams reset {} --execute`",
                    plan.application_id));
  }
  co_return result<void>();
}

/// An unreadable record would become a dead letter, be read again, and so on without end.
result<void> check_dead_letters_are_not_matched(const topology_parts& parts, const application_options& options) {
  if (options.dead_letter_topic.empty()) return {};
  MOLDAU_TRY_ASSIGN(const node_spec* const source,
                    pattern_source_of(parts, options.application_id, options.dead_letter_topic));
  if (source == nullptr) return {};
  return moldau::fail(errc::invalid_argument,
                      fmt::format("the dead-letter topic {} matches the pattern {}, so failed records would be read "
                                  "again without end: change one of the two",
                                  options.dead_letter_topic, source->source.pattern));
}

}  // namespace

rt::task<result<application_plan>> prepare_topics(client::admin& admin, std::shared_ptr<const topology> of,
                                                  const application_options& options,
                                                  const client::consumer_options& reading,
                                                  client::partitioner partitioner) {
  MOLDAU_CO_TRY(check_dead_letters_are_not_matched(of->parts(), options));
  MOLDAU_CO_TRY_ASSIGN(const partition_numbers sources, co_await source_partitions(admin, of->parts()));
  MOLDAU_CO_TRY_ASSIGN(of, co_await adopt_stored_layout(admin, of, options.application_id, sources));
  MOLDAU_CO_TRY_ASSIGN(const application_plan first, plan_application(of, options.application_id, sources));
  MOLDAU_CO_TRY_ASSIGN(const partition_numbers existing, co_await partitions_now(admin, internal_names(first)));
  MOLDAU_CO_TRY_ASSIGN(application_plan plan,
                       plan_application(std::move(of), options.application_id, sources, existing));
  MOLDAU_CO_TRY(co_await check_committed_formats(admin, plan, options, partitioner));
  MOLDAU_CO_TRY(co_await choose_key_form(admin, plan, options, reading));
  result<void> created = co_await create_missing(admin, plan, options, true);
  if (!created && created.error().code == errc::invalid_config) {
    created = co_await create_missing(admin, plan, options, false);
  }
  MOLDAU_CO_TRY(created);
  MOLDAU_CO_TRY(co_await check_partitions(admin, plan, std::stop_token()));
  MOLDAU_CO_TRY(co_await raise_retentions(admin, plan, options));
  co_await inspect_outputs(admin, plan, options);
  co_await warn_of_lost_table_rows(admin, plan, options);
  co_return plan;
}

rt::task<result<void>> check_topics(client::admin& admin, const application_plan& running, std::stop_token stop) {
  MOLDAU_CO_TRY_ASSIGN(partition_numbers sources, co_await source_partitions(admin, running.parts(), stop));
  // A pattern whose topics have all been deleted must not hold up the other tasks.
  sources.insert(running.matched_topics.begin(), running.matched_topics.end());
  partition_numbers existing;
  for (const planned_topic& topic : running.internal_topics) existing[topic.name] = topic.partitions;
  MOLDAU_CO_TRY_ASSIGN(const application_plan plan,
                       plan_application(running.of, running.application_id, sources, existing));
  co_return co_await check_partitions(admin, plan, stop);
}

}  // namespace moldau::streams
