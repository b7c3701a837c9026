#pragma once

#include <cstdint>
#include <span>

#include "core/rt/task.hpp"
#include "core/wire/protocol/api_keys.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/access/access_rule.hpp"
#include "server/broker/request.hpp"

namespace moldau::broker {

class shard;

/// Whether a broker passes its clients' requests on to the controller, in an Envelope (KIP-590).
enum class forwarding : std::uint8_t {
  never,
  /// `dispatch` forwards the request; the access rule and the handler run on the controller.
  always,
  /// The access rule and the handler run on the broker, too, and the handler forwards what it can't answer.
  by_handler,
};

/// Works with an API's messages for code that doesn't know their types; made by `errors_of` (error_responses.hpp).
struct error_handling {
  /// Responds to the whole request with an error. Closes the connection if the request doesn't parse.
  answer (*refuse)(shard& at, request& what, const error& why);
  bool (*is_well_formed)(shard& at, request& what);
  /// Of an encoded response without its header.
  error_counts (*count_errors)(bytes_view response, std::int16_t version);
};

/// Everything that the broker knows about one API.
struct api_entry {
  wire::protocol::api_key key;
  rt::task<answer> (*handler)(shard&, request&);
  access_rule access;
  forwarding forwarded = forwarding::never;
  /// Needed if the API is forwarded, or if its access rule covers the whole request.
  const error_handling* errors = nullptr;
  std::int16_t max_version = wire::protocol::info(key).max_stable_version();

  [[nodiscard]] constexpr const wire::protocol::api_info& info() const { return wire::protocol::info(key); }
  [[nodiscard]] std::int16_t min_version() const { return info().min_version; }
  [[nodiscard]] bool has_version(std::int16_t version) const {
    return version >= min_version() && version <= max_version;
  }
  /// The API's schema names its listeners.
  [[nodiscard]] bool is_served_on(const peer_info& peer) const {
    return peer.controller ? info().controller : info().broker;
  }
};

/// Every API that is served, in rising order of key.
[[nodiscard]] std::span<const api_entry> served_apis();
/// Null if it isn't served.
[[nodiscard]] const api_entry* find_served_api(std::int16_t key);

}  // namespace moldau::broker
