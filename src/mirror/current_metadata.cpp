#include "mirror/current_metadata.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <utility>

#include "client/concurrently.hpp"
#include "wire/protocol/metadata_request.hpp"
#include "wire/protocol/metadata_response.hpp"

namespace moldau::mirror {
namespace {

using wire::protocol::metadata_request;
using wire::protocol::metadata_response;
using metadata_visitor = std::function<result<void>(broker_id, const metadata_response&)>;

rt::task<result<void>> visit_metadata_of(site& at, broker_id broker, rt::endpoint address, metadata_request request,
                                         const metadata_visitor& visit) {
  const auto no_response = [&](const error& why) {
    return fail(why.code, fmt::format("broker {} doesn't respond, and may have newer records: {}", broker.value(),
                                      at.cluster()->with_cause(why).message));
  };
  const auto to = co_await at.cluster()->connect(std::move(address), client::link_use::general);
  if (!to) co_return no_response(to.error());
  const auto response = co_await (*to)->call<metadata_response>(std::move(request), {.version_min = 4});
  if (!response) co_return no_response(response.error());
  const metadata_response& metadata = response->message;
  if (metadata.error_code != errc::none) co_return no_response({metadata.error_code, "it has no metadata"});
  if (metadata.cluster_id != at.id()) {
    co_return fail(errc::inconsistent_cluster_id,
                   fmt::format("the address of broker {} leads to another cluster", broker.value()));
  }
  co_return visit(broker, metadata);
}

rt::task<result<void>> visit_metadata_of_all(site& at, metadata_request request, metadata_visitor visit) {
  if (const auto listed = co_await at.cluster()->refresh({}); !listed)
    co_return std::unexpected(at.named(listed.error()));
  // A copy, since a response may replace the view's brokers.
  const std::map<broker_id, client::node_view> brokers = at.cluster()->view().nodes();
  result<void> out;
  co_await client::for_each_concurrently(brokers, [&](const auto& broker) -> rt::task<void> {
    const auto done = co_await visit_metadata_of(at, broker.first, broker.second.at, request, visit);
    if (!done) out = std::unexpected(at.named(done.error()));
  });
  co_return out;
}

bool has_newer_leader(const metadata_response& response, const client::cluster_view& view) {
  return std::ranges::any_of(response.topics, [&](const auto& topic) {
    return topic.name && std::ranges::any_of(topic.partitions, [&](const auto& partition) {
             const client::partition_view* known = view.partition(*topic.name, partition.partition_index);
             return known == nullptr || known->leader_epoch < partition.leader_epoch;
           });
  });
}

}  // namespace

rt::task<result<void>> find_newest_leaders(site& at, std::set<std::string> topics) {
  if (topics.empty()) co_return result<void>();
  metadata_request request{.allow_auto_topic_creation = false};
  for (const std::string& name : topics) request.topics->push_back({.name = name});
  const auto apply = [&at](broker_id, const metadata_response& response) -> result<void> {
    client::cluster_view& view = at.cluster()->view();
    const auto now = std::chrono::duration_cast<std::chrono::milliseconds>(at.world().now().time_since_epoch());
    if (has_newer_leader(response, view)) view.apply(response, now.count());
    return {};
  };
  co_return co_await visit_metadata_of_all(at, std::move(request), apply);
}

rt::task<result<void>> confirm_topics(site& at, const topic_filter& chosen, const topic_table& known) {
  metadata_request request{.allow_auto_topic_creation = false};
  request.topics.reset();
  const auto compare = [&](broker_id broker, const metadata_response& response) -> result<void> {
    for (const auto& topic : response.topics) {
      if (!topic.name || topic.is_internal || is_never_mirrored(*topic.name)) continue;
      const std::string name(*topic.name);
      MOLDAU_TRY_ASSIGN(const bool is_chosen, chosen.includes(name));
      const auto found = known.find(name);
      const bool is_known = found != known.end() && !are_different_topics(found->second.id, topic.topic_id) &&
                            found->second.partitions >= topic.partitions.size();
      if (!is_chosen || is_known) continue;
      return fail(errc::leader_not_available,
                  fmt::format("broker {} describes '{}' differently from another broker. One of them may be cut off "
                              "from the cluster",
                              broker.value(), name));
    }
    return {};
  };
  co_return co_await visit_metadata_of_all(at, std::move(request), compare);
}

rt::task<result<topic_table>> describe_confirmed_topics(site& at, const topic_filter& chosen) {
  client::retry_timer timer(*at.cluster(), at.cluster()->options().api_timeout_ms);
  while (true) {
    MOLDAU_CO_TRY_ASSIGN(topic_table topics, co_await describe_topics(at, chosen));
    const auto confirmed = co_await confirm_topics(at, chosen, topics);
    if (confirmed) co_return topics;
    if (!client::may_retry(confirmed.error().code) || !co_await timer.wait())
      co_return std::unexpected(confirmed.error());
  }
}

}  // namespace moldau::mirror
