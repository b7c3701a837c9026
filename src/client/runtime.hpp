#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <stop_token>
#include <type_traits>
#include <utility>

#include "client/await_on.hpp"
#include "client/consumer/listener_scope.hpp"
#include "client/deadlines.hpp"
#include "client/loop_thread.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/client/options.hpp"
#include "moldau/core/async.hpp"

namespace moldau::client {

/// Tells the process that the caller runs in from those that it was forked from. Defined in `factory/`, as
/// `make_loop_thread` is.
[[nodiscard]] std::int64_t this_process();

/// The thread that a client's state lives on, and the way onto it for callers on any other.
class runtime {
 public:
  explicit runtime(const client_options& options) : handlers_(options.handlers), is_real_(options.world.is_real()) {
    if (is_real_) thread_ = options.thread ? options.thread->loop() : make_loop_thread(options.log);
    world_ = thread_ ? &thread_->world() : options.world.get();
    // In a simulation everything is one thread, so that nobody may wait.
    deadlines_ = std::make_shared<deadlines>(*world_, [this] { return !may_block(); });
  }
  runtime(const runtime&) = delete;
  runtime& operator=(const runtime&) = delete;
  ~runtime() { stop(); }

  [[nodiscard]] rt::world& world() const { return *world_; }
  [[nodiscard]] bool is_real() const { return is_real_; }
  [[nodiscard]] executor* handlers() const { return handlers_; }
  /// Whether the caller may wait for something that the client's thread does.
  [[nodiscard]] bool may_block() const { return thread_ != nullptr && !thread_->is_this_thread() && !is_copy(); }
  /// Whether this is what `fork` made of a client: all of it but its thread.
  [[nodiscard]] bool is_copy() const { return thread_ != nullptr && this_process() != process_; }
  static constexpr const char* copy_refusal =
      "a client can't be used behind fork(), which takes none of its threads along";
  /// Ends the I/O thread, unless other clients share it. Whoever still waits for it hears `errc::closed`.
  void stop() {
    deadlines_->detach();
    thread_.reset();
  }

  /// Runs what it is called with on the client's thread, or not at all once that has gone: for what others keep, and
  /// may call on any thread and at any time.
  [[nodiscard]] auto way_home() const {
    return [home = deadlines_](std::move_only_function<void()> what) { home->post(std::move(what)); };
  }

  template <typename T>
  [[nodiscard]] promise<T> make_promise() const {
    return promise<T>(handlers_, is_real_ ? when_abandoned::fail : when_abandoned::leave, deadlines_);
  }

  /// The same for a call that ends only after the listener of `owner` has returned.
  template <typename T>
  [[nodiscard]] promise<T> make_promise_after_listener(const void* owner) const {
    if (!is_real_ || !listener_scope::is_active(owner)) return make_promise<T>();
    return promise<T>(handlers_, when_abandoned::fail, listener_scope::refusing_waits(owner, deadlines_));
  }

  /// Runs the task that `make()`, or `make(call_token)`, returns on the client's thread; its result becomes the
  /// async's. A result that comes after the caller has cancelled goes to `unclaimed(result<T>)`.
  template <typename T, typename Make, typename Unclaimed>
  async<T> start(Make make, Unclaimed unclaimed) const {
    return start_with(make_promise<T>(), std::move(make), std::move(unclaimed));
  }
  template <typename T, typename Make, typename Unclaimed>
  async<T> start_with(promise<T> done, Make make, Unclaimed unclaimed) const {
    auto out = done.get_async();
    launch(std::unique_ptr<started_call>(
        new call_of<T, Make, Unclaimed>(std::move(make), std::move(unclaimed), std::move(done))));
    return out;
  }
  template <typename T, typename Make>
  async<T> start(Make make) const {
    return start<T>(std::move(make), [](const result<T>&) {});
  }

  /// Waits, on the client's thread, for what the application carries out: it may never end, so no longer than that, nor
  /// once `end` is asked to stop.
  template <typename T>
  [[nodiscard]] rt::task<result<T>> await_guest(async<T> work, std::chrono::nanoseconds time,
                                                std::stop_token end) const {
    const promise<T> done(nullptr, is_real_ ? when_abandoned::fail : when_abandoned::leave, deadlines_);
    async<T> limited = done.get_async().within(time).stopped_by(end);
    rt::spawn(pass_on(*world_, std::move(work), done));
    co_return co_await await_on(*world_, std::move(limited));
  }

 private:
  template <typename T>
  static rt::task<void> pass_on(rt::world& home, async<T> work, promise<T> to) {
    to.set(co_await await_on(home, std::move(work)));
  }

  /// The steps of `start` that depend on a call's types.
  class started_call {
   public:
    virtual ~started_call() = default;
    [[nodiscard]] virtual rt::any_task begin() = 0;
    /// Destroys the finished task of `begin`, and then delivers its result.
    virtual void finish(rt::any_task& work) = 0;
    virtual void refuse(error why) = 0;
  };

  template <typename T, typename Make, typename Unclaimed>
  class call_of final : public started_call {
   public:
    call_of(Make&& make, Unclaimed&& unclaimed, promise<T>&& done)
        : make_(std::move(make)), unclaimed_(std::move(unclaimed)), done_(std::move(done)) {}

    rt::any_task begin() override {
      if constexpr (requires { make_(done_.token()); }) {
        return rt::task<result<T>>(make_(done_.token()));
      } else {
        return rt::task<result<T>>(make_());
      }
    }
    void finish(rt::any_task& work) override {
      result<T> value = work.value<result<T>>().take();
      work = {};
      if (!done_.offer(value)) unclaimed_(std::move(value));
    }
    void refuse(error why) override { done_.set(std::unexpected(std::move(why))); }

   private:
    Make make_;
    Unclaimed unclaimed_;
    promise<T> done_;
  };

  void launch(std::unique_ptr<started_call> call) const;
  static rt::task<void> run(std::unique_ptr<started_call> call);

  const std::int64_t process_ = this_process();
  executor* handlers_;
  const bool is_real_;
  std::shared_ptr<rt::loop_thread> thread_;
  rt::world* world_;
  std::shared_ptr<deadlines> deadlines_;
};

}  // namespace moldau::client
