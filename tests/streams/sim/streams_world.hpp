#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "moldau/client/admin.hpp"
#include "moldau/client/producer.hpp"
#include "moldau/streams/application.hpp"
#include "testing/sim/simulator.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/streams/sim/simulated_state.hpp"

namespace moldau::streams {

struct text_record {
  std::string key;
  std::optional<std::string> value;
  /// -1: now.
  std::int64_t timestamp_ms = -1;
  /// Only of records that were read.
  std::int64_t offset = -1;
  std::map<std::string, std::string> headers = {};
};

/// A machine that runs an instance of the application "app".
class simulated_instance {
 public:
  simulated_instance(moldau::testing::sim::simulator& world, const std::string& name);
  simulated_instance(const simulated_instance&) = delete;
  simulated_instance& operator=(const simulated_instance&) = delete;
  ~simulated_instance() { kill(); }

  /// In a new process; the one before is killed.
  void start(const builder& flow, application_options options, std::optional<std::size_t> cache_bytes = {});
  void kill();
  /// The instance must be down.
  void replace_disk();

  [[nodiscard]] bool is_up() const { return app_.has_value(); }
  [[nodiscard]] application& app() { return app_.value(); }
  [[nodiscard]] bool is(application_state state) const { return app_ && app_->state() == state; }
  [[nodiscard]] bool has_ended() const { return is(application_state::stopped) || is(application_state::failed); }
  [[nodiscard]] std::string failure();
  [[nodiscard]] moldau::testing::sim::host& host() { return host_; }
  [[nodiscard]] simulated_folder& folder() { return folder_; }
  /// Whether a warning or an error has contained the text.
  [[nodiscard]] bool has_warned(std::string_view text) const { return warnings_.contains(text); }
  /// Throws if the instance has a standby of one of its own active tasks.
  void check_standbys() const;

 private:
  moldau::testing::sim::simulator& world_;
  moldau::testing::sim::host& host_;
  simulated_folder folder_;
  std::string warnings_;
  std::optional<application> app_;
};

/// Whole brokers, machines for instances, and a machine from which the test writes and reads. Its calls let virtual
/// time pass until they are done, and throw if they fail.
class streams_world {
 public:
  streams_world(moldau::testing::sim::simulator& world, std::size_t brokers);
  streams_world(const streams_world&) = delete;
  streams_world& operator=(const streams_world&) = delete;
  ~streams_world();

  [[nodiscard]] scenarios::broker_group& brokers() { return brokers_; }
  [[nodiscard]] client::admin& admin() { return *admin_; }
  [[nodiscard]] std::int64_t wall_ms() const { return tool_.wall_ms(); }
  simulated_instance& add_instance();
  /// Short timeouts, so that faults take little virtual time, and at-least-once, so that offsets count records. `more`
  /// wins.
  [[nodiscard]] application_options options(client::properties more = {}) const;
  [[nodiscard]] application_options exactly_once_options(client::properties more = {}) const;
  /// Only the application's id and the brokers, as in a first program.
  [[nodiscard]] application_options default_options() const;

  void create(const std::string& topic, std::int32_t partitions, std::map<std::string, std::string> configs = {});
  void configure(const std::string& topic, const std::string& name, const std::string& value);
  /// Doesn't wait; `flush` does.
  void send(const std::string& topic, const text_record& record, std::optional<partition_id> partition = {});
  void flush();
  void write(const std::string& topic, const std::vector<text_record>& records);
  [[nodiscard]] std::map<topic_partition, offset> ends(const std::string& topic);
  /// The committed records, partition by partition; all of them unless one is named.
  [[nodiscard]] std::vector<text_record> read(const std::string& topic, std::optional<std::int32_t> partition = {});
  /// The last value of each key that isn't deleted.
  [[nodiscard]] std::map<std::string, std::string> read_table(const std::string& topic,
                                                              std::optional<std::int32_t> partition = {});
  /// The sum of the application's committed offsets.
  [[nodiscard]] std::int64_t committed(const std::string& topic);
  [[nodiscard]] bool is_committed(const std::string& topic);

  /// Whether the instances that are up run a balanced assignment, with so many standbys of each task that has stores
  /// and no lag in any of them.
  [[nodiscard]] bool is_settled(int standby_replicas);

  void live(rt::duration time);
  /// Asks twice a second.
  [[nodiscard]] bool await(const std::function<bool()>& condition, rt::duration limit = std::chrono::minutes(2));
  /// Closes the instance as SIGTERM would, and returns why that failed, or nothing.
  std::string close(simulated_instance& instance);

  template <typename T>
  T get(async<T> call) {
    if (!world_.run_until([&] { return call.is_ready(); })) throw std::runtime_error("a call of the test never ends");
    std::optional<result<T>> out;
    std::move(call).then([&](result<T> value) { out = std::move(value); });
    if (!out.value()) throw std::runtime_error("a call of the test failed: " + out->error().message);
    if constexpr (!std::is_void_v<T>) return **std::move(out);
  }

 private:
  moldau::testing::sim::simulator& world_;
  scenarios::verdict verdict_;
  scenarios::broker_group brokers_;
  moldau::testing::sim::host& tool_;
  std::optional<error> write_failure_;
  std::optional<client::admin> admin_;
  std::optional<client::producer> producer_;
  std::optional<client::consumer> reader_;
  std::deque<simulated_instance> instances_;
};

}  // namespace moldau::streams
