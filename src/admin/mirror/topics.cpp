#include "admin/mirror/topics.hpp"

#include <fmt/format.h>

#include <utility>

#include "admin/copy/applier.hpp"
#include "admin/copy/reader.hpp"
#include "admin/copy/survey/current_settings.hpp"
#include "admin/copy/survey/hidden_topics.hpp"
#include "admin/copy/survey/topic_survey.hpp"

namespace moldau::mirror {

bool is_never_mirrored(std::string_view topic) {
  return topic == config::mirror_state_topic || topic == "__remote_log_metadata";
}

rt::task<result<topic_table>> list_topics(site& at, const name_filter& chosen) {
  MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await at.wait(at.admin().list_topics()));
  topic_table out;
  for (const client::listed_topic& one : listed) {
    MOLDAU_CO_TRY_ASSIGN(const bool is_chosen, chosen.includes(one.name));
    if (!is_chosen || one.is_internal || is_never_mirrored(one.name)) continue;
    out[one.name] = {.id = one.id, .partitions = one.partitions, .replicas = one.replication_factor};
    if (one.partitions == 0) out[one.name].failure = at.named({errc::leader_not_available, "it has no partitions yet"});
  }
  co_return out;
}

rt::task<result<void>> check_hidden_topics(site& at, const name_filter& chosen, note_sink note) {
  if (chosen.has_only_names()) {
    MOLDAU_CO_TRY_ASSIGN(const topic_table visible, co_await list_topics(at, chosen));
    if (visible.size() == chosen.names().size()) co_return result<void>();
  }
  MOLDAU_CO_TRY_ASSIGN(const auto hidden, co_await copy::find_hidden_topics(at, chosen));
  if (!hidden.gap.empty() && !at.cluster()->is_closed())
    note("the copy lacks any topics that this user may not describe at the source, " + hidden.gap);
  if (hidden.names.empty()) co_return result<void>();
  co_return fail(errc::topic_authorization_failed,
                 fmt::format("this user may not describe {} at the source, so the copy lacks them: grant the right, or "
                             "exclude them",
                             copy::join_some(hidden.names)));
}

rt::task<result<topic_table>> describe_topics(site& at, const name_filter& chosen) {
  MOLDAU_CO_TRY_ASSIGN(topic_table topics, co_await list_topics(at, chosen));
  co_return co_await copy::read_topic_settings(at, std::move(topics));
}

rt::task<result<void>> confirm_topics(site& at, const name_filter& chosen, const topic_table& known) {
  const auto survey = co_await copy::survey_topics(*at.cluster());
  if (!survey) co_return std::unexpected(at.named(survey.error()));
  std::vector<client::listed_topic> listed;
  for (const auto& [name, topic] : known)
    listed.push_back({.name = name, .id = topic.id, .partitions = topic.partitions});
  const auto is_chosen = [&](const std::string& name) -> result<bool> {
    if (is_never_mirrored(name)) return false;
    return chosen.includes(name);
  };
  auto confirmed = survey->require_all_brokers();
  if (confirmed) confirmed = survey->confirm_topics(listed, is_chosen);
  if (!confirmed) co_return std::unexpected(at.named(confirmed.error()));
  co_return confirmed;
}

rt::task<result<topic_table>> list_confirmed_topics(site& at, const name_filter& chosen) {
  client::retry_timer timer(*at.cluster(), at.cluster()->options().api_timeout_ms);
  while (true) {
    MOLDAU_CO_TRY_ASSIGN(topic_table topics, co_await list_topics(at, chosen));
    const auto confirmed = co_await confirm_topics(at, chosen, topics);
    if (confirmed) co_return topics;
    if (!client::may_retry(confirmed.error().code) || !co_await timer.wait())
      co_return std::unexpected(confirmed.error());
  }
}

rt::task<result<topic_table>> describe_confirmed_topics(site& at, const name_filter& chosen) {
  MOLDAU_CO_TRY_ASSIGN(topic_table topics, co_await list_confirmed_topics(at, chosen));
  co_return co_await copy::read_topic_settings(at, std::move(topics));
}

