#include "moldau/streams_testing/topology_driver.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <deque>
#include <map>
#include <set>

#include "streams/runtime/services/key_check.hpp"
#include "streams/runtime/task/task.hpp"
#include "streams/state/big_endian.hpp"
#include "streams/topology/serde_topics.hpp"
#include "streams/topology/start_conditions.hpp"
#include "streams/topology/step_names.hpp"

namespace moldau::streams_testing {
namespace {

using streams::task;

std::optional<bytes_view> view_of(const std::optional<std::string>& text) {
  return text ? std::optional(as_bytes(*text)) : std::nullopt;
}

std::optional<std::string> text_of(std::optional<bytes_view> bytes) {
  return bytes ? std::optional(std::string(as_text(*bytes))) : std::nullopt;
}

std::vector<header_view> views_of(const std::vector<std::pair<std::string, std::optional<std::string>>>& headers) {
  std::vector<header_view> out;
  for (const auto& [key, value] : headers) out.push_back({key, view_of(value)});
  return out;
}

topic_record copy_of(std::optional<bytes_view> key, std::optional<bytes_view> value, std::int64_t timestamp_ms,
                     std::span<const header_view> headers) {
  topic_record out{.key = text_of(key), .value = text_of(value), .timestamp_ms = timestamp_ms};
  for (const header_view& each : headers) out.headers.emplace_back(each.key, text_of(each.value));
  return out;
}

/// A windowed key as it stands in a topic.
std::string key_with(bytes_view key, std::initializer_list<std::int64_t> times) {
  std::vector<std::byte> out(key.begin(), key.end());
  for (const std::int64_t time : times) streams::append_number(out, time);
  return std::string(as_text(out));
}

}  // namespace

class topology_driver::impl final : streams::task_surroundings, streams::record_output {
 public:
  impl(std::shared_ptr<streams::topology> flow, topology_driver_options options)
      : flow_(std::move(flow)), options_(std::move(options)), wall_clock_ms_(options_.start_ms) {
    const auto checked = flow_->check();
    if (!checked) throw std::invalid_argument(checked.error().message);
    streams::bind_serdes(flow_->parts(), options_.application_id);
    streams::settle(flow_->parts());
    groups_ = streams::subtopologies_of(flow_->parts());
    // A language binding has a log of its own.
    if (!flow_->parts().interpreter) {
      for (const std::string& warning : streams::list_driver_warnings(flow_->parts())) warn_once(warning);
    }
    start();
  }

  void restart() {
    for (const auto& each : tasks_) task_times_[each->id().subtopology] = each->times();
    store_limit_ms_ = INT64_MAX;
    for (const auto& each : tasks_) store_limit_ms_ = std::min(store_limit_ms_, each->store_limit_ms());
    key_checks_.clear();
    tasks_.clear();
    globals_.clear();
    readers_.clear();
    pattern_readers_.clear();
    logs_.clear();
    rows_.clear();
    start();
  }

  void send(std::string_view topic, topic_record record) {
    if (reader_of(topic) == nullptr) {
      throw std::invalid_argument(fmt::format("the topology doesn't read the topic {}", topic));
    }
    waiting_.push_back({.topic = std::string(topic), .record = std::move(record)});
    process_all();
  }

  std::vector<topic_record> take(std::string_view topic) {
    const auto found = written_.find(topic);
    if (found == written_.end() && !may_write(topic)) {
      warn_once(fmt::format("the topology doesn't write the topic {}", topic));
    }
    return found == written_.end() ? std::vector<topic_record>() : std::exchange(found->second, {});
  }

  [[nodiscard]] std::vector<std::string> topics() const {
    std::vector<std::string> out;
    for (const auto& [name, records] : written_) out.push_back(name);
    return out;
  }

  void advance(std::chrono::milliseconds by) {
    wall_clock_ms_ += by.count();
    for (const auto& each : tasks_) finish_round(*each);
    process_all();
  }

  streams::state_store& store(std::string_view name) {
    for (const auto& each : tasks_) {
      if (streams::state_store* found = each->find_store(name)) return *found;
    }
    throw std::invalid_argument(fmt::format("the topology has no store called {}", name));
  }

 private:
  struct waiting_record {
    std::string topic;
    topic_record record;
  };

  void warn_once(const std::string& warning) {
    if (!warned_.insert(warning).second) return;
    fmt::print(stderr, "WARN {}: {}\n", options_.application_id,
               streams::explain_step_names(streams::describe_steps(flow_->parts()), warning));
  }

  [[nodiscard]] bool may_write(std::string_view topic) const {
    const auto writes_it = [&](const auto& node) {
      return node.second.sink.topic == topic || node.second.sink.topic_of;
    };
    return topic.starts_with(options_.application_id + "-") || topic == options_.dead_letter_topic ||
           topic == flow_->parts().late_topic || std::ranges::any_of(flow_->parts().nodes, writes_it);
  }

