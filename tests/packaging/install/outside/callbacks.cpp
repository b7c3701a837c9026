// Passes callbacks to the shared library and receives the library's own. The argument is the bootstrap server.
#include <array>
#include <chrono>
#include <future>
#include <iostream>
#include <memory>
#include <moldau/client/admin.hpp>
#include <moldau/client/io_thread.hpp>
#include <utility>

namespace {

using namespace moldau;
using namespace std::chrono_literals;

class forwarding_executor final : public executor {
 public:
  explicit forwarding_executor(client::io_thread& target) : target_(target) {}
  void post(work what) override { target_.post(wrap(std::move(what))); }
  void post_at(time_point at, work what) override { target_.post_at(at, wrap(std::move(what))); }
  [[nodiscard]] time_point now() const override { return target_.now(); }

 private:
  /// This program's code moves, calls and destroys the library's callback.
  static work wrap(work what) {
    return [inner = std::move(what)]() mutable { inner(); };
  }

  client::io_thread& target_;
};

async<void> list_and_print(client::admin& admin) {
  const auto topics = co_await admin.list_topics().within(60s);
  if (topics) std::cout << "resumed\n";
  co_return result<void>();
}

/// Each callback holds a copy of `token`.
void run_callbacks(const char* server, const std::shared_ptr<int>& token) {
  std::array<std::promise<void>, 3> done;
  const auto thread = client::io_thread::start();
  thread->post([token, &done] {
    std::cout << "posted\n";
    done[0].set_value();
  });
  done[0].get_future().get();

  // This one is too large to be stored in place.
  thread->post_at(thread->now() + 1ms, [token, &done, text = std::array<char, 64>{"posted later\n"}] {
    std::cout << text.data();
    done[1].set_value();
  });
  done[1].get_future().get();

  forwarding_executor handlers(*thread);
  auto admin = client::admin::make({.bootstrap_servers = {server}, .handlers = &handlers}).value();
  admin.list_topics().within(60s).then([token, &done](const auto& topics) {
    if (topics) std::cout << "listed\n";
    done[2].set_value();
  });
  done[2].get_future().get();
  list_and_print(admin).get().value();
}

}  // namespace

int main(int /*count*/, char** arguments) {  // NOLINT(bugprone-exception-escape): the test reports an abort
  const auto token = std::make_shared<int>();
  run_callbacks(arguments[1], token);
  std::cout << "alive: " << token.use_count() - 1 << '\n';
}
