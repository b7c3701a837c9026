#include "streams/runtime/watermarks.hpp"

#include <algorithm>
#include <chrono>
#include <limits>
#include <string_view>
#include <utility>

#include "streams/state/big_endian.hpp"

namespace moldau::streams {
namespace {

/// Its value: the writer's sub-topology and partition (int32 each), the time (int64), and 1 if idle (int8).
constexpr std::string_view watermark_header = "moldau.watermark";
constexpr std::size_t watermark_bytes = 17;
constexpr std::chrono::milliseconds watermark_interval{500};
/// A reader that has just started waits this long at most for a watermark that hasn't changed.
constexpr std::chrono::seconds watermark_repeat_interval{10};
constexpr std::chrono::seconds silent_writer_interval{60};
constexpr std::int64_t no_watermark_ms = std::numeric_limits<std::int64_t>::max();

/// The two topics of a foreign-key join form a cycle, whose watermarks would wait for each other.
bool carries_watermarks(const topology_parts& parts, const std::string& topic) {
  const auto found = parts.internal_topics.find(topic);
  return found != parts.internal_topics.end() && found->second.partitioned_like.empty();
}

std::set<std::string> watermarked_topics_before(const application_plan& plan, const std::string& node) {
  std::set<std::string> out;
  std::set<std::string> seen;
  for (std::vector<std::string> next{node}; !next.empty();) {
    const node_spec& each = plan.parts().at(next.back());
    next.pop_back();
    if (!seen.insert(each.name).second) continue;
    next.insert(next.end(), each.parents.begin(), each.parents.end());
    for (const std::string& topic : each.source.topics) {
      if (carries_watermarks(plan.parts(), topic)) out.insert(plan.topic_in_cluster(topic));
    }
  }
  return out;
}

}  // namespace

bool is_watermark(const record_view& record) {
  return !record.key && !record.value && record.headers.size() == 1 && record.headers.front().key == watermark_header;
}

void watermarks::activity::update(std::uint64_t count, rt::time_point now) {
  if (count != records) *this = {.records = count, .since = now};
}

watermarks::watermarks(thread_services& with, task_id task)
    : with_(with),
      task_(task),
      idle_(std::chrono::milliseconds(with.plan.parts().watermark_idle_ms.value())),
      processed_{.since = with.home.now()},
      next_warning_(with.home.now() + silent_writer_interval) {
  const application_plan& plan = with.plan;
  const topology_parts& parts = plan.parts();
  for (const std::string& name : plan.groups[static_cast<std::size_t>(task.subtopology)].nodes) {
    const node_spec& node = parts.at(name);
    has_other_inputs_ |= node.pattern.has_value();
    for (const std::string& topic : node.source.topics) {
      if (carries_watermarks(parts, topic)) {
        inputs_.insert(plan.topic_in_cluster(topic));
      } else {
        has_other_inputs_ = true;
      }
    }
    if (!carries_watermarks(parts, node.sink.topic)) continue;
    outputs_.push_back({.sink = node.name,
                        .topic = node.sink.topic,
                        .upstream = watermarked_topics_before(plan, name),
                        .written = processed_});
  }
  for (std::size_t group = 0; group < plan.groups.size(); ++group) {
    for (const std::string& name : plan.groups[group].nodes) {
      const std::string topic = plan.topic_in_cluster(parts.at(name).sink.topic);
      if (!inputs_.contains(topic)) continue;
      for (std::int32_t partition = 0; partition < plan.task_counts[group]; ++partition) {
        writers_[topic].try_emplace(task_id{static_cast<std::int32_t>(group), partition});
      }
    }
  }
  update_limit();
}

watermarks::mark watermarks::combine(const std::set<std::string>& topics) const {
  std::optional<std::int64_t> slowest_ms;
  std::int64_t latest_ms = -1;
  for (const auto& [topic, writers] : writers_) {
    if (!topics.contains(topic)) continue;
    for (const auto& [writer, known] : writers) {
      const mark last = known.value_or(mark());
      latest_ms = std::max(latest_ms, last.time_ms);
      if (!last.is_idle) slowest_ms = std::min(slowest_ms.value_or(no_watermark_ms), last.time_ms);
    }
  }
  return {.time_ms = slowest_ms.value_or(latest_ms), .is_idle = !slowest_ms};
}

void watermarks::update_limit() {
  const mark all = combine(inputs_);
  const rt::time_point now = with_.home.now();
  if (std::exchange(are_writers_idle_, all.is_idle) && !all.is_idle) held_until_ = now + idle_;
  if (all.is_idle) {
    limit_ms_ = has_other_inputs_ ? no_watermark_ms : all.time_ms;
  } else {
    limit_ms_ = now < held_until_ ? -1 : all.time_ms;
  }
}

result<void> watermarks::receive(const std::string& topic, const record_view& record) {
  const bytes_view bytes = record.headers.front().value.value_or(bytes_view());
  if (bytes.size() < watermark_bytes) return fail(errc::malformed, "a watermark of " + topic + " is cut off");
  const task_id writer{number_at<std::int32_t>(bytes, 0), number_at<std::int32_t>(bytes, 4)};
  // Ignore writers of an earlier topology: they would never become idle.
  const auto writers = writers_.find(topic);
  if (writers == writers_.end() || !writers->second.contains({writer.subtopology, 0})) return {};
  writers->second[writer] = mark{.time_ms = number_at<std::int64_t>(bytes, 8), .is_idle = bytes[16] != std::byte{0}};
  update_limit();
  return {};
}

void watermarks::note_caught_up(const task& of, std::uint64_t records) {
  const rt::time_point now = with_.home.now();
  processed_.update(records, now);
  processed_.has_caught_up = true;
  for (output& each : outputs_) {
    each.written.update(of.progress_of(each.topic).records, now);
    each.written.has_caught_up = true;
  }
}

bool watermarks::is_idle(const activity& of) const {
  return of.has_caught_up && with_.home.now() - of.since >= idle_;
}

result<std::optional<std::int64_t>> watermarks::tick(const task& of, std::uint64_t records, record_output& to) {
  const rt::time_point now = with_.home.now();
  next_tick_ = now + watermark_interval;
  for (output& each : outputs_) {
    const task::sink_progress& progress = of.progress_of(each.topic);
    each.written.update(progress.records, now);
    mark next{.time_ms = progress.time_ms, .is_idle = is_idle(each.written)};
    mark before = combine(each.upstream);
    if (now < held_until_) before.time_ms = -1;
    // Writers further up may still send earlier records, which this task would pass on.
    if (!before.is_idle) next = {.time_ms = next.is_idle ? before.time_ms : std::min(next.time_ms, before.time_ms)};
    if (next == each.sent && now - each.sent_at < watermark_repeat_interval) continue;
    MOLDAU_TRY(send(each, next, to));
    each.sent = next;
    each.sent_at = now;
  }
  warn_of_silent_writer();
  processed_.update(records, now);
  const std::optional<std::int64_t>& delay_ms = with_.plan.parts().wall_clock_delay_ms;
  if (!delay_ms || !are_writers_idle_ || !is_idle(processed_)) return std::optional<std::int64_t>();
  const std::int64_t time_ms = with_.home.wall_ms() - *delay_ms;
  limit_ms_ = std::max(limit_ms_, time_ms);
  return std::optional(time_ms);
}

result<void> watermarks::send(const output& of, mark now, record_output& to) const {
  std::vector<std::byte> bytes;
  append_number(bytes, task_.subtopology);
  append_number(bytes, task_.partition);
  append_number(bytes, now.time_ms);
  bytes.push_back(static_cast<std::byte>(now.is_idle));
  const header_view header{.key = watermark_header, .value = bytes_view(bytes)};
  const std::string topic = with_.plan.topic_in_cluster(of.topic);
  for (std::int32_t partition = 0; partition < with_.plan.inputs.at(topic).partitions; ++partition) {
    MOLDAU_TRY(to.send_result({.topic = topic,
                               .partition = partition_id(partition),
                               .headers = {&header, 1},
                               .timestamp_ms = std::max<std::int64_t>(now.time_ms, 0)},
                              of.sink));
  }
  return {};
}

void watermarks::warn_of_silent_writer() {
  if (with_.home.now() < next_warning_) return;
  next_warning_ = with_.home.now() + silent_writer_interval;
  for (const auto& [topic, writers] : writers_) {
    for (const auto& [writer, known] : writers) {
      if (known) continue;
      return with_.warn("task {} closes no window until task {} runs and sends a watermark to {}", to_string(task_),
                        to_string(writer), topic);
    }
  }
}

}  // namespace moldau::streams