  void start() {
    // Processors find global stores when they start, so those come first.
    for (const bool global : {true, false}) {
      for (std::size_t i = 0; i < groups_.size(); ++i) {
        if (groups_[i].is_global == global) add_task(static_cast<std::int32_t>(i));
      }
    }
    settle_outputs();
    for (const auto& each : tasks_) update_watermarks(*each);
  }

  void add_task(std::int32_t group) {
    const streams::subtopology& nodes = groups_[static_cast<std::size_t>(group)];
    tasks_.push_back(std::make_unique<task>(streams::task_id{.subtopology = group}, flow_->parts(), nodes,
                                            static_cast<streams::task_surroundings&>(*this)));
    task& made = *tasks_.back();
    if (nodes.is_global) globals_.push_back(&made);
    for (const std::string& node : nodes.nodes) {
      for (const std::string& topic : flow_->parts().at(node).source.topics) readers_.emplace(topic, &made);
      if (flow_->parts().at(node).pattern) pattern_readers_.emplace(node, &made);
    }
    for (const auto& [name, spec] : flow_->parts().stores) {
      if (streams::state_store* store = made.find_store(name)) restore(*store, spec, made);
    }
    made.add_committed_times(task_times_[group]);
    made.start();
    throw_failure(made);
  }

  /// The task that reads a topic, by the topology's name; null if there is none.
  task* reader_of(std::string_view topic) {
    if (const auto named = readers_.find(topic); named != readers_.end()) return named->second;
    const auto source = streams::pattern_source_of(flow_->parts(), options_.application_id, topic);
    if (!source) throw std::invalid_argument(source.error().message);
    return *source == nullptr ? nullptr : pattern_readers_.at((*source)->name);
  }

  /// The topic that a store is restored from, by the cluster's name.
  [[nodiscard]] std::string changelog_of(const streams::store_spec& store) const {
    return store.source_topic.empty() ? fmt::format("{}-{}-changelog", options_.application_id, store.name)
                                      : store.source_topic;
  }

  void restore(streams::state_store& store, const streams::store_spec& spec, task& owner) {
    const task::input* const source = spec.source_topic.empty() ? nullptr : owner.find_input(spec.source_topic);
    for (const topic_record& each : changelogs_[changelog_of(spec)]) {
      if (!each.key) continue;
      const std::vector<header_view> headers = views_of(each.headers);
      streams::changelog_record change{.key = as_bytes(*each.key),
                                       .value = view_of(each.value),
                                       .timestamp_ms = each.timestamp_ms,
                                       .headers = headers};
      if (source != nullptr) {
        change.timestamp_ms = owner.time_if_readable(
            *source, {.timestamp_ms = each.timestamp_ms, .key = change.key, .value = change.value, .headers = headers});
        if (change.timestamp_ms < 0) continue;
        change.key = task::rewrite_key(*source, change.key);
      }
      store.restore(change);
    }
  }

  static void throw_failure(const task& of) {
    if (of.failure()) throw std::runtime_error(of.failure()->message);
  }

  /// What follows each record: the clocks, and the changelogs of stores that write at commits.
  void finish_round(task& of) {
    of.punctuate();
    of.before_commit();
    throw_failure(of);
    settle_outputs();
  }

  /// Moves what was sent to where it is read: by the test, and by the topology itself.
  void settle_outputs() {
    for (waiting_record& each : std::exchange(sent_, {})) {
      const std::string own = topic_in_topology(each.topic);
      if (reader_of(own) != nullptr) {
        waiting_.push_back({.topic = own, .record = each.record});
      } else {
        keep_changes(each.topic, each.record);
      }
      written_[each.topic].push_back(std::move(each.record));
    }
  }

  /// The topic whose first record is the oldest goes on first, as in a task of several topics.
  std::deque<waiting_record>::iterator next_waiting() {
    auto next = waiting_.begin();
    std::vector<std::string_view> seen;
    for (auto at = waiting_.begin(); at != waiting_.end(); ++at) {
      if (std::ranges::find(seen, at->topic) != seen.end()) continue;
      seen.push_back(at->topic);
      if (at->record.timestamp_ms < next->record.timestamp_ms) next = at;
    }
    return next;
  }

