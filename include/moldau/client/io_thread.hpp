#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "moldau/core/executor.hpp"
#include "moldau/core/export.hpp"
#include "moldau/core/world.hpp"

namespace moldau::rt {
class loop_thread;
}

namespace moldau::client {

enum class log_severity : unsigned char;

/// A thread with an event loop. Clients that are given one in `client_options::thread` share it, instead of starting a
/// thread each; it ends with the last of its owners. It is an executor too, for handlers that aren't to run beside the
/// connections. Any thread may use one.
///
///     const auto shared = io_thread::start();
///     auto p = producer::make({.client = {.bootstrap_servers = servers, .thread = shared}}).value();
///     auto c = consumer::make({.client = {.bootstrap_servers = servers, .thread = shared}}).value();
class MOLDAU_API io_thread final : public executor {
 public:
  /// `log` takes the lines of the loop itself, on the thread.
  [[nodiscard]] static std::shared_ptr<io_thread> start(std::function<void(log_severity, std::string_view)> log = {});
  ~io_thread() override;

  void post(work what) override;
  void post_at(time_point at, work what) override;
  [[nodiscard]] time_point now() const override;
  /// Whether the caller runs on this thread.
  [[nodiscard]] bool is_this_thread() const;
  /// The thread's clock, timers and files, for libraries that stand on the client.
  [[nodiscard]] moldau::world world() const;
  /// For the clients that share it.
  [[nodiscard]] const std::shared_ptr<rt::loop_thread>& loop() const { return loop_; }

 private:
  explicit io_thread(std::shared_ptr<rt::loop_thread> loop);

  std::shared_ptr<rt::loop_thread> loop_;
};

}  // namespace moldau::client
