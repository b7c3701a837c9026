#pragma once

#include <gtest/gtest.h>

#include <condition_variable>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "connect/validation.hpp"
#include "connect/worker.hpp"
#include "core/http/client.hpp"
#include "core/real_world/loop_thread.hpp"
#include "moldau/connect/plugin.hpp"
#include "moldau/testing/fake_broker.hpp"

/// A Connect worker in the test's own process, against Kafka in memory.
namespace moldau::connect::testing {

/// What the sink "Memory" was given, by its property `place`; and how it is to behave.
struct memory {
  std::mutex mutex;
  std::condition_variable changed;
  std::vector<record> records;
  /// So many calls of `put` fail in passing.
  int refusals = 0;
  /// While set, `put` and `pre_commit` fail with these. A failed `pre_commit` loses the buffered records.
  std::optional<error> put_error;
  std::optional<error> flush_error;
  /// Called at the start of each `put` that has records, under the mutex.
  std::function<void(std::span<const record>, sink_context&)> on_put;
  /// Called by `pre_commit`, under the mutex.
  std::function<void(sink_context&)> on_pre_commit;
  /// With `stores.offsets`: the next offset of each partition, stored together with the records.
  std::map<std::pair<std::string, std::int32_t>, std::int64_t> offsets;
  /// Running instances of each "Exclusive" source task, and how often one started beside another.
  std::map<std::string, int> instances;
  int overlaps = 0;

  /// Waits until there are so many, and gives all.
  std::vector<record> wait_for(std::size_t count);
  static memory& at(std::string_view place);
};

/// A library with the source "Numbers" (`topic`, `first`, `count`) and the sink "Memory" (`place`, `bad`, `buffers`,
/// `stores.offsets`). The source "Exclusive" (`place`, `id`) only counts its instances.
library_loader test_library();

class test_worker_process {
 public:
  /// REST listens on a free port of this machine's own address.
  test_worker_process(const ::moldau::testing::fake_broker& cluster, properties more,
                      std::vector<connector_file> connectors = {}, bool is_distributed = false,
                      library_loader loader = test_library());
  ~test_worker_process();

  [[nodiscard]] const result<void>& started() const { return started_; }
  /// Status and parsed body (null for none).
  std::pair<int, json> ask(http::method verb, std::string target, json body = nullptr);
  /// Asks until `holds` is true of the answer's body, and gives the last answer.
  json wait_for(std::string target, const std::function<bool(const json&)>& holds);
  [[nodiscard]] std::string text_of(std::string target);

 private:
  template <typename T>
  T run(std::function<rt::task<T>()> what) {
    const auto done = std::make_shared<std::promise<T>>();
    thread_->world().post([what = std::move(what), done]() mutable {
      rt::spawn([](std::function<rt::task<T>()> body, std::shared_ptr<std::promise<T>> to) -> rt::task<void> {
        to->set_value(co_await body());
      }(std::move(what), done));
    });
    return done->get_future().get();
  }

  std::unique_ptr<rt::loop_thread> thread_;
  std::unique_ptr<worker> worker_;
  result<void> started_;
  rt::endpoint at_;
};

}  // namespace moldau::connect::testing
