#pragma once

#include <array>
#include <atomic>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "client/cluster/cluster.hpp"
#include "client/handler_queue.hpp"
#include "client/producer/accumulator.hpp"
#include "client/producer/partitioning.hpp"
#include "client/producer/producer_topics.hpp"
#include "client/runtime.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/wire/protocol/produce_request.hpp"
#include "core/wire/protocol/produce_response.hpp"
#include "moldau/client/producer.hpp"

namespace moldau::client {

/// A producer around its state machine: takes records on the callers' threads, and carries batches between the
/// accumulator and the brokers on the client's own. Everything but `send` runs there.
class producer::impl final : public std::enable_shared_from_this<producer::impl>, private road, private clock {
 public:
  explicit impl(producer_options options);
  ~impl();

  class transactions;
  /// Null without a `transactional_id`.
  [[nodiscard]] transactions* transactional() const { return transactions_.get(); }

  /// Any thread. Waits for memory if the options say so and the caller may.
  result<void> send(const outgoing_record& record, std::uint64_t tag, const promise<delivery>* waiting);

  /// With `handlers`, `flush` and `close` wait for the reports there too, where their caller may: see
  /// `may_wait_for_handlers`.
  rt::task<result<void>> flush(bool with_reports);
  /// With a batch of its own.
  [[nodiscard]] static std::size_t bytes_taken_by(const outgoing_record& record);
  rt::task<result<void>> wait_for_room(std::size_t bytes);
  rt::task<result<void>> purge(purge_options what);
  rt::task<result<std::vector<partition_id>>> partitions_of(std::string topic);
  /// Negative: as long as the delivery timeout lets it take.
  rt::task<result<void>> close(std::int64_t within_ms, bool with_reports);
  rt::task<result<client::statistics>> statistics();
  void report_statistics();

  [[nodiscard]] const runtime& home() const { return runtime_; }
  /// False on the handlers' own thread: who blocks it would wait for itself, and who doesn't is told behind the reports
  /// in any case.
  [[nodiscard]] bool may_wait_for_handlers() const { return !handlers_ || !handlers_->is_this_thread(); }
  /// Whether the caller may wait for `close`.
  [[nodiscard]] bool may_block() const { return runtime_.may_block() && (!handlers_ || !handlers_->is_running_here()); }
  /// Ends the thread, once `close` is done. No handler runs from then on.
  void stop() {
    if (handlers_) handlers_->end();
    runtime_.stop();
  }

 private:
  /// A request on its way, with all that it is made of; used again when it is answered.
  struct call final : peer::answer_handler {
    explicit call(impl& of) : owner(of) {}
    void on_answer(result<shared_bytes> body) override { owner.answered(*this, std::move(body)); }
    void add(batch_ptr batch);

    impl& owner;
    broker_id leader;
    std::int16_t version = 0;
    std::size_t bytes = 0;
    std::vector<batch_ptr> batches;
    wire::protocol::produce_request request;
    std::size_t topics = 0;
    std::vector<shared_bytes> externals;
  };

  /// What is known of a broker that leads something.
  struct node {
    connection_ptr connection;
    std::int16_t produce_version = 0;
    /// Why nothing can be produced to it, if so: no version in common.
    error refusal{errc::none, {}};
    bool is_connecting = false;
    bool has_connected = false;
    /// Why the last connect failed; empty after a successful one.
    std::string connect_failure;
    /// With acks=0 no response shows that the broker is alive, so it is probed while records go to it.
    rt::time_point next_probe;
    bool is_probed = false;
    std::size_t in_flight = 0;
    /// The request that batches are being put into.
    call* loading = nullptr;
    /// KIP-219: it asked for a pause until then.
    rt::time_point throttled_until;
    std::unique_ptr<rt::timer> throttle_timer;
    /// Since when it hasn't taken what was ready.
    std::optional<rt::time_point> blocked_since;
    bool is_avoided = false;
  };

  // The callers' side (producer_send.cpp).
  [[nodiscard]] result<void> enqueue(const outgoing_record& record, std::uint64_t tag,
                                     const promise<delivery>* waiting);
  [[nodiscard]] result<void> send_intercepted(outgoing_record& record, std::uint64_t tag,
                                              const promise<delivery>* waiting);
  [[nodiscard]] partition_lane* choose(producer_topic& topic, const lane_list& lanes, outgoing_record& record,
                                       std::size_t size);
  [[nodiscard]] std::int32_t choose_without_key(producer_topic& topic, const lane_list& lanes, std::size_t size);
  [[nodiscard]] std::int32_t next_sticky(const lane_list& lanes);
  /// The record waits for its topic; nothing if the topic has become known.
  [[nodiscard]] std::optional<result<void>> keep(producer_topic& topic, const outgoing_record& record,
                                                 std::uint64_t tag, const promise<delivery>* waiting, std::size_t size);
  [[nodiscard]] std::unexpected<error> no_memory();
  [[nodiscard]] result<void> wait_for_memory(std::size_t bytes, rt::time_point& until);
  void wake();
  rt::time_point now() const override { return runtime_.world().now(); }

