#include "bench/raw/responses.hpp"

#include <fmt/format.h>

#include <array>
#include <cstddef>
#include <string_view>

#include "core/bytes/endian.hpp"
#include "core/wire/protocol/api_keys.hpp"
#include "core/wire/protocol/api_versions_response.hpp"
#include "core/wire/protocol/find_coordinator_response.hpp"
#include "core/wire/protocol/init_producer_id_response.hpp"
#include "core/wire/protocol/list_offsets_request.hpp"
#include "core/wire/protocol/list_offsets_response.hpp"
#include "core/wire/protocol/metadata_request.hpp"
#include "core/wire/protocol/metadata_response.hpp"
#include "core/wire/protocol/response_header.hpp"

namespace moldau::bench {

namespace protocol = wire::protocol;
using protocol::api_key;

namespace {

constexpr std::string_view host = "127.0.0.1";
constexpr broker_id first_broker{1};
constexpr topic_id topic_uuid{std::array<std::byte, 16>{std::byte{1}}};

protocol::api_versions_response versions() {
  protocol::api_versions_response out;
  for (const api_key key : {api_key::produce, api_key::fetch, api_key::list_offsets, api_key::metadata,
                            api_key::find_coordinator, api_key::api_versions, api_key::init_producer_id}) {
    const protocol::api_info& known = protocol::info(key);
    out.api_keys.push_back({.api_key = static_cast<std::int16_t>(key),
                            .min_version = known.min_version,
                            .max_version = known.max_stable_version()});
  }
  return out;
}

protocol::list_offsets_response log_starts(const protocol::list_offsets_request& request) {
  protocol::list_offsets_response out;
  for (const auto& topic : request.topics) {
    auto& to = out.topics.emplace_back();
    to.name = topic.name;
    for (const auto& partition : topic.partitions) {
      auto& one = to.partitions.emplace_back();
      one.partition_index = partition.partition_index;
      one.offset = offset(0);
    }
  }
  return out;
}

protocol::init_producer_id_response new_producer() {
  protocol::init_producer_id_response out;
  out.producer_id = producer_id(1);
  out.producer_epoch = producer_epoch(0);
  return out;
}

protocol::metadata_response metadata(const bare_cluster& cluster, const protocol::metadata_request& request) {
  protocol::metadata_response out;
  std::int32_t brokers = 0;
  for (const std::uint16_t port : cluster.ports) {
    out.brokers.push_back({.node_id = broker_id(++brokers), .host = host, .port = port});
  }
  out.controller_id = first_broker;
  // An empty list asks for the brokers only.
  if (request.topics && request.topics->empty()) return out;
  auto& topic = out.topics.emplace_back();
  topic.name = cluster.topic;
  topic.topic_id = topic_uuid;
  for (std::int32_t i = 0; i < cluster.partitions; ++i) {
    auto& one = topic.partitions.emplace_back();
    one.partition_index = partition_id(i);
    one.leader_id = broker_id(1 + i % brokers);
    one.leader_epoch = leader_epoch(0);
    one.replica_nodes.push_back(one.leader_id);
    one.isr_nodes.push_back(one.leader_id);
  }
  return out;
}

protocol::find_coordinator_response coordinator(const bare_cluster& cluster) {
  protocol::find_coordinator_response out;
  out.node_id = first_broker;
  out.host = host;
  out.port = cluster.ports.front();
  return out;
}

template <typename Response>
encoded_response encode(const protocol::request_header& request, const Response& response) {
  const std::int16_t version = request.request_api_version;
  const std::int16_t header_version =
      protocol::response_header_version(static_cast<api_key>(Response::api_key), version);
  protocol::response_header header;
  header.correlation_id = request.correlation_id;
  shared_bytes head = shared_bytes::allocate(4 + header.encoded_size(header_version) + response.encoded_size(version));
  wire::writer out(head.writable());
  out.i32(0);
  header.encode(out, header_version);
  response.encode(out, version);
  if (!out.status()) give_up("a response can't be encoded: " + out.status().error().message);
  bytes::store_be(head.writable().data(), static_cast<std::int32_t>(head.size() - 4 + out.external_size()));
  return {std::move(head), {out.splices().begin(), out.splices().end()}};
}

}  // namespace

protocol::request_header decode_header(bytes_view frame, wire::reader& from) {
  if (frame.size() < 4) give_up("a request has no header");
  const auto key = static_cast<api_key>(bytes::load_be<std::int16_t>(frame.data()));
  const auto version = bytes::load_be<std::int16_t>(frame.data() + 2);
  auto header = protocol::request_header::decode(from, protocol::request_header_version(key, version));
  if (!header) give_up("a request's header can't be decoded: " + header.error().message);
  return *std::move(header);
}

encoded_response encode_response(const protocol::request_header& request, const protocol::produce_response& response) {
  return encode(request, response);
}

encoded_response encode_response(const protocol::request_header& request, const protocol::fetch_response& response) {
  return encode(request, response);
}

encoded_response respond_to_setup(const bare_cluster& cluster, const protocol::request_header& request,
                                  wire::reader& body) {
  const auto key = static_cast<api_key>(request.request_api_key);
  switch (key) {
    case api_key::api_versions:
      return encode(request, versions());
    case api_key::metadata:
      return encode(request, metadata(cluster, decode_body<protocol::metadata_request>(body, request)));
    case api_key::find_coordinator:
      return encode(request, coordinator(cluster));
    case api_key::list_offsets:
      return encode(request, log_starts(decode_body<protocol::list_offsets_request>(body, request)));
    case api_key::init_producer_id:
      return encode(request, new_producer());
    default:
      give_up(fmt::format("a client asks for {}, which wasn't announced", protocol::info(key).name));
  }
}

}  // namespace moldau::bench
