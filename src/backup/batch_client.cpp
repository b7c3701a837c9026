#include "backup/batch_client.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "backup/current_settings.hpp"
#include "bytes/endian.hpp"
#include "client/cluster/leader_calls.hpp"
#include "client/runtime.hpp"
#include "wire/protocol/fetch_request.hpp"
#include "wire/protocol/fetch_response.hpp"
#include "wire/protocol/produce_request.hpp"
#include "wire/protocol/produce_response.hpp"
#include "wire/restored_batches.hpp"

namespace moldau::backup {
namespace {

/// The last versions that name topics.
constexpr std::int16_t last_version_with_names = 12;
constexpr std::int32_t fetch_wait_ms = 2000;

/// Both kinds of request have this form, so one loop over the leaders serves them.
struct batch_call {
  offset at{0};
  std::int32_t max_bytes = 0;
  shared_bytes field = {};
  topic_id topic = {};
};
using call_outcomes = client::outcomes<topic_partition, fetched_batches>;

call_outcomes failed_call(const topic_partition& of, error why) {
  return {{of, std::unexpected(std::move(why))}};
}

rt::task<result<call_outcomes>> send_fetch(peer::connection& to, topic_partition from, batch_call call) {
  std::string leader = to.remote().to_string();
  wire::protocol::fetch_request request;
  request.isolation_level = 1;
  request.max_wait_ms = fetch_wait_ms;
  request.min_bytes = 1;
  request.max_bytes = call.max_bytes;
  request.topics.emplace_back().topic = from.topic;
  auto& wanted = request.topics.back().partitions.emplace_back();
  wanted.partition = from.partition;
  wanted.fetch_offset = call.at;
  wanted.partition_max_bytes = call.max_bytes;
  MOLDAU_CO_TRY_ASSIGN(const auto answer, co_await to.call<wire::protocol::fetch_response>(
                                              request, {.version_max = last_version_with_names}));
  if (answer->error_code != errc::none) co_return fail(answer->error_code);
  if (answer->responses.empty() || answer->responses.front().partitions.empty()) co_return fail(errc::malformed);
  const auto& data = answer->responses.front().partitions.front();
  if (data.error_code != errc::none) co_return failed_call(from, client::partition_error(data.error_code, from));
  if (data.records.is_null() || data.records.bytes().empty()) {
    // A former leader has nothing either, so the leader is looked up again.
    co_return failed_call(
        from, {errc::leader_not_available, fmt::format("partition {} of '{}' returns no records at offset {}",
                                                       from.partition.value(), from.topic, call.at.value())});
  }
  fetched_batches out{.bytes = answer.bytes.slice(data.records.bytes()), .leader = std::move(leader)};
  if (data.aborted_transactions) {
    for (const auto& one : *data.aborted_transactions) out.aborted.emplace(one.first_offset, one.producer_id);
  }
  co_return call_outcomes{{from, std::move(out)}};
}

rt::task<result<call_outcomes>> send_append(peer::connection& to, topic_partition into, batch_call call,
                                            std::int32_t timeout_ms) {
  wire::protocol::produce_request request;
  request.acks = -1;
  request.timeout_ms = timeout_ms;
  request.topic_data.emplace_back().name = into.topic;
  auto& data = request.topic_data.back().partition_data.emplace_back();
  data.index = into.partition;
  data.unknown_tags.push_back({.tag = wire::restored_batches_tag, .data = call.field});
  MOLDAU_CO_TRY_ASSIGN(const auto answer, co_await to.call<wire::protocol::produce_response>(
                                              request, {.version_max = last_version_with_names}));
  if (answer->responses.empty() || answer->responses.front().partition_responses.empty())
    co_return fail(errc::malformed);
  const auto& done = answer->responses.front().partition_responses.front();
  if (done.error_code == errc::none) co_return call_outcomes{{into, fetched_batches()}};
  error why = client::partition_error(done.error_code, into);
  if (done.error_code == errc::offset_out_of_range) {
    why.message = fmt::format("partition {} of '{}' was written to by another client. {}", into.partition.value(),
                              into.topic, done.error_message.value_or(""));
  } else if (done.error_code == errc::invalid_record || done.error_code == errc::unknown_server_error) {
    why.message += ". Only the brokers of this version of moldau, or a later one, take a restore";
  }
  co_return failed_call(into, std::move(why));
}

}  // namespace

struct batch_client::state {
  state(client::client_options chosen, timing waits)
      : time(std::move(waits)),
        options(std::move(chosen)),
        home(options),
        cluster(std::make_shared<client::cluster>(home.world(), options)) {}

