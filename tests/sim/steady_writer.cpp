#include "tests/sim/steady_writer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/wire/batch_builder.hpp"
#include "core/wire/protocol/produce_request.hpp"
#include "core/wire/protocol/produce_response.hpp"
#include "server/metadata/image.hpp"
#include "server/replica/partition.hpp"

namespace moldau::scenarios {

steady_writer::steady_writer(testing::sim::simulator& world, testing::sim::host& on, broker_group& brokers,
                             verdict& out, options chosen)
    : world_(world), host_(on), brokers_(brokers), out_(out), options_(std::move(chosen)) {}

void steady_writer::start() {
  is_wanted_ = is_running_ = true;
  host_.spawn(run());
}

void steady_writer::finish() {
  is_wanted_ = false;
  const auto is_committed = [&] {
    const auto leader = find_leader();
    const replica::partition* found =
        leader ? brokers_.find_replica(*leader, options_.topic, partition_id(0)) : nullptr;
    return !is_running_ && found != nullptr && found->high_watermark() >= next_;
  };
  if (!brokers_.live_until(is_committed, std::chrono::minutes(1)) && out_.passed()) {
    out_.fail(
        fmt::format("{} hasn't committed the acknowledged records below offset {}", options_.topic, next_.value()));
  }
}

rt::duration steady_writer::longest_wait_since(rt::duration since) const {
  rt::duration out{};
  for (const acknowledgement& one : acknowledgements_) {
    if (one.at > since) out = std::max(out, one.waited);
  }
  return out;
}

std::optional<std::size_t> steady_writer::find_leader() const {
  const auto image = brokers_.newest_image();
  const metadata::partition* found =
      image == nullptr ? nullptr : image->find_partition(options_.topic, partition_id(0));
  if (found == nullptr || found->leader == no_broker) return std::nullopt;
  return static_cast<std::size_t>(found->leader.value() - 1);
}

rt::task<std::optional<offset>> steady_writer::write_once(session& link) const {
  constexpr std::int16_t version = 9;
  wire::batch_builder builder;
  wire::codec_context codecs;
  builder.begin({});
  const std::string value(options_.record_bytes, 'v');
  if (!builder.append(host_.wall_ms(), std::nullopt, as_bytes(value))) co_return std::nullopt;
  const shared_bytes batch = *builder.finish(codecs);
  wire::protocol::produce_request request;
  request.acks = options_.acks;
  request.timeout_ms = 30'000;
  auto& to = request.topic_data.emplace_back();
  to.name = options_.topic;
  to.partition_data.emplace_back().records = batch.view();
  const auto got = co_await link.call<wire::protocol::produce_response>(request, version);
  if (!got) co_return std::nullopt;
  const auto& response = got->message.responses.at(0).partition_responses.at(0);
  if (response.error_code != errc::none) co_return std::nullopt;
  co_return response.base_offset;
}

rt::task<void> steady_writer::run() {
  std::optional<session> link;
  rt::duration begun = world_.now();
  while (is_wanted_) {
    if (const auto leader = link ? std::nullopt : find_leader()) {
      link.emplace(options_.topic, host_.core(), rt::endpoint{brokers_.at(*leader).host().name(), 9092}, out_,
                   std::chrono::seconds(30));
      static_cast<void>(co_await link->connect());
    }
    std::optional<offset> stored;
    if (link && link->connected()) stored = co_await write_once(*link);
    if (stored && *stored < next_) {
      out_.fail(fmt::format("{} has lost the acknowledged records from offset {} to {}", options_.topic,
                            stored->value(), next_.value()));
    }
    if (stored) {
      next_ = *stored + 1;
      acknowledgements_.push_back({.at = world_.now(), .waited = world_.now() - begun});
    } else {
      link.reset();
    }
    co_await host_.core().sleep_for(options_.pause);
    if (stored) begun = world_.now();
  }
  is_running_ = false;
}

}  // namespace moldau::scenarios
