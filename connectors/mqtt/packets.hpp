#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "moldau/core/result.hpp"

/// A client's side of the packets of MQTT 3.1.1 and 5. Decoding errors are `malformed`.
namespace moldau::connectors::mqtt {

enum class protocol : std::uint8_t { v3_1_1 = 4, v5 = 5 };

enum class packet_type : std::uint8_t {
  connect = 1,
  connack,
  publish,
  puback,
  pubrec,
  pubrel,
  pubcomp,
  subscribe,
  suback,
  unsubscribe,
  unsuback,
  pingreq,
  pingresp,
  disconnect,
};

inline constexpr std::size_t string_bytes_max = 65'535;
inline constexpr std::size_t body_bytes_max = 268'435'455;

/// Reason codes of MQTT 5. Those from `failure` on are refusals.
namespace reason {
inline constexpr std::uint8_t failure = 0x80;
inline constexpr std::uint8_t server_unavailable = 0x88;
inline constexpr std::uint8_t server_busy = 0x89;
inline constexpr std::uint8_t shutting_down = 0x8b;
inline constexpr std::uint8_t topic_name_invalid = 0x90;
inline constexpr std::uint8_t packet_too_large = 0x95;
inline constexpr std::uint8_t quota_exceeded = 0x97;
inline constexpr std::uint8_t payload_format_invalid = 0x99;
inline constexpr std::uint8_t connection_rate_exceeded = 0x9f;
}  // namespace reason

/// The properties of MQTT 5 that the connectors use.
struct packet_properties {
  std::optional<std::uint16_t> keep_alive_seconds = {};
  std::uint16_t receive_max = UINT16_MAX;
  std::uint32_t packet_bytes_max = UINT32_MAX;
  int qos_max = 2;
  bool has_retain = true;
  std::string_view reason_text = {};
  std::optional<std::string_view> content_type = {};
  std::optional<std::string_view> response_topic = {};
  std::optional<std::string_view> correlation_data = {};
  std::vector<std::pair<std::string_view, std::string_view>> user = {};
};

/// Any packet from a server. Its views point into the decoded bytes.
struct packet {
  packet_type type = packet_type::pingresp;
  std::size_t size_bytes = 0;
  std::uint16_t id = 0;
  /// A CONNACK of 3.1.1 gets the matching code of MQTT 5.
  std::uint8_t reason = 0;
  packet_properties properties = {};
  /// CONNACK.
  bool has_session = false;
  /// PUBLISH.
  int qos = 0;
  bool is_retained = false;
  bool is_duplicate = false;
  std::string_view topic = {};
  /// The message of a PUBLISH, or the reason codes of a SUBACK or UNSUBACK.
  std::string_view payload = {};
};

/// The first packet of `bytes`, or nothing if it is incomplete.
/// Errors: also `message_too_large`, as soon as the header announces more than `size_bytes_max`.
[[nodiscard]] result<std::optional<packet>> decode_packet(std::string_view bytes, protocol version,
                                                          std::size_t size_bytes_max);

struct login {
  protocol version = protocol::v3_1_1;
  std::string client_id = {};
  std::string user = {};
  std::string password = {};
  /// Otherwise the server keeps the session without a time limit.
  bool has_clean_session = true;
  std::uint16_t keep_alive_seconds = 60;
};

struct outgoing_message {
  std::string_view topic;
  std::string_view payload;
  int qos = 0;
  bool is_retained = false;
  std::uint16_t id = 0;
};

// Strings must not exceed `string_bytes_max`, nor a packet's body `body_bytes_max`.
[[nodiscard]] std::string encode_connect(const login& with);
[[nodiscard]] std::string encode_publish(const outgoing_message& message, protocol version);
[[nodiscard]] std::string encode_subscribe(std::uint16_t id, std::span<const std::string> filters, int qos,
                                           protocol version);
[[nodiscard]] std::string encode_unsubscribe(std::uint16_t id, std::span<const std::string> filters, protocol version);
/// PUBACK, PUBREC, PUBREL or PUBCOMP.
[[nodiscard]] std::string encode_ack(packet_type type, std::uint16_t id);
/// PINGREQ or DISCONNECT.
[[nodiscard]] std::string encode_empty(packet_type type);

/// Such as "not authorized (0x87)", with the server's own text.
[[nodiscard]] std::string describe_reason(std::uint8_t code, std::string_view server_text = {});

[[nodiscard]] bool matches_filter(std::string_view name, std::string_view filter);
/// The reason why MQTT forbids this topic name or filter; empty if it is valid.
[[nodiscard]] std::string check_topic_name(std::string_view name);
[[nodiscard]] std::string check_topic_filter(std::string_view filter);

}  // namespace moldau::connectors::mqtt
