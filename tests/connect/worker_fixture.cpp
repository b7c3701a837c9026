#include "worker_fixture.hpp"

#include <chrono>
#include <cstdio>
#include <map>
#include <thread>

namespace moldau::connect::testing {
namespace {

class stderr_log final : public base::log_sink {
 public:
  void write(base::log_level level, std::string_view component, std::string_view message) override {
    if (level >= base::log_level::warn) {
      std::fprintf(stderr, "%.*s: %.*s\n", static_cast<int>(component.size()), component.data(),
                   static_cast<int>(message.size()), message.data());
    }
  }
};

class numbers final : public source_task {
 public:
  static config_definition definition() {
    return {{.name = "topic", .is_required = true},
            {.name = "count", .type = config_type::int64, .default_value = "10"},
            {.name = "timestamp", .type = config_type::int64},
            {.name = "secret", .type = config_type::password}};
  }
  result<void> start(const settings& with, source_context& context) override {
    context_ = &context;
    topic_ = with.text("topic");
    count_ = with.integer("count");
    if (with.has("timestamp")) timestamp_ms_ = with.integer("timestamp");
    next_ = context.stored_offset(partition_)["n"].integer();
    return {};
  }
  result<std::vector<record>> poll() override {
    if (next_ >= count_) static_cast<void>(context_->wait_ms(50));
    std::vector<record> out;
    for (int i = 0; i < 100 && next_ < count_; ++i) {
      ++next_;
      out.push_back({.topic = topic_,
                     .key_schema = schema::string(),
                     .key = std::to_string(next_),
                     .value_schema = row_,
                     .value = value::structure(row_, {next_}),
                     .source_partition = partition_,
                     .source_offset = value::map({{"n", next_}})});
      out.back().timestamp_ms = timestamp_ms_;
    }
    return out;
  }

 private:
  const schema row_ = schema::structure("row").field("n", schema::int64());
  const value partition_ = value::map({{"source", "numbers"}});
  source_context* context_ = nullptr;
  std::string topic_;
  std::int64_t count_ = 0;
  std::optional<std::int64_t> timestamp_ms_;
  std::int64_t next_ = 0;
};

class keeper_connector final : public identical_tasks {
 public:
  static config_definition definition() {
    return {{.name = "place", .is_required = true}, {.name = "bad"}, {.name = "buffers"}, {.name = "stores.offsets"}};
  }
  using connector::alter_offsets;
  result<bool> alter_offsets(const settings& with, std::span<const topic_offset> offsets) override {
    memory& target = memory::at(with.text("place"));
    const std::lock_guard held(target.mutex);
    for (const topic_offset& one : offsets) target.offsets[{one.topic, one.partition}] = one.offset;
    return true;
  }
};

class keeper final : public sink_task {
 public:
  result<void> start(const settings& with, sink_context& context) override {
    context_ = &context;
    to_ = &memory::at(with.text("place"));
    bad_ = with.text("bad");
    buffers_ = with.flag("buffers");
    stores_offsets_ = with.flag("stores.offsets");
    return {};
  }
  result<void> open(std::span<const topic_offset> partitions) override {
    const std::lock_guard held(to_->mutex);
    for (const topic_offset& one : partitions) {
      const auto stored = to_->offsets.find({one.topic, one.partition});
      if (stored != to_->offsets.end() && stored->second >= 0)
        context_->seek({one.topic, one.partition, stored->second});
    }
    return {};
  }
  result<void> put(std::span<const record> records) override {
    std::vector<record> good;
    for (const record& one : records) {
      if (!bad_.empty() && one.key.text() == bad_) {
        MOLDAU_TRY(context_->report(one, {errc::invalid_record, "this key isn't wanted"}));
      } else {
        good.push_back(one);
      }
    }
    const std::lock_guard held(to_->mutex);
    if (to_->on_put && !records.empty()) to_->on_put(records, *context_);
    if (to_->put_error) return std::unexpected(*to_->put_error);
    if (to_->refusals > 0) {
      --to_->refusals;
      context_->retry_after_ms(1);
      return retriable("not yet");
    }
    std::vector<record>& target = buffers_ ? buffer_ : to_->records;
    target.insert(target.end(), good.begin(), good.end());
    for (const record& one : records) {
      if (stores_offsets_) to_->offsets[{one.original_topic, one.original_partition}] = one.original_offset + 1;
    }
    to_->changed.notify_all();
    return {};
  }
  result<std::vector<topic_offset>> pre_commit(std::vector<topic_offset> handed_over) override {
    const std::vector<record> flushed = std::exchange(buffer_, {});
    const std::lock_guard held(to_->mutex);
    if (to_->on_pre_commit) to_->on_pre_commit(*context_);
    if (to_->flush_error && !flushed.empty()) return std::unexpected(*to_->flush_error);
    to_->records.insert(to_->records.end(), flushed.begin(), flushed.end());
    return handed_over;
  }

