#include "admin/copy/survey/topic_survey.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include "admin/copy/messages.hpp"
#include "client/cluster/cluster.hpp"
#include "client/concurrently.hpp"
#include "core/wire/protocol/metadata_request.hpp"
#include "core/wire/protocol/metadata_response.hpp"

namespace moldau::copy {
namespace {

/// Brokers before Kafka 2.8 report no topic ids.
bool is_covered_by(const topic_survey::description& seen, const client::listed_topic& listed) {
  return (seen.id.is_zero() || listed.id.is_zero() || seen.id == listed.id) && seen.epochs.size() <= listed.partitions;
}

result<void> require_agreement(std::string_view subject, const std::vector<std::string>& disputed) {
  if (disputed.empty()) return {};
  return fail(
      errc::unknown_topic_or_partition,
      fmt::format("the brokers disagree about {} {}; one of them has outdated metadata", subject, join_some(disputed)));
}

using wire::protocol::metadata_request;
using wire::protocol::metadata_response;

bool has_newer_leader(const metadata_response& response, const client::cluster_view& view) {
  return std::ranges::any_of(response.topics, [&](const auto& topic) {
    return topic.name && std::ranges::any_of(topic.partitions, [&](const auto& partition) {
             const client::partition_view* known = view.partition(*topic.name, partition.partition_index);
             return known == nullptr || known->leader_epoch < partition.leader_epoch;
           });
  });
}

void add_response(broker_id broker, const metadata_response& response, topic_survey& to) {
  for (const auto& topic : response.topics) {
    if (!topic.name) continue;
    topic_survey::description seen{.broker = broker, .id = topic.topic_id, .is_internal = topic.is_internal};
    for (const auto& one : topic.partitions) seen.epochs[one.partition_index] = one.leader_epoch;
    to.topics[std::string(*topic.name)].push_back(std::move(seen));
  }
  std::erase_if(to.unfenced, [&](const auto& known) {
    return std::ranges::none_of(response.brokers, [&](const auto& one) { return one.node_id == known.first; });
  });
}

rt::task<result<void>> survey_broker(client::cluster& of, broker_id broker, rt::endpoint address,
                                     metadata_request request, topic_survey& into) {
  const bool names_topics = request.topics.has_value();
  const auto cluster_id = of.view().cluster_id();
  const auto link = co_await of.connect(std::move(address), client::link_use::general);
  if (!link) co_return std::unexpected(of.with_cause(link.error()));
  const auto response = co_await (*link)->call<metadata_response>(std::move(request), {.version_min = 4});
  if (!response) co_return std::unexpected(of.with_cause(response.error()));
  const metadata_response& metadata = response->message;
  if (metadata.error_code != errc::none) co_return fail(metadata.error_code, "it has no metadata");
  if (metadata.cluster_id && *metadata.cluster_id != cluster_id)
    co_return fail(errc::inconsistent_cluster_id, "its address leads to another cluster");
  add_response(broker, metadata, into);
  if (names_topics && has_newer_leader(metadata, of.view())) {
    const auto now = std::chrono::duration_cast<std::chrono::milliseconds>(of.world().now().time_since_epoch());
    of.view().apply(metadata, now.count());
  }
  co_return result<void>();
}

rt::task<result<topic_survey>> survey_brokers(client::cluster& of, metadata_request request) {
  MOLDAU_CO_TRY(co_await of.refresh({}));
  // A copy, since a response may replace the view's brokers.
  const std::map<broker_id, client::node_view> brokers = of.view().nodes();
  topic_survey out;
  for (const auto& [id, node] : brokers) out.unfenced[id] = node.at;
  co_await client::for_each_concurrently(brokers, [&](const auto& broker) -> rt::task<void> {
    const auto done = co_await survey_broker(of, broker.first, broker.second.at, request, out);
    if (!done) out.silent.emplace(broker.first, done.error());
  });
  co_return out;
}

}  // namespace

rt::task<result<topic_survey>> survey_topics(client::cluster& of) {
  metadata_request request{.allow_auto_topic_creation = false};
  request.topics.reset();
  co_return co_await survey_brokers(of, std::move(request));
}

rt::task<result<topic_survey>> survey_leaders(client::cluster& of, std::set<std::string> topics) {
  metadata_request request{.allow_auto_topic_creation = false};
  for (const std::string& name : topics) request.topics->push_back({.name = name});
  co_return co_await survey_brokers(of, std::move(request));
}

result<void> topic_survey::require_all_brokers() const {
  if (silent.empty()) return {};
  const auto& [broker, why] = *silent.begin();
  return fail(why.code,
              fmt::format("broker {} doesn't respond, and may have newer records: {}", broker.value(), why.message));
}

result<void> topic_survey::confirm_topics(const std::vector<client::listed_topic>& listed,
                                          const std::function<result<bool>(const std::string&)>& is_chosen) const {
  std::map<std::string_view, const client::listed_topic*> by_name;
  for (const client::listed_topic& one : listed) by_name[one.name] = &one;
  std::vector<std::string> disputed;
  for (const auto& [name, descriptions] : topics) {
    const auto found = by_name.find(name);
    const auto other = std::ranges::find_if(descriptions, [&](const description& seen) {
      return !seen.is_internal && (found == by_name.end() || !is_covered_by(seen, *found->second));
    });
    if (other == descriptions.end()) continue;
    MOLDAU_TRY_ASSIGN(const bool matters, is_chosen(name));
    if (matters) disputed.push_back(fmt::format("'{}' (known to broker {})", name, other->broker.value()));
  }
  return require_agreement("the topics", disputed);
}

result<void> topic_survey::confirm_ends(const client::outcomes<topic_partition, client::listed_offset>& ends) const {
  std::vector<std::string> disputed;
  for (const auto& [at, end] : ends) {
    MOLDAU_TRY(end);
    const auto found = topics.find(at.topic);
    if (found == topics.end() || end->leader_epoch == no_leader_epoch) continue;
    const auto newer = std::ranges::find_if(found->second, [&](const description& seen) {
      const auto epoch = seen.epochs.find(at.partition);
      return epoch != seen.epochs.end() && epoch->second > end->leader_epoch;
    });
    if (newer != found->second.end())
      disputed.push_back(fmt::format("{} (broker {} knows a newer one)", name_of(at), newer->broker.value()));
  }
  return require_agreement("the leaders of", disputed);
}

}  // namespace moldau::copy
