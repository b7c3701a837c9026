#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/wire/protocol/produce_request.hpp"
#include "core/wire/protocol/produce_response.hpp"
#include "server/broker/node.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/tests/test_client.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::broker::testing {

namespace sim = moldau::testing::sim;
namespace protocol = wire::protocol;

/// A broker with its controller on a simulated host of two cores, and a client's host. Requests are asked one at a time
/// and answered in virtual time.
class broker_fixture : public ::testing::Test {
 public:
  static constexpr std::chrono::seconds patience{60};
  using settings = std::initializer_list<std::pair<std::string_view, std::string_view>>;

  explicit broker_fixture(sim::options options = sim::calm());
  ~broker_fixture() override;

  /// `properties` come on top of those of a combined node. May be called again once the broker has stopped.
  void start(std::string_view properties = {});
  void begin_stop();
  void stop();

  template <typename T>
  T on_client(rt::task<T> what) {
    return world_.run(client_, std::move(what), 0, patience);
  }

  template <typename Response, typename Request>
  rt::task<result<test_client::reply<Response>>> call(const Request& request, std::int16_t version,
                                                      std::uint16_t port = 9092) {
    return test_client::decoded<Response>(exchange(test_client::frame_of(request, version, 1), port), version);
  }
  /// Asks over a connection of its own. The test fails if it is closed instead.
  template <typename Response, typename Request>
  test_client::reply<Response> ask(const Request& request, std::int16_t version, std::uint16_t port = 9092) {
    auto frame = answer_to(test_client::frame_of(request, version, 1), port);
    if (!frame) return {};
    auto reply = test_client::decode<Response>(*std::move(frame), version);
    if (reply) return *std::move(reply);
    not_answered(reply.error());
    return {};
  }
  /// Whether the connection is closed instead of an answer.
  template <typename Request>
  bool is_closed_by(const Request& request, std::int16_t version, std::uint16_t port = 9092) {
    return !on_client(exchange(test_client::frame_of(request, version, 1), port));
  }

  errc create_topic(std::string_view name, std::int32_t partitions = 1, settings configs = {});

  /// Sets a broker's property at run time: for all brokers if `broker` is empty.
  errc set_broker_config(std::string_view broker, std::string_view name, std::string_view value);
  errc set_topic_config(std::string_view topic, std::string_view name, std::string_view value);
  errc set_config(std::int8_t type, std::string_view of, std::string_view name, std::string_view value);

  static protocol::produce_request produce_request(std::string_view topic, bytes_view batch, std::int16_t acks = -1,
                                                   std::int32_t partition = 0);

  /// What a produce came to for its one partition, copied out of the frame.
  struct produced {
    errc error = errc::none;
    offset base = no_offset;
    std::int64_t log_append_time_ms = -1;
    offset log_start = no_offset;
    std::string message;
    std::vector<std::pair<std::int32_t, std::string>> record_errors;
  };
  static produced outcome_of(const protocol::produce_response& response);
  produced produce(const protocol::produce_request& request, std::int16_t version = 9);
  produced produce_values(std::string_view topic, std::initializer_list<std::string_view> values,
                          std::int16_t acks = -1);

  sim::simulator world_;
  sim::host& broker_;
  sim::host& client_;
  node* node_ = nullptr;
  std::optional<error> start_error_;
  /// Does something to the disk before the node starts.
  std::function<void(rt::file_system&)> before_start_;

 private:
  rt::task<void> run(sim::host& host);
  rt::task<result<shared_bytes>> exchange(shared_bytes frame, std::uint16_t port);
  std::optional<shared_bytes> answer_to(shared_bytes frame, std::uint16_t port);
  void not_answered(const error& why);

  std::string properties_;
  rt::event* stop_ = nullptr;
  bool ready_ = false;
  bool stop_wanted_ = false;
};

}  // namespace moldau::broker::testing
