#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/config/broker_config.hpp"
#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "server/broker/node.hpp"
#include "server/broker/tests/test_client.hpp"
#include "server/broker/wiring/metadata_service.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::broker::testing {

/// Whole nodes on the simulated hosts node1, node2 ..., for tests of the metadata quorum.
class quorum_cluster {
 public:
  using host = moldau::testing::sim::host;
  static constexpr std::chrono::seconds limit{120};
  static constexpr std::string_view three_voters = "controller.quorum.voters=1@node1:9093,2@node2:9093,3@node3:9093\n";

  struct member {
    host* machine = nullptr;
    std::string properties;
    /// Null before the process has made it, and after its end.
    node* running = nullptr;
    bool serves = false;
    /// Why it ended by itself.
    std::optional<error> failure;
  };

  /// `common` goes into every node's properties.
  explicit quorum_cluster(std::string_view common_properties = three_voters, std::uint64_t seed = 1,
                          moldau::testing::sim::options options = moldau::testing::sim::calm())
      : common(common_properties), world(seed, options), client_(world.add_host("client", 1)) {
    for (int id = 1; id <= 5; ++id) members_[id].machine = &world.add_host(fmt::format("node{}", id), 1);
  }
  quorum_cluster(const quorum_cluster&) = delete;
  quorum_cluster& operator=(const quorum_cluster&) = delete;
  ~quorum_cluster() {
    for (const auto& [id, one] : members_) kill(id);
    if (::testing::Test::HasFailure()) fmt::print(stderr, "{}\n", world.report(60));
  }

  member& at(int id) { return members_.at(id); }
  const raft::quorum& quorum(int id) { return at(id).running->metadata().quorum(); }

  /// A combined node, unless `more` says otherwise.
  void launch(int id, std::string_view more = {}) {
    member& one = at(id);
    const bool is_first = one.properties.empty();
    one.failure.reset();
    one.properties = fmt::format(
        "node.id={0}\nprocess.roles=broker,controller\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093\n"
        "advertised.listeners=PLAINTEXT://node{0}:9092,CONTROLLER://node{0}:9093\n"
        "controller.listener.names=CONTROLLER\nlog.dirs=/data\nmoldau.admin.host=\n{1}{2}",
        id, common, more);
    if (is_first) {
      one.machine->start([&one](host& on) { return run(on, one); });
    } else {
      one.machine->restart();
    }
  }
  static std::string broker_only(int id) {
    return fmt::format(
        "process.roles=broker\nlisteners=PLAINTEXT://:9092\nadvertised.listeners=PLAINTEXT://node{}:9092\n", id);
  }
  [[nodiscard]] bool start(const std::set<int>& ids = {1, 2, 3}) {
    for (const int id : ids) launch(id);
    return serve(ids);
  }
  [[nodiscard]] bool serve(const std::set<int>& ids) {
    return await([&] { return std::ranges::all_of(ids, [&](int id) { return at(id).serves; }); });
  }
  [[nodiscard]] bool await(const std::function<bool()>& holds, rt::duration within = limit) {
    return world.run_until(holds, within);
  }
  void kill(int id) {
    if (at(id).machine->running()) at(id).machine->kill();
  }
  void wipe(int id) {
    kill(id);
    at(id).machine->disk().image() = {};
  }
  /// As `kafka-storage format` does for configured voters.
  void format(int id, std::string_view cluster_id) {
    at(id).machine->disk().put("/data/meta.properties",
                               as_bytes(fmt::format("version=1\ncluster.id={}\nnode.id={}\n", cluster_id, id)));
  }
  [[nodiscard]] bool has_file(int id, std::string_view name) {
    return at(id).machine->disk().content_of(fmt::format("/data/__cluster_metadata-0/{}", name)).has_value();
  }
  [[nodiscard]] bool said(int id, std::string_view text) { return world.logs().contains(at(id).machine->name(), text); }