rt::task<result<void>> find_newest_leaders(site& at, std::set<std::string> topics) {
  if (topics.empty()) co_return result<void>();
  const auto survey = co_await copy::survey_leaders(*at.cluster(), std::move(topics));
  if (!survey) co_return std::unexpected(at.named(survey.error()));
  if (const auto all = survey->require_all_brokers(); !all) co_return std::unexpected(at.named(all.error()));
  co_return result<void>();
}

rt::task<result<void>> confirm_settings(site& at, topic_table& topics, client::persistence how) {
  std::vector<std::string> names;
  for (const auto& [name, topic] : topics) names.push_back(name);
  const auto described = co_await copy::describe_current_settings(*at.cluster(), std::move(names), how);
  if (!described) co_return std::unexpected(at.named(described.error()));
  for (const auto& [name, entries] : *described) {
    topic_facts& topic = topics.at(name);
    if (!entries) {
      topic.failure = at.named(entries.error());
      continue;
    }
    topic = {.id = topic.id, .partitions = topic.partitions, .replicas = topic.replicas};
    topic.add_settings(*entries);
  }
  co_return result<void>();
}

rt::task<result<void>> read_copies(site& source, site& destination, const stored_state& state, copy::description& from,
                                   copy::description& to, copy::ledger& before) {
  const name_filter all;
  MOLDAU_CO_TRY_ASSIGN(from.topics, co_await list_topics(source, all));
  MOLDAU_CO_TRY_ASSIGN(to.topics, co_await describe_topics(destination, all));
  before.copies.clear();
  for (const auto& [name, topic] : to.topics) {
    const bool is_marked = topic.mirrors(source.id());
    if (state.is_promoted(name, source.id()) || !(is_marked || (topic.failure && state.topics.contains(name))))
      continue;
    before.copies.insert(name);
    const auto original = from.topics.find(name);
    // An unreadable marker is normal only for a new copy, which not every broker knows yet.
    if (original == from.topics.end() ||
        (is_marked ? are_different_topics(topic.marker->source_topic, original->second.id)
                   : topic.failure->code != errc::unknown_topic_or_partition))
      before.leftovers.insert(name);
  }
  co_return result<void>();
}

topic_planner::topic_planner(const site& source, const site& destination, const stored_state& state,
                             std::size_t replicas)
    : source_brokers_(source.broker_count()), destination_brokers_(destination.broker_count()), replicas_(replicas) {
  for (const auto& [name, layout] : state.layouts) {
    if (layout.source_cluster == source.id()) before_.layouts.emplace(name, layout);
  }
}

topic_planner::planned_copy topic_planner::plan(const std::string& name, const topic_facts& source,
                                                const topic_facts* copy) const {
  const copy::description from{.parts = {copy::part::topics}, .topics = {{name, source}}, .brokers = source_brokers_};
  copy::description to{.parts = {copy::part::topics}, .brokers = destination_brokers_};
  if (copy != nullptr) to.topics.emplace(name, *copy);
  auto made = copy::make_plan({.source = from, .destination = to, .before = before_, .replicas = replicas_});
  // Only filters can fail a plan.
  MOLDAU_ASSERT(made.has_value());
  return {.changes = std::move(made->topics[name]), .reports = std::move(made->reports)};
}

rt::task<result<void>> write_marker(site& at, std::string topic, std::optional<config::mirror_marker> marker,
                                    std::vector<client::config_change> changes) {
  using operation = client::config_change::operation;
  changes.push_back({.name = std::string(config::mirror_property),
                     .what = marker ? operation::set : operation::remove,
                     .value = marker ? marker->to_text() : ""});
  const client::config_resource resource{.name = std::move(topic)};
  co_return co_await copy::apply_settings(at, resource, std::move(changes));
}

}  // namespace moldau::mirror
