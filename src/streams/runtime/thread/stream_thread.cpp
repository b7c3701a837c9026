#include "streams/runtime/thread/stream_thread.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "streams/runtime/task/failures.hpp"
#include "streams/runtime/thread/table_loader.hpp"

namespace moldau::streams {
namespace {

using std::chrono::milliseconds;

/// How long records are processed between two polls, but for the record that is under way.
constexpr milliseconds processing_slice{50};
/// A task processes so many records before it is the next task's turn.
constexpr std::size_t records_per_turn = 256;
/// After a failure, results that are on their way get this long.
constexpr std::int64_t failed_close_ms = 5'000;

}  // namespace

void stream_thread::stop() {
  stopping_.request_stop();
  if (consumer_ && !is_closing_) consumer_->wakeup();
}

void stream_thread::abort() {
  stop();
  aborting_.request_stop();
  // A copy, since the cancelled commit may go on and replace the source.
  std::stop_source(commit_cancel_).request_stop();
  if (sender_ && !is_closing_)
    sender_->abort({errc::timed_out, "results weren't written before the deadline of close"});
}

stream_thread::readable_task stream_thread::find_readable(task_id id) {
  if (is_closing_ || !standbys_) return {};
  if (live_task* const standby = standbys_->find_open(id)) return {.task = standby, .is_standby = true};
  // The session may be alive again after a rejoin, before the loop has closed the tasks that were lost.
  if (!session_->is_alive() || has_lost_tasks()) return {};
  for (const task_slot* slot : tasks_.all()) {
    const bool is_committing = slot->state() == task_state::committing;
    if (slot->id() != id || (slot->state() != task_state::running && !is_committing)) continue;
    if (!slot->task().failure()) return {.task = &slot->task(), .is_committing = is_committing};
  }
  return {};
}

bool stream_thread::has_lost_tasks() const {
  return std::ranges::find(events_, group_event::kind::lost, &group_event::what) != events_.end();
}

rt::task<result<void>> stream_thread::open_clients() {
  client::consumer_options member = with_.clients.main_consumer;
  member.group_id = with_.options.application_id;
  // With an instance id, a program that was killed takes its place again at once.
  member.instance_id = member.instance_id ? fmt::format("{}-{}", *member.instance_id, with_.number + 1)
                                          : fmt::format("{}-{}", with_.held->process().to_string(), with_.number);
  assignor_ = std::make_shared<task_assignor>(with_.plan, with_.options, with_.held, with_.home);
  member.assignors = {assignor_};
  // Each source has a policy of its own, which `task_opener` and `enqueue` apply.
  member.offset_reset = client::offset_reset::earliest;
  MOLDAU_CO_TRY_ASSIGN(consumer_, client::consumer::make(member));
  session_.emplace(with_.home, *consumer_, member);
  client::producer_options writer = with_.clients.producer;
  if (with_.is_exactly_once()) {
    // The same id after a restart, so that the new producer ends the old one's transaction at once.
    writer.transactional_id =
        fmt::format("{}-{}-{}", with_.options.application_id, with_.held->process().to_string(), with_.number + 1);
  }
  MOLDAU_CO_TRY_ASSIGN(sender_, sender::make(std::move(writer), with_.home, with_.options, with_.counts.records,
                                             [this] { return session_->is_alive(); }));
  MOLDAU_CO_TRY_ASSIGN(admin_, client::admin::make(with_.clients.admin));
  MOLDAU_CO_TRY_ASSIGN(client::consumer reader, client::consumer::make(with_.clients.restore_consumer));
  restorer_.emplace(with_, tasks_, std::move(reader), stopping_.get_token());
  patterns_.emplace(with_, tasks_, *admin_, [this] { cancel_doomed_commit(); });
  if (follows_live_traffic(with_.plan.parts())) traffic_.emplace(with_, tasks_, *admin_);
  standbys_.emplace(with_, *assignor_, *admin_, *sender_);
  opener_.emplace(with_, tasks_,
                  task_opener::clients{*consumer_, *admin_, *sender_, *restorer_, *patterns_, *assignor_},
                  stopping_.get_token());
  background_.spawn(session_->watch([this] {
    if (!sender_->is_idle()) sender_->abort({errc::unknown_member_id, "the session in the group may have expired"});
  }));
  background_.spawn(standbys_->run());
  background_.spawn(patterns_->run());
  co_return co_await subscribe();
}

rt::task<result<void>> stream_thread::subscribe() {
  std::vector<std::string> topics = patterns_->take_topics();
  for (const auto& [topic, input] : with_.plan.inputs) topics.push_back(topic);
  using partitions = std::vector<topic_partition>;
  client::rebalance_listener listener;
  listener.on_assigned = [this](const partitions& all) { queue_event({group_event::kind::assigned, all}); };
  listener.on_lost = [this](const partitions& all) { queue_event({group_event::kind::lost, all}); };
  listener.before_revoked = [this](const partitions& all) {
    const promise<void> done(nullptr, when_abandoned::leave);
    queue_event({group_event::kind::revoking, all, done});
    return done.get_async();
  };
  co_return co_await consumer_->subscribe(std::move(topics), std::move(listener));
}

rt::task<result<void>> stream_thread::run() {
  result<void> outcome;
  try {
    outcome = co_await open_clients();
    if (outcome) outcome = co_await work();
    if (outcome) outcome = co_await apply_events();
    if (outcome) outcome = co_await finish_batches();
    if (outcome) outcome = co_await commit(commit_scope::all_tasks);
    with_.board.set_counts(with_.number, with_.counts);
    warn_of_results();
  } catch (...) {
    outcome = fail(errc::unknown_server_error, current_exception_text());
  }
  co_await close_clients(!outcome);
  co_return outcome;
}

rt::task<result<void>> stream_thread::finish_batches() {
  const std::vector<task_slot*> slots = tasks_.in_state(task_state::running);
  for (const task_slot* slot : slots) {
    if (slot->state() != task_state::running || !slot->task().core().holds_records()) continue;
    if (!session_->is_safe(with_.home.now())) co_await session_->refresh();
    if (!session_->is_safe(with_.home.now())) break;
    slot->task().release_held_records();
    // All batches together may outlast a transaction.
    MOLDAU_CO_TRY(co_await commit(commit_scope::changed_tasks));
  }
  co_return result<void>();
}

rt::task<void> stream_thread::close_clients(bool has_failed) {
  is_closing_ = true;
  if (sender_) {
    // Changes of stores must not follow a failure, and they point into the tasks.
    if (!tasks_.in_state(task_state::committing).empty()) co_await sender_->discard();
    co_await sender_->close(aborting_.stop_requested() ? 1 : has_failed ? failed_close_ms : INT32_MAX);
  }
  if (session_) session_->stop();
  if (patterns_) patterns_->stop();
  if (standbys_) standbys_->stop();
  co_await background_.drained();
  if (standbys_) standbys_->close_all();
  tasks_.close_all();
  with_.board.set_counts(with_.number, with_.counts);
  for (const group_event& event : std::exchange(events_, {})) {
    if (event.done) event.done->set({});
  }
  // As in Kafka Streams, an instance with a group.instance.id of its own keeps its tasks until its session ends.
  const client::close_options how{
      .within = milliseconds(aborting_.stop_requested() ? 1 : 0),
      .stay = with_.clients.main_consumer.instance_id ? client::group_stay::remain : client::group_stay::leave};
  if (consumer_) static_cast<void>(co_await consumer_->close(how));
  if (restorer_) static_cast<void>(co_await restorer_->consumer().close(how));
  if (standbys_) co_await standbys_->close_consumer(how);
  if (admin_) static_cast<void>(co_await admin_->close());
}

rt::task<result<void>> stream_thread::work() {
  last_poll_ = last_commit_ = last_save_ = last_purge_ = last_upkeep_ = last_in_group_ = with_.home.now();
  processed_at_upkeep_ = with_.counts.records.processed;
  table_loader tables(with_, tasks_, *consumer_, *admin_);
  bool is_busy = false;
  while (!stopping_.stop_requested()) {
    // A poll may finish without suspending. Take the delivery reports, or the sent results would keep all their input.
    if (!sender_->is_idle()) co_await with_.home.sleep_for({});
    MOLDAU_CO_TRY(co_await read(is_busy || tables.is_awaited()));
    MOLDAU_CO_TRY(co_await update_membership());
    if (!session_->is_safe(with_.home.now())) co_await session_->refresh();
    MOLDAU_CO_TRY(co_await open_tasks());
    MOLDAU_CO_TRY(co_await restorer_->read(is_busy ? milliseconds(0) : idle_wait()));
    MOLDAU_CO_TRY(co_await start_restored());
    const bool checks_stages = tables.is_due();
    if (!with_.plan.table_loads.empty()) co_await tables.check(assignment_number_, checks_stages);
    co_await confirm_ends();
    MOLDAU_CO_TRY_ASSIGN(is_busy, co_await process());
    if (!session_->is_safe(with_.home.now())) co_await session_->refresh();
    // Other threads may wait until a table's markers are committed, even while this one is busy.
    if (!is_busy || checks_stages) {
      co_await find_ends();
      co_await skip_markers();
    }
    if (is_commit_due()) {
      MOLDAU_CO_TRY(co_await commit(commit_scope::changed_tasks));
      if (with_.queries != nullptr) with_.queries->serve_after_commit();
      // Otherwise commits that take longer than their interval would leave no time for records.
      last_commit_ = with_.home.now();
    } else if (sender_->holds_regrouped() &&
               pending_output_deadline().value_or(rt::time_point::max()) <= with_.home.now()) {
      MOLDAU_CO_TRY(co_await commit(commit_scope::regrouping_tasks));
    }
    do_upkeep();
  }
  co_return result<void>();
}

void stream_thread::queue_event(group_event event) {
  if (is_closing_) {
    if (event.done) event.done->set({});
    return;
  }
  events_.push_back(std::move(event));
  consumer_->wakeup();
}

rt::task<result<void>> stream_thread::apply_events() {
  while (!events_.empty()) {
    const group_event event = events_.front();
    if (event.what == group_event::kind::lost) {
      with_.warn("the group went on without this instance; its tasks resume at their last commit");
      co_await sender_->discard();
      // Discarded records may belong to any task.
      for (task_slot* slot : tasks_.all()) tasks_.restart(*slot);
      tasks_.remove(event.partitions);
      member_since_.reset();
    } else if (event.what == group_event::kind::revoking) {
      // The next owner may run a version of the program with other batch steps.
      MOLDAU_CO_TRY(co_await finish_batches());
      MOLDAU_CO_TRY(co_await commit(commit_scope::all_tasks));
      tasks_.remove(event.partitions);
      event.done->set({});
    } else {
      const bool grows_a_task = std::ranges::any_of(tasks_.in_state(task_state::running), [&](const task_slot* slot) {
        return std::ranges::any_of(event.partitions,
                                   [&](const auto& each) { return tasks_.task_of(each) == slot->id(); });
      });
      if (grows_a_task) MOLDAU_CO_TRY(co_await commit(commit_scope::all_tasks));
      MOLDAU_CO_TRY(apply_assignment(event.partitions));
      if (!member_since_) member_since_ = with_.home.now();
    }
    events_.pop_front();
  }
  co_return result<void>();
}

result<void> stream_thread::apply_assignment(const std::vector<topic_partition>& added) {
  const thread_assignment latest = assignor_->latest();
  if (latest.failure) return std::unexpected(*latest.failure);
  std::vector<standby_set::taken> promoted;
  for (const topic_partition& partition : added) {
    standby_set::taken standby = standbys_->take(tasks_.task_of(partition));
    if (standby.task) promoted.push_back(std::move(standby));
  }
  tasks_.assign(added);
  for (standby_set::taken& each : promoted) tasks_.add_standby(std::move(each.task), each.has_caught_up);
  if (std::exchange(assignment_number_, latest.number) == latest.number) return {};

  with_.inform("thread {} has been assigned {} active tasks and {} standbys", with_.number + 1, latest.active.size(),
               latest.copies.size());
  next_topology_warning_ = with_.home.now();
  rebalance_at_.reset();
  if (latest.is_outdated) {
    rebalance_at_ = with_.home.now();
    rebalance_reason_ = "the assignment may predate this instance's restart";
  } else if (latest.needs_follow_up) {
    rebalance_at_ = with_.home.now() + milliseconds(with_.options.probing_rebalance_interval_ms);
    rebalance_reason_ = "probing.rebalance.interval.ms has passed";
  }
  standbys_->assign(latest);
  with_.board.note_assignment(with_.number, latest.received_ms, latest.is_balanced && !latest.is_outdated);
  // Another member may have found a topic that this one doesn't know yet.
  patterns_->list_soon();
  return {};
}

rt::task<result<void>> stream_thread::update_membership() {
  MOLDAU_CO_TRY(standbys_->status());
  MOLDAU_CO_TRY(patterns_->status());
  if (patterns_->has_changed()) MOLDAU_CO_TRY(co_await subscribe());
  if (standbys_->take_rebalance_request()) {
    rebalance_at_ = with_.home.now();
    rebalance_reason_ = "a warm-up has caught up";
  }
  if (!rebalance_at_ || with_.home.now() < *rebalance_at_) co_return result<void>();
  rebalance_at_.reset();
  with_.inform("thread {} starts a rebalance: {}", with_.number + 1, rebalance_reason_);
  co_return co_await consumer_->enforce_rebalance(std::string(rebalance_reason_));
}

rt::task<result<void>> stream_thread::open_tasks() {
  // Opening may wait for a former owner's transaction, and this thread's own would time out meanwhile.
  if (sender_->is_in_transaction() && session_->is_safe(with_.home.now()) && !opener_->due_tasks().empty()) {
    MOLDAU_CO_TRY(co_await commit(commit_scope::changed_tasks));
  }
  if (!sender_->is_ready()) {
    const result<void> prepared = co_await sender_->prepare(stopping_.get_token());
    if (stopping_.stop_requested()) co_return result<void>();
    if (!prepared) {
      const error& why = prepared.error();
      if (why.code == errc::transactional_id_authorization_failed) {
        co_return fail(why.code,
                       fmt::format("{}: allow Write and Describe on the transactional ids with the prefix {}-, or "
                                   "set processing.guarantee=at_least_once",
                                   why.message, with_.options.application_id));
      }
      if (!why.retriable() && !is_about_the_transaction(why.code)) co_return prepared;
      with_.warn("tasks can't start yet: {}", why.message);
      for (const task_slot* slot : tasks_.all()) MOLDAU_CO_TRY(tasks_.note_stall(slot->id(), stalled_step::open, why));
      co_await with_.home.sleep_for(milliseconds(with_.options.client.retry_backoff_max_ms));
      co_return result<void>();
    }
    for (const task_slot* slot : tasks_.in_state(task_state::restoring))
      tasks_.clear_stall(slot->id(), stalled_step::open);
  }
  if (session_->is_safe(with_.home.now())) MOLDAU_CO_TRY(co_await opener_->open_assigned());
  co_return result<void>();
}

rt::task<result<void>> stream_thread::start_restored() {
  for (task_slot* slot : tasks_.in_state(task_state::restoring)) {
    live_task& task = slot->task();
    if (!task.is_restored() || !sender_->is_ready() || !session_->is_safe(with_.home.now())) continue;
    // The consumer may have read on, for an earlier life of the task or before the partition was paused.
    result<void> sought;
    for (const auto& entry : task.queues()) {
      const client::committed_offset& start = entry.second.start();
      if (sought) sought = co_await consumer_->seek(entry.first, start.offset, start.leader_epoch);
    }
    if (!sought) {
      // The partition has just been lost; the next poll brings that event.
      tasks_.restart(*slot);
      continue;
    }
    task.start();
    tasks_.advance(*slot, task_state::running);
  }
  co_return tasks_.check_failures();
}

rt::task<result<void>> stream_thread::resume_after_slow_step() {
  if (!session_->is_safe(with_.home.now())) co_await session_->refresh();
  co_return co_await sender_->renew_expiring_transaction(aborting_.get_token());
}

rt::task<result<bool>> stream_thread::process() {
  const std::vector<task_slot*> slots = tasks_.in_state(task_state::running);
  rt::time_point now = with_.home.now();
  const rt::time_point end = now + processing_slice;
  const std::size_t budget_bytes = with_.caches->uncommitted_bytes_max();
  std::size_t uncommitted_bytes = tasks_.uncommitted_bytes();
  std::size_t idle_turns = 0;
  while (idle_turns < slots.size() && now < end && session_->is_safe(now)) {
    task_slot& slot = *slots[turn_++ % slots.size()];
    live_task& task = slot.task();
    uncommitted_bytes -= task.uncommitted_bytes();
    std::size_t records = 0;
    {
      const interpreter_batch batch(with_.plan.parts().interpreter.get());
      // The clock is read after every record: slow records may follow quick ones at any time.
      while (records < records_per_turn && now < end && session_->is_safe(now) && !sender_->is_blocked() &&
             task.process_next()) {
        ++records;
        now = with_.home.now();
      }
      if (session_->is_safe(now)) task.tick(now);
    }
    uncommitted_bytes += task.uncommitted_bytes();
    if (records > 0) slot.active_at = now;
    idle_turns = records > 0 ? 0 : idle_turns + 1;
    if (task.failure()) break;
    if (sender_->is_blocked()) {
      result<void> sent = co_await resume_after_slow_step();
      if (sent) sent = co_await sender_->catch_up();
      if (!sent) {
        MOLDAU_CO_TRY(co_await recover(sent.error()));
        co_return false;
      }
      idle_turns = 0;
    }
    if (with_.queries != nullptr) with_.queries->serve_if_any();
    now = with_.home.now();
    if (uncommitted_bytes > budget_bytes) break;
  }
  MOLDAU_CO_TRY(tasks_.check_failures());
  co_return idle_turns < slots.size() && session_->is_safe(now);
}

}  // namespace moldau::streams