  /// The node of the active controller; 0 if there is none.
  [[nodiscard]] int leader() {
    for (const auto& [id, one] : members_) {
      if (one.serves && one.running->metadata().leads()) return id;
    }
    return 0;
  }
  [[nodiscard]] bool knows_topic(int id, std::string_view name) {
    return at(id).serves && at(id).running->view().image->find_topic(name) != nullptr;
  }
  /// Whether the active controller has committed that many voters, with `id`'s present directory among them.
  [[nodiscard]] bool votes(int id, std::size_t voters) {
    const int active = leader();
    return active != 0 && quorum(active).voters().size() == voters && quorum(active).are_voters_committed() &&
           at(id).serves && quorum(id).is_voter() && quorum(id).voters() == quorum(active).voters();
  }

  template <typename Response, typename Request>
  result<test_client::reply<Response>> ask(int id, const Request& request, std::int16_t version,
                                           std::uint16_t port = 9092) {
    return world.run(client_, call<Response>({at(id).machine->name(), port}, request, version), 0, limit);
  }
  errc create_topic(int through, std::string_view name, std::int32_t partitions = 1) {
    wire::protocol::create_topics_request request;
    request.timeout_ms = 10'000;
    auto& topic = request.topics.emplace_back();
    topic.name = name;
    topic.num_partitions = partitions;
    topic.replication_factor = 1;
    const auto got = ask<wire::protocol::create_topics_response>(through, request, 7);
    return got ? got->message.topics.front().error_code : got.error().code;
  }
  /// The admin port's whole response.
  std::string http_get(int id, std::string_view path) {
    return world.run(client_, get({at(id).machine->name(), 9464}, std::string(path)), 0, limit);
  }

  std::string common;
  moldau::testing::sim::simulator world;

 private:
  template <typename Response, typename Request>
  rt::task<result<test_client::reply<Response>>> call(rt::endpoint to, Request request, std::int16_t version) {
    auto connection = co_await test_client::connect(client_.core(), std::move(to));
    if (!connection) co_return std::unexpected<error>(connection.error());
    co_return co_await connection->template call<Response>(request, version);
  }

  rt::task<std::string> get(rt::endpoint to, std::string path) {
    const auto connection = co_await client_.core().net().connect(std::move(to), 1000);
    if (!connection) co_return connection.error().message;
    std::vector<rt::chunk> request;
    request.emplace_back(shared_bytes::copy_of(
        as_bytes(fmt::format("GET {} HTTP/1.1\r\nHost: node\r\nConnection: close\r\n\r\n", path))));
    EXPECT_TRUE(co_await (*connection)->write(std::move(request)));
    std::string out;
    for (std::array<std::byte, 512> part{};;) {
      const auto got = co_await (*connection)->read_some(part);
      if (!got || *got == 0) co_return out;
      out += as_text(bytes_view(part.data(), *got));
    }
  }

  static rt::task<void> run(host& on, member& self) {
    auto loaded = config::broker_config::load(self.properties);
    EXPECT_TRUE(loaded.config) << config::to_text(loaded.errors, "test");
    if (!loaded.config) co_return;
    rt::event failed;
    node::options options;
    options.cores.push_back(&on.core());
    options.config = std::make_shared<const config::broker_config>(*std::move(loaded.config));
    options.on_fatal = [&](const error& why) {
      self.failure = why;
      on.core().post([&failed] { failed.notify_all(); });
    };
    node here(std::move(options));
    // A kill destroys this frame where it waits.
    struct presence {
      member& of;
      ~presence() {
        of.running = nullptr;
        of.serves = false;
      }
    } const present{self};
    self.running = &here;
    if (const auto started = co_await here.start(); !started) self.failure = started.error();
    self.serves = !self.failure;
    while (!self.failure) co_await failed.wait();
    self.serves = false;
    co_await here.abandon();
  }

  host& client_;
  std::map<int, member> members_;
};

}  // namespace moldau::broker::testing
