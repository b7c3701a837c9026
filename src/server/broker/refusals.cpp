#include "server/broker/refusals.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <utility>

namespace moldau::broker {
namespace {

constexpr std::size_t client_id_shown_max = 100;

/// The first two bytes of a TLS handshake: the record's type and the major version.
constexpr std::uint32_t tls_handshake = 0x1603;

constexpr std::uint32_t four(std::string_view text) {
  std::uint32_t out = 0;
  for (const char c : text) out = (out << 8U) | static_cast<unsigned char>(c);
  return out;
}
constexpr std::uint32_t http_methods[] = {four("GET "), four("POST"), four("PUT "), four("HEAD"), four("OPTI")};

}  // namespace

void refusals::tell(std::string reason) {
  warn_once("disconnected " + std::move(reason));
}

void refusals::warn_once(std::string line) {
  const std::scoped_lock locked(guard_);
  if (told_.size() >= reasons_max) return;
  const auto [place, is_new] = told_.insert(std::move(line));
  if (!is_new) return;
  log_.warn("{}", *place);
  if (told_.size() == reasons_max) log_.warn("no more reasons for disconnecting clients are logged until a restart");
}

std::string name_of_client(const request& what) {
  return fmt::format("client {:?} at {}", what.client_id.substr(0, client_id_shown_max), what.peer->host);
}

std::string explain_frame_length(const peer_info& peer, std::int32_t claimed, std::size_t max_bytes) {
  const auto first = static_cast<std::uint32_t>(claimed);
  if (first >> 16U == tls_handshake) {
    return fmt::format("a client at {}: it began a TLS handshake, but listener {} isn't encrypted", peer.host,
                       peer.listener);
  }
  for (const std::uint32_t method : http_methods) {
    if (first == method) {
      return fmt::format("a client at {}: it sent an HTTP request, but listener {} speaks Kafka's protocol", peer.host,
                         peer.listener);
    }
  }
  return fmt::format("a client at {}: it announced a request of {} bytes; socket.request.max.bytes is {}", peer.host,
                     claimed, max_bytes);
}

}  // namespace moldau::broker
