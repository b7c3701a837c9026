#include "admin/mirror/handover/seal.hpp"

#include <fmt/format.h>

#include <utility>

#include "client/concurrently.hpp"

namespace moldau::mirror {
namespace {

rt::task<result<std::optional<config::mirror_marker>>> read_marker(site& at, const std::string& topic) {
  const std::vector<client::config_resource> resource{{.name = topic}};
  MOLDAU_CO_TRY_ASSIGN(const auto described, co_await at.wait_for_all(at.admin().describe_configs(resource)));
  for (const client::config_entry& one : *described.at(resource.front())) {
    if (one.name == config::mirror_property) co_return config::mirror_marker::parse(one.value.value_or(""));
  }
  co_return std::nullopt;
}

}  // namespace

std::vector<topic_partition> sealed_topics::partitions() const {
  std::vector<topic_partition> out;
  for (const auto& [name, topic] : topics_)
    std::ranges::move(partitions_of(name, topic.partitions), std::back_inserter(out));
  return out;
}

rt::task<result<void>> sealed_topics::seal(std::string name, std::size_t partitions,
                                           std::optional<config::mirror_marker> fresh) {
  client::retry_timer timer(*site_.cluster(), site_.cluster()->options().api_timeout_ms);
  while (true) {
    MOLDAU_CO_TRY_ASSIGN(const auto present, co_await read_marker(site_, name));
    if (!present && !fresh) co_return fail(errc::invalid_config, fmt::format("'{}' is no longer a mirror", name));
    config::mirror_marker marker = fresh ? *fresh : *present;
    marker.is_sealed = true;
    marker.generation = present ? present->generation + 1 : 1;
    marker.owner = site_.owner();
    auto done = co_await write_marker(site_, name, marker);
    if (done) topics_[name] = {std::move(marker), partitions};
    // The mirror may have changed the marker, or the broker that described it may lag.
    if (done || done.error().code != errc::invalid_config || !co_await timer.wait()) co_return done;
  }
}

rt::task<partition_outcomes<log_tail>> sealed_topics::read_final_tails() {
  client::retry_timer timer(*site_.cluster(), site_.cluster()->options().api_timeout_ms);
  partition_outcomes<log_tail> out;
  std::vector<topic_partition> left = partitions();
  while (true) {
    std::map<topic_partition, offset> ends;
    auto tails = co_await read_tails(site_, left, persistence::once);
    for (auto& [partition, tail] : tails) {
      if (tail) ends[partition] = tail->end;
      out[partition] = std::move(tail);
    }
    const auto probes = co_await probe_leaders(site_, std::move(ends));
    for (const auto& [partition, done] : probes) {
      if (!done) out[partition] = std::unexpected(done.error());
    }
    std::erase_if(left, [&](const topic_partition& one) { return out.at(one).has_value(); });
    if (left.empty() || !co_await timer.wait()) co_return out;
  }
}

rt::task<result<void>> sealed_topics::alter(std::string name, std::vector<client::config_change> changes) {
  config::mirror_marker marker = topics_.at(name).marker;
  ++marker.generation;
  MOLDAU_CO_TRY(co_await write_marker(site_, name, marker, std::move(changes)));
  topics_.at(name).marker = std::move(marker);
  co_return result<void>();
}

rt::task<result<void>> sealed_topics::hand_to_mirror() {
  result<void> out;
  co_await client::for_each_concurrently(topics_, [&](const auto& topic) -> rt::task<void> {
    config::mirror_marker marker = topic.second.marker;
    marker.is_sealed = false;
    marker.owner.clear();
    ++marker.generation;
    if (auto done = co_await write_marker(site_, topic.first, std::move(marker)); !done) out = std::move(done);
  });
  topics_.clear();
  co_return out;
}

rt::task<result<void>> sealed_topics::open() {
  result<void> out;
  co_await client::for_each_concurrently(topics_, [&](const auto& topic) -> rt::task<void> {
    if (auto done = co_await write_marker(site_, topic.first, std::nullopt); !done) out = std::move(done);
  });
  MOLDAU_CO_TRY(out);
  // A producer doesn't retry the refusal of a leader that still sees the marker. One that doesn't refuses the probe.
  std::map<topic_partition, offset> left;
  for (const topic_partition& one : partitions()) left[one] = offset(0);
  client::retry_timer timer(*site_.cluster(), site_.cluster()->options().api_timeout_ms);
  do {
    const auto probes = co_await probe_leaders(site_, left);
    for (const auto& [partition, done] : probes) {
      if (!done && done.error().code == errc::policy_violation) left.erase(partition);
    }
    if (left.empty()) break;
  } while (co_await timer.wait());
  topics_.clear();
  co_return out;
}

}  // namespace moldau::mirror