  // Topics and their partitions (producer_metadata.cpp).
  void look_up(producer_topic& topic);
  rt::task<void> look_up_topics(std::vector<producer_topic*> topics);
  [[nodiscard]] bool settle(producer_topic& topic, const result<void>& asked);
  /// Why the topic can't be used, by the last news; `errc::none` if it can.
  [[nodiscard]] error trouble_with(const producer_topic& topic) const;
  void place_kept(producer_topic& topic);
  void expire_kept(producer_topic& topic);
  void drop_kept(producer_topic& topic, const error& why);
  void fail_kept(producer_topic& topic, std::deque<kept_record> records, const error& why);
  [[nodiscard]] lane_list lanes_of(producer_topic& topic);
  void sync_topics();
  void mark_avoided(producer_topic& topic, const lane_list& lanes);
  void drop_moved_connections();
  void drop_vanished();
  void drop_refused(broker_id leader, const error& why);
  rt::task<void> refresh_topics_in_use();
  void watch_leaderless();
  [[nodiscard]] std::set<std::string> topics_in_use();
  rt::task<void> refresh_leaders();
  void arm_metadata_timer();
  rt::task<void> learn_identity();

  // The sending (producer_impl.cpp, producer_requests.cpp).
  void pump();
  void arm_timer();
  bool is_open(partition_lane& lane, std::size_t bytes) override;
  void load(batch_ptr batch) override;
  [[nodiscard]] bool is_ready(node& to, broker_id leader);
  void note_blocked(node& to);
  rt::task<void> connect(broker_id leader);
  void probe_if_due(node& to, broker_id leader);
  rt::task<void> probe(broker_id leader);
  void note_outcome(const partition_lane& lane, const error& why);
  void send_loaded();
  void start_call(node& to, call& what);
  void answered(call& what, result<shared_bytes> body);
  void read_answer(call& what, const shared_bytes& body, std::vector<finished_batch>& finished);
  [[nodiscard]] batch_outcome outcome_of(const producer_batch& batch,
                                         const wire::protocol::produce_response::partition_produce_response& answer);
  void give_outcome(batch_ptr batch, batch_outcome outcome, std::vector<finished_batch>& finished);
  call& take_call(broker_id leader, const node& to);
  void recycle(call& what);
  [[nodiscard]] rt::time_point retry_at(int attempts) const;

  // Reports (producer_reports.cpp).
  /// Any thread.
  void tell_interceptors(const delivery_report& what);
  void log_later(std::string text) const;
  [[nodiscard]] std::vector<finished_batch> finished_list();
  void explain(finished_batch& done) const;
  [[nodiscard]] std::string last_cause(const producer_batch& batch) const;
  void finish(std::vector<finished_batch> finished);
  void report(const producer_batch& batch, const batch_outcome& outcome);
  void report(const delivery_report& what, bool is_awaited);
  void post_report(const finished_batch& done);
  static void give_values(const producer_batch& batch, const batch_outcome& outcome);
  rt::task<void> handlers_done();
  [[nodiscard]] std::unique_ptr<rt::timer> wake_at(rt::time_point at);
  void fail(kept_record& record, producer_topic& topic, const error& why);
  void give_up(const error& why, purge_options what);

  // producer_statistics.cpp
  void add_to(client::statistics& into);

  const producer_options options_;
  runtime runtime_;
  std::shared_ptr<cluster> cluster_;
  producer_topics topics_;
  accumulator accumulator_;
  std::unique_ptr<transactions> transactions_;
  rt::gate running_;
  shared_random random_;
  std::atomic<bool> closed_ = false;
  /// Whether the I/O thread is on its way already.
  std::atomic<bool> woken_ = false;

  std::map<broker_id, node> nodes_;
  /// The version of the view that the addresses of `nodes_` were checked against.
  std::uint64_t checked_view_ = 0;
  /// The last retriable error of each partition, until a batch succeeds there.
  std::map<const partition_lane*, std::string> last_errors_;
  std::vector<std::unique_ptr<call>> calls_;
  std::vector<call*> free_calls_;
  call* chosen_ = nullptr;
  wire::protocol::produce_response::partition_produce_response answer_;
  std::vector<finished_batch> finished_spare_;
  rt::event reported_;
  /// What `client.handlers` has to hear; null without one.
  std::unique_ptr<handler_queue> handlers_;
  /// Copies of batches without their records, for reports that wait for their turn there.
  batch_pool posted_{0};
  timing delivery_time_;
  /// Records that failed before they had a partition.
  std::uint64_t failed_kept_ = 0;
  std::unique_ptr<rt::timer> timer_;
  rt::time_point timer_at_;
  std::unique_ptr<rt::timer> metadata_timer_;
  std::unique_ptr<rt::timer> leaderless_timer_;
  /// Topics that the next question is for.
  std::vector<producer_topic*> to_look_up_;
  bool pumping_ = false;
  bool pump_again_ = false;
  /// Whether something was reported in the middle of a pump, whose end tells those who wait.
  bool reported_meanwhile_ = false;
  /// The first exception of `on_delivery` on the I/O thread since the last flush. The next flush returns it.
  std::optional<error> delivery_exception_;
  bool learning_identity_ = false;
  bool refreshing_ = false;
  bool leader_missing_ = false;
  /// Some broker isn't avoided as its lanes say.
  bool avoidance_changed_ = false;
  bool is_seeded_ = false;
  bool is_closing_ = false;
  bool is_done_ = false;
};

}  // namespace moldau::client
