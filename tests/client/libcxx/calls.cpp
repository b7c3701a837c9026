// Takes values from an `async` in each way, and prints them. test_libcxx.py builds this with libc++.

#include <iostream>
#include <memory>
#include <stop_token>
#include <utility>
#include <vector>

#include "moldau/core/async.hpp"
#include "moldau/core/executor.hpp"

namespace {

class queue_executor final : public moldau::executor {
 public:
  void post(work what) override { queue_.push_back(std::move(what)); }
  void post_at(time_point /*at*/, work what) override { post(std::move(what)); }
  [[nodiscard]] time_point now() const override { return {}; }

  void run() {
    for (work& each : std::exchange(queue_, {})) each();
  }

 private:
  std::vector<work> queue_;
};

moldau::async<int> twice(moldau::async<int> input) {
  const moldau::result<int> value = co_await std::move(input);
  co_return 2 * *value;
}

}  // namespace

int main() {  // NOLINT(bugprone-exception-escape): the test reports an abort
  queue_executor handlers;
  const moldau::promise<int> called(&handlers);
  called.get_async().then([owned = std::make_unique<int>(40)](const moldau::result<int>& value) {
    std::cout << "callback " << *owned + *value << '\n';
  });
  called.set(2);
  std::cout << "posted\n";
  handlers.run();

  const moldau::promise<int> awaited;
  moldau::async<int> doubled = twice(awaited.get_async());
  awaited.set(4);
  std::cout << "coroutine " << *doubled.get() << '\n';

  const moldau::promise<int> cancelled;
  cancelled.on_cancel([] { std::cout << "cancelled\n"; });
  cancelled.get_async().cancel();

#ifdef __cpp_lib_jthread
  const moldau::promise<int> stopped;
  stopped.on_cancel([] { std::cout << "stopped\n"; });
  std::stop_source source;  // NOLINT(misc-const-correctness): libc++'s request_stop isn't const
  const moldau::async<int> call = stopped.get_async().stopped_by(source.get_token());
  source.request_stop();
#endif
}
