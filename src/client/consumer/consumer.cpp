#include "moldau/client/consumer.hpp"

#include <fmt/format.h>

#include <exception>

#include "client/client_state.hpp"
#include "client/consumer/consumer_impl.hpp"
#include "client/consumer/exit_watch.hpp"
#include "client/property_reader.hpp"

namespace moldau::client {

/// Where a loop over a consumer stands: on the application's thread.
struct consumer::cursor {
  explicit cursor(consumer& of) : on(&of) {}

  consumer* on;
  polled got;
  /// Where the current record is, once the rest has been taken back: its views live until the loop goes on.
  record_batch kept;
  std::size_t batch = 0;
  std::size_t record = 0;
  consumed_record current;
  bool at_end = true;
  result<void> status;
  /// Whether an exception has left the loop at `current`. Shared with the loop's end, which may outlive the consumer.
  std::shared_ptr<bool> is_interrupted = std::make_shared<bool>(false);

  /// Stands at the next record, which it waits for, or at the loop's end.
  void advance() {
    kept = {};
    *is_interrupted = false;
    unread_records skipped;
    if (on->impl_->needs_poll()) {
      skipped = unread();
      got = {};
    }
    ++record;
    while (batch < got.batches.size() && record >= got.batches[batch].size()) {
      ++batch;
      record = 0;
    }
    while (batch >= got.batches.size()) {
      auto next =
          on->impl_->begin_poll(std::chrono::milliseconds::max(), std::exchange(skipped, {}), poll_use::loop).get();
      if (!next) {
        at_end = true;
        if (next.error().code != errc::cancelled) status = std::unexpected(std::move(next).error());
        return;
      }
      got = *std::move(next);
      batch = record = 0;
    }
    const record_batch& in = got.batches[batch];
    static_cast<record_view&>(current) = in.records()[record];
    current.topic = in.topic();
    current.partition = in.partition();
  }
  /// The application sets the position itself, and so has dealt with an exception at a record of that partition.
  void on_seek(const topic_partition& in) const {
    if (*is_interrupted && !at_end && current.partition == in.partition && current.topic == in.topic) {
      *is_interrupted = false;
    }
  }
  /// What the loop hasn't come to.
  [[nodiscard]] unread_records unread() const {
    unread_records out;
    for (std::size_t b = batch; b < got.batches.size(); ++b) {
      const std::size_t first = b == batch ? record + 1 : 0;
      if (first < got.batches[b].size()) out.push_back({got.batches[b], first});
    }
    return out;
  }
  /// Gives up the unread records of these partitions, and keeps the others.
  [[nodiscard]] unread_records take_unread_of(const std::vector<topic_partition>& partitions) {
    unread_records out;
    for (std::size_t b = batch; b < got.batches.size(); ++b) {
      record_batch& each = got.batches[b];
      const bool is_named = std::ranges::any_of(partitions, [&](const topic_partition& one) {
        return one.partition == each.partition() && one.topic == each.topic();
      });
      if (!is_named) continue;
      const std::size_t first = b == batch ? record + 1 : 0;
      if (first < each.size()) out.push_back({each, first});
      if (b == batch) kept = each;
      each = {};
    }
    return out;
  }
};

namespace {

/// `loop` is null if there has been none.
interruption interruption_of(const consumer::cursor* loop) {
  interruption out{.is_unwinding = std::uncaught_exceptions() > 0, .is_exiting = is_exiting()};
  if (loop == nullptr || loop->at_end) return out;
  const bool is_in_loop = loop->is_interrupted.use_count() > 1;
  if (*loop->is_interrupted || (out.is_exiting && is_in_loop)) {
    out.loop_record.emplace(topic_partition{std::string(loop->current.topic), loop->current.partition},
                            loop->current.offset);
  }
  return out;
}

}  // namespace

const consumed_record& consumer::record_iterator::operator*() const {
  return on_->current;
}

consumer::record_iterator& consumer::record_iterator::operator++() {
  on_->advance();
  return *this;
}

bool consumer::record_iterator::is_at_end() const {
  return on_->at_end;
}

bool consumer::record_iterator::is_at(const loop_end& end) const {
  if (!end.interrupted_) end.interrupted_ = on_->is_interrupted;
  return on_->at_end;
}

consumer::record_iterator consumer::begin() {
  if (!cursor_) cursor_ = std::make_unique<cursor>(*this);
  cursor_->on = this;
  cursor_->status = impl_->check_not_reserved();
  cursor_->at_end = !cursor_->status;
  // A loop that was left goes on behind the record that it was left at.
  if (!cursor_->at_end) cursor_->advance();
  return record_iterator(*cursor_);
}

result<void> consumer::loop_status() const {
  return cursor_ ? cursor_->status : result<void>();
}

/// Gives up what a loop has been given and hasn't come to; the caller has it taken back.
std::vector<unread_batch> consumer::take_unread() {
  if (!cursor_) return {};
  unread_records out = cursor_->unread();
  if (cursor_->batch < cursor_->got.batches.size() && cursor_->got.batches[cursor_->batch].size() > 0) {
    cursor_->kept = cursor_->got.batches[cursor_->batch];
  }
  cursor_->got = {};
  cursor_->batch = cursor_->record = 0;
  return out;
}

namespace {

/// All mistakes at once, a line each.
result<void> check_consumer(const consumer_options& options) {
  std::string wrong;
  const auto add = [&](std::string_view what) { wrong += (wrong.empty() ? "" : "\n") + std::string(what); };
  if (const auto common = check(options.client); !common) add(common.error().message);
  if (options.auto_commit_interval_ms < 0) add("auto.commit.interval.ms can't be below 0");
  if (options.heartbeat_interval_ms < 1) add("heartbeat.interval.ms must be 1 at least");
  if (options.max_poll_interval_ms < 1) add("max.poll.interval.ms must be 1 at least");
  if (options.fetch_min_bytes < 0 || options.fetch_max_bytes < 0 || options.fetch_max_wait_ms < 0) {
    add("fetch.min.bytes, fetch.max.bytes and fetch.max.wait.ms can't be below 0");
  }
  if (options.heartbeat_interval_ms >= options.session_timeout_ms) {
    add("heartbeat.interval.ms must be below session.timeout.ms");
  }
  if (options.group_id && options.group_id->empty()) add("group.id mustn't be empty");
  if (options.instance_id && options.instance_id->empty()) add("group.instance.id mustn't be empty");
  if (options.partition_fetch_max_bytes < 1) add("max.partition.fetch.bytes must be 1 at least");
  if (options.prefetch_bytes_max == 0) add("prefetch_bytes_max must be 1 at least");
  if (std::ranges::find(options.interceptors, nullptr) != options.interceptors.end()) add("an interceptor is null");
  if (options.protocol == consumer_protocol::classic) {
    if (options.remote_assignor) add("group.remote.assignor needs group.protocol=consumer");
  } else if (!options.assignors.empty()) {
    add("partition.assignment.strategy can't be set with group.protocol=consumer: use group.remote.assignor");
  }
  std::set<std::string_view> names;
  for (const auto& each : options.assignors) {
    if (each == nullptr) {
      add("an assignor is null");
    } else if (!names.insert(each->name()).second) {
      add(fmt::format("partition.assignment.strategy names '{}' twice", each->name()));
    }
  }
  if (!wrong.empty()) return fail(errc::invalid_argument, wrong);
  return {};
}

unread_records unread_by(const consumer::cursor* loop) {
  return loop == nullptr ? unread_records() : loop->unread();
}

/// For lags and statistics, which a program may ask for on another thread while its loop runs.
std::optional<unread_records> unread_if_own_loop(const consumer::impl& of,
                                                 const std::unique_ptr<consumer::cursor>& loop) {
  if (!of.is_loop_thread()) return std::nullopt;
  return unread_by(loop.get());
}

/// `topic` views the name in the record's batch.
async<void> commit_behind(const std::shared_ptr<consumer::impl>& self, std::string_view topic, partition_id partition,
                          committed_offset behind) {
  return self->home().start<void>(
      [self, of = topic_partition{std::string(topic), partition}, text = static_cast<const void*>(topic.data()),
       behind = std::move(behind)](call_token call) { return self->commit_record(of, text, behind, std::move(call)); });
}

committed_offset position_behind(const record_view& record) {
  return {.offset = record.offset + 1, .leader_epoch = record.leader_epoch, .metadata = {}};
}

std::map<topic_partition, std::int64_t> all_at(const std::vector<topic_partition>& partitions, std::int64_t time) {
  std::map<topic_partition, std::int64_t> out;
  for (const topic_partition& partition : partitions) out[partition] = time;
  return out;
}

}  // namespace

result<consumer> consumer::make(consumer_options options) {
  MOLDAU_TRY(check_consumer(options));
  const std::shared_ptr<io_thread> thread = options.client.thread;
  auto body = make_client_state<impl>(thread, std::move(options));
  body->prepare_wakeups();
  body->report_statistics();
  return consumer(std::move(body));
}

consumer::consumer(std::shared_ptr<impl> body) : impl_(std::move(body)) {}
consumer::consumer(consumer&&) noexcept = default;

consumer& consumer::operator=(consumer&& other) noexcept {
  std::swap(impl_, other.impl_);
  std::swap(cursor_, other.cursor_);
  return *this;
}

consumer::~consumer() {
  if (!impl_) return;
  // On the client's own thread, or in a simulation, it ends by itself, when what the listener knows may have gone. And
  // with handlers this may be the very thread that would call it.
  const bool may_block = impl_->home().may_block() && !listener_scope::is_active(impl_.get());
  const bool tells = may_block && impl_->home().handlers() == nullptr;
  auto closed =
      impl_->home().start<void>([self = impl_, tells, left = interruption_of(cursor_.get()), unread = take_unread()] {
        self->take_back(unread);
        self->rewind_interrupted(left);
        return self->close({}, tells);
      });
  if (!may_block) return;
  static_cast<void>(closed.get());
  impl_->stop();
}

async<void> consumer::assign(std::vector<topic_partition> partitions) {
  std::map<topic_partition, std::optional<offset>> positions;
  for (topic_partition& partition : partitions) positions[std::move(partition)] = std::nullopt;
  return impl_->start_change([self = impl_, positions, unread = take_unread()] {
    self->take_back(unread);
    return self->in_turn([self, positions] { return self->assign(positions); });
  });
}

async<void> consumer::assign(std::map<topic_partition, moldau::offset> from) {
  const std::map<topic_partition, std::optional<offset>> positions(from.begin(), from.end());
  for (const auto& [partition, at] : from) {
    if (cursor_) cursor_->on_seek(partition);
  }
  return impl_->start_change([self = impl_, positions, unread = take_unread()] {
    self->take_back(unread);
    return self->in_turn([self, positions] { return self->assign(positions); });
  });
}

async<void> consumer::subscribe(std::vector<std::string> topics, rebalance_listener listener) {
  return impl_->start_change([self = impl_, topics = std::move(topics), listener = std::move(listener)] {
    return self->in_turn([=] { return self->subscribe(topics, std::nullopt, listener); });
  });
}

async<void> consumer::subscribe_matching(std::string expression, rebalance_listener listener) {
  MOLDAU_TRY_ASSIGN(const values::java_pattern compiled, values::java_pattern::compile_for_topics(expression));
  return impl_->start_change([self = impl_, compiled, listener = std::move(listener)] {
    return self->in_turn([=] { return self->subscribe({}, compiled, listener); });
  });
}

async<void> consumer::unsubscribe() {
  return impl_->start_change([self = impl_, left = interruption_of(cursor_.get()), unread = take_unread()] {
    self->take_back(unread);
    self->rewind_interrupted(left);
    return self->in_turn([self] { return self->unsubscribe(); });
  });
}

async<std::vector<topic_partition>> consumer::assignment() {
  return impl_->home().start<std::vector<topic_partition>>([self = impl_] { return self->assignment(); });
}

async<std::vector<std::string>> consumer::subscription() {
  return impl_->home().start<std::vector<std::string>>([self = impl_] { return self->subscription(); });
}

async<polled> consumer::poll(std::chrono::milliseconds timeout) {
  MOLDAU_TRY(impl_->check_not_reserved());
  if (cursor_) *cursor_->is_interrupted = false;
  return impl_->begin_poll(timeout, take_unread(), poll_use::call);
}

void consumer::wakeup() {
  impl_->wakeup();
}

async<void> consumer::seek(topic_partition partition, moldau::offset to, moldau::leader_epoch epoch) {
  if (cursor_) cursor_->on_seek(partition);
  return impl_->home().start<void>([self = impl_, partition, to, epoch, unread = take_unread()] {
    self->take_back(unread);
    return self->seek(partition, {to, epoch});
  });
}

async<void> consumer::seek_to_beginning(std::vector<topic_partition> partitions) {
  return seek_to_time(all_at(partitions, earliest_time));
}

async<void> consumer::seek_to_end(std::vector<topic_partition> partitions) {
  return seek_to_time(all_at(partitions, latest_time));
}

async<void> consumer::seek_to_time(std::map<topic_partition, std::int64_t> times_ms) {
  for (const auto& [partition, time] : times_ms) {
    if (cursor_) cursor_->on_seek(partition);
  }
  return impl_->home().start<void>([self = impl_, times_ms, unread = take_unread()] {
    self->take_back(unread);
    return self->seek_to_times(times_ms);
  });
}

async<void> consumer::pause(std::vector<topic_partition> partitions) {
  unread_records unread;
  if (cursor_) unread = cursor_->take_unread_of(partitions);
  return impl_->home().start<void>([self = impl_, partitions, unread] {
    self->rewind(unread);
    return self->pause(partitions, true);
  });
}

async<void> consumer::resume(std::vector<topic_partition> partitions) {
  return impl_->home().start<void>([self = impl_, partitions] { return self->pause(partitions, false); });
}

async<std::vector<topic_partition>> consumer::paused() {
  return impl_->home().start<std::vector<topic_partition>>([self = impl_] { return self->paused(); });
}

async<moldau::offset> consumer::position(topic_partition partition) {
  return impl_->home().start<moldau::offset>([self = impl_, partition, unread = unread_by(cursor_.get())] {
    self->note_seen(unread);
    return self->position(partition);
  });
}

async<std::optional<std::int64_t>> consumer::current_lag(topic_partition partition) {
  return impl_->home().start<std::optional<std::int64_t>>(
      [self = impl_, partition, unread = unread_if_own_loop(*impl_, cursor_)] {
        self->note_seen(unread);
        return self->current_lag(partition);
      });
}

async<std::map<topic_partition, std::int64_t>> consumer::lag() {
  return impl_->home().start<std::map<topic_partition, std::int64_t>>(
      [self = impl_, unread = unread_if_own_loop(*impl_, cursor_)] {
        self->note_seen(unread);
        return self->lag();
      });
}

async<group_offsets> consumer::positions() {
  return impl_->home().start<group_offsets>([self = impl_, unread = unread_by(cursor_.get())] {
    self->note_seen(unread);
    return self->positions();
  });
}

async<void> consumer::commit() {
  return impl_->home().start<void>([self = impl_, unread = unread_by(cursor_.get())](call_token call) {
    self->note_seen(unread);
    return self->commit_positions(std::move(call));
  });
}

async<void> consumer::commit(std::map<topic_partition, committed_offset> offsets) {
  return impl_->home().start<void>(
      [self = impl_, offsets](call_token call) { return self->commit_for_application(offsets, std::move(call)); });
}

async<void> consumer::commit(const consumed_record& record) {
  return commit_behind(impl_, record.topic, record.partition, position_behind(record));
}

async<void> consumer::commit(const record_batch& batch, const record_view& record) {
  return commit_behind(impl_, batch.topic(), batch.partition(), position_behind(record));
}

async<void> consumer::commit(const record_batch& batch) {
  return commit_behind(impl_, batch.topic(), batch.partition(), batch.position());
}

async<std::map<topic_partition, committed_offset>> consumer::committed(std::vector<topic_partition> partitions) {
  return impl_->home().start<std::map<topic_partition, committed_offset>>(
      [self = impl_, partitions](call_token call) { return self->committed(partitions, std::move(call)); });
}

async<std::map<topic_partition, moldau::offset>> consumer::beginning_offsets(std::vector<topic_partition> partitions) {
  return offsets_for_times(all_at(partitions, earliest_time));
}

async<std::map<topic_partition, moldau::offset>> consumer::end_offsets(std::vector<topic_partition> partitions) {
  return offsets_for_times(all_at(partitions, latest_time));
}

async<std::map<topic_partition, moldau::offset>> consumer::offsets_for_times(
    std::map<topic_partition, std::int64_t> times_ms) {
  return impl_->home().start<std::map<topic_partition, moldau::offset>>(
      [self = impl_, times_ms](call_token call) { return self->offsets_at(times_ms, std::move(call)); });
}

async<std::vector<partition_id>> consumer::partitions_of(std::string topic) {
  return impl_->home().start<std::vector<partition_id>>([self = impl_, topic] { return self->partitions_of(topic); });
}

async<client::group_metadata> consumer::group_metadata() {
  return impl_->home().start<client::group_metadata>([self = impl_] { return self->group_metadata(); });
}

async<void> consumer::enforce_rebalance(std::string reason) {
  return impl_->home().start<void>([self = impl_, reason] { return self->enforce_rebalance(reason); });
}

async<client::statistics> consumer::statistics() {
  return impl_->home().start<client::statistics>([self = impl_, unread = unread_if_own_loop(*impl_, cursor_)] {
    self->note_seen(unread);
    return self->statistics();
  });
}

async<void> consumer::close(close_options how) {
  return impl_->start_change([self = impl_, how, left = interruption_of(cursor_.get()), unread = take_unread()] {
    self->take_back(unread);
    self->rewind_interrupted(left);
    return self->close(how, true);
  });
}

}  // namespace moldau::client