  rt::task<result<fetched_batches>> ask(topic_partition of, batch_call call, call_token token) {
    const auto timeout_ms = static_cast<std::int32_t>(std::min<std::int64_t>(options.request_timeout_ms, INT32_MAX));
    const auto send = [&](peer::connection& to, const std::map<topic_partition, batch_call>&) {
      return call.field.empty() ? send_fetch(to, of, call) : send_append(to, of, call, timeout_ms);
    };
    auto all = co_await client::ask_leaders<fetched_batches, batch_call>(cluster, {{of, call}}, send, std::move(token));
    const client::topic_view* known = cluster->view().topic(of.topic);
    if (all.at(of) && known != nullptr && !known->id.is_zero() && !call.topic.is_zero() && known->id != call.topic) {
      cluster->view().drop(of.topic);
      co_return fail(errc::unknown_topic_or_partition,
                     fmt::format("'{}' was created again, or a broker has outdated metadata about it", of.topic));
    }
    co_return std::move(all.at(of));
  }
  rt::task<result<topic_survey>> survey_topics() {
    client::retry_timer timer(*cluster, options.api_timeout_ms);
    while (true) {
      auto out = co_await backup::survey_topics(*cluster);
      if (out || !client::may_retry(out.error().code)) co_return out;
      if (!co_await timer.wait()) co_return out;
    }
  }
  result<fetched_batches> run(const topic_partition& of, const batch_call& call) {
    return time.wait(home.start<fetched_batches>([&](call_token token) { return ask(of, call, std::move(token)); }));
  }

  timing time;
  client::client_options options;
  client::runtime home;
  std::shared_ptr<client::cluster> cluster;
};

batch_client::batch_client(client::client_options options, timing time)
    : state_(std::make_unique<state>(std::move(options), std::move(time))) {}

batch_client::~batch_client() {
  const auto close = [this](const call_token&) -> rt::task<result<void>> {
    state_->cluster->close();
    co_return result<void>();
  };
  static_cast<void>(state_->time.wait(state_->home.start<void>([&](const call_token& token) { return close(token); })));
  state_->home.stop();
}

result<fetched_batches> batch_client::fetch(const topic_partition& from, offset at, std::int32_t max_bytes,
                                            topic_id topic) {
  return state_->run(from, {.at = at, .max_bytes = max_bytes, .topic = topic});
}

result<topic_survey> batch_client::survey_topics() {
  return state_->time.wait(state_->home.start<topic_survey>([this] { return state_->survey_topics(); }));
}

result<probed_rights> batch_client::probe_rights(std::vector<std::string> topics, std::vector<std::string> groups) {
  return state_->time.wait(
      state_->home.start<probed_rights>([&] { return backup::probe_rights(*state_->cluster, topics, groups); }));
}

result<std::vector<client::acl_binding>> batch_client::describe_acls() {
  return state_->time.wait(state_->home.start<std::vector<client::acl_binding>>(
      [this] { return describe_current_acls(*state_->cluster, client::persistence::until_timeout); }));
}

result<described_settings> batch_client::describe_settings(std::vector<std::string> topics) {
  return state_->time.wait(state_->home.start<described_settings>(
      [&] { return describe_current_settings(*state_->cluster, topics, client::persistence::until_timeout); }));
}

result<void> batch_client::append(const topic_partition& to, offset expected_end, bytes_view batches) {
  shared_bytes field = shared_bytes::allocate(wire::restored_batches_at + batches.size());
  bytes::store_be(field.writable().data(), expected_end.value());
  std::ranges::copy(batches, field.writable().begin() + wire::restored_batches_at);
  MOLDAU_TRY(state_->run(to, {.field = std::move(field)}));
  return {};
}

}  // namespace moldau::backup
