#include "bench/raw/relay.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <malloc.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <thread>
#include <vector>

#include "bench/loopback.hpp"
#include "bench/raw/relay_node.hpp"

namespace moldau::bench {
namespace {

/// Keeps page faults out of the measurement: all threads allocate from one heap, which never shrinks.
void reserve_heap(std::size_t bytes) {
  ::mallopt(M_ARENA_MAX, 1);
  ::mallopt(M_MMAP_MAX, 0);
  ::mallopt(M_TRIM_THRESHOLD, -1);
  shared_bytes block = shared_bytes::allocate(bytes);
  // Unlike memset, the compiler can't drop this.
  ::explicit_bzero(block.writable().data(), bytes);
}

void connect_nodes(relay_node& leader, relay_node& follower) {
  const listener temporary = listen_on_loopback();
  leader.add_follower(connect_on_loopback(temporary.port));
  follower.add_leader(::accept(temporary.fd, nullptr, nullptr));
  ::close(temporary.fd);
}

}  // namespace

void relay(const load& of, const std::string& directory) {
  bare_cluster cluster{.topic = of.topic, .partitions = of.partitions};
  std::deque<relay_node> nodes;
  for (std::int32_t id = 1; id <= of.brokers; ++id) {
    cluster.ports.push_back(nodes.emplace_back(cluster, fmt::format("{}/relay-{}.log", directory, id)).port());
  }
  for (relay_node& leader : nodes) {
    for (relay_node& follower : nodes) {
      if (&leader != &follower) connect_nodes(leader, follower);
    }
  }
  reserve_heap(static_cast<std::size_t>(of.bytes));
  for (relay_node& node : nodes) std::thread([&node] { node.run(); }).detach();
  fmt::print("{{\"port\": {}}}\n", cluster.ports.front());
  std::fflush(stdout);

  while (std::getchar() != EOF) {
  }
  std::vector<std::uint64_t> synced_bytes;
  for (const relay_node& node : nodes) synced_bytes.push_back(node.synced_bytes());
  fmt::print("{{\"synced_bytes\": [{}]}}\n", fmt::join(synced_bytes, ", "));
  std::fflush(stdout);
  std::_Exit(0);
}

}  // namespace moldau::bench
