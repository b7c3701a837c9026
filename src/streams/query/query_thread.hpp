#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <thread>

#include "core/rt/world.hpp"
#include "moldau/client/io_thread.hpp"
#include "moldau/client/options.hpp"
#include "moldau/core/async_state.hpp"

namespace moldau::streams {

/// Runs the timeouts, serdes and callbacks of an application's queries, so that they neither delay a stream thread nor
/// depend on one. The thread starts with the first query. Any thread may call it.
class query_thread final : public moldau::detail::client_thread, public std::enable_shared_from_this<query_thread> {
 public:
  /// In a simulation everything runs on `client.world`.
  explicit query_thread(const client::client_options& client);

  /// Does nothing once the thread is closed.
  void post(rt::work what);
  /// Queries depend on the thread of `home`, so it must not wait for one.
  void forbid_waiting_on(rt::world& home);
  /// Drops all timers and ends the thread.
  void close();

  [[nodiscard]] bool may_wait() override;
  std::uint64_t call_after(std::chrono::nanoseconds time, std::move_only_function<void()> what) override;
  void forget(std::uint64_t number) override;

 private:
  struct delayed_call {
    std::unique_ptr<rt::timer> timer;
    rt::work what;
  };

  [[nodiscard]] bool is_closed();
  void drop_calls();

  const bool is_real_;
  const std::function<void(client::log_severity, std::string_view)> log_;
  std::mutex mutex_;
  bool is_closed_ = false;
  std::shared_ptr<client::io_thread> thread_;
  /// Set before the first function is posted.
  rt::world* home_ = nullptr;
  std::set<std::thread::id> never_waiting_;
  std::uint64_t last_number_ = 0;
  /// Belongs to `home_`.
  std::map<std::uint64_t, delayed_call> calls_;
};

}  // namespace moldau::streams
