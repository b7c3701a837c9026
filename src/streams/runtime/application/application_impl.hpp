#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <vector>

#include "moldau/client/io_thread.hpp"
#include "moldau/streams/application.hpp"
#include "streams/query/query_router.hpp"
#include "streams/runtime/restore/global_reader.hpp"
#include "streams/runtime/thread/stream_thread.hpp"
#include "streams/state/exit_hook.hpp"

namespace moldau::streams {

/// Starts an application's threads, and waits for their end.
class application::impl : public std::enable_shared_from_this<application::impl> {
 public:
  /// As `application::start`. Without `storage`, state is kept in `state_dir`, or in memory in a simulation.
  [[nodiscard]] static result<application> start(std::shared_ptr<const topology> flow, application_options options,
                                                 std::unique_ptr<storage_keeper> storage,
                                                 const std::stop_token& cancel = {});

  impl(std::shared_ptr<const topology> flow, application_options options, client_settings clients,
       std::unique_ptr<storage_keeper> storage);

  [[nodiscard]] const status_board& board() const { return board_; }
  [[nodiscard]] const topology& flow() const { return *flow_; }
  [[nodiscard]] const std::shared_ptr<query_router>& queries() const { return queries_; }
  /// In a simulation it doesn't wait. Errors: why the application failed; `errc::timed_out`;
  /// `errc::invalid_argument` on a thread that it would wait for.
  result<void> wait(std::optional<std::chrono::milliseconds> within = {});
  /// After `within`, the threads give up what they wait for.
  void stop(std::optional<std::chrono::milliseconds> within = {});
  /// Ends the threads, so that nothing of this object is left to them. The application must have ended. Returns false
  /// if another call came first.
  bool join();
  /// For the destructor: stops, waits and joins. On one of the application's threads, a new thread does the last two.
  void release();

 private:
  struct member {
    /// Null in a simulation.
    std::shared_ptr<client::io_thread> thread;
    rt::world* home = nullptr;
    std::unique_ptr<stream_thread> work;
    /// Null until the stores can be opened.
    std::shared_ptr<query_inbox> queries;
    std::vector<std::unique_ptr<rt::timer>> deadlines;
    bool is_stopped = false;
    /// Ends the start's wait for the brokers.
    std::stop_source start_stop;
  };

  /// The value comes when the topics are there and the threads have started.
  async<void> begin();
  static rt::task<void> prepare(std::shared_ptr<impl> self, promise<void> ready);
  rt::task<result<void>> plan_and_fill_globals();
  void open_storage();
  /// An application with global stores alone joins no group.
  [[nodiscard]] bool has_tasks() const;
  void start_queries();
  [[nodiscard]] thread_services services_of(const member& of, std::size_t number);
  static rt::task<void> run(std::shared_ptr<impl> self, member& in);
  static rt::task<void> read_global_stores(std::shared_ptr<impl> self);
  /// A member, or the reader of global stores, has ended. The others follow if it failed.
  void end_one(const result<void>& outcome);
  /// Tells the state listener, then wakes those who wait.
  void announce_end();
  /// Whether the application can't end until the caller returns. Needs `mutex_`, and that it hasn't ended.
  [[nodiscard]] bool is_own_thread() const;
  void close_at_exit();

  std::shared_ptr<const topology> flow_;
  application_options options_;
  client_settings clients_;
  status_board board_;
  application_plan plan_;
  std::unique_ptr<storage_keeper> storage_;
  std::shared_ptr<held_state> held_;
  std::unique_ptr<global_reader> global_reader_;
  std::vector<member> members_;
  std::shared_ptr<query_thread> query_thread_;
  std::shared_ptr<query_router> queries_;
  std::mutex mutex_;
  std::condition_variable ended_;
  /// The start counts as one.
  std::size_t running_ = 1;
  std::optional<error> failure_;
  bool has_ended_ = false;
  std::atomic<bool> is_joined_ = false;
  exit_hook exit_hook_;
};

}  // namespace moldau::streams
