#include "connect/tasks/sink.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "connect/converters/auto_converter.hpp"
#include "connect/converters/json_converter.hpp"
#include "connect/former_member.hpp"
#include "connect/plain_trace.hpp"
#include "connect/tasks/record_lookup.hpp"
#include "connect/tasks/topic_rules.hpp"

namespace moldau::connect {
namespace {

constexpr std::chrono::milliseconds poll_time{500};
/// Topic ids are checked at this interval while records arrive, and before every commit.
constexpr std::chrono::seconds topic_check_interval{1};
constexpr std::int64_t retry_default_ms = 100;
constexpr std::int64_t retry_longest_ms = 24LL * 3600 * 1000;
constexpr std::string_view sink_task_class = "org.apache.kafka.connect.sink.SinkTask";
/// How many records a task gets at once if nobody says `max.poll.records`: few enough to stay in the processor's cache.
constexpr std::size_t records_at_once = 4000;
/// Converting a smaller poll takes hardly longer than starting a thread.
constexpr std::size_t read_ahead_records_min = 250;
/// A smaller poll suggests that no records are waiting, so there would be nothing to do during its write.
constexpr std::size_t deferred_records_min = 250;

std::vector<topic_offset> to_topic_offsets(const std::map<topic_partition, std::int64_t>& from) {
  std::vector<topic_offset> out;
  for (const auto& [partition, offset] : from) out.push_back({partition.topic, partition.partition.value(), offset});
  return out;
}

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
  host_ = {.size = sizeof(abi::host),
           .self = this,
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
                 of(self).paused_by_task_.insert(to_partition(topic, partition));
                 of(self).apply_pauses();
               },
           .resume =
               [](void* self, abi::text topic, std::int32_t partition) {
                 of(self).paused_by_task_.erase(to_partition(topic, partition));
                 of(self).apply_pauses();
               },
           .seek =
               [](void* self, const abi::partition_offset* to) {
                 of(self).rewinds_[to_partition(to->topic, to->partition)] = to->offset;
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
  MOLDAU_TRY_ASSIGN(chain_, transform_chain::make(*env_.known, env_.config));
  MOLDAU_TRY_ASSIGN(key_, make_converter(env_, "key.converter"));
  MOLDAU_TRY_ASSIGN(value_, make_converter(env_, "value.converter"));
  MOLDAU_TRY_ASSIGN(header_, make_converter(env_, "header.converter"));
  rows_ = make_sink_rows(env_, value_, [this](const std::string& advice) { status_.set_note(note::rows, advice); });
  may_read_ahead_ = dynamic_cast<json_converter*>(value_.by.get()) != nullptr ||
                    dynamic_cast<auto_converter*>(value_.by.get()) != nullptr;
  MOLDAU_TRY_ASSIGN(auto options, env_.worker->consumer_options(env_.id, env_.config));
  // Nobody else has that name, unless somebody chose another for all tasks.
  if (options.group_id && options.client.client_id == "connector-consumer-" + env_.id.text()) {
    remove_former_member(options.client, *options.group_id, env_.log);
  }
  MOLDAU_TRY_ASSIGN(admin_, client::admin::make(options.client));
  group_id_ = options.group_id.value_or("");
  const settings with({}, env_.config);
  pattern_ = detail::trim(with.text("topics.regex"));
  refresh_interval_ = std::chrono::milliseconds(
      std::clamp<std::int64_t>(options.client.metadata_max_age_ms, retry_default_ms, retry_longest_ms));
  // A matching topic that is deleted must stay deleted.
  if (!pattern_.empty()) options.allow_auto_create_topics = false;
  options.client.handlers = &loop_;
  if (options.poll_records_max == 0) options.poll_records_max = records_at_once;
  MOLDAU_TRY_ASSIGN(consumer_, client::consumer::make(std::move(options)));
  task_ = env_.connector->make_task();
  if (!task_) return fatal("the plug-in couldn't make a task");
  MOLDAU_TRY(task_->start(env_.config, host_));
  refresh_at_ = env_.now();
  if (!pattern_.empty()) return {};
  topic_notes_.start(*admin_, with.list("topics"));
  return subscribe(with.list("topics"));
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
    status_.set_paused(shall_pause && (deferred_offsets_.empty() || retry_at_));
    MOLDAU_TRY(turn());
  }
  return {};
}

result<void> sink_runner::turn() {
  // A retry without records would keep all partitions paused for ever.
  MOLDAU_ASSERT(!retry_at_ || needs_put());
  MOLDAU_TRY(refresh_subscription());
  topic_notes_.update(*admin_);
  apply_rewinds();
  if (env_.wishes->commit_is_due.exchange(false) || std::exchange(commit_requested_, false)) commit();
  MOLDAU_TRY(recover_from_flush_failure());
  auto timeout = ahead_.empty() ? poll_time : poll_time.zero();
  if (is_paused_ ? !deferred_offsets_.empty() && !retry_at_ : needs_put()) {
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
  if (is_paused_ && (retry_at_ || deferred_offsets_.empty())) return {};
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
  ahead_.start(*value_.by);
  return transform_batch();
}

result<void> sink_runner::transform_batch() {
  if (untransformed_.empty()) return {};
  MOLDAU_TRY(chain_->apply_all(untransformed_, errors_));
  for (chained_record& one : untransformed_) {
    if (!one.content) continue;
    rows_.finish(*one.original.original, *one.content);
    pending_.add(*std::move(one.content));
  }
  untransformed_.clear();
  return {};
}

bool sink_runner::needs_topic_check(const std::vector<prepared_batch>& batches) const {
  const bool is_due = env_.now() - topics_checked_at_ >= topic_check_interval;
  return std::ranges::any_of(batches, [&](const prepared_batch& prepared) {
    const client::record_batch& batch = prepared.raw;
    const auto known = read_until_.find({batch.topic(), batch.partition()});
    return is_due || (batch.size() > 0 && known != read_until_.end() && batch.begin()->offset.value() < known->second);
  });
}

result<std::vector<topic_partition>> sink_runner::restart_recreated() {
  const std::vector<topic_partition> all(assigned_.begin(), assigned_.end());
  MOLDAU_TRY_ASSIGN(auto recreated, check_topic_ids(env_, status_, *admin_, all, false, topic_ids_));
  topics_checked_at_ = env_.now();
  if (recreated.empty()) return recreated;
  revoked(recreated);
  MOLDAU_TRY(open_partitions(recreated, recreated));
  return recreated;
}

value sink_runner::respond(const value& query) {
  if (!query[note_query].is_null()) {
    status_.set_note(note::plugin, query[note_query].text());
    return {};
  }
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
  if (!assigned_.contains(partition)) return {};
  if (const auto known = topic_ids_.find(partition); known != topic_ids_.end()) {
    if (query["query"].text() == "topic_id") return known->second.id;
    if (query["query"].text() == "own_topic_id") return known->second.own_id;
  }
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
                                          const std::vector<topic_partition>& recreated) {
  std::vector<topic_offset> opened;
  for (const topic_partition& one : partitions) {
    assigned_.insert(one);
    opened.push_back({one.topic, one.partition.value(), -1});
  }
  const result<void> done = task_->open(opened);
  // The group may hold an offset that was meant for the old topic: overwrite it soon.
  for (const topic_partition& one : recreated) rewinds_[one] = 0;
  commit_requested_ = commit_requested_ || !recreated.empty();
  apply_rewinds();
  apply_pauses();
  return done;
}

result<void> sink_runner::convert(prepared_batch& prepared) {
  const client::record_batch& batch = prepared.raw;
  const auto [topic, is_new] = topics_.emplace(batch.topic());
  if (is_new) env_.tell_topic(*topic);
  env_.counts->read.fetch_add(static_cast<std::int64_t>(batch.size()), std::memory_order_relaxed);
  for (std::size_t i = 0; i < batch.size(); ++i) {
    std::optional<typed_value> content;
    if (i < prepared.values.size()) content = std::move(prepared.values[i]);
    MOLDAU_TRY(convert(batch, batch.records()[i], *topic, std::move(content)));
  }
  pending_raw_.push_back(batch);
  const topic_partition partition{batch.topic(), batch.partition()};
  const std::int64_t next = batch.next_offset().value();
  unsafe_from_.try_emplace(partition, batch.size() == 0 ? next : batch.begin()->offset.value());
  if (batch.size() > 0) topic_notes_.add_batch(partition, batch.records().back().offset.value());
  read_until_[partition] = next;
  pending_offsets_[partition] = next;
  return {};
}

result<void> sink_runner::convert(const client::record_batch& batch, const record_view& raw, std::string_view topic,
                                  std::optional<typed_value> content) {
  const handled_record which{topic, batch.partition().value(), &raw};
  MOLDAU_TRY_ASSIGN(auto key, errors_.run(stage::key_converter, key_.class_name, which,
                                          [&] { return convert_part(*key_.by, topic, raw, raw.key); }));
  if (!key) return {};
  if (!content) {
    MOLDAU_TRY_ASSIGN(content, errors_.run(stage::value_converter, value_.class_name, which,
                                           [&] { return convert_part(*value_.by, topic, raw, raw.value); }));
    if (!content) return {};
  }
  if (rows_.is_active()) {
    MOLDAU_TRY_ASSIGN(const auto is_kept, errors_.run(stage::value_converter, value_.class_name, which,
                                                      [&] { return rows_.open(topic, raw, *key, *content); }));
    if (!is_kept.value_or(false)) return {};
    if (chain_->empty()) rows_.finish(topic, raw, *key, *content);
  }
  if (raw.headers.empty() && chain_->empty()) {
    pending_.add(topic, batch.partition().value(), raw, *std::move(key), *std::move(content));
    return {};
  }
  MOLDAU_TRY_ASSIGN(auto made, make_sink_record(which, *std::move(key), *std::move(content), header_, errors_));
  if (!made) return {};
  record& out = *made;
  if (chain_->empty()) {
    pending_.add(std::move(out));
    return {};
  }
  if (chain_->wants_batches()) {
    untransformed_.emplace_back(std::move(out), which);
    return {};
  }
  MOLDAU_TRY_ASSIGN(auto changed, chain_->apply(std::move(out), errors_, which));
  if (!changed) return {};
  rows_.finish(raw, *changed);
  pending_.add(*std::move(changed));
  return {};
}

result<void> sink_runner::call_put(std::span<const abi::record> records) {
  is_put_deferred_ = false;
  const result<void> taken = task_->put(records);
  if (taken) confirm_deferred();
  if (taken || taken.error().retriable()) return taken;
  deferred_offsets_.clear();
  return fatal(with_kafka_wording(taken.error().message, "Exiting WorkerSinkTask due to unrecoverable exception"));
}

void sink_runner::confirm_deferred() {
  // One of these records may be neither written nor a dead letter.
  if (failure_) return;
  for (const auto& [partition, offset] : std::exchange(deferred_offsets_, {})) handed_over_[partition] = offset;
  deferred_raw_.clear();
}

result<void> sink_runner::deliver() {
  MOLDAU_ASSERT(untransformed_.empty());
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
  MOLDAU_ASSERT(deferred_offsets_.empty());
  deferred_offsets_.swap(pending_offsets_);
  deferred_raw_.swap(pending_raw_);
  if (!is_put_deferred_) confirm_deferred();
  clear_pending();
  // Before a stop can commit offsets that the task has just gone back from.
  apply_rewinds();
  return {};
}

void sink_runner::apply_rewinds() {
  for (const auto& [partition, to] : std::exchange(rewinds_, {})) {
    if (!assigned_.contains(partition)) continue;
    handed_over_[partition] = to;
    std::int64_t& unsafe = unsafe_from_.try_emplace(partition, to).first->second;
    unsafe = std::min(unsafe, to);
    forget_pending(partition);
    // Done before the next poll gives anything.
    static_cast<void>(consumer_->seek(partition, offset(to)));
  }
}

void sink_runner::undo_read_ahead(const topic_partition& partition) {
  if (const std::optional<offset> first = ahead_.drop(partition)) static_cast<void>(consumer_->seek(partition, *first));
}

void sink_runner::forget_pending(const topic_partition& partition) {
  ahead_.drop(partition);
  pending_offsets_.erase(partition);
  deferred_offsets_.erase(partition);
  pending_.forget(partition.topic, partition.partition.value());
  std::erase_if(reported_, [&](const auto& one) { return one.first == partition; });
  if (!needs_put()) clear_pending();
}

void sink_runner::clear_pending() {
  ahead_.free_later(pending_.clear());
  pending_raw_.clear();
  pending_offsets_.clear();
  reported_.clear();
  if (!std::exchange(retry_at_, std::nullopt)) return;
  status_.recovered(stall::plugin);
  apply_pauses();
}

void sink_runner::apply_pauses() {
  if (!consumer_) return;
  std::vector<topic_partition> stopped;
  std::vector<topic_partition> running;
  for (const topic_partition& one : assigned_) {
    (is_paused_ || retry_at_ || paused_by_task_.contains(one) ? stopped : running).push_back(one);
  }
  for (const topic_partition& one : stopped) undo_read_ahead(one);
  if (!stopped.empty()) static_cast<void>(consumer_->pause(std::move(stopped)));
  if (!running.empty()) static_cast<void>(consumer_->resume(std::move(running)));
}

std::map<topic_partition, client::committed_offset> sink_runner::safe_offsets() {
  std::map<topic_partition, client::committed_offset> out;
  if (flush_failure_) return out;
  const auto safe = task_->pre_commit(to_topic_offsets(handed_over_));
  if (!safe) {
    env_.counts->failed_commits.fetch_add(1, std::memory_order_relaxed);
    flush_failure_ = safe.error();
  }
  if (!safe || has_lost_report_) return out;
  // After a failed flush nothing is handed over at first, and a flush of nothing proves nothing.
  if (!handed_over_.empty() || unsafe_from_ == read_until_) status_.recovered(stall::flush);
  for (const topic_offset& one : *safe) {
    const topic_partition partition{one.topic, partition_id(one.partition)};
    const auto known = handed_over_.find(partition);
    // A task can't make more safe than it was given.
    if (known == handed_over_.end() || one.offset < 0 || one.offset > known->second) continue;
    unsafe_from_[partition] = one.offset;
    client::committed_offset wanted{.offset = offset(one.offset)};
    if (const auto last = committed_.find(partition); last == committed_.end() || last->second != wanted) {
      out.emplace(partition, std::move(wanted));
    }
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
  for (const auto& [partition, offset] : safe) committed_.insert_or_assign(partition, offset);
  consumer_->commit(std::move(safe)).then([this](const result<void>& done) {
    (done ? env_.counts->commits : env_.counts->failed_commits).fetch_add(1, std::memory_order_relaxed);
    if (done) return status_.recovered(stall::commit);
    committed_.clear();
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
  handed_over_.clear();
  deferred_offsets_.clear();
  for (const topic_partition& one : assigned_) undo_read_ahead(one);
  for (const auto& [partition, from] : unsafe_from_) static_cast<void>(consumer_->seek(partition, offset(from)));
  return {};
}

void sink_runner::assigned(const std::vector<topic_partition>& partitions) {
  if (failure_) return;
  // Before `open`, where a task seeks to the offsets that it has stored.
  const auto recreated = check_topic_ids(env_, status_, *admin_, partitions, true, topic_ids_);
  const result<void> done = recreated ? open_partitions(partitions, *recreated) : std::unexpected(recreated.error());
  if (!done) failure_ = done.error();
}

async<void> sink_runner::before_revoked() {
  // Otherwise the next owner would write these records again. It has to if this one attempt fails.
  if (!deferred_offsets_.empty() && !retry_at_ && !failure_ && !flush_failure_) {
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
    if (assigned_.erase(one) > 0) closed.push_back({one.topic, one.partition.value(), -1});
  }
  // Only now: ending a retry resumes the assigned partitions, and the consumer refuses a list with a revoked one.
  for (const topic_partition& one : partitions) {
    paused_by_task_.erase(one);
    handed_over_.erase(one);
    committed_.erase(one);
    read_until_.erase(one);
    unsafe_from_.erase(one);
    rewinds_.erase(one);
    topic_notes_.forget(one);
    forget_pending(one);
  }
  if (assigned_.empty()) {
    status_.recovered(stall::commit);
    status_.recovered(stall::flush);
  }
  task_->close(closed);
}

result<void> sink_runner::report(const record& which, const error& why) {
  const std::pair place(topic_partition{which.original_topic, partition_id(which.original_partition)},
                        which.original_offset);
  if (reported_.contains(place)) return {};
  const record_view* raw = find_original(pending_raw_, which);
  if (raw == nullptr && deferred_offsets_.contains(place.first)) raw = find_original(deferred_raw_, which);
  result<void> done = raw == nullptr ? report_late(which, why)
                                     : errors_.give_up(stage::task_put, sink_task_class,
                                                       {which.original_topic, which.original_partition, raw},
                                                       rows_.explain(which.original_topic, why));
  // The task may store an offset past this record as soon as this returns.
  if (done) done = errors_.flush();
  if (done) {
    if (raw != nullptr) reported_.insert(place);
    return {};
  }
  has_lost_report_ = has_lost_report_ || raw == nullptr;
  if (!failure_) failure_ = done.error();
  return done;
}

result<void> sink_runner::report_late(const record& which, const error& why) {
  ahead_.wait();
  MOLDAU_TRY_ASSIGN(const auto key, key_.by->to_bytes(which.topic, which.key_schema, which.key));
  MOLDAU_TRY_ASSIGN(const auto content, value_.by->to_bytes(which.topic, which.value_schema, which.value));
  record_view raw{.offset = offset(which.original_offset), .timestamp_ms = which.timestamp_ms.value_or(-1)};
  if (key) raw.key = key->view();
  if (content) raw.value = content->view();
  return errors_.give_up(stage::task_put, sink_task_class, {which.original_topic, which.original_partition, &raw}, why);
}

}  // namespace moldau::connect