 private:
  sink_context* context_ = nullptr;
  memory* to_ = nullptr;
  std::string bad_;
  bool buffers_ = false;
  bool stores_offsets_ = false;
  std::vector<record> buffer_;
};

class exclusive final : public source_task {
 public:
  static config_definition definition() { return {{.name = "place"}, {.name = "id"}}; }
  result<void> start(const settings& with, source_context& context) override {
    context_ = &context;
    id_ = with.text("id");
    counts_ = &memory::at(with.text("place"));
    const std::lock_guard held(counts_->mutex);
    if (++counts_->instances[id_] > 1) ++counts_->overlaps;
    return {};
  }
  result<std::vector<record>> poll() override {
    static_cast<void>(context_->wait_ms(1'000));
    return std::vector<record>();
  }
  void stop() override {
    const std::lock_guard held(counts_->mutex);
    --counts_->instances[id_];
  }

 private:
  source_context* context_ = nullptr;
  memory* counts_ = nullptr;
  std::string id_;
};

class thrower final : public source_task {
 public:
  static config_definition definition() { return {}; }
  result<void> start(const settings&, source_context&) override { throw std::runtime_error("thrown on purpose"); }
  result<std::vector<record>> poll() override { return std::vector<record>(); }
};

}  // namespace

std::vector<record> memory::wait_for(std::size_t count) {
  std::unique_lock held(mutex);
  EXPECT_TRUE(changed.wait_for(held, std::chrono::seconds(60), [&] { return records.size() >= count; }))
      << records.size() << " records came";
  return records;
}

memory& memory::at(std::string_view place) {
  static std::mutex mutex;
  static std::map<std::string, memory, std::less<>> all;
  const std::lock_guard held(mutex);
  return all.try_emplace(std::string(place)).first->second;
}

library_loader test_library() {
  return {
      .list = [](const std::string& path) { return path == "tests" ? std::vector{path} : std::vector<std::string>(); },
      .open = [](const std::string&) -> result<const abi::library*> {
        static library all = library()
                                 .source<numbers>({.class_name = "org.example.NumbersSourceConnector", .version = "1"})
                                 .source<exclusive>({.class_name = "org.example.Exclusive", .version = "1"})
                                 .source<thrower>({.class_name = "org.example.Thrower", .version = "1"})
                                 .sink<keeper, keeper_connector>({.class_name = "org.example.Memory", .version = "2"});
        static const abi::library* const raw = all.raw();
        return raw;
      }};
}

test_worker_process::test_worker_process(const ::moldau::testing::fake_broker& cluster, properties more,
                                         std::vector<connector_file> connectors, bool is_distributed,
                                         library_loader loader)
    : thread_(real_world::start_loop_thread({.workers = 64, .log = std::make_shared<stderr_log>()})) {
  more.try_emplace("bootstrap.servers", cluster.bootstrap_servers().front());
  more.try_emplace("listeners", "http://127.0.0.1:0");
  more.try_emplace("offset.flush.interval.ms", "50");
  auto config = worker_config::make(std::move(more), is_distributed);
  if (!config) {
    started_ = std::unexpected(config.error());
    return;
  }
  started_ = run<result<void>>([&]() -> rt::task<result<void>> {
    worker_ = std::make_unique<worker>(worker::options{.home = thread_->world(),
                                                       .config = *std::move(config),
                                                       .loader = std::move(loader),
                                                       .plugin_folders = {"tests"},
                                                       .host_name = "127.0.0.1",
                                                       .connectors = std::move(connectors)});
    co_return co_await worker_->start();
  });
  if (started_) at_ = run<rt::endpoint>([&]() -> rt::task<rt::endpoint> { co_return worker_->endpoints().front(); });
}

test_worker_process::~test_worker_process() {
  if (!worker_) return;
  run<bool>([&]() -> rt::task<bool> {
    co_await worker_->stop();
    worker_.reset();
    co_return true;
  });
}

std::pair<int, json> test_worker_process::ask(http::method verb, std::string target, json body) {
  const auto answer = run<result<http::response>>([&]() {
    return http::ask(thread_->world(), at_,
                     {.verb = verb,
                      .target = std::move(target),
                      .headers = {{"Content-Type", "application/json"}},
                      .body = body.is_null() ? "" : body.dump()},
                     60'000);
  });
  if (!answer) {
    ADD_FAILURE() << answer.error().message;
    return {0, nullptr};
  }
  return {answer->status, json::parse(answer->body, nullptr, false)};
}

std::string test_worker_process::text_of(std::string target) {
  const auto answer = run<result<http::response>>(
      [&]() { return http::ask(thread_->world(), at_, {.target = std::move(target)}, 60'000); });
  return answer ? answer->body : answer.error().message;
}

json test_worker_process::wait_for(std::string target, const std::function<bool(const json&)>& holds) {
  json last;
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (std::chrono::steady_clock::now() < deadline) {
    last = ask(http::method::get, target).second;
    if (holds(last)) return last;
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  ADD_FAILURE() << target << " never came to what was waited for: " << last.dump();
  return last;
}

}  // namespace moldau::connect::testing
