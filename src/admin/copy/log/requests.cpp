#include "admin/copy/log/requests.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/bytes/endian.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/produce_request.hpp"
#include "core/wire/protocol/produce_response.hpp"
#include "core/wire/restored_batches.hpp"

namespace moldau::copy {
namespace {

using append_outcomes = client::outcomes<topic_partition, void>;

/// The last version of Fetch and of Produce that names topics.
constexpr std::int16_t version_with_topic_names = 12;

rt::task<result<append_outcomes>> append_at_leader(peer::connection& to, std::map<topic_partition, bytes_view> appends,
                                                   std::uint32_t tag, std::int32_t timeout_ms) {
  wire::protocol::produce_request request{.acks = -1, .timeout_ms = timeout_ms};
  for (const auto& [partition, field] : appends) {
    auto& data = client::topic_entry(request.topic_data, partition.topic).partition_data.emplace_back();
    data.index = partition.partition;
    data.unknown_tags.push_back({.tag = tag, .data = field});
  }
  MOLDAU_CO_TRY_ASSIGN(const auto response, co_await to.call<wire::protocol::produce_response>(
                                                std::move(request), {.version_max = version_with_topic_names}));
  append_outcomes out;
  for (const auto& topic : response->responses) {
    for (const auto& one : topic.partition_responses) {
      const topic_partition partition{std::string(topic.name), one.index};
      out[partition] = {};
      if (one.error_code == errc::none) continue;
      error why = client::partition_error(one.error_code, partition);
      if (one.error_message) why.message += fmt::format(" ({})", *one.error_message);
      if (one.error_code == errc::invalid_record || one.error_code == errc::unknown_server_error)
        why.message += ". Every broker of the destination must run this version of moldau, or a later one";
      out[partition] = std::unexpected(std::move(why));
    }
  }
  co_return out;
}

}  // namespace

fetched_batches batches_of(const shared_bytes& body, const wire::protocol::fetch_response::partition_data& data) {
  fetched_batches out;
  if (!data.records.is_null() && !data.records.bytes().empty()) out.bytes = body.slice(data.records.bytes());
  if (data.aborted_transactions) {
    for (const auto& one : *data.aborted_transactions) out.aborted.emplace(one.first_offset, one.producer_id);
  }
  return out;
}

rt::task<result<fetched_batches>> send_fetch(peer::connection& to, topic_partition of, batch_query query) {
  std::string leader = to.remote().to_string();
  const bool is_committed = query.level == client::isolation::read_committed;
  wire::protocol::fetch_request request{.max_wait_ms = query.max_wait_ms,
                                        .min_bytes = 1,
                                        .max_bytes = query.max_bytes,
                                        .isolation_level = std::int8_t{is_committed}};
  request.topics.emplace_back().topic = of.topic;
  request.topics.back().partitions.push_back(
      {.partition = of.partition, .fetch_offset = query.from, .partition_max_bytes = query.max_bytes});
  MOLDAU_CO_TRY_ASSIGN(const auto response, co_await to.call<wire::protocol::fetch_response>(
                                                std::move(request), {.version_max = version_with_topic_names}));
  if (response->error_code != errc::none) co_return fail(response->error_code);
  if (response->responses.empty() || response->responses.front().partitions.empty())
    co_return fail(errc::request_timed_out, "the broker has throttled a fetch");
  const auto& data = response->responses.front().partitions.front();
  if (data.error_code != errc::none) co_return std::unexpected(client::partition_error(data.error_code, of));
  fetched_batches out = batches_of(response.bytes, data);
  out.leader = std::move(leader);
  out.readable_end = is_committed ? data.last_stable_offset : data.high_watermark;
  if (!out.bytes.empty() || (query.may_be_at_end && query.from >= out.readable_end)) co_return out;
  // A former leader has nothing either, so the leader is looked up again.
  co_return fail(errc::leader_not_available, fmt::format("partition {} of '{}' returns no records at offset {}",
                                                         of.partition.value(), of.topic, query.from.value()));
}

rt::task<result<fetched_batches>> fetch_batches(std::shared_ptr<client::cluster> from, topic_partition of,
                                                batch_query query) {
  using queries = std::map<topic_partition, batch_query>;
  using responses = client::outcomes<topic_partition, fetched_batches>;
  const auto fetch = [&](peer::connection& leader, const queries&) -> rt::task<result<responses>> {
    MOLDAU_CO_TRY_ASSIGN(fetched_batches got, co_await send_fetch(leader, of, query));
    co_return responses{{of, std::move(got)}};
  };
  queries asked{{of, query}};
  auto all = co_await client::ask_leaders<fetched_batches, batch_query>(std::move(from), std::move(asked), fetch, {});
  co_return std::move(all.at(of));
}

std::vector<std::byte> begin_append(offset expected_end) {
  std::vector<std::byte> out(wire::restored_batches_at);
  bytes::store_be(out.data(), expected_end.value());
  return out;
}

rt::task<append_outcomes> send_appends(std::shared_ptr<client::cluster> to,
                                       std::map<topic_partition, bytes_view> appends, std::uint32_t tag,
                                       std::int64_t timeout_ms, client::persistence how) {
  const auto send = [tag, timeout_ms](peer::connection& leader, const std::map<topic_partition, bytes_view>& part) {
    return append_at_leader(leader, part, tag,
                            static_cast<std::int32_t>(std::min<std::int64_t>(timeout_ms, INT32_MAX)));
  };
  return client::ask_leaders<void, bytes_view>(std::move(to), std::move(appends), send, {}, how);
}

}  // namespace moldau::copy
