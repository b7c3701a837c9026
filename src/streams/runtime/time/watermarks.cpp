#include "streams/runtime/time/watermarks.hpp"

#include <algorithm>
#include <chrono>
#include <set>
#include <string_view>
#include <utility>

#include "streams/state/big_endian.hpp"
#include "streams/state/saturated.hpp"

namespace moldau::streams {
namespace {

/// Its value:
///
///     int32, int32  the writer's sub-topology and partition
///     int64         its limit, or its time if it is idle
///     int8          1 if it is idle
///     int64         for release 0.6: the wall clock's time up to which it is idle
///     int64         its time. Release 0.6 neither writes nor reads it.
///     int8          1 if its snapshot has ended. Releases up to 0.7 neither write nor read it.
///     int64         its timer clock. Releases up to 0.7 neither write nor read it.
///     int64         only after a gap in the input of a joined table: the time of the record behind it
constexpr std::string_view watermark_header = "moldau.watermark";
constexpr std::size_t watermark_min_bytes = 25;
constexpr std::chrono::milliseconds watermark_interval{500};
/// A reader that has just started waits this long at most for a watermark that hasn't changed.
constexpr std::chrono::seconds watermark_repeat_interval{10};
/// An idle writer repeats its watermark this often within the idle time, because its readers' windows wait for that.
constexpr int idle_repeats = 5;
constexpr std::chrono::milliseconds stuck_watermark_interval{60'000};
/// The brokers are asked for the end of an idle partition every second.
constexpr std::chrono::seconds outage_min{5};
/// So an answer that is older than this is overdue.
constexpr std::chrono::seconds answer_age_max{2};
/// Results count as stuck once they are this late.
constexpr std::chrono::milliseconds overdue_results_time{25'000};
/// librdkafka waits up to 10 s between two attempts to connect.
constexpr std::chrono::seconds producers_recovery_time{15};

/// The nodes to which an input's watermark passes, and the internal topics that they write.
std::set<std::string_view> steps_behind(const topology_parts& parts, const input_progress& input) {
  std::set<std::string_view> out;
  for (std::vector<const node_spec*> next{&task::source_of(*input.from)}; !next.empty();) {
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
std::int64_t idle_limit_ms(const topology_parts& parts, const std::map<std::string, input_progress>& inputs,
                           const input_progress& input, std::int64_t latest_ms) {
  if (inputs.size() == 1) return latest_ms;
  const std::set<std::string_view> own_steps = steps_behind(parts, input);
  const auto is_own = [&](std::string_view step) { return own_steps.contains(step); };
  const auto is_own_join = [&](const auto& each) { return !each.second.joined_table.empty() && is_own(each.first); };
  if (std::ranges::none_of(parts.nodes, is_own_join)) return latest_ms;
  std::int64_t limit_ms = input.active_ms;
  for (const auto& [topic, other] : inputs) {
    if (std::ranges::none_of(steps_behind(parts, other), is_own)) continue;
    limit_ms = std::max({limit_ms, other.from->time_ms, other.from->mark.reached_ms});
  }
  return limit_ms;
}

}  // namespace

bool is_watermark(const record_view& record) {
  return !record.key && !record.value && record.headers.size() == 1 && record.headers.front().key == watermark_header;
}

watermarks::watermarks(thread_services& with, task& of)
    : with_(with), task_(of), idle_(std::chrono::milliseconds(with.plan.parts().watermark_idle_ms.value())) {
  const topology_parts& parts = with.plan.parts();
  for (const std::string& name : with.plan.groups[static_cast<std::size_t>(of.id().subtopology)].nodes) {
    const node_spec& node = parts.at(name);
    if (parts.is_internal(node.sink.topic)) outputs_[node.sink.topic].sinks.push_back(&node);
  }
  for (const auto& [name, node] : parts.nodes) {
    if (!node.is_user_processor) continue;
    has_timer_clocks_ = true;
    for (const node_spec* earlier : upstream_of(parts, node)) {
      if (const auto found = outputs_.find(earlier->sink.topic); found != outputs_.end())
        found->second.feeds_processor = true;
    }
  }
}

input_progress& watermarks::add_input(const std::string& topic) {
  const application_plan& plan = with_.plan;
  input_progress& input = inputs_[topic] = {.from = task_.find_input(topic), .has_news = true};
  // An outage also restarts the tasks.
  input.wall_clock_paused_until = with_.home.now() + producers_recovery_time;
  if (!plan.parts().is_internal(topic)) return input;
  for (std::size_t group = 0; group < plan.groups.size(); ++group) {
    for (const std::string& name : plan.groups[group].nodes) {
      if (plan.parts().at(name).sink.topic != topic) continue;
      for (std::int32_t partition = 0; partition < plan.task_counts[group]; ++partition) {
        input.writers.try_emplace({static_cast<std::int32_t>(group), partition});
      }
    }
  }
  return input;
}

void watermarks::start() {
  const rt::time_point now = with_.home.now();
  if (!with_.started_tasks.insert(task_.id()).second) timers_paused_until_ = now + producers_recovery_time;
  for (auto& [topic, input] : inputs_) {
    input.answered_at = now;
    input.confirmed_at = now;
    for (auto& [id, writer] : input.writers) writer.heard_at = now;
  }
  update();
}

result<void> watermarks::receive(input_progress& input, const record_view& record) {
  const bytes_view bytes = record.headers.front().value.value_or(bytes_view());
  if (bytes.size() < watermark_min_bytes)
    return fail(errc::malformed, "a watermark of " + input.from->topic + " is cut off");
  const task_id id{number_at<std::int32_t>(bytes, 0), number_at<std::int32_t>(bytes, 4)};
  // Ignore writers of an earlier topology: they would never become idle.
  if (!input.writers.contains({id.subtopology, 0}) || record.offset < input.valid_from) return {};
  watermark next{.limit_ms = number_at<std::int64_t>(bytes, 8), .is_idle = bytes[16] != std::byte{0}};
  if (bytes.size() >= watermark_min_bytes + sizeof(std::int64_t)) {
    next.reached_ms = number_at<std::int64_t>(bytes, watermark_min_bytes);
  }
  constexpr std::size_t snapshot_end_at = watermark_min_bytes + sizeof(std::int64_t);
  constexpr std::size_t timer_clock_at = snapshot_end_at + 1;
  constexpr std::size_t gap_at = timer_clock_at + sizeof(std::int64_t);
  input.writers[id].timer_clock_ms =
      bytes.size() >= gap_at ? number_at<std::int64_t>(bytes, timer_clock_at) : record.timestamp_ms;
  if (bytes.size() >= gap_at + sizeof(std::int64_t)) input.received_gap_ms = number_at<std::int64_t>(bytes, gap_at);
  // An earlier watermark may be of the writer's last run, whose snapshot lacked the records since.
  input.writers[id].has_snapshot_ended |=
      record.offset >= input.initial_end && (bytes.size() <= snapshot_end_at || bytes[snapshot_end_at] != std::byte{0});
  latest_ms_ = std::max({latest_ms_, next.limit_ms, task_.stream_time_ms()});
  if (next.is_idle) {
    next.limit_ms = std::max(next.limit_ms, idle_limit_ms(with_.plan.parts(), inputs_, input, latest_ms_));
  } else if (next.reached_ms > input.writers[id].last.reached_ms) {
    input.active_ms = std::max(input.active_ms, next.reached_ms);
    note_record(input);
  }
  input.writers[id].last = next;
  input.writers[id].heard_at = with_.home.now();
  return {};
}

/// The record that ends a pause may be part of a backlog, whose other parts haven't arrived yet.
void watermarks::wake_up(input_progress& input) {
  input.is_idle = false;
  if (is_waking_up()) return;
  waking_until_ = with_.home.now() + idle_;
  update();
}

bool watermarks::is_quiet(const input_progress& input) const {
  return input.writers.empty() && !input.has_news && with_.home.now() - input.active_at >= idle_;
}

void watermarks::note_lag(input_progress& input, std::optional<std::int64_t> lag, std::int64_t wall_ms) {
  if (lag == 0) {
    input.is_idle = true;
    return follow_wall_clock(input, wall_ms);
  }
  if (input.is_idle) {
    input.active_at = with_.home.now() - idle_;
    wake_up(input);
  }
  const rt::time_point now = with_.home.now();
  if (now - input.active_at < idle_ + stuck_watermark_interval || now < next_warning_) return;
  next_warning_ = now + stuck_watermark_interval;
  with_.warn("windows wait for task {}, whose input {} has records that it can't read yet, as in an open transaction",
             to_string(task_.id()), input.from->topic);
}

/// While the brokers didn't answer, the producers have kept their records too. They need some time to send them.
void watermarks::note_answer(input_progress& input) const {
  const rt::time_point now = with_.home.now();
  if (now - std::exchange(input.confirmed_at, now) > outage_min)
    input.wall_clock_paused_until = now + producers_recovery_time;
}

void watermarks::follow_wall_clock(input_progress& input, std::int64_t wall_ms) const {
  const std::optional<std::int64_t>& delay_ms = with_.plan.parts().wall_clock_delay_ms;
  if (!delay_ms || with_.home.now() < input.wall_clock_paused_until) return;
  input.wall_clock_ms = std::max(input.wall_clock_ms, add_saturated(wall_ms, -*delay_ms));
}

void watermarks::note_end(input_progress& input, std::optional<offset> end, std::int64_t wall_ms) {
  const bool has_missed_answer = std::exchange(input.has_missed_answer, !end);
  if (!end) return;
  const rt::time_point now = with_.home.now();
  // The thread itself stands still in an outage if it has something to commit.
  if (now - std::exchange(input.answered_at, now) > (has_missed_answer ? outage_min : producers_recovery_time))
    timers_paused_until_ = now + producers_recovery_time;
  if (now >= timers_paused_until_) input.read_clock.add(wall_ms, end->value() - 1);
}

std::int64_t watermarks::read_clock_ms(input_progress& input, offset next, bool is_at_end) const {
  if (!input.writers.empty()) {
    std::int64_t lowest_ms = INT64_MAX;
    for (const auto& [id, writer] : input.writers) lowest_ms = std::min(lowest_ms, writer.timer_clock_ms);
    return lowest_ms;
  }
  timer_clock& clock = input.read_clock;
  clock.pass(next.value());
  // Between two answers, a fetch is waiting for new records, so short intervals keep their pace.
  const rt::time_point now = with_.home.now();
  const bool is_live = is_at_end && !clock.is_waiting() && now - input.answered_at < answer_age_max &&
                       input.answered_at >= timers_paused_until_;
  return is_live && clock.time_ms() >= 0 ? with_.home.wall_ms() : clock.time_ms();
}

bool watermarks::advance_timer_clock(output& of) const {
  if (!of.feeds_processor || task_.has_cached_results() || task_.has_due_results()) return false;
  std::int64_t clock_ms = with_.home.wall_ms();
  for (const node_spec* sink : of.sinks) clock_ms = std::min(clock_ms, task_.timer_clock_ms(*sink));
  return std::exchange(of.timer_clock_ms, clock_ms) < clock_ms;
}

watermark watermarks::combine_writers(input_progress& input) const {
  watermark all;
  std::int64_t slowest_ms = watermark::unlimited_ms;
  for (const auto& [id, writer] : input.writers) {
    all.add_input(writer.last);
    slowest_ms = std::min(slowest_ms, writer.last.is_idle ? writer.last.reached_ms : writer.last.limit_ms);
  }
  // A writer that hasn't confirmed its idleness since the others' last records may have died.
  all.is_idle &= all.limit_ms >= std::max(input.active_ms, input.from->time_ms);
  // A writer's first records after a pause precede its watermark.
  all.is_idle &= with_.home.now() - input.active_at >= idle_;
  input.is_idle = all.is_idle;
  if (is_waking_up()) all.hold_at(slowest_ms);
  return all;
}

void watermarks::update() {
  for (auto& [topic, input] : inputs_) {
    if (std::exchange(input.has_news, false)) input.active_at = with_.home.now();
    watermark& mark = input.from->mark;
    if (input.writers.empty()) {
      mark = {.reached_ms = std::max(input.from->time_ms, input.wall_clock_ms)};
      if (!input.is_idle || is_waking_up()) mark.hold_at(mark.reached_ms);
    } else {
      mark = combine_writers(input);
    }
    latest_ms_ = std::max(latest_ms_, mark.reached_ms);
  }
  // A processor may forward nothing for a long time while its task works through a backlog.
  const bool is_caught_up = std::chrono::milliseconds(with_.home.wall_ms() - caught_up_ms_) <= 2 * watermark_interval;
  task_.update_watermarks(is_caught_up ? caught_up_ms_ - with_.plan.parts().watermark_idle_ms.value() : -1);
}

watermark watermarks::next_mark(const output& to) const {
  watermark next;
  for (const node_spec* sink : to.sinks) next.add_input(task_.watermark_of(*sink));
  const std::int64_t sent_ms = to.sent ? to.sent->reached_ms : -1;
  // Otherwise the readers of many tasks would hardly ever find all of them awake.
  if (is_waking_up()) next.limit_ms = std::max(next.limit_ms, sent_ms);
  // Cached results may be older than the records that were written since the last watermark.
  if (task_.has_cached_results()) next.hold_at(sent_ms);
  next.reached_ms = next.time_ms();
  if (next.is_idle) next.limit_ms = next.reached_ms;
  return next;
}

result<void> watermarks::send_marks(record_output& to) {
  const rt::time_point now = with_.home.now();
  next_tick_ = now + watermark_interval;
  for (auto& [topic, each] : outputs_) {
    const watermark next = next_mark(each);
    const rt::duration usual = watermark_repeat_interval;
    const rt::duration repeat = next.is_idle ? std::min<rt::duration>(idle_ / idle_repeats, usual) : usual;
    const bool is_repeated = each.sent && (*each.sent == next || (each.sent->is_idle && next.is_idle));
    const auto is_in_snapshot = [&parts = with_.plan.parts(), &written = topic](const auto& input) {
      return !input.second.has_snapshot_ended && steps_behind(parts, input.second).contains(written);
    };
    const bool ends_snapshot = !each.has_snapshot_ended && std::ranges::none_of(inputs_, is_in_snapshot);
    each.has_snapshot_ended |= ends_snapshot;
    const std::int64_t gap_ms = unsent_gap_ms(topic);
    const bool has_clock_moved = advance_timer_clock(each);
    if (is_repeated && !ends_snapshot && !has_clock_moved && gap_ms < 0 && now - each.sent_at < repeat) continue;
    MOLDAU_TRY(send(each, next, gap_ms, to));
    each.sent = next;
    each.sent_at = now;
  }
  for (auto& [topic, input] : inputs_) input.unsent_gap_ms = -1;
  warn_if_stuck();
  if (now >= next_lag_check_) {
    next_lag_check_ = now + stuck_watermark_interval;
    warn_of_slow_writers();
    warn_of_waiting_timers();
  }
  warn_of_open_results();
  return {};
}

std::int64_t watermarks::unsent_gap_ms(const std::string& topic) const {
  std::int64_t gap_ms = -1;
  for (const auto& [name, input] : inputs_) {
    if (input.unsent_gap_ms > gap_ms && steps_behind(with_.plan.parts(), input).contains(topic))
      gap_ms = input.unsent_gap_ms;
  }
  return gap_ms;
}

result<void> watermarks::send(const output& of, const watermark& mark, std::int64_t gap_ms, record_output& to) const {
  const node_spec& sink = *of.sinks.front();
  const std::int64_t now_ms = with_.home.wall_ms();
  std::vector<std::byte> bytes;
  append_number(bytes, task_.id().subtopology);
  append_number(bytes, task_.id().partition);
  append_number(bytes, mark.limit_ms);
  bytes.push_back(static_cast<std::byte>(mark.is_idle));
  append_number(bytes,
                std::min(now_ms, add_saturated(mark.reached_ms, with_.plan.parts().wall_clock_delay_ms.value_or(0))));
  append_number(bytes, mark.reached_ms);
  bytes.push_back(static_cast<std::byte>(of.has_snapshot_ended));
  append_number(bytes, of.timer_clock_ms);
  if (gap_ms >= 0) append_number(bytes, gap_ms);
  const header_view header{.key = watermark_header, .value = bytes_view(bytes)};
  const std::string topic = with_.plan.topic_in_cluster(sink.sink.topic);
  for (std::int32_t partition = 0; partition < with_.plan.inputs.at(topic).partitions; ++partition) {
    // The brokers may refuse any timestamp that is far from their clock.
    MOLDAU_TRY(to.send_result(
        {.topic = topic, .partition = partition_id(partition), .headers = {&header, 1}, .timestamp_ms = now_ms},
        sink.name));
  }
  return {};
}

void watermarks::warn_of_waiting_timers() {
  const std::int64_t before_ms = std::exchange(waiting_clock_ms_, task_.clock_of_waiting_timers_ms());
  // A clock that keeps its distance, as behind a grace period, isn't stuck.
  if (before_ms == INT64_MAX || waiting_clock_ms_ >= before_ms + (stuck_watermark_interval.count() * 3 / 4)) return;
  with_.warn(
      "the wall-clock timers of task {} fall behind, because they wait for earlier records. If its input or that of "
      "an earlier task lags, add threads or instances. Otherwise an instance is down, or a transaction is open",
      to_string(task_.id()));
}

void watermarks::warn_of_overdue_results() const {
  const auto is_long_idle = [&](const auto& each) {
    return with_.home.now() - each.second.active_at >= overdue_results_time;
  };
  if (std::ranges::none_of(inputs_, is_long_idle)) return;
  const std::int64_t before_ms = with_.home.wall_ms() - overdue_results_time.count();
  const node_spec* const timed = task_.find_node_with_overdue_timer(before_ms);
  if (timed != nullptr && with_.held->placements().is_new_warning("overdue timers of " + timed->name)) {
    with_.warn(
        "the stream-time timers of {} stand still in task {} until that task gets a later record, whatever other "
        "partitions get. To fire them without new input, call close_windows_by_wall_clock",
        name_in_reports(with_.plan.parts(), timed->name), to_string(task_.id()));
  }
  const node_spec* const node = task_.find_node_with_overdue_results(before_ms);
  if (node == nullptr || !with_.held->placements().is_new_warning("overdue results of " + node->name)) return;
  with_.warn(
      "{} holds its last results in task {} until that task gets a later record, whatever other partitions get. To "
      "send such results without new input, call close_windows_by_wall_clock",
      name_in_reports(with_.plan.parts(), node->name), to_string(task_.id()));
}

void watermarks::warn_of_open_results() {
  if (with_.plan.parts().wall_clock_delay_ms) return;
  warn_of_overdue_results();
  if (has_warned_of_open_results_) return;
  const auto is_long_idle = [&](const auto& each) {
    const input_progress& input = each.second;
    return input.writers.empty() && input.is_idle && with_.home.now() - input.active_at >= stuck_watermark_interval;
  };
  if (std::ranges::none_of(inputs_, is_long_idle)) return;
  const node_spec* const waiting = task_.find_node_behind_idle_results();
  if (waiting == nullptr) return;
  has_warned_of_open_results_ = true;
  with_.warn(
      "task {} has no input that closes its last windows, and the windows from {} on wait for their results: "
      "close_windows_by_wall_clock ends such waits",
      to_string(task_.id()), waiting->name);
}

/// A writer that works through a backlog comes closer to the others, and isn't reported.
void watermarks::warn_of_slow_writers() {
  const std::int64_t minute_ms = stuck_watermark_interval.count();
  for (auto& [topic, input] : inputs_) {
    const bool is_live = input.active_ms >= with_.home.wall_ms() - minute_ms;
    for (auto& [id, writer] : input.writers) {
      const bool is_active = !writer.last.is_idle && writer.last.limit_ms >= 0;
      const std::int64_t before_ms =
          std::exchange(writer.lag_ms, is_active ? input.active_ms - writer.last.limit_ms : 0);
      if (!is_live || before_ms < minute_ms || writer.lag_ms < before_ms - (minute_ms / 4)) continue;
      const node_spec& source = task::source_of(*input.from);
      if (source.order.waiting_store.empty() && !feeds_event_time_windows(with_.plan.parts(), source.name)) continue;
      if (const std::int64_t ahead_ms = input.active_ms - with_.home.wall_ms(); ahead_ms > writer.lag_ms / 2) {
        with_.warn(
            "some records of {} are {} s ahead of this machine's clock, so task {} holds them until the others reach "
            "their time. Correct their producer's clock, or let timestamp_of limit such times",
            input.from->topic, ahead_ms / 1'000, to_string(task_.id()));
        break;
      }
      with_.warn(
          "the results of task {} wait for task {}, whose timestamps stay {} s behind those of the other writers of "
          "{}. If a producer of its input has a slow clock, correct the time in timestamp_of",
          to_string(task_.id()), to_string(id), writer.lag_ms / 1'000, input.from->topic);
    }
  }
}

void watermarks::warn_if_stuck() {
  const rt::time_point now = with_.home.now();
  if (now < next_warning_) return;
  for (const auto& [topic, input] : inputs_) {
    if (input.waiting_since_ms && with_.home.wall_ms() - *input.waiting_since_ms >= stuck_watermark_interval.count()) {
      next_warning_ = now + stuck_watermark_interval;
      return with_.warn(
          "the next record of {} has waited {} s in task {}, until that topic's writers, the tables of its joins and "
          "the other inputs of its steps are idle or have reached its time",
          input.from->topic, (with_.home.wall_ms() - *input.waiting_since_ms) / 1'000, to_string(task_.id()));
    }
    for (const auto& [id, writer] : input.writers) {
      if (now - writer.heard_at < stuck_watermark_interval || input.waiting_since_ms) continue;
      next_warning_ = now + stuck_watermark_interval;
      return with_.warn("windows and joins of task {} wait until task {} runs and sends a watermark to {}",
                        to_string(task_.id()), to_string(id), input.from->topic);
    }
  }
}

}  // namespace moldau::streams