  /// No input is waited for, since a test sends each record when it wants it processed.
  [[nodiscard]] streams::watermark watermark_of(const std::string& topic) {
    const streams::topology_parts& parts = flow_->parts();
    streams::watermark out;
    if (parts.is_internal(topic)) {
      for (const auto& writer : tasks_) {
        for (const std::string& name : groups_.at(static_cast<std::size_t>(writer->id().subtopology)).nodes) {
          if (parts.at(name).sink.topic == topic) out.add_input(writer->watermark_of(parts.at(name)));
        }
      }
    } else if (parts.wall_clock_delay_ms && wall_clock_ms_ - active_at_ms_.at(topic) >= parts.watermark_idle_ms) {
      out.reached_ms = std::max<std::int64_t>(wall_clock_ms_ - *parts.wall_clock_delay_ms, -1);
    }
    return out;
  }

  void update_watermarks(task& of) {
    if (!flow_->parts().watermark_idle_ms && !of.has_released_records()) return;
    for (const auto& [topic, reader] : readers_) active_at_ms_.try_emplace(topic, options_.start_ms);
    for (const auto& [topic, time_ms] : active_at_ms_) {
      if (reader_of(topic) == &of) of.find_input(topic)->mark = watermark_of(topic);
    }
    of.update_watermarks();
  }

  /// A watermark passes an internal topic only after the records that wait there.
  void process_all() {
    process_waiting();
    for (bool has_news = true; std::exchange(has_news, false);) {
      for (const auto& each : tasks_) {
        update_watermarks(*each);
        if (!each->has_new_watermarks()) continue;
        while (each->announce_watermark()) {
        }
        finish_round(*each);
        process_waiting();
        has_news = true;
      }
    }
  }

  void process_waiting() {
    while (!waiting_.empty()) {
      const auto next = next_waiting();
      const waiting_record taken = std::move(*next);
      waiting_.erase(next);
      const std::vector<header_view> headers = views_of(taken.record.headers);
      const record_view record{.offset = offset(offsets_[taken.topic]++),
                               .timestamp_ms = taken.record.timestamp_ms,
                               .key = view_of(taken.record.key),
                               .value = view_of(taken.record.value),
                               .headers = headers};
      keep_changes(taken.topic, taken.record);
      task& reader = *reader_of(taken.topic);
      active_at_ms_[taken.topic] = wall_clock_ms_;
      check_key(reader, taken.topic, record);
      reader.process(taken.topic, partition_id(0), record);
      finish_round(reader);
    }
  }

  void check_key(task& reader, const std::string& topic, const record_view& record) {
    const task::input& from = *reader.find_input(topic);
    const auto check = key_checks_.try_emplace(topic, flow_->parts(), reader, from, false, known_keys_).first;
    const std::optional<streams::split_key> split = check->second.find_split(record);
    if (split && split->is_refused) reader.fail({errc::invalid_record, split->message});
  }

  void keep_changes(const std::string& topic, const topic_record& record) {
    if (const auto found = changelogs_.find(topic); found != changelogs_.end()) found->second.push_back(record);
  }

  [[nodiscard]] std::string topic_in_topology(const std::string& topic) const {
    const std::string prefix = options_.application_id + "-";
    if (topic.starts_with(prefix) && flow_->parts().is_internal(topic.substr(prefix.size()))) {
      return topic.substr(prefix.size());
    }
    return topic;
  }

  /// A changelog is a topic like others here.
  class recorded_changes final : public streams::change_log {
   public:
    recorded_changes(std::deque<waiting_record>& to, std::string topic) : to_(to), topic_(std::move(topic)) {}
    void write(const streams::changelog_record& change) override {
      to_.push_back({topic_, copy_of(change.key, change.value, change.timestamp_ms, change.headers)});
    }

   private:
    std::deque<waiting_record>& to_;
    std::string topic_;
  };

  record_output& output() override { return *this; }
  [[nodiscard]] std::string topic_in_cluster(std::string_view topic) const override {
    if (!flow_->parts().is_internal(topic)) return std::string(topic);
    return fmt::format("{}-{}", options_.application_id, topic);
  }
  streams::store_parts parts_of(streams::task_id, const streams::store_spec& store) override {
    streams::rows_in_memory& rows = rows_.emplace_back();
    streams::change_log* log = &no_log_;
    if (store.logged && store.source_topic.empty()) log = &logs_.emplace_back(sent_, changelog_of(store));
    return {.rows = rows, .log = *log, .latest_committed_time_ms = &store_limit_ms_};
  }
  streams::state_store* global_store(std::string_view name) override {
    for (task* each : globals_) {
      if (streams::state_store* found = each->find_store(name)) return found;
    }
    return nullptr;
  }
  streams::on_error decide(const streams::failed_record& record) override {
    return options_.on_error ? options_.on_error(record) : streams::on_error::fail;
  }
  [[nodiscard]] bool may_skip(streams::failed_step) const override { return static_cast<bool>(options_.on_error); }
  [[nodiscard]] std::string dead_letter_topic() const override { return options_.dead_letter_topic; }
  void count_dropped(std::string_view node, std::string_view why) override {
    if (!std::exchange(has_dropped_, true))
      warn_once(fmt::format("{} dropped a record: {}; further ones aren't reported", node, why));
  }
  [[nodiscard]] std::int64_t wall_clock_ms() const override { return wall_clock_ms_; }
  [[nodiscard]] std::int64_t time_max_ms() const override { return streams::plausible_time_max_ms; }

