#include "streams/runtime/live/watermarks.hpp"

#include <algorithm>
#include <chrono>
#include <set>
#include <string_view>
#include <utility>

namespace moldau::streams {
namespace {

constexpr std::chrono::milliseconds watermark_interval{500};
constexpr std::chrono::milliseconds hurried_watermark_interval{50};
/// A reader that has just started waits this long at most for a watermark that hasn't changed.
constexpr std::chrono::seconds watermark_repeat_interval{10};
/// An idle writer repeats its watermark this often within the idle time, because its readers' windows wait for that.
constexpr int idle_repeats = 5;

/// The nodes to which an input's watermark passes, and the internal topics that they write.
std::set<std::string_view> steps_behind(const topology_parts& parts, const task::input& from) {
  std::set<std::string_view> out;
  for (std::vector<const node_spec*> next{&task::source_of(from)}; !next.empty();) {
    const node_spec& node = *next.back();
    next.pop_back();
    if (!out.insert(node.name).second) continue;
    if (parts.is_internal(node.sink.topic)) out.insert(node.sink.topic);
    for (const std::string& child : node.children) {
      // No watermark follows the retries of a foreign-key join, which form a cycle.
      if (std::ranges::count(parts.at(child).parents, node.name) > 0) next.push_back(&parts.at(child));
    }
    for (const std::string& peer : node.time_peers) next.push_back(&parts.at(peer));
  }
  return out;
}

/// How far an idle writer of `input` lets the time pass. For a stream that joins a table, only inputs that share an
/// operator with it count: a snapshot's time may be hours ahead, and windows would no longer wait for that writer.
std::int64_t idle_limit_ms(const topology_parts& parts, const timed_inputs& inputs, const timed_input& input,
                           std::int64_t latest_ms) {
  if (inputs.size() == 1) return latest_ms;
  const std::set<std::string_view> own_steps = steps_behind(parts, *input.from);
  const auto is_own = [&](std::string_view step) { return own_steps.contains(step); };
  const auto is_own_join = [&](const auto& each) { return !each.second.joined_table.empty() && is_own(each.first); };
  if (std::ranges::none_of(parts.nodes, is_own_join)) return latest_ms;
  std::int64_t limit_ms = input.progress->active_ms;
  for (const auto& [topic, other] : inputs) {
    if (std::ranges::none_of(steps_behind(parts, *other.from), is_own)) continue;
    limit_ms = std::max({limit_ms, other.from->time_ms, other.from->mark.reached_ms});
  }
  return limit_ms;
}

}  // namespace

bool follows_live_traffic(const topology_parts& parts) {
  const auto may_wait = [](const auto& each) {
    const node_spec& node = each.second;
    return node.closes_windows || node.depends_on_order || !node.order.waiting_store.empty() ||
           !node.order.awaited_sources.empty();
  };
  return parts.watermark_idle_ms && !parts.has_own_idle_time && std::ranges::any_of(parts.nodes, may_wait);
}

watermarks::watermarks(thread_services& with, task& of)
    : with_(with),
      task_(of),
      valve_({.idle = std::chrono::milliseconds(with.plan.parts().watermark_idle_ms.value()),
              .follows_live_traffic = follows_live_traffic(with.plan.parts()),
              .has_timer_clocks = std::ranges::any_of(with.plan.parts().nodes,
                                                      [](const auto& each) { return each.second.is_user_processor; }),
              .wall_clock_delay_ms = with.plan.parts().wall_clock_delay_ms}),
      reports_(with, of, inputs_) {
  const topology_parts& parts = with.plan.parts();
  const auto group = static_cast<std::size_t>(of.id().subtopology);
  for (const std::string& name : with.plan.groups[group].nodes) {
    const node_spec& node = parts.at(name);
    if (parts.is_internal(node.sink.topic)) outputs_[node.sink.topic].sinks.push_back(&node);
  }
  for (const auto& [name, node] : parts.nodes) {
    if (!node.is_user_processor) continue;
    for (const node_spec* earlier : upstream_of(parts, node)) {
      if (const auto found = outputs_.find(earlier->sink.topic); found != outputs_.end())
        found->second.feeds_processor = true;
    }
  }
  // Each task writes to each partition. Together they stay below a thousand watermarks a second, if they can.
  std::int64_t records = 0;
  for (const auto& [topic, each] : outputs_)
    records +=
        std::int64_t{with.plan.task_counts[group]} * with.plan.inputs.at(with.plan.topic_in_cluster(topic)).partitions;
  hurried_interval_ = std::clamp(std::chrono::milliseconds(records), hurried_watermark_interval, watermark_interval);
}

input_progress& watermarks::add_input(const std::string& topic) {
  const application_plan& plan = with_.plan;
  std::vector<task_id> writers;
  for (std::size_t group = 0; plan.parts().is_internal(topic) && group < plan.groups.size(); ++group) {
    for (const std::string& name : plan.groups[group].nodes) {
      if (plan.parts().at(name).sink.topic != topic) continue;
      for (std::int32_t partition = 0; partition < plan.task_counts[group]; ++partition)
        writers.push_back({static_cast<std::int32_t>(group), partition});
    }
  }
  input_progress& added = valve_.add_input(writers);
  inputs_[topic] = {.from = task_.find_input(topic), .progress = &added};
  return added;
}

void watermarks::start(bool has_committed) {
  using enum watermark_valve::start_kind;
  const bool has_run_here = !with_.started_tasks.insert(task_.id()).second;
  valve_.start(has_run_here ? after_failure : has_committed ? resumed : first, with_.home.now());
  with_.hurry();
  update();
}

result<std::int64_t> watermarks::receive(const std::string& topic, const record_view& record) {
  const timed_input& input = inputs_.at(topic);
  const std::optional<watermark_message> message = read_watermark(record);
  if (!message) return fail(errc::malformed, "a watermark of " + input.from->topic + " is cut off");
  // Ignore writers of an earlier topology: they would never become idle.
  if (!input.progress->writers.contains({message->writer.subtopology, 0}) || record.offset < input.progress->valid_from)
    return -1;
  latest_ms_ = std::max({latest_ms_, message->mark.limit_ms, task_.stream_time_ms()});
  const std::int64_t read_ms =
      message->mark.is_idle ? idle_limit_ms(with_.plan.parts(), inputs_, input, latest_ms_) : -1;
  valve_.note_watermark(*input.progress, *message, record.offset, read_ms, with_.home.now());
  return message->gap_ms;
}

/// Unless it is only about idleness, they are asked even while the partition has traffic, because an outage may be over
/// before it is quiet.
bool watermarks::needs_end(const input_progress& input, bool is_empty) const {
  const watermark_valve::rules& rules = valve_.settings();
  if (!input.writers.empty()) return false;
  return rules.follows_live_traffic || rules.wall_clock_delay_ms || rules.has_timer_clocks ||
         (is_empty && valve_.is_quiet(input, with_.home.now()));
}

void watermarks::pass_gap(const task::input& from, std::int64_t time_ms) {
  if (time_ms >= 0) unsent_gaps_ms_[&from] = std::max(unsent_gaps_ms_[&from], time_ms);
}

bool watermarks::advance_timer_clock(output& of) const {
  if (!of.feeds_processor || task_.has_cached_results() || task_.has_due_results()) return false;
  std::int64_t clock_ms = with_.home.wall_ms();
  for (const node_spec* sink : of.sinks) clock_ms = std::min(clock_ms, task_.timer_clock_ms(*sink));
  return std::exchange(of.timer_clock_ms, clock_ms) < clock_ms;
}

void watermarks::update() {
  for (const auto& [topic, input] : inputs_) input.progress->time_ms = input.from->time_ms;
  const instant at{with_.home.now(), with_.home.wall_ms()};
  valve_.update(at);
  for (const auto& [topic, input] : inputs_) {
    input.from->mark = input.progress->mark;
    latest_ms_ = std::max(latest_ms_, input.from->mark.reached_ms);
  }
  // A processor may forward nothing for a long time while its task works through a backlog.
  const bool is_caught_up = std::chrono::milliseconds(at.wall_ms - caught_up_ms_) <= 2 * watermark_interval;
  task_.update_watermarks(is_caught_up ? caught_up_ms_ - with_.plan.parts().watermark_idle_ms.value() : -1);
}

bool watermarks::is_due(rt::time_point now) const {
  return !last_tick_ || now - *last_tick_ >= (is_hurried(now) ? hurried_interval_ : rt::duration(watermark_interval));
}

watermark watermarks::next_mark(const output& to) const {
  watermark next;
  for (const node_spec* sink : to.sinks) next.add_input(task_.watermark_of(*sink));
  const std::int64_t sent_ms = to.sent ? to.sent->reached_ms : -1;
  // Otherwise the readers of many tasks would hardly ever find all of them awake.
  if (valve_.is_waking_up(with_.home.now())) next.limit_ms = std::max(next.limit_ms, sent_ms);
  // Cached results may be older than the records that were written since the last watermark.
  if (task_.has_cached_results()) next.hold_at(sent_ms);
  next.reached_ms = next.time_ms();
  if (next.is_idle) next.limit_ms = next.reached_ms;
  return next;
}

bool watermarks::is_news(const output& to, const watermark& next) const {
  if (!to.sent) return true;
  const rt::time_point now = with_.home.now();
  const watermark_valve::rules& rules = valve_.settings();
  const rt::duration usual = watermark_repeat_interval;
  if (now - to.sent_at >= (next.is_idle ? std::min<rt::duration>(rules.idle / idle_repeats, usual) : usual))
    return true;
  // The live limit moves all the time, but only a record that waits needs it.
  if (is_hurried(now) && next.live_limit_ms != to.sent->live_limit_ms) return true;
  if (to.sent->is_idle && next.is_idle)
    return rules.follows_live_traffic && rules.wall_clock_delay_ms && next.reached_ms != to.sent->reached_ms;
  return next.is_idle != to.sent->is_idle || next.limit_ms != to.sent->limit_ms ||
         next.reached_ms != to.sent->reached_ms;
}

result<void> watermarks::send_marks(record_output& to) {
  const rt::time_point now = with_.home.now();
  last_tick_ = now;
  for (auto& [topic, each] : outputs_) {
    const watermark next = next_mark(each);
    const auto is_in_snapshot = [&parts = with_.plan.parts(), &written = topic](const auto& input) {
      return !input.second.progress->has_snapshot_ended && steps_behind(parts, *input.second.from).contains(written);
    };
    const bool ends_snapshot = !each.has_snapshot_ended && std::ranges::none_of(inputs_, is_in_snapshot);
    each.has_snapshot_ended |= ends_snapshot;
    const std::int64_t gap_ms = unsent_gap_ms(topic);
    const bool has_clock_moved = advance_timer_clock(each);
    if (!is_news(each, next) && !ends_snapshot && !has_clock_moved && gap_ms < 0) continue;
    MOLDAU_TRY(send(each, next, gap_ms, to));
    each.sent = next;
    each.sent_at = now;
  }
  unsent_gaps_ms_.clear();
  reports_.warn_of_waits();
  return {};
}

std::int64_t watermarks::unsent_gap_ms(const std::string& topic) const {
  std::int64_t gap_ms = -1;
  for (const auto& [from, time_ms] : unsent_gaps_ms_) {
    if (time_ms > gap_ms && steps_behind(with_.plan.parts(), *from).contains(topic)) gap_ms = time_ms;
  }
  return gap_ms;
}

result<void> watermarks::send(const output& of, const watermark& mark, std::int64_t gap_ms, record_output& to) const {
  const node_spec& sink = *of.sinks.front();
  const std::vector<std::byte> bytes = write_watermark({.writer = task_.id(),
                                                        .mark = mark,
                                                        .has_snapshot_ended = of.has_snapshot_ended,
                                                        .timer_clock_ms = of.timer_clock_ms,
                                                        .gap_ms = gap_ms});
  const header_view header{.key = watermark_header, .value = bytes_view(bytes)};
  const std::string topic = with_.plan.topic_in_cluster(sink.sink.topic);
  // The brokers may refuse any timestamp that is far from their clock.
  const std::int64_t now_ms = with_.home.wall_ms();
  for (std::int32_t partition = 0; partition < with_.plan.inputs.at(topic).partitions; ++partition) {
    MOLDAU_TRY(to.send_result(
        {.topic = topic, .partition = partition_id(partition), .headers = {&header, 1}, .timestamp_ms = now_ms},
        sink.name));
  }
  return {};
}

}  // namespace moldau::streams
