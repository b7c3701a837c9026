#include "admin/console/view_sampler.hpp"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "sql/query/view_table.hpp"
#include "sql/views/runner/stored_view.hpp"

namespace moldau::console {
namespace {

constexpr std::int64_t denied_view_pause_ms = 30'000;

view_sample sample_stored_view(const views::stored_view& stored) {
  view_sample out{.is_loaded = stored.progress.is_loaded};
  for (const views::input_topic& input : stored.definition.inputs) {
    out.inputs.try_emplace(input.name);
    if (input.is_view) out.input_views.insert(input.name);
  }
  for (const auto& [which, read] : stored.progress.read)
    out.inputs[which.topic].partitions[which.partition].committed = read.value();
  return out;
}

}  // namespace

void view_sampler::connect(const client::consumer_options& consumer) {
  reads_ = std::make_unique<sql::read_context>(sql::read_options{.consumer = consumer}, stop_.get_token());
}

void view_sampler::add_views(client::admin& admin, cluster_sample& out, const cluster_sample& before) {
  std::erase_if(denied_until_ms_, [&](const auto& one) { return one.second <= out.taken_ms; });
  for (const auto& [name, result_topic] : out.topics) {
    const auto state = out.topics.find(sql::view_state_topic(name));
    if (state == out.topics.end() || denied_until_ms_.contains(name)) continue;
    std::pair<topic_id, count> end(state->second.id, 0);
    for (const auto& [id, partition] : state->second.partitions) end.second = sum(end.second, partition.end_offset);
    if (const auto known = before.views.find(name);
        known != before.views.end() && end.second && known->second.state_end == end) {
      out.views.insert(*known);
      continue;
    }
    const auto stored = views::read_stored_view(*reads_, admin, name, client::isolation::read_committed);
    if (stored && *stored) {
      (out.views[name] = sample_stored_view(**stored)).state_end = end;
    } else if (!stored && stored.error().code == errc::topic_authorization_failed) {
      denied_until_ms_[name] = out.taken_ms + denied_view_pause_ms;
    } else if (!stored) {
      out.warnings.push_back(fmt::format("Missing the progress of the view '{}': {}", name, stored.error().message));
      // Each further view would wait for the timeout again.
      if (stored.error().retriable()) return;
    }
  }
}

}  // namespace moldau::console
