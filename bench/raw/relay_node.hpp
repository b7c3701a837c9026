#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "bench/loopback.hpp"
#include "bench/raw/relay_connection.hpp"
#include "bench/raw/relay_log.hpp"
#include "bench/raw/responses.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/produce_request.hpp"

namespace moldau::bench {

/// One node of the relay. It leads some partitions, and follows all other nodes.
///
/// A leader checks each batch's CRC, and pushes the batches of all its partitions to each follower as one stream of
/// bytes. A position counts the bytes of that stream. A follower writes the stream without parsing it, and reports the
/// position that it has synced. Producers and the consumer see a batch once all nodes have synced it.
///
/// Each turn of the loop takes all input that has arrived, and syncs once.
class relay_node {
 public:
  /// `cluster` must be complete before `run`, and outlive the node.
  relay_node(const bare_cluster& cluster, const std::string& log_path);

  /// These take over a connected socket.
  void add_follower(int fd) { followers_.try_emplace(fd, fd, epoll_); }
  void add_leader(int fd) { leaders_.try_emplace(fd, fd, epoll_); }
  [[noreturn]] void run();

  [[nodiscard]] std::uint16_t port() const { return listener_.port; }
  /// Any thread may call this.
  [[nodiscard]] std::uint64_t synced_bytes() const { return log_.synced_bytes(); }

 private:
  using position = std::uint64_t;

  struct stored_batch {
    shared_bytes bytes;
    position end = 0;
  };
  /// Batches stay in memory until the consumer has fetched past them.
  struct partition {
    std::deque<stored_batch> batches;
    offset next_offset{0};
  };
  struct follower : relay_connection {
    using relay_connection::relay_connection;
    position synced = 0;
    std::array<std::byte, sizeof(position)> report{};
    std::size_t report_received = 0;
  };
  struct leader : relay_connection {
    using relay_connection::relay_connection;
    position received = 0;
    position reported = 0;
  };
  struct held_response {
    shared_bytes bytes;
    /// It is sent when this position is committed.
    position awaited = 0;
  };
  struct held_fetch {
    /// The header and the request point into this.
    shared_bytes frame;
    wire::protocol::request_header header;
    wire::protocol::fetch_request request;
    std::chrono::steady_clock::time_point deadline;
  };
  struct client : relay_connection {
    using relay_connection::relay_connection;
    std::deque<held_response> responses;
    std::optional<held_fetch> fetch;
  };

  void handle_input(int fd);
  void handle_request(client& from, const shared_bytes& frame);
  wire::protocol::produce_response append(const wire::protocol::produce_request& request, const shared_bytes& frame);
  /// With `may_wait`, a fetch that finds no records stays held.
  void complete_fetch(client& from, bool may_wait);
  void respond_to_clients();
  void sync_and_report();
  [[nodiscard]] partition& partition_at(partition_id id);

  const bare_cluster& cluster_;
  const listener listener_ = listen_on_loopback();
  const int epoll_;
  relay_log log_;
  std::vector<partition> partitions_;
  /// By descriptor.
  std::map<int, follower> followers_;
  std::map<int, leader> leaders_;
  std::map<int, client> clients_;
  position appended_ = 0;
  position synced_ = 0;
  position committed_ = 0;
};

}  // namespace moldau::bench
