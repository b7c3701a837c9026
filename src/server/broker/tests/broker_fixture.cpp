#include "server/broker/tests/broker_fixture.hpp"

#include "core/config/broker_config.hpp"
#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"

namespace moldau::broker::testing {

broker_fixture::broker_fixture(sim::options options)
    : world_(11, options), broker_(world_.add_host("broker", 2)), client_(world_.add_host("client", 1)) {}
broker_fixture::~broker_fixture() = default;

void broker_fixture::start(std::string_view properties) {
  ready_ = false;
  stop_wanted_ = false;
  properties_ = std::string(
                    "node.id=1\nprocess.roles=broker,controller\n"
                    "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n"
                    "advertised.listeners=PLAINTEXT://broker:9092,CONTROLLER://broker:9093\n"
                    "controller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers=broker:9093\n"
                    "log.dirs=/data\noffsets.topic.replication.factor=1\n") +
                std::string(properties);
  if (broker_.ended()) {
    broker_.restart();
  } else {
    broker_.start([this](sim::host& host) { return run(host); });
  }
  ASSERT_TRUE(world_.run_until([this] { return ready_; }, patience)) << world_.report();
}

void broker_fixture::begin_stop() {
  stop_wanted_ = true;
  broker_.core().post([this] { stop_->notify_all(); });
}

void broker_fixture::stop() {
  begin_stop();
  ASSERT_TRUE(world_.run_until([this] { return !broker_.running(); }, patience)) << world_.report();
}

rt::task<result<shared_bytes>> broker_fixture::exchange(shared_bytes frame, std::uint16_t port) {
  auto client = co_await test_client::connect(client_.core(), {"broker", port});
  if (!client) co_return std::unexpected<error>(client.error());
  co_return co_await client->exchange(std::move(frame));
}

std::optional<shared_bytes> broker_fixture::answer_to(shared_bytes frame, std::uint16_t port) {
  auto answer = on_client(exchange(std::move(frame), port));
  if (answer) return *std::move(answer);
  not_answered(answer.error());
  return std::nullopt;
}

void broker_fixture::not_answered(const error& why) {
  ADD_FAILURE() << why.message << "\n" << world_.report();
}

errc broker_fixture::create_topic(std::string_view name, std::int32_t partitions, settings configs) {
  protocol::create_topics_request request;
  auto& topic = request.topics.emplace_back();
  topic.name = name;
  topic.num_partitions = partitions;
  topic.replication_factor = 1;
  for (const auto& [key, value] : configs) topic.configs.push_back({.name = key, .value = value});
  return ask<protocol::create_topics_response>(request, 7).message.topics.front().error_code;
}

errc broker_fixture::set_broker_config(std::string_view broker, std::string_view name, std::string_view value) {
  return set_config(4, broker, name, value);
}
errc broker_fixture::set_topic_config(std::string_view topic, std::string_view name, std::string_view value) {
  return set_config(2, topic, name, value);
}
errc broker_fixture::set_config(std::int8_t type, std::string_view of, std::string_view name, std::string_view value) {
  protocol::incremental_alter_configs_request request;
  auto& resource = request.resources.emplace_back();
  resource.resource_type = type;
  resource.resource_name = of;
  resource.configs.push_back({.name = name, .config_operation = 0, .value = value});
  return ask<protocol::incremental_alter_configs_response>(request, 1).message.responses.front().error_code;
}

protocol::produce_request broker_fixture::produce_request(std::string_view topic, bytes_view batch, std::int16_t acks,
                                                          std::int32_t partition) {
  protocol::produce_request request;
  request.acks = acks;
  request.timeout_ms = 5000;
  request.transactional_id = std::nullopt;
  auto& data = request.topic_data.emplace_back();
  data.name = topic;
  auto& to = data.partition_data.emplace_back();
  to.index = partition_id(partition);
  to.records = batch;
  return request;
}

broker_fixture::produced broker_fixture::outcome_of(const protocol::produce_response& response) {
  const auto& from = response.responses.front().partition_responses.front();
  produced out{.error = from.error_code,
               .base = from.base_offset,
               .log_append_time_ms = from.log_append_time_ms,
               .log_start = from.log_start_offset,
               .message = std::string(from.error_message.value_or("")),
               .record_errors = {}};
  for (const auto& one : from.record_errors) {
    out.record_errors.emplace_back(one.batch_index, one.batch_index_error_message.value_or(""));
  }
  return out;
}

broker_fixture::produced broker_fixture::produce(const protocol::produce_request& request, std::int16_t version) {
  return outcome_of(ask<protocol::produce_response>(request, version).message);
}

broker_fixture::produced broker_fixture::produce_values(std::string_view topic,
                                                        std::initializer_list<std::string_view> values,
                                                        std::int16_t acks) {
  const shared_bytes batch = batch_of(values, client_.wall_ms());
  return produce(produce_request(topic, batch, acks));
}

rt::task<void> broker_fixture::run(sim::host& host) {
  auto loaded = config::broker_config::load(properties_);
  EXPECT_TRUE(loaded.config) << config::to_text(loaded.errors, "test");
  rt::event stop;
  stop_ = &stop;
  if (before_start_) std::exchange(before_start_, nullptr)(host.core().files());
  node::options options;
  for (unsigned i = 0; i < host.core_count(); ++i) options.cores.push_back(&host.core(i));
  options.config = std::make_shared<const config::broker_config>(*std::move(loaded.config));
  options.on_fatal = [](const error& why) { ADD_FAILURE() << why.message; };
  node here(std::move(options));
  node_ = &here;
  const auto started = co_await here.start();
  if (!started) start_error_ = started.error();
  ready_ = true;
  if (!started) {
    co_await here.abandon();
  } else {
    while (!stop_wanted_) co_await stop.wait();
    co_await here.stop();
  }
  node_ = nullptr;
}

}  // namespace moldau::broker::testing
