#include "bench/raw/serve.hpp"

#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <string>
#include <thread>
#include <vector>

#include "bench/arguments.hpp"
#include "bench/loopback.hpp"
#include "bench/raw/frames.hpp"
#include "bench/raw/responses.hpp"
#include "core/bytes/endian.hpp"
#include "core/wire/protocol/api_keys.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "core/wire/protocol/produce_request.hpp"
#include "core/wire/protocol/produce_response.hpp"
#include "core/wire/protocol/request_header.hpp"

namespace moldau::bench {

namespace protocol = wire::protocol;
using protocol::api_key;

namespace {

/// Of every partition; nobody gets there.
constexpr offset log_end{std::int64_t{1} << 60U};

protocol::produce_response acknowledge(const protocol::produce_request& asked) {
  if (asked.acks == 0) give_up("acks=0 isn't supported");
  protocol::produce_response out;
  for (const auto& topic : asked.topic_data) {
    auto& to = out.responses.emplace_back();
    to.name = topic.name;
    to.topic_id = topic.topic_id;
    for (const auto& partition : topic.partition_data) {
      auto& one = to.partition_responses.emplace_back();
      one.index = partition.index;
      one.base_offset = offset(0);
    }
  }
  return out;
}

/// Each partition's records are `batch_bytes` external ones, whose id is their base offset.
protocol::fetch_response next_batches(const protocol::fetch_request& asked, std::size_t batch_bytes) {
  protocol::fetch_response out;
  for (const auto& topic : asked.topics) {
    auto& to = out.responses.emplace_back();
    to.topic = topic.topic;
    to.topic_id = topic.topic_id;
    for (const auto& partition : topic.partitions) {
      auto& one = to.partitions.emplace_back();
      one.partition_index = partition.partition;
      one.high_watermark = log_end;
      one.last_stable_offset = log_end;
      one.log_start_offset = offset(0);
      one.records =
          wire::records_field::external(batch_bytes, static_cast<std::uint64_t>(partition.fetch_offset.value()));
    }
  }
  return out;
}

/// Whether all came before the connection was closed.
bool receive(int from, mutable_bytes into) {
  return ::recv(from, into.data(), into.size(), MSG_WAITALL) == static_cast<ssize_t>(into.size());
}

class server {
 public:
  explicit server(const load& of)
      : cluster_{of.topic, of.partitions, std::vector(static_cast<std::size_t>(of.brokers), listener_.port)},
        records_(make_batch(of.record_bytes, of.batch_bytes).bytes) {}

  [[nodiscard]] std::uint16_t port() const { return listener_.port; }

  [[noreturn]] void run() const {
    for (;;) {
      const int client = ::accept(listener_.fd, nullptr, nullptr);
      if (client < 0) give_up("cannot accept: " + std::string(std::strerror(errno)));
      const int on = 1;
      ::setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
      std::thread([this, client] { serve_one(client); }).detach();
    }
  }

 private:
  void serve_one(int client) const {
    std::array<std::byte, 4> length{};
    std::vector<std::byte> frame;
    do {
      if (!receive(client, length)) break;
      frame.resize(static_cast<std::size_t>(bytes::load_be<std::int32_t>(length.data())));
    } while (receive(client, frame) && answer(client, frame));
    ::close(client);
  }

  /// Whether the client has taken the answer.
  [[nodiscard]] bool answer(int client, bytes_view frame) const {
    wire::reader from(frame);
    const protocol::request_header header = decode_header(frame, from);
    switch (static_cast<api_key>(header.request_api_key)) {
      case api_key::fetch:
        return send(client, encode_response(header, next_batches(decode_body<protocol::fetch_request>(from, header),
                                                                 records_.size())));
      case api_key::produce:
        return send(client, encode_response(header, acknowledge(decode_body<protocol::produce_request>(from, header))));
      default:
        return send(client, respond_to_setup(cluster_, header, from));
    }
  }

  /// Records go out from where they lie; only their base offset is another each time, which no checksum covers.
  [[nodiscard]] bool send(int client, const encoded_response& response) const {
    std::vector<iovec> parts;
    std::size_t total = 0;
    const auto add = [&](bytes_view part) {
      parts.push_back({.iov_base = const_cast<std::byte*>(part.data()), .iov_len = part.size()});
      total += part.size();
    };
    std::vector<std::array<std::byte, 8>> base_offsets(response.splices.size());
    std::size_t from = 0;
    for (std::size_t i = 0; i < base_offsets.size(); ++i) {
      const wire::splice& records = response.splices[i];
      bytes::store_be(base_offsets[i].data(), records.id);
      add(response.head.view().subspan(from, records.position - from));
      add(base_offsets[i]);
      add(records_.view().subspan(base_offsets[i].size()));
      from = records.position;
    }
    add(response.head.view().subspan(from));
    msghdr all{};
    all.msg_iov = parts.data();
    all.msg_iovlen = parts.size();
    return ::sendmsg(client, &all, MSG_NOSIGNAL) == static_cast<ssize_t>(total);
  }

  const listener listener_ = listen_on_loopback();
  const bare_cluster cluster_;
  const shared_bytes records_;
};

}  // namespace

void serve(const load& of) {
  const server from(of);
  fmt::print(R"({{"port": {}}})"
             "\n",
             from.port());
  std::fflush(stdout);
  from.run();
}

}  // namespace moldau::bench
