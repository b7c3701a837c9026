#pragma once

#include <fmt/format.h>

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "client/cluster/cluster.hpp"
#include "client/cluster/meaning.hpp"
#include "client/concurrently.hpp"
#include "core/rt/task.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::client {

/// "partition 3 of 'orders': there is no such offset"
[[nodiscard]] inline error partition_error(errc code, const topic_partition& of) {
  return {code, fmt::format("partition {} of '{}': {}", of.partition.value(), of.topic, meaning(code))};
}

/// The entry of this topic in a request's list, for keys that come sorted by topic.
template <typename Topics>
auto& topic_entry(Topics& topics, std::string_view topic) {
  if (topics.empty() || topics.back().name != topic) {
    topics.emplace_back();
    topics.back().name = topic;
  }
  return topics.back();
}

/// Asks a leader about its part.
template <typename In, typename Out>
using leader_question = std::function<rt::task<result<outcomes<topic_partition, Out>>>(
    peer::connection&, const std::map<topic_partition, In>&)>;

/// Whether what fails in passing is asked again, within `api_timeout_ms`, or left to the caller, who doesn't want to
/// wait for it with the rest.
enum class persistence : std::uint8_t { until_timeout, once };

/// Asks each partition's leader what `ask` asks, and again whoever leads then, as `how` says. Gives an outcome for
/// every partition.
template <typename Out, typename In>
[[nodiscard]] rt::task<outcomes<topic_partition, Out>> ask_leaders(std::shared_ptr<cluster> of,
                                                                   std::map<topic_partition, In> left,
                                                                   leader_question<In, Out> ask, call_token call,
                                                                   persistence how = persistence::until_timeout) {
  outcomes<topic_partition, Out> out;
  retry_timer timer(*of, how == persistence::once ? 0 : of->options().api_timeout_ms);
  std::set<std::string> asked_again;
  while (true) {
    std::map<broker_id, std::map<topic_partition, In>> by_leader;
    std::map<topic_partition, In> again;
    std::set<std::string> topics;
    for (const auto& [partition, what] : left) topics.insert(partition.topic);
    const auto learned = co_await of->learn(std::move(topics));
    const bool is_refused = !learned && peer::is_refusal(learned.error().code);
    if (is_refused || (!learned && may_retry(learned.error().code))) {
      // Who can't be asked for all can't be for each: a thousand topics would take a thousand time-outs.
      for (const auto& [partition, what] : left) out[partition] = std::unexpected(learned.error());
      if (is_refused) co_return out;
      if (call.is_cancelled() || !co_await timer.wait()) co_return out;
      continue;
    }
    for (const auto& [partition, what] : left) {
      auto topic = co_await of->topic(partition.topic, false, timer.left_ms());
      // The topic may have grown, or have all its leaders again, since it was last asked about.
      const auto is_led = [&] {
        const partition_view* view = of->view().partition(partition.topic, partition.partition);
        return view != nullptr && view->leader != no_broker;
      };
      if (topic && !is_led() && asked_again.insert(partition.topic).second) {
        of->view().forget(partition.topic);
        topic = co_await of->topic(partition.topic, false, timer.left_ms());
      }
      if (!topic) {
        out[partition] = std::unexpected(topic.error());
        continue;
      }
      const partition_view* view = of->view().partition(partition.topic, partition.partition);
      if (view == nullptr) {
        out[partition] =
            std::unexpected(no_partition(partition.topic, partition.partition, (*topic)->partitions.size()));
        continue;
      }
      if (view->leader == no_broker) {
        // The others don't wait for it.
        out[partition] = fail(errc::leader_not_available, fmt::format("partition {} of '{}' has no leader now",
                                                                      partition.partition.value(), partition.topic));
        again[partition] = what;
        continue;
      }
      by_leader[view->leader][partition] = what;
    }
    for (const auto& [partition, what] : again) of->view().forget(partition.topic);
    co_await for_each_concurrently(by_leader, [&](const auto& entry) -> rt::task<void> {
      const auto& [leader, part] = entry;
      result<outcomes<topic_partition, Out>> got;
      if (auto to = co_await of->broker(leader)) {
        got = co_await ask(**to, part);
      } else {
        got = std::unexpected(std::move(to).error());
      }
      for (const auto& [partition, what] : part) {
        result<Out> outcome = fail(errc::network_exception, "the broker's answer leaves the partition out");
        if (!got) {
          outcome = std::unexpected(of->with_cause(got.error()));
        } else if (const auto found = got->find(partition); found != got->end()) {
          outcome = std::move(found->second);
        }
        if (!outcome && may_retry(outcome.error().code)) {
          again[partition] = what;
          of->view().forget(partition.topic);
        }
        out[partition] = std::move(outcome);
      }
    });
    if (again.empty() || of->is_closed() || call.is_cancelled() || !co_await timer.wait()) co_return out;
    left = std::move(again);
  }
}

}  // namespace moldau::client
