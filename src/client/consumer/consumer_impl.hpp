#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/cluster/cluster.hpp"
#include "client/consumer/committer.hpp"
#include "client/consumer/consumer_partition.hpp"
#include "client/consumer/fetch_buffer.hpp"
#include "client/consumer/fetcher.hpp"
#include "client/consumer/poll_size.hpp"
#include "client/consumer/subscription.hpp"
#include "client/group/consumer_session.hpp"
#include "client/group/group_protocol.hpp"
#include "client/group/group_session.hpp"
#include "client/runtime.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/values/java_pattern.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"

namespace moldau::client {

/// Of a batch that was given out, the records from `first` on, which the application hasn't come to. It holds the
/// batch, which knows the very partition that it was read from.
struct unread_batch {
  record_batch in;
  std::size_t first = 0;
};
using unread_records = std::vector<unread_batch>;
[[nodiscard]] unread_records unread_of(const polled& what);

/// The work that an exception or `exit` has interrupted, as far as the application's thread knows when it stops
/// reading.
struct interruption {
  /// The caller's stack is being unwound.
  bool is_unwinding = false;
  /// The process is ending: batches that are still held are unfinished.
  bool is_exiting = false;
  /// The record that a loop was at.
  std::optional<std::pair<topic_partition, offset>> loop_record = {};
};

/// Who polls: the application, or a loop over the consumer, which a wakeup ends whatever there is.
enum class poll_use : std::uint8_t { call, loop };

/// A consumer's state, all on the client's thread: what is assigned, what is on its way, what waits to be polled.
///
/// Its parts, a file each: what the application calls (consumer_impl), polls (consumer_poll), finding positions
/// (consumer_positions), starts without a commit (consumer_starts), calls of the `fetcher`
/// (consumer_fetch), membership in a group (consumer_group), a static member's return (consumer_static), what the
/// application is told of its group (consumer_listener), calls of the `committer` (consumer_commit), and the end
/// (consumer_close).
class consumer::impl final : public group_user,
                             public assignment_user,
                             public commit_user,
                             public fetch_user,
                             public std::enable_shared_from_this<consumer::impl> {
 public:
  explicit impl(consumer_options options);
  ~impl() override;

  rt::task<result<void>> assign(std::map<topic_partition, std::optional<offset>> positions);
  rt::task<result<void>> subscribe(std::vector<std::string> topics, std::optional<values::java_pattern> pattern,
                                   rebalance_listener listener);
  rt::task<result<void>> unsubscribe();
  /// Runs one such change of what is read after the other, in the order of the calls.
  template <typename Change>
  rt::task<result<void>> in_turn(Change change) {
    const auto self = shared_from_this();
    while (changing_) co_await change_news_.wait();
    changing_ = true;
    auto done = co_await change();
    changing_ = false;
    change_news_.notify_all();
    news_.notify_all();
    co_return done;
  }
  rt::task<result<std::vector<topic_partition>>> assignment();
  rt::task<result<std::vector<std::string>>> subscription();
  /// Any thread. A poll ends the one before, if that still waits.
  async<polled> begin_poll(std::chrono::milliseconds timeout, unread_records unread, poll_use use);
  /// Once, before the first `wakeup`.
  void prepare_wakeups();
  /// Any thread, and signal handlers.
  void wakeup();
  /// Any thread. Whether a loop has to poll before its next record.
  [[nodiscard]] bool needs_poll() const { return needs_poll_.load(std::memory_order_relaxed); }
  void take_back(const unread_records& unread);
  void rewind(const unread_records& unread);
  /// Updates each partition's `seen`. `unread` is all that a range loop holds and hasn't reached. If the caller can't
  /// tell, a loop's records stay as they were at the last call.
  void note_seen(std::optional<unread_records> unread);
  /// Any thread. Whether the caller's thread runs the range loop, and so may look at it.
  [[nodiscard]] bool is_loop_thread() const;
  /// Moves the positions back to the interrupted records, so that they aren't committed.
  void rewind_interrupted(const interruption& what);
  /// Starts a change of the subscription, or the end, on the client's thread. Both wait for the listener.
  template <typename Make>
  async<void> start_change(Make make) {
    auto after_wakeup = [self = shared_from_this(), make = std::move(make)] {
      self->take_wakeup();
      return make();
    };
    return runtime_.start_with(runtime_.make_promise_after_listener<void>(this), std::move(after_wakeup),
                               [](const result<void>&) {});
  }
  /// Before the first call: only a `transactional_processor` polls and commits, within its transaction's timeout.
  void reserve_for_processor(std::int64_t transaction_timeout_ms);
  /// Any thread. Errors: the consumer is a processor's.
  [[nodiscard]] result<void> check_not_reserved() const;
  rt::task<result<void>> seek(topic_partition partition, log_position to);
  rt::task<result<void>> seek_to_times(std::map<topic_partition, std::int64_t> times);
  rt::task<result<void>> pause(std::vector<topic_partition> partitions, bool paused);
  rt::task<result<std::vector<topic_partition>>> paused();
  rt::task<result<offset>> position(topic_partition partition);
  rt::task<result<std::optional<std::int64_t>>> current_lag(topic_partition partition);
  rt::task<result<std::map<topic_partition, std::int64_t>>> lag();
  rt::task<result<group_offsets>> positions();
  rt::task<result<void>> commit_positions(call_token call);
  rt::task<result<void>> commit_for_application(committed_offsets offsets, call_token call, time_seeks seeks = {},
                                                commit_kind kind = commit_kind::requested);
  /// `topic_text` is the address of the topic's name in the record or its batch.
  rt::task<result<void>> commit_record(topic_partition partition, const void* topic_text, committed_offset behind,
                                       call_token call);
  rt::task<result<committed_offsets>> committed(std::vector<topic_partition> partitions, call_token call);
  rt::task<result<std::map<topic_partition, offset>>> offsets_at(std::map<topic_partition, std::int64_t> times,
                                                                 call_token call = {});
  rt::task<result<std::vector<partition_id>>> partitions_of(std::string topic);
  rt::task<result<client::group_metadata>> group_metadata();
  rt::task<result<void>> enforce_rebalance(std::string reason);
  /// Without `tells` the listener isn't called any more.
  rt::task<result<void>> close(close_options how, bool tells);
  rt::task<result<client::statistics>> statistics();
  void report_statistics();

  [[nodiscard]] const runtime& home() const { return runtime_; }
  void stop() { runtime_.stop(); }

 private:
  using verdict = consumed_partition::verdict;
  using phase = consumed_partition::phase;
  /// Partitions and the round in which something is done for them.
  using rounds = std::map<topic_partition, std::uint64_t>;

  /// A consumer passes these in order.
  enum class lifecycle : std::uint8_t {
    open,
    closing,       ///< It takes no calls but commits, and leaves its group.
    disconnected,  ///< It sends nothing more, and waits for its tasks.
    ended,
  };

  /// A poll that the application has asked for, on its way to the client's thread.
  struct asked_poll {
    promise<polled> to;
    std::chrono::milliseconds timeout;
    poll_use use;
    unread_records unread;
  };
  /// A poll under way, in its coroutine's frame. While there is one the application counts as polling, for its group
  /// and for its listener.
  struct poll_call {
    promise<polled> to;
    rt::time_point until;
    poll_use use = poll_use::call;
    /// Whether it hears of it when its caller gives up.
    bool is_watched = false;
  };
  /// What the group has done that the application doesn't know yet.
  struct group_news {
    enum class kind : std::uint8_t { given, going, gone, lost };
    kind what;
    std::vector<topic_partition> which;
    std::shared_ptr<rebalance_listener> listener;
    /// Set once the application knows; of `going`, once what it returned has come.
    promise<void> heard;
    /// Of `given`: the number of the assignment.
    std::uint64_t assignment = 0;
  };
  /// A call of the listener: made by whoever sets `begun` first, which keeps it from being made as well.
  struct listener_call {
    explicit listener_call(const group_news& of) : what(of.what), assignment(of.assignment), heard(of.heard) {}
    const group_news::kind what;
    const std::uint64_t assignment;
    std::atomic<bool> begun = false;
    promise<void> heard;
  };

  // consumer_impl.cpp
  [[nodiscard]] static error closed_error() { return {errc::closed, "the consumer has been closed"}; }
  [[nodiscard]] consumed_partition* state_of(const partition_key& of, std::uint64_t round);
  [[nodiscard]] result<consumed_partition*> assigned(const topic_partition& of);
  [[nodiscard]] std::optional<std::int64_t> lag_of(const consumed_partition& state) const;
  rt::task<result<void>> check_partitions_exist(const std::map<topic_partition, std::optional<offset>>& positions);
  rt::task<result<offset>> await_position(topic_partition partition);
  /// Waits until each of these partitions has a position, or isn't assigned any more.
  rt::task<result<void>> await_positions(std::vector<topic_partition> which);
  void on_seek(consumed_partition& state);
  /// The number of the poll that is under way, or else of the next.
  [[nodiscard]] std::uint64_t coming_poll() const { return committer_.polls() + (poll_ == nullptr ? 1 : 0); }
  void fail_with(error why) override;
  void drop_partitions(const std::vector<topic_partition>& which, bool are_lost = false);
  [[nodiscard]] std::vector<topic_partition> held() const;
  void advance_to(lifecycle next) { lifecycle_ = std::max(lifecycle_, next); }
  [[nodiscard]] bool is_closing() const { return lifecycle_ >= lifecycle::closing; }
  [[nodiscard]] bool is_disconnected() const { return lifecycle_ >= lifecycle::disconnected; }
  /// Null unless the consumer is subscribed.
  [[nodiscard]] group_subscription* subscribed() const {
    const auto* const group = std::get_if<std::shared_ptr<group_subscription>>(&subscription_);
    return group == nullptr ? nullptr : group->get();
  }
  [[nodiscard]] bool is_subscribed() const { return subscribed() != nullptr; }
  /// Only while the consumer is subscribed, as it is in every call from its session.
  [[nodiscard]] const std::shared_ptr<group_subscription>& current_group() const;
  [[nodiscard]] bool has_nothing_to_read() const {
    return !std::holds_alternative<manual_assignment>(subscription_) && !is_subscribed() && !changing_;
  }
  /// A pattern takes what there is: to ask for a topic that was deleted mustn't bring it back.
  [[nodiscard]] bool may_create_topics() const {
    return options_.allow_auto_create_topics && !(is_subscribed() && subscribed()->pattern);
  }
  rt::task<void> leave_group(std::shared_ptr<group_subscription> group);
  void run_at(rt::time_point at);
  void wake_polls_at(rt::time_point at);
  /// Waits; less long when the consumer is closed.
  rt::task<void> wait_ms(std::int64_t ms);
  [[nodiscard]] rt::time_point after_ms(std::int64_t ms) const;

  // consumer_poll.cpp
  void begin_asked_poll();
  void take_wakeup();
  void on_wakeup();
  rt::task<void> poll(promise<polled> to, std::chrono::milliseconds timeout, poll_use use);
  rt::task<result<polled>> wait_for_records(poll_call& call);
  [[nodiscard]] std::size_t poll_records_max() const;
  void end_cancelled_poll();
  void report_poll(rt::time_point until);
  void mark_seen_except(const unread_records& unread);
  void take_back(result<polled> what);
  void on_poll_returned(const result<polled>& got, poll_use use);
  [[nodiscard]] consumed_partition* origin_of(const record_batch& batch);

  // consumer_positions.cpp
  rt::task<void> find_commits(rounds which);
  rt::task<void> find_offsets(rounds which, std::map<topic_partition, std::int64_t> times);
  rt::task<void> validate(broker_id leader, rounds which);
  void judge_end(const topic_partition& of, std::uint64_t round, log_position end, leader_epoch by);
  void see_topic(consumed_partition& state, const topic_id& now);
  void note_topic_id(const std::string& name, const topic_id& id, bool warns);
  void apply_resets();
  void reset_by_policy(consumed_partition& state, errc why, std::string what);
  void report_reset(const consumed_partition& state, offset to);
  [[nodiscard]] std::int64_t policy_time() const;

  // consumer_starts.cpp
  [[nodiscard]] bool starts_at_end() const;
  void begin(consumed_partition& state);
  void note_growth(group_subscription& group);
  [[nodiscard]] bool has_unknown_topics(const group_subscription& group) const;
  void on_old_record(consumed_partition& state);
  void remember_positions(const std::vector<const consumed_partition*>& dropped, bool are_lost);
  rt::task<void> watch_handover(std::shared_ptr<group_subscription> group, std::uint64_t number,
                                std::map<topic_partition, std::int64_t> uncommitted);
  rt::task<void> check_skipped_starts(std::map<topic_partition, offset> starts);

  // consumer_fetch.cpp
  void pump();
  [[nodiscard]] std::set<std::string> leaderless() const;
  void tell_of_trouble(const std::string& name);
  rt::task<void> refresh_leaders();
  [[nodiscard]] std::uint64_t next_round() override { return next_round_++; }
  void on_fetch_ended() override;
  void on_records_opened() override { news_.notify_all(); }
  void on_next_batch(const consumed_partition& state) override;
  void on_out_of_range(consumed_partition& state) override;

  // consumer_group.cpp
  rt::task<void> prepare() override;
  rt::task<void> lost() override;
  [[nodiscard]] std::vector<group_protocol> protocols() override;
  rt::task<result<std::map<std::string, shared_bytes>>> lead(std::string protocol,
                                                             std::vector<group_peer> members) override;
  rt::task<void> lead_on(std::vector<group_peer> members) override;
  rt::task<result<void>> joined(std::string protocol, bool is_leader, shared_bytes part) override;
  void session_confirmed() override { news_.notify_all(); }
  void failed(const error& why) override;
  [[nodiscard]] const std::vector<std::string>& subscribed_topics() const override { return current_group()->topics; }
  rt::task<bool> revoke_partitions(std::vector<topic_partition> which) override;
  void take_partitions(std::vector<topic_partition> which) override;
  [[nodiscard]] std::shared_ptr<member_session> make_session();
  [[nodiscard]] bool uses_consumer_protocol() const { return options_.protocol == consumer_protocol::consumer; }
  void check_divided_topics();
  [[nodiscard]] std::optional<error> group_error();
  rt::task<bool> until_polling();
  rt::task<void> hold_round_while_leaving();
  void stop_session();
  rt::task<void> give_up(std::vector<topic_partition> which);
  rt::task<void> hand_over(std::vector<topic_partition> which);
  rt::task<void> take_away(std::vector<topic_partition> which);
  void lose_all();
  void add_partitions(const std::vector<topic_partition>& which);
  rt::task<void> watch(std::shared_ptr<group_subscription> group);
  rt::task<bool> learn_topics(std::shared_ptr<group_subscription> group);
  [[nodiscard]] rebalance_protocol protocol() const;
  [[nodiscard]] assignor* assignor_named(std::string_view name) const;
  [[nodiscard]] assignable_topics snapshot(const std::set<std::string>& topics) const;
  /// The leader looks after all topics of the group.
  rt::task<result<void>> look_after(std::set<std::string> topics);
  void expect_rest(bool may_be);
  rt::task<void> finish_division();

  // consumer_static.cpp
  [[nodiscard]] bool needs_assignment_check(const group_subscription& group) const;
  rt::task<void> check_inherited_assignment(std::shared_ptr<group_subscription> group);

  // consumer_listener.cpp
  [[nodiscard]] static bool is_heard(const rebalance_listener& by, group_news::kind what);
  [[nodiscard]] std::move_only_function<void()> call_for(group_news& news) const;
  void note(group_news::kind what, std::vector<topic_partition> which);
  rt::task<void> tell(group_news::kind what, std::vector<topic_partition> which);
  void tell_next();
  void on_assignment_told(std::uint64_t assignment, bool has_thrown);
  void on_listener_exception(const error& thrown);
  void check_listener_time(rt::time_point began);
  void attend(rt::time_point until);
  /// Whether the application doesn't know yet how things are.
  [[nodiscard]] bool is_telling() const { return telling_ || !untold_.empty(); }
  [[nodiscard]] bool has_untold_loss() const;
  bool stop_telling();

  // consumer_commit.cpp
  [[nodiscard]] std::shared_ptr<member_session> current_session() const override;
  [[nodiscard]] std::shared_ptr<void> keep_alive() override { return shared_from_this(); }
  void on_topic_refused(const topic_partition& partition, const topic_id& id) override;
  void on_fenced(const error& why) override { failed(why); }
  rt::task<void> auto_commit(time_seeks seeks = {});
  [[nodiscard]] time_seeks pending_seeks_of(const std::vector<topic_partition>& which) const;
  /// Leaves out the partitions that the application can't know yet, since its listener may still seek in them.
  [[nodiscard]] committed_offsets known_positions() const;
  void warn_of_unknown_starts();
  /// `which` is sorted.
  void unassign(const std::vector<topic_partition>& which);
  /// Errors: the running listener is being told of partitions that the consumer no longer owns.
  [[nodiscard]] result<void> check_listener_may_commit() const;

  // consumer_close.cpp
  rt::task<void> renew_at_close(rt::time_point deadline);
  rt::task<void> commit_at_close();
  rt::task<bool> await_last_commits(rt::time_point deadline);
  rt::task<void> say_goodbye(close_options how, rt::time_point deadline);
  rt::task<void> end(close_options how, rt::time_point deadline);

  // consumer_interceptors.cpp
  void intercept(polled& given);
  void on_committed(const committed_offsets& taken) override;

  // consumer_statistics.cpp
  void add_to(client::statistics& into) const;

  const consumer_options options_;
  runtime runtime_;
  std::shared_ptr<cluster> cluster_;
  rt::gate running_;
  lifecycle lifecycle_ = lifecycle::open;

  subscription_state subscription_;
  consumed_partitions assigned_;
  committer committer_;
  fetch_buffer buffer_;
  fetcher fetcher_;
  /// Each topic's id before its last re-creation; without one, its current id.
  std::map<std::string, topic_id> previous_ids_;
  /// Each topic's id as last seen, so that a re-creation is reported once.
  std::map<std::string, topic_id> last_ids_;
  /// Whether a partition `is_out_of_range`, or `skipped_starts_` has an entry. Both wait for a poll, before which the
  /// application or its listener may still seek.
  bool has_resets_ = false;
  /// The warning for each partition that starts behind records which the group may not have read.
  std::map<topic_partition, std::string> skipped_starts_;
  /// The cluster that `consumed_partition::has_fetched` refers to.
  std::string fetched_cluster_;
  std::uint64_t next_round_ = 1;
  bool refreshing_ = false;
  std::optional<error> failure_;
  /// The first part that was fetched after it.
  std::uint64_t failed_before_part_ = 0;
  /// An exception of the rebalance listener. The next poll fails with it before it returns any record.
  std::optional<error> listener_failure_;
  rt::event news_;
  rt::event closing_news_;
  bool woken_ = false;
  /// Set by a `wakeup` on one of the application's threads, until the client's thread takes it.
  std::atomic<bool> is_wakeup_asked_ = false;
  /// Empty in a simulation.
  std::move_only_function<void() const> post_wakeup_;
  std::unique_ptr<rt::timer> retry_timer_;
  rt::time_point retry_at_{};
  /// One for all polls: it is set for the earliest that there was, and who is woken too early waits on.
  std::unique_ptr<rt::timer> poll_timer_;
  rt::time_point poll_at_{};

  std::vector<std::shared_ptr<assignor>> assignors_;
  std::deque<group_news> untold_;
  std::shared_ptr<listener_call> telling_;
  /// Of what somebody waits for the application to hear.
  std::optional<promise<void>> awaited_;
  /// While the application gives up its membership: it hears without a poll what becomes of it, and is waited for until
  /// then.
  std::optional<rt::time_point> attending_until_;
  std::unique_ptr<rt::timer> patience_timer_;
  rt::event handed_over_;
  bool changing_ = false;
  rt::event change_news_;
  std::uint64_t rebalances_ = 0;
  rt::event watch_news_;
  rt::event poll_news_;

  std::mutex asking_;
  /// Guarded by `asking_`; the first one belongs to the `begin_asked_poll` that is posted first.
  std::vector<asked_poll> asked_polls_;
  poll_call* poll_ = nullptr;
  /// What a poll's caller calls to give it up, on any thread.
  std::shared_ptr<const std::function<void()>> tell_of_cancelling_;
  /// Of the one before, while it may be that nobody has taken what it brought.
  std::optional<promise<polled>> last_poll_;
  /// The position before each batch of the last poll; empty for a loop's.
  std::vector<std::pair<std::shared_ptr<const topic_partition>, log_position>> poll_starts_;
  /// The partitions with batches that the application may not have seen.
  std::vector<std::shared_ptr<const topic_partition>> unseen_;
  /// Whether the last poll gave its records to a range loop, which only the application's thread can look at.
  bool is_loop_reading_ = false;
  /// Identifies the thread of the last poll for a range loop.
  std::atomic<const void*> loop_thread_ = nullptr;
  poll_size poll_size_;
  std::atomic<bool> needs_poll_ = false;
  /// Makes a loop over slow records poll before `max.poll.interval.ms` has passed.
  std::unique_ptr<rt::timer> loop_timer_;
  bool is_reserved_ = false;

  /// The application's own commits since the last poll began.
  committed_offsets commits_since_poll_;
  /// The outcome of `commit_at_close`, once it has one.
  std::optional<result<void>> last_commit_;
  std::optional<error> close_failure_;
};

}  // namespace moldau::client
