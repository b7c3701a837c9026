#include "store_threads.hpp"

#include <pthread.h>

#include <array>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <set>
#include <thread>
#include <utility>

#include "core/rt/completion.hpp"

namespace moldau::app {
namespace {

/// A folder on a server that is gone blocks its callers without an error.
constexpr auto store_request_timeout = std::chrono::minutes(5);
constexpr auto store_thread_exit_time = std::chrono::seconds(2);

struct store_call {
  object_store::request asked;
  /// Guards `home`, which is null once the core no longer waits.
  std::mutex mutex;
  rt::world* home = nullptr;
  rt::completion<result<object_store::response>> done;

  [[nodiscard]] bool is_abandoned() {
    const std::lock_guard held(mutex);
    return home == nullptr;
  }
  /// On the core.
  void finish(result<object_store::response> outcome) {
    {
      const std::lock_guard held(mutex);
      if (std::exchange(home, nullptr) == nullptr) return;
    }
    done.set(std::move(outcome));
  }
};

/// The threads share it, so one that is stuck in the kernel can be left behind.
struct store_queue {
  object_store::options options;
  unsigned threads_max = 1;
  std::mutex mutex;
  std::condition_variable changed;
  std::deque<std::shared_ptr<store_call>> calls;
  unsigned threads = 0;
  unsigned idle_threads = 0;
  bool is_closed = false;
};

void serve_store_calls(store_queue& queue) {
  std::shared_ptr<store_call> call;
  object_store::options chosen = queue.options;
  chosen.is_cancelled = [&call] { return call->is_abandoned(); };
  const auto client = object_store::open(chosen);
  while (true) {
    {
      std::unique_lock held(queue.mutex);
      ++queue.idle_threads;
      queue.changed.wait(held, [&] { return queue.is_closed || !queue.calls.empty(); });
      --queue.idle_threads;
      if (queue.is_closed) return;
      call = std::move(queue.calls.front());
      queue.calls.pop_front();
    }
    if (!call->is_abandoned()) {
      auto outcome = client ? (*client)->send(call->asked) : std::unexpected(client.error());
      const std::lock_guard held(call->mutex);
      if (call->home != nullptr)
        call->home->post([call, got = std::move(outcome)]() mutable { call->finish(std::move(got)); });
    }
    call.reset();
  }
}

class store_pool {
 public:
  store_pool(object_store::options chosen, unsigned threads_max) : queue_(std::make_shared<store_queue>()) {
    queue_->options = std::move(chosen);
    queue_->threads_max = threads_max;
  }
  store_pool(const store_pool&) = delete;
  store_pool& operator=(const store_pool&) = delete;
  ~store_pool() {
    std::unique_lock held(queue_->mutex);
    queue_->is_closed = true;
    queue_->changed.notify_all();
    const bool have_ended =
        queue_->changed.wait_for(held, store_thread_exit_time, [&] { return queue_->threads == 0; });
    held.unlock();
    for (std::thread& one : threads_) have_ended ? one.join() : one.detach();
  }

  void add(std::shared_ptr<store_call> call) {
    const std::lock_guard held(queue_->mutex);
    std::erase_if(queue_->calls, [](const auto& one) { return one.use_count() == 1; });
    queue_->calls.push_back(std::move(call));
    queue_->changed.notify_one();
    if (queue_->calls.size() <= queue_->idle_threads || queue_->threads == queue_->threads_max) return;
    ++queue_->threads;
    threads_.emplace_back([queue = queue_] {
      pthread_setname_np(pthread_self(), "object-store");
      serve_store_calls(*queue);
      const std::lock_guard ending(queue->mutex);
      --queue->threads;
      queue->changed.notify_all();
    });
  }

 private:
  std::shared_ptr<store_queue> queue_;
  std::vector<std::thread> threads_;
};

class threaded_store final : public tiering::async_store {
 public:
  threaded_store(rt::world& world, std::shared_ptr<store_pool> urgent, std::shared_ptr<store_pool> other)
      : world_(world), urgent_(std::move(urgent)), other_(std::move(other)) {}

  rt::task<result<object_store::response>> send(object_store::request what) override {
    if (is_closed_) co_return fail(errc::closed);
    const auto call = std::make_shared<store_call>();
    call->asked = std::move(what);
    call->home = &world_;
    pending_.insert(call);
    const auto timer = world_.post_at(world_.now() + store_request_timeout, [this, call] {
      world_.post(
          [call] { call->finish(fail(errc::timed_out, "the object store hasn't responded for five minutes")); });
    });
    (call->asked.is_urgent ? urgent_ : other_)->add(call);
    auto outcome = co_await call->done;
    pending_.erase(call);
    co_return outcome;
  }

  void close() override {
    is_closed_ = true;
    for (const auto& call : std::exchange(pending_, {})) call->finish(fail(errc::closed));
  }

 private:
  rt::world& world_;
  std::shared_ptr<store_pool> urgent_;
  std::shared_ptr<store_pool> other_;
  std::set<std::shared_ptr<store_call>> pending_;
  bool is_closed_ = false;
};

}  // namespace

std::function<std::unique_ptr<tiering::async_store>(rt::world&)> make_store_threads(object_store::options chosen,
                                                                                    unsigned urgent_threads,
                                                                                    unsigned other_threads) {
  auto urgent = std::make_shared<store_pool>(chosen, urgent_threads);
  auto other = std::make_shared<store_pool>(std::move(chosen), other_threads);
  return [urgent, other](rt::world& world) { return std::make_unique<threaded_store>(world, urgent, other); };
}

}  // namespace moldau::app
