#include "connect/tasks/sink.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "connect/former_member.hpp"
#include "connect/plain_trace.hpp"
#include "connect/tasks/record_lookup.hpp"
#include "connect/tasks/topic_rules.hpp"
#include "core/base/assert.hpp"

namespace moldau::connect {
namespace {

constexpr std::chrono::milliseconds poll_time{500};
/// Topic ids are checked at this interval while records arrive, and before every commit.
constexpr std::chrono::seconds topic_check_interval{1};
constexpr std::int64_t topics_refresh_ms = 3'000;
constexpr std::int64_t retry_default_ms = 100;
constexpr std::int64_t retry_longest_ms = 24LL * 3600 * 1000;
constexpr std::string_view sink_task_class = "org.apache.kafka.connect.sink.SinkTask";
/// How many records a task gets at once if nobody says `max.poll.records`: few enough to stay in the processor's cache.
constexpr std::size_t records_at_once = 4000;
/// Converting a smaller poll takes hardly longer than starting a thread.
constexpr std::size_t read_ahead_records_min = 250;
/// A smaller poll suggests that no records are waiting, so there would be nothing to do during its write.
constexpr std::size_t deferred_records_min = 250;

topic_partition to_partition(abi::text topic, std::int32_t partition) {
  return {std::string(detail::view(topic)), partition_id(partition)};
}

/// The newest batch counts: older ones may be left from a topic of the same name.
const record_view* find_original(const std::vector<client::record_batch>& batches, const record& which) {
  const record_view* out = nullptr;
  for (const client::record_batch& batch : batches) {
    if (batch.topic() != which.original_topic || batch.partition().value() != which.original_partition) continue;
    const auto found =
        std::ranges::lower_bound(batch.records(), offset(which.original_offset), {}, &record_view::offset);
    if (found != batch.records().end() && found->offset.value() == which.original_offset) out = &*found;
  }
  return out;
}

}  // namespace

sink_runner::sink_runner(environment in) : env_(std::move(in)), status_(env_), errors_(env_, status_), loop_(env_.now) {
  host_ = {.self = this,
           .log =
               [](void* self, std::int32_t how, abi::text line) {
                 const environment& env = of(self).env_;
                 env.say(static_cast<severity>(std::clamp(how, 0, 3)), detail::view(line));
               },
           .is_stopping = [](void* self) -> std::int32_t { return of(self).env_.wishes->is_stopping() ? 1 : 0; },
           .wait = [](void* self, std::int64_t time_ms) -> std::int32_t {
             return of(self).env_.wishes->wait_ms(time_ms) ? 1 : 0;
           },
           .request_reconfiguration = [](void*) {},
           .fail = [](void*, std::int32_t, abi::text) {},
           .stored_offset = [](void* self,
                               const abi::value* query) { return of(self).respond(value::borrowed(*query)).share(); },
           .pause =
               [](void* self, abi::text topic, std::int32_t partition) {
                 of(self).partitions_[to_partition(topic, partition)].is_paused_by_task = true;
                 of(self).apply_pauses();
               },
           .resume =
               [](void* self, abi::text topic, std::int32_t partition) {
                 of(self).partitions_[to_partition(topic, partition)].is_paused_by_task = false;
                 of(self).apply_pauses();
               },
           .seek =
               [](void* self, const abi::partition_offset* to) {
                 of(self).partitions_[to_partition(to->topic, to->partition)].wanted_seek = to->offset;
               },
           .retry_after = [](void* self, std::int64_t time_ms) { of(self).retry_after_ms_ = time_ms; },
           .request_commit = [](void* self) { of(self).commit_requested_ = true; },
           .report =
               [](void* self, const abi::record* which, std::int32_t code, abi::text message) {
                 return detail::guarded([&] {
                   return of(self).report(detail::to_record(*which),
                                          {static_cast<errc>(code), std::string(detail::view(message))});
                 });
               }};
}

void sink_runner::run() {
  const result<void> done = go();
  if (consumer_) {
    // Leaving the group takes the partitions away, which commits what is safe.
    static_cast<void>(loop_.wait(consumer_->close()));
    consumer_.reset();
  }
  admin_.reset();
  if (task_) task_->stop();
  errors_.stop();
  if (!done && !env_.wishes->is_stopping()) env_.tell(task_state::failed, trace_of(done.error()));
}

result<void> sink_runner::open() {
  MOLDAU_TRY(errors_.start());
  const auto count_partitions = [this](const std::string& topic) -> result<std::size_t> {
    while (true) {
      const auto found = status_.wait(admin_->describe_topics({topic}), stall::brokers, "the brokers");
      if (found && found->at(topic)) return found->at(topic)->partitions.size();
      const error& why = found ? found->at(topic).error() : found.error();
      const bool may_pass = why.retriable() && why.code != errc::unknown_topic_or_partition;
      if (!may_pass || !env_.wishes->wait_ms(retry_default_ms)) return std::unexpected(why);
    }
  };
  MOLDAU_TRY_ASSIGN(auto options, env_.worker->consumer_options(env_.id, env_.config));
  // Nobody else has that name, unless somebody chose another for all tasks.
  if (options.group_id && options.client.client_id == "connector-consumer-" + env_.id.text()) {
    remove_former_member(options.client, *options.group_id, env_.log);
  }
  MOLDAU_TRY_ASSIGN(admin_, client::admin::make(options.client));
  group_id_ = options.group_id.value_or("");
  MOLDAU_TRY_ASSIGN(const bool has_offsets, env_.has_topic_ids ? result<bool>(true) : has_group_offsets());
  MOLDAU_TRY(apply_kept_settings(env_, status_, has_offsets));
  MOLDAU_TRY(pipeline_.start(count_partitions));
  may_read_ahead_ = pipeline_.may_decode_ahead();
  const settings with({}, env_.config);
  pattern_ = detail::trim(with.text("topics.regex"));
  const bool has_own_age =
      with.has("consumer.override.metadata.max.age.ms") || env_.worker->is_given("consumer.metadata.max.age.ms");
  const std::int64_t refresh_ms = has_own_age ? options.client.metadata_max_age_ms : topics_refresh_ms;
  refresh_interval_ = std::chrono::milliseconds(std::clamp(refresh_ms, retry_default_ms, retry_longest_ms));
  // A matching topic that is deleted must stay deleted.
  if (!pattern_.empty()) options.allow_auto_create_topics = false;
  options.client.handlers = &loop_;
  if (options.poll_records_max == 0) options.poll_records_max = records_at_once;
  MOLDAU_TRY_ASSIGN(consumer_, client::consumer::make(std::move(options)));
  const auto start_task = [this]() -> result<void> {
    task_ = env_.connector->make_task();
    if (!task_) return fatal("the plug-in couldn't make a task");
    return task_->start(env_.config, host_);
  };
  MOLDAU_TRY(status_.retry_outage(start_task, [this] { task_->stop(); }));
  refresh_at_ = env_.now();
  if (!pattern_.empty()) return {};
  topic_notes_.start(*admin_, with.list("topics"));
  return subscribe(with.list("topics"));
}

result<bool> sink_runner::has_group_offsets() {
  while (true) {
    const auto found = status_.wait(admin_->group_offsets(group_id_), stall::brokers, "the brokers");
    if (found) return !found->empty();
    if (found.error().code == errc::group_id_not_found) return false;
    if (!found.error().retriable() || !env_.wishes->wait_ms(retry_default_ms)) return std::unexpected(found.error());
  }
}

result<void> sink_runner::subscribe(std::vector<std::string> topics) {
  client::rebalance_listener listener{
      .on_assigned = [this](const std::vector<topic_partition>& partitions) { assigned(partitions); },
      .on_revoked = [this](const std::vector<topic_partition>& partitions) { revoked(partitions); },
      .on_lost = [this](const std::vector<topic_partition>& partitions) { revoked(partitions); },
      .before_revoked =
          [this](const std::vector<topic_partition>& partitions) {
            // The poll may return before the revocation ends. Records written after this commit would come again.
            for (const topic_partition& one : partitions) undo_read_ahead(one);
            return before_revoked();
          }};
  return loop_.wait(consumer_->subscribe(std::move(topics), std::move(listener)));
}

// The consumer's own patterns have another syntax than Java's.
result<void> sink_runner::refresh_subscription() {
  if (pattern_.empty() || env_.now() < refresh_at_) return {};
  const auto listed = status_.wait(admin_->list_topics(), stall::brokers, "the brokers");
  if (!listed) {
    if (!listed.error().retriable()) return std::unexpected(listed.error());
    env_.say(severity::warning, "can't list the topics for topics.regex yet: " + listed.error().message);
    return {};
  }
  refresh_at_ = env_.now() + refresh_interval_;
  std::vector<std::string> names;
  for (const client::listed_topic& one : *listed) {
    if (!one.is_internal) names.push_back(one.name);
  }
  std::ranges::sort(names);
  MOLDAU_TRY_ASSIGN(std::vector<std::string> matching, matching_topics(pattern_, std::move(names)));
  status_.set_note(note::topics, matching.empty() ? "No topic matches topics.regex=" + pattern_ : "");
  if (matching == matched_) return {};
  matched_ = std::move(matching);
  return matched_.empty() ? loop_.wait(consumer_->unsubscribe()) : subscribe(matched_);
}

result<void> sink_runner::go() {
  MOLDAU_TRY(open());
  while (!env_.wishes->is_stopping()) {
    const bool shall_pause = env_.wishes->wanted() == control::wish::pause;
    if (std::exchange(is_paused_, shall_pause) != shall_pause) apply_pauses();
    // PAUSED tells that the target no longer changes, so a write in flight ends first.
    status_.set_paused(shall_pause && (!has_deferred() || retry_at_));
    MOLDAU_TRY(turn());
  }
  return {};
}

result<void> sink_runner::turn() {
  // A retry without records would keep all partitions paused for ever.
  MOLDAU_ASSERT(!retry_at_ || needs_put());
  MOLDAU_TRY(refresh_subscription());
  topic_notes_.update(*admin_);
  errors_.publish_skips();
  apply_rewinds();
  if (env_.wishes->commit_is_due.exchange(false) || std::exchange(commit_requested_, false)) commit();
  MOLDAU_TRY(recover_from_flush_failure());
  auto timeout = ahead_.empty() ? poll_time : poll_time.zero();
  if (is_paused_ ? has_deferred() && !retry_at_ : needs_put()) {
    // Polling during a retry keeps the membership.
    const auto left =
        retry_at_ ? std::chrono::ceil<std::chrono::milliseconds>(*retry_at_ - env_.now()) : timeout.zero();
    timeout = std::clamp(left, timeout.zero(), poll_time);
  }
  MOLDAU_TRY(poll(timeout));
  // Both may come from a rebalance during the poll.
  if (failure_) return std::unexpected(*failure_);
  MOLDAU_TRY(recover_from_flush_failure());
  // A task that seeks in `pre_commit` must not get the records that were read before.
  apply_rewinds();
  // A paused task still finishes the write that it has in flight.
  if (is_paused_ && (retry_at_ || !has_deferred())) return {};
  if (retry_at_ && env_.now() < *retry_at_) return {};
  return deliver();
}

result<void> sink_runner::poll(std::chrono::milliseconds longest) {
  if (!pattern_.empty() && matched_.empty()) {
    static_cast<void>(env_.wishes->wait_ms(longest.count()));
    return {};
  }
  result<client::polled> got = loop_.wait(consumer_->poll(longest));
  if (!got) {
    // The records before a corrupt batch, for example, are still written.
    if (!failure_ && !flush_failure_ && !ahead_.empty()) {
      MOLDAU_TRY(advance({}));
      MOLDAU_TRY(deliver());
    }
    return std::unexpected(got.error());
  }
  if (failure_) return std::unexpected(*failure_);
  return advance(*std::move(got));
}

result<void> sink_runner::advance(client::polled got) {
  const bool is_direct = ahead_.empty() && (!may_read_ahead_ || got.records() < read_ahead_records_min);
  std::vector<prepared_batch> batches = ahead_.exchange(std::move(got.batches));
  if (is_direct) batches = ahead_.exchange({});
  std::vector<topic_partition> recreated;
  if (needs_topic_check(batches)) {
    MOLDAU_TRY_ASSIGN(recreated, restart_recreated());
  }
  for (prepared_batch& batch : batches) {
    const topic_partition partition{batch.raw.topic(), batch.raw.partition()};
    if (std::ranges::find(recreated, partition) == recreated.end()) MOLDAU_TRY(convert(batch));
  }
  ahead_.start(pipeline_.values());
  return pipeline_.flush(pending_);
}

sink_partition* sink_runner::find_assigned(const topic_partition& partition) {
  const auto found = partitions_.find(partition);
  return found != partitions_.end() && found->second.is_assigned ? &found->second : nullptr;
}

std::vector<topic_partition> sink_runner::assignment() const {
  std::vector<topic_partition> out;
  for (const auto& [partition, state] : partitions_) {
    if (state.is_assigned) out.push_back(partition);
  }
  return out;
}

bool sink_runner::needs_put() const {
  return std::ranges::any_of(partitions_,
                             [](const auto& one) { return one.second.has_pending() || one.second.has_deferred(); });
}

bool sink_runner::has_deferred() const {
  return std::ranges::any_of(partitions_, [](const auto& one) { return one.second.has_deferred(); });
}

bool sink_runner::needs_topic_check(const std::vector<prepared_batch>& batches) const {
  const bool is_due = env_.now() - topics_checked_at_ >= topic_check_interval;
  return std::ranges::any_of(batches, [&](const prepared_batch& prepared) {
    const client::record_batch& batch = prepared.raw;
    const auto known = partitions_.find({batch.topic(), batch.partition()});
    return is_due || (batch.size() > 0 && known != partitions_.end() &&
                      batch.begin()->offset.value() < known->second.last_polled());
  });
}

result<std::vector<topic_partition>> sink_runner::restart_recreated() {
  partition_topics ids;
  MOLDAU_TRY_ASSIGN(auto recreated, check_topic_ids(env_, status_, *admin_, assignment(), false, ids));
  topics_checked_at_ = env_.now();
  for (const auto& [partition, id] : ids) partitions_[partition].topic = id;
  if (recreated.empty()) return recreated;
  revoked(recreated);
  MOLDAU_TRY(open_partitions(recreated, recreated, ids));
  return recreated;
}

value sink_runner::respond(const value& query) {
  if (status_.take_report(query)) return {};
  if (query["query"].text() == "defer") {
    is_put_deferred_ = !is_paused_ && !retry_at_ && pending_.all().size() >= deferred_records_min;
    return is_put_deferred_;
  }
  if (query["query"].text() != "confirm") return describe_partition(query);
  confirm_deferred();
  return {};
}

value sink_runner::describe_partition(const value& query) {
  const topic_partition partition{std::string(query["topic"].text()),
                                  partition_id(static_cast<std::int32_t>(query["partition"].integer()))};
  const sink_partition* const state = find_assigned(partition);
  if (state == nullptr) return {};
  if (state->topic && query["query"].text() == "topic_id") return state->topic->id;
  if (state->topic && query["query"].text() == "own_topic_id") return state->topic->own_id;
  if (query["query"].text() == "skipped") topic_notes_.set_skipped(partition, query["offset"].integer());
  if (query["query"].text() == "group_offset") {
    const auto found =
        status_.wait(admin_->group_offsets(group_id_, std::vector{partition}), stall::brokers, "the brokers");
    return found && found->contains(partition) ? value(found->at(partition).offset.value()) : value();
  }
  if (query["query"].text() == "record") {
    auto found = look_up_record(env_, status_, *admin_, partition, query["offset"].integer());
    return found ? *std::move(found) : value::map({{"error", found.error().message}});
  }
  if (query["query"].text() != "end_offset") return {};
  const std::optional<std::int64_t> end = read_end_offset(env_, status_, *admin_, partition);
  return end ? value(*end) : value();
}

result<void> sink_runner::open_partitions(const std::vector<topic_partition>& partitions,
                                          const std::vector<topic_partition>& recreated, const partition_topics& ids) {
  std::vector<topic_offset> opened;
  for (const topic_partition& one : partitions) {
    sink_partition& state = partitions_[one];
    state.is_assigned = true;
    if (const auto id = ids.find(one); id != ids.end()) state.topic = id->second;
    pipeline_.register_partition(one.topic, one.partition.value());
    opened.push_back({one.topic, one.partition.value(), -1});
  }
  const result<void> done = status_.retry_outage([&] { return task_->open(opened); }, [&] { task_->close(opened); });
  // The group may hold an offset that was meant for the old topic: overwrite it soon.
  for (const topic_partition& one : recreated) partitions_[one].wanted_seek = 0;
  commit_requested_ = commit_requested_ || !recreated.empty();
  apply_rewinds();
  apply_pauses();
  return done;
}

result<void> sink_runner::convert(prepared_batch& prepared) {
  const client::record_batch& batch = prepared.raw;
  const topic_partition partition{batch.topic(), batch.partition()};
  if (topics_.insert(partition.topic).second) env_.tell_topic(partition.topic);
  env_.counts->read.fetch_add(static_cast<std::int64_t>(batch.size()), std::memory_order_relaxed);
  sink_pipeline::topic_state& topic = pipeline_.register_partition(partition.topic, partition.partition.value());
  for (std::size_t i = 0; i < batch.size(); ++i) {
    std::optional<typed_value> content;
    if (i < prepared.values.size()) content.emplace(std::move(prepared.values[i]));
    MOLDAU_TRY(pipeline_.add(topic, partition.partition.value(), batch.records()[i], content, pending_));
  }
  pending_raw_.push_back(batch);
  const std::int64_t next = batch.next_offset().value();
  partitions_[partition].add_batch(batch.size() == 0 ? next : batch.begin()->offset.value(), next);
  if (batch.size() > 0) topic_notes_.add_batch(partition, batch.records().back().offset.value());
  return {};
}

result<void> sink_runner::call_put(std::span<const abi::record> records) {
  is_put_deferred_ = false;
  const result<void> taken = task_->put(records);
  if (taken) confirm_deferred();
  if (taken || taken.error().retriable()) return taken;
  for (auto& [partition, state] : partitions_) state.drop_deferred();
  return fatal(with_kafka_wording(taken.error().message, "Exiting WorkerSinkTask due to unrecoverable exception"));
}

void sink_runner::confirm_deferred() {
  // One of these records may be neither written nor a dead letter.
  if (failure_) return;
  for (auto& [partition, state] : partitions_) state.confirm_deferred();
  deferred_raw_.clear();
}

result<void> sink_runner::deliver() {
  if (!needs_put()) return {};
  // A sink may store offsets with its data: once it has these records, the skipped ones between them never come again.
  MOLDAU_TRY(errors_.flush());
  if (const auto taken = call_put(pending_.all()); !taken) {
    if (!taken.error().retriable()) return taken;
    if (!needs_put()) {
      clear_pending();
      return {};
    }
    env_.counts->retries.fetch_add(1, std::memory_order_relaxed);
    env_.say(severity::warning, "will retry the same records: " + taken.error().message);
    status_.stalled(stall::plugin, taken.error().message);
    const std::int64_t wait_ms = retry_after_ms_ >= 0 ? std::exchange(retry_after_ms_, -1) : retry_default_ms;
    const bool is_first = !retry_at_;
    retry_at_ = env_.now() + std::chrono::milliseconds(std::min(wait_ms, retry_longest_ms));
    if (is_first) apply_pauses();
    return {};
  }
  if (failure_) return std::unexpected(*failure_);
  env_.counts->written.fetch_add(static_cast<std::int64_t>(pending_.all().size()), std::memory_order_relaxed);
  for (auto& [partition, state] : partitions_) state.defer_pending();
  deferred_raw_.swap(pending_raw_);
  if (!is_put_deferred_) confirm_deferred();
  clear_pending();
  // Before a stop can commit offsets that the task has just gone back from.
  apply_rewinds();
  return {};
}

void sink_runner::apply_rewinds() {
  for (auto& [partition, state] : partitions_) {
    const sink_partition::position to = std::exchange(state.wanted_seek, std::nullopt);
    if (!to || !state.is_assigned) continue;
    state.seek(*to);
    forget_pending(partition);
    // Done before the next poll gives anything.
    static_cast<void>(consumer_->seek(partition, offset(*to)));
  }
}

void sink_runner::undo_read_ahead(const topic_partition& partition) {
  if (const std::optional<offset> first = ahead_.drop(partition)) static_cast<void>(consumer_->seek(partition, *first));
}

void sink_runner::forget_pending(const topic_partition& partition) {
  ahead_.drop(partition);
  pending_.forget(partition.topic, partition.partition.value());
  if (!needs_put()) clear_pending();
}

void sink_runner::clear_pending() {
  ahead_.free_later(pending_.clear());
  pending_raw_.clear();
  for (auto& [partition, state] : partitions_) state.drop_pending();
  if (!std::exchange(retry_at_, std::nullopt)) return;
  status_.recovered(stall::plugin);
  apply_pauses();
}

void sink_runner::apply_pauses() {
  if (!consumer_) return;
  std::vector<topic_partition> stopped;
  std::vector<topic_partition> running;
  for (const auto& [partition, state] : partitions_) {
    if (state.is_assigned)
      (is_paused_ || retry_at_ || state.is_paused_by_task ? stopped : running).push_back(partition);
  }
  for (const topic_partition& one : stopped) undo_read_ahead(one);
  if (!stopped.empty()) static_cast<void>(consumer_->pause(std::move(stopped)));
  if (!running.empty()) static_cast<void>(consumer_->resume(std::move(running)));
}

std::map<topic_partition, client::committed_offset> sink_runner::safe_offsets() {
  std::map<topic_partition, client::committed_offset> out;
  if (flush_failure_) return out;
  std::vector<topic_offset> handed_over;
  for (const auto& [partition, state] : partitions_) {
    if (const auto next = state.handed_over())
      handed_over.push_back({partition.topic, partition.partition.value(), *next});
  }
  const auto safe = task_->pre_commit(handed_over);
  if (!safe) {
    env_.counts->failed_commits.fetch_add(1, std::memory_order_relaxed);
    flush_failure_ = safe.error();
  }
  if (!safe || has_lost_report_) return out;
  // After a failed flush nothing is handed over at first, and a flush of nothing proves nothing.
  const auto is_all_safe = [](const auto& one) { return one.second.safe() == one.second.last_polled(); };
  if (!handed_over.empty() || std::ranges::all_of(partitions_, is_all_safe)) status_.recovered(stall::flush);
  for (const topic_offset& one : *safe) {
    const auto known = partitions_.find({one.topic, partition_id(one.partition)});
    if (known == partitions_.end() || !known->second.mark_safe(one.offset) || !known->second.needs_commit()) continue;
    out.insert_or_assign(known->first, client::committed_offset{.offset = offset(one.offset)});
  }
  if (out.empty()) return out;
  // Commits name the topic, so an offset of a deleted topic would stick to its successor.
  const auto recreated = restart_recreated();
  if (!recreated) {
    if (!failure_) failure_ = recreated.error();
    return {};
  }
  for (const topic_partition& one : *recreated) out.erase(one);
  return out;
}

void sink_runner::commit() {
  auto safe = safe_offsets();
  if (safe.empty()) return;
  for (const auto& [partition, offset] : safe) partitions_.at(partition).mark_committed();
  consumer_->commit(std::move(safe)).then([this](const result<void>& done) {
    (done ? env_.counts->commits : env_.counts->failed_commits).fetch_add(1, std::memory_order_relaxed);
    if (done) return status_.recovered(stall::commit);
    for (auto& [partition, state] : partitions_) state.forget_commit();
    const std::string reason = "couldn't commit offsets: " + done.error().message;
    env_.say(severity::warning, reason);
    status_.stalled(stall::commit, reason);
  });
}

result<void> sink_runner::recover_from_flush_failure() {
  if (!flush_failure_) return {};
  const std::string reason = "the task couldn't flush its records: " + flush_failure_->message;
  // The failure stays set, so that closing commits nothing.
  if (!flush_failure_->retriable()) return fatal(reason);
  flush_failure_.reset();
  env_.say(severity::warning, reason + "; they will be handed over again");
  status_.stalled(stall::flush, reason);
  clear_pending();
  for (auto& [partition, state] : partitions_) {
    undo_read_ahead(partition);
    state.return_to_safe();
    if (const auto from = state.safe()) static_cast<void>(consumer_->seek(partition, offset(*from)));
  }
  return {};
}

void sink_runner::assigned(const std::vector<topic_partition>& partitions) {
  if (failure_) return;
  // Before `open`, where a task seeks to the offsets that it has stored.
  partition_topics ids;
  const auto recreated = check_topic_ids(env_, status_, *admin_, partitions, true, ids);
  const result<void> done =
      recreated ? open_partitions(partitions, *recreated, ids) : std::unexpected(recreated.error());
  if (!done) failure_ = done.error();
}

async<void> sink_runner::before_revoked() {
  // Otherwise the next owner would write these records again. It has to if this one attempt fails.
  if (has_deferred() && !retry_at_ && !failure_ && !flush_failure_) {
    const result<void> done = call_put({});
    if (!done && !done.error().retriable() && !failure_) failure_ = done.error();
    apply_rewinds();
  }
  auto safe = safe_offsets();
  if (safe.empty()) return result<void>();
  return consumer_->commit(std::move(safe));
}

void sink_runner::revoked(const std::vector<topic_partition>& partitions) {
  std::vector<topic_offset> closed;
  for (const topic_partition& one : partitions) {
    if (find_assigned(one) != nullptr) closed.push_back({one.topic, one.partition.value(), -1});
    partitions_.erase(one);
  }
  // Only now: ending a retry resumes the assigned partitions, and the consumer refuses a list with a revoked one.
  for (const topic_partition& one : partitions) {
    topic_notes_.forget(one);
    forget_pending(one);
  }
  if (assignment().empty()) {
    status_.recovered(stall::commit);
    status_.recovered(stall::flush);
  }
  task_->close(closed);
}

result<void> sink_runner::report(const record& which, const error& why) {
  sink_partition* const state = find_assigned({which.original_topic, partition_id(which.original_partition)});
  if (state != nullptr && state->is_reported(which.original_offset)) return {};
  const record_view* raw = find_original(pending_raw_, which);
  if (raw == nullptr && state != nullptr && state->has_deferred()) raw = find_original(deferred_raw_, which);
  result<void> done = raw == nullptr ? report_late(which, why)
                                     : errors_.give_up(stage::task_put, sink_task_class,
                                                       {which.original_topic, which.original_partition, raw}, why);
  // The task may store an offset past this record as soon as this returns.
  if (done) done = errors_.flush();
  if (done) {
    if (raw != nullptr && state != nullptr) state->mark_reported(which.original_offset);
    return {};
  }
  has_lost_report_ = has_lost_report_ || raw == nullptr;
  if (!failure_) failure_ = done.error();
  return done;
}

result<void> sink_runner::report_late(const record& which, const error& why) {
  ahead_.wait();
  MOLDAU_TRY_ASSIGN(const auto key, pipeline_.keys().to_bytes(which.topic, which.key_schema, which.key));
  MOLDAU_TRY_ASSIGN(const auto content, pipeline_.values().to_bytes(which.topic, which.value_schema, which.value));
  record_view raw{.offset = offset(which.original_offset), .timestamp_ms = which.timestamp_ms.value_or(-1)};
  if (key) raw.key = key->view();
  if (content) raw.value = content->view();
  return errors_.give_up(stage::task_put, sink_task_class, {which.original_topic, which.original_partition, &raw}, why);
}

}  // namespace moldau::connect