  result<void> send(const client::outgoing_record& record) override {
    sent_.push_back(
        {.topic = std::string(record.topic),
         .record = copy_of(record.key, record.value, record.timestamp_ms.value_or(wall_clock_ms_), record.headers)});
    return {};
  }
  result<std::int32_t> partitions_of(std::string_view) override { return 1; }

  std::shared_ptr<streams::topology> flow_;
  topology_driver_options options_;
  std::int64_t wall_clock_ms_;
  std::set<std::string> warned_;
  bool has_dropped_ = false;
  /// The wall clock's time of each topic's last record.
  std::map<std::string, std::int64_t> active_at_ms_;
  /// A restore keeps the windows of records that are held back.
  std::int64_t store_limit_ms_ = INT64_MAX;
  std::vector<streams::subtopology> groups_;
  std::deque<streams::rows_in_memory> rows_;
  std::deque<recorded_changes> logs_;
  streams::no_change_log no_log_;
  std::vector<std::unique_ptr<task>> tasks_;
  streams::known_keys known_keys_;
  std::map<std::string, streams::key_check> key_checks_;
  /// By sub-topology, as of the last restart.
  std::map<std::int32_t, streams::task_times> task_times_;
  std::vector<task*> globals_;
  /// By the topology's names of topics, as are `waiting_` and `offsets_`.
  std::map<std::string, task*, std::less<>> readers_;
  /// By the name of the source node.
  std::map<std::string, task*> pattern_readers_;
  std::deque<waiting_record> waiting_;
  std::map<std::string, std::int64_t, std::less<>> offsets_;
  /// Written in the round under way, by the cluster's names, as are `written_`.
  std::deque<waiting_record> sent_;
  std::map<std::string, std::vector<topic_record>, std::less<>> written_;
  /// All that stores are restored from, whether a test has taken it or not.
  std::map<std::string, std::vector<topic_record>, std::less<>> changelogs_;
};

topology_driver::topology_driver(std::shared_ptr<streams::topology> flow, topology_driver_options options)
    : impl_(std::make_unique<impl>(std::move(flow), std::move(options))) {}
topology_driver::~topology_driver() = default;

void topology_driver::send_bytes(std::string_view topic, topic_record record) {
  impl_->send(topic, std::move(record));
}

std::vector<topic_record> topology_driver::take_bytes(std::string_view topic) {
  return impl_->take(topic);
}

std::vector<std::string> topology_driver::topics() const {
  return impl_->topics();
}

void topology_driver::advance_wall_clock(std::chrono::milliseconds by) {
  impl_->advance(by);
}

void topology_driver::restart() {
  impl_->restart();
}

streams::state_store& topology_driver::store(std::string_view name) {
  return impl_->store(name);
}

std::vector<topic_record> topology_driver::rows_bytes(std::string_view name) {
  std::vector<topic_record> out;
  const auto add = [&](std::string key, bytes_view value, std::int64_t timestamp_ms) {
    out.push_back({.key = std::move(key), .value = std::string(as_text(value)), .timestamp_ms = timestamp_ms});
    return true;
  };
  streams::state_store& from = store(name);
  if (auto* rows = dynamic_cast<streams::key_value_store*>(&from)) {
    rows->walk({}, {}, [&](bytes_view key, bytes_view value, std::int64_t timestamp_ms) {
      return add(std::string(as_text(key)), value, timestamp_ms);
    });
  } else if (auto* windows = dynamic_cast<streams::window_store*>(&from)) {
    windows->walk_all(0, std::numeric_limits<std::int64_t>::max(),
                      [&](bytes_view key, std::int64_t start_ms, bytes_view value, std::int64_t timestamp_ms) {
                        return add(key_with(key, {start_ms}), value, timestamp_ms);
                      });
  } else if (auto* sessions = dynamic_cast<streams::session_store*>(&from)) {
    sessions->walk_all([&](bytes_view key, std::int64_t start_ms, std::int64_t end_ms, bytes_view value) {
      return add(key_with(key, {end_ms, start_ms}), value, end_ms);
    });
  } else {
    throw std::invalid_argument(fmt::format("the store {} has a kind of its own: take it by `store`", name));
  }
  return out;
}

}  // namespace moldau::streams_testing
