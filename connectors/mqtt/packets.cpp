#include "packets.hpp"

#include <algorithm>
#include <array>
#include <ranges>

#include "common/assert.hpp"
#include "core/values/unicode.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::connectors::mqtt {
namespace {

/// The most messages that a server of MQTT 5 may send ahead of their acknowledgements.
constexpr std::uint16_t source_window = 1000;

enum property_id : std::uint8_t {
  payload_format = 0x01,
  message_expiry = 0x02,
  content_type = 0x03,
  response_topic = 0x08,
  correlation_data = 0x09,
  subscription_id = 0x0b,
  session_expiry = 0x11,
  assigned_client_id = 0x12,
  server_keep_alive = 0x13,
  authentication_method = 0x15,
  authentication_data = 0x16,
  response_information = 0x1a,
  server_reference = 0x1c,
  reason_string = 0x1f,
  receive_maximum = 0x21,
  topic_alias_maximum = 0x22,
  maximum_qos = 0x24,
  retain_available = 0x25,
  user_property = 0x26,
  maximum_packet_size = 0x27,
  wildcards_available = 0x28,
  subscription_ids_available = 0x29,
  sharing_available = 0x2a,
};

/// Reads fields in order. After an error it returns zeros, and `has_failed` stays set.
class field_reader {
 public:
  explicit field_reader(std::string_view bytes) : rest_(bytes) {}

  [[nodiscard]] bool has_failed() const { return has_failed_; }
  [[nodiscard]] std::string_view rest() const { return rest_; }
  void require(bool condition) { has_failed_ = has_failed_ || !condition; }

  std::string_view take(std::size_t size) {
    require(size <= rest_.size());
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(taken.size());
    return taken;
  }
  template <typename Number>
  Number number() {
    std::uint32_t out = 0;
    for (const char byte : take(sizeof(Number))) out = out << 8U | static_cast<std::uint8_t>(byte);
    return static_cast<Number>(out);
  }
  std::uint32_t varint() {
    std::uint32_t out = 0;
    for (unsigned shift = 0; shift < 28; shift += 7) {
      const auto byte = number<std::uint8_t>();
      out |= (byte & 0x7fU) << shift;
      if (byte < 0x80) return out;
    }
    has_failed_ = true;
    return 0;
  }
  std::string_view binary() { return take(number<std::uint16_t>()); }
  std::string_view text() {
    const std::string_view out = binary();
    require(connect::is_utf8(out));
    return out;
  }

 private:
  std::string_view rest_;
  bool has_failed_ = false;
};

void read_property(field_reader& in, packet_properties& into) {
  switch (in.number<std::uint8_t>()) {
    case server_keep_alive:
      into.keep_alive_seconds = in.number<std::uint16_t>();
      break;
    case receive_maximum:
      into.receive_max = in.number<std::uint16_t>();
      in.require(into.receive_max > 0);
      break;
    case maximum_packet_size:
      into.packet_bytes_max = in.number<std::uint32_t>();
      break;
    case maximum_qos:
      into.qos_max = in.number<std::uint8_t>();
      break;
    case retain_available:
      into.has_retain = in.number<std::uint8_t>() != 0;
      break;
    case reason_string:
      into.reason_text = in.text();
      break;
    case content_type:
      into.content_type = in.text();
      break;
    case response_topic:
      into.response_topic = in.text();
      break;
    case correlation_data:
      into.correlation_data = in.binary();
      break;
    case user_property: {
      const std::string_view name = in.text();
      into.user.emplace_back(name, in.text());
      break;
    }
    case payload_format:
    case wildcards_available:
    case subscription_ids_available:
    case sharing_available:
      in.take(1);
      break;
    case topic_alias_maximum:
      in.take(2);
      break;
    case message_expiry:
    case session_expiry:
      in.take(4);
      break;
    case subscription_id:
      in.varint();
      break;
    case assigned_client_id:
    case authentication_method:
    case authentication_data:
    case response_information:
    case server_reference:
      in.binary();
      break;
    default:
      // Also a topic alias, which this client doesn't offer.
      in.require(false);
  }
}

void read_properties(field_reader& in, packet_properties& into) {
  field_reader list(in.take(in.varint()));
  while (!list.rest().empty() && !list.has_failed()) read_property(list, into);
  in.require(!list.has_failed());
}

/// MQTT 5 leaves out a reason of 0 and an empty list of properties.
void read_reason(field_reader& in, packet& into) {
  if (!in.rest().empty()) into.reason = in.number<std::uint8_t>();
  if (!in.rest().empty()) read_properties(in, into.properties);
}

void read_connack(field_reader& in, packet& into) {
  into.has_session = (in.number<std::uint8_t>() & 1U) != 0;
  in.require(!in.rest().empty());
  read_reason(in, into);
  // A server that only knows 3.1.1 also refuses MQTT 5 with these codes.
  constexpr std::array<std::uint8_t, 6> newer_codes = {0, 0x84, 0x85, reason::server_unavailable, 0x86, 0x87};
  if (into.reason < reason::failure) {
    into.reason = into.reason < newer_codes.size() ? newer_codes.at(into.reason) : reason::failure;
  }
}

void read_publish(field_reader& in, unsigned flags, protocol version, packet& into) {
  into.is_retained = (flags & 1U) != 0;
  into.qos = static_cast<int>(flags >> 1U & 3U);
  into.is_duplicate = (flags & 8U) != 0;
  into.topic = in.text();
  if (into.qos > 0) into.id = in.number<std::uint16_t>();
  in.require(into.qos < 3 && !into.topic.empty() && (into.qos == 0 || into.id != 0));
  if (version == protocol::v5) read_properties(in, into.properties);
  into.payload = in.rest();
}

void read_body(field_reader& in, unsigned flags, protocol version, packet& into) {
  switch (into.type) {
    case packet_type::connack:
      return read_connack(in, into);
    case packet_type::publish:
      return read_publish(in, flags, version, into);
    case packet_type::puback:
    case packet_type::pubrec:
    case packet_type::pubrel:
    case packet_type::pubcomp:
      into.id = in.number<std::uint16_t>();
      return read_reason(in, into);
    case packet_type::suback:
    case packet_type::unsuback:
      into.id = in.number<std::uint16_t>();
      if (version == protocol::v5) read_properties(in, into.properties);
      into.payload = in.rest();
      return;
    case packet_type::disconnect:
      return read_reason(in, into);
    case packet_type::pingresp:
      return;
    default:
      in.require(false);
  }
}

void put_byte(std::string& to, std::size_t byte) {
  to += static_cast<char>(byte & 0xffU);
}

void put_short(std::string& to, std::size_t number) {
  put_byte(to, number >> 8U);
  put_byte(to, number);
}

void put_string(std::string& to, std::string_view text) {
  MOLDAU_CONNECTOR_ASSERT(text.size() <= string_bytes_max);
  put_short(to, text.size());
  to += text;
}

std::string frame(packet_type type, unsigned flags, std::string_view head, std::string_view payload = {}) {
  std::size_t size = head.size() + payload.size();
  MOLDAU_CONNECTOR_ASSERT(size <= body_bytes_max);
  std::string out;
  put_byte(out, static_cast<unsigned>(type) << 4U | flags);
  for (; size >= 0x80; size >>= 7U) put_byte(out, size | 0x80U);
  put_byte(out, size);
  return std::move(out.append(head).append(payload));
}

/// A packet id, and an empty list of properties.
std::string begin_request(std::uint16_t id, protocol version) {
  std::string out;
  put_short(out, id);
  if (version == protocol::v5) put_byte(out, 0);
  return out;
}

std::string check_topic_text(std::string_view text) {
  if (text.empty()) return "it is empty";
  if (text.size() > string_bytes_max) return "it is longer than 65535 bytes";
  if (!connect::is_utf8(text)) return "it isn't UTF-8";
  // Servers may close the connection over these.
  for (std::size_t size = 0; !text.empty(); text.remove_prefix(size)) {
    size = connect::utf8_length(text);
    const char32_t code = values::code_point(text.substr(0, size));
    if (code < 0x20 || (code >= 0x7f && code <= 0x9f)) return "it has a control character";
    if ((code >= 0xfdd0 && code <= 0xfdef) || (code & 0xfffeU) == 0xfffe) return "it has a Unicode non-character";
  }
  return {};
}

}  // namespace

result<std::optional<packet>> decode_packet(std::string_view bytes, protocol version, std::size_t size_bytes_max) {
  field_reader header(bytes);
  const auto first = header.number<std::uint8_t>();
  const std::size_t body_bytes = header.varint();
  if (header.has_failed() && bytes.size() < 5) return std::nullopt;
  const std::size_t size = bytes.size() - header.rest().size() + body_bytes;
  packet out{.type = static_cast<packet_type>(first >> 4U), .size_bytes = size};
  if (size > size_bytes_max) return fail(errc::message_too_large, "a packet of " + std::to_string(size) + " bytes");
  if (!header.has_failed() && size > bytes.size()) return std::nullopt;
  field_reader body(header.take(body_bytes));
  read_body(body, first & 0xfU, version, out);
  if (header.has_failed() || body.has_failed()) {
    return fail(errc::malformed, "an invalid packet of type " + std::to_string(first >> 4U));
  }
  return out;
}

std::string encode_connect(const login& with) {
  std::string out;
  put_string(out, "MQTT");
  put_byte(out, static_cast<unsigned>(with.version));
  put_byte(out, (with.user.empty() ? 0U : 0x80U) | (with.password.empty() ? 0U : 0x40U) |
                    (with.has_clean_session ? 0x02U : 0U));
  put_short(out, with.keep_alive_seconds);
  if (with.version == protocol::v5) {
    std::string list;
    put_byte(list, receive_maximum);
    put_short(list, source_window);
    if (!with.has_clean_session) {
      put_byte(list, session_expiry);
      list += "\xff\xff\xff\xff";
    }
    put_byte(out, list.size());
    out += list;
  }
  put_string(out, with.client_id);
  if (!with.user.empty()) put_string(out, with.user);
  if (!with.password.empty()) put_string(out, with.password);
  return frame(packet_type::connect, 0, out);
}

std::string encode_publish(const outgoing_message& message, protocol version) {
  MOLDAU_CONNECTOR_ASSERT((message.qos > 0) == (message.id != 0));
  std::string head;
  put_string(head, message.topic);
  if (message.qos > 0) put_short(head, message.id);
  if (version == protocol::v5) put_byte(head, 0);
  const unsigned flags = static_cast<unsigned>(message.qos) << 1U | (message.is_retained ? 1U : 0U);
  return frame(packet_type::publish, flags, head, message.payload);
}

std::string encode_subscribe(std::uint16_t id, std::span<const std::string> filters, int qos, protocol version) {
  // Retained messages are sent only if the subscription is new.
  const unsigned retain_handling = version == protocol::v5 ? 0x10U : 0U;
  std::string out = begin_request(id, version);
  for (const std::string& filter : filters) {
    put_string(out, filter);
    put_byte(out, static_cast<unsigned>(qos) | retain_handling);
  }
  return frame(packet_type::subscribe, 2, out);
}

std::string encode_unsubscribe(std::uint16_t id, std::span<const std::string> filters, protocol version) {
  std::string out = begin_request(id, version);
  for (const std::string& filter : filters) put_string(out, filter);
  return frame(packet_type::unsubscribe, 2, out);
}

std::string encode_ack(packet_type type, std::uint16_t id) {
  std::string out;
  put_short(out, id);
  return frame(type, type == packet_type::pubrel ? 2 : 0, out);
}

std::string encode_empty(packet_type type) {
  return frame(type, 0, {});
}

std::string describe_reason(std::uint8_t code, std::string_view server_text) {
  constexpr std::pair<std::uint8_t, std::string_view> names[] = {
      {0x81, "malformed packet"},
      {0x82, "protocol error"},
      {0x84, "unsupported protocol version; check mqtt.version"},
      {0x85, "invalid client id; check mqtt.client.id"},
      {0x86, "bad user name or password"},
      {0x87, "not authorized"},
      {reason::server_unavailable, "server unavailable"},
      {reason::server_busy, "server busy"},
      {0x8a, "banned"},
      {reason::shutting_down, "server shutting down"},
      {0x8d, "keep-alive timeout"},
      {0x8e, "another client has the same mqtt.client.id"},
      {0x8f, "invalid topic filter"},
      {reason::topic_name_invalid, "invalid topic name"},
      {reason::packet_too_large, "packet too large"},
      {reason::quota_exceeded, "quota exceeded"},
      {reason::payload_format_invalid, "invalid payload format"},
      {0x9e, "shared subscriptions not supported"},
      {reason::connection_rate_exceeded, "connection rate exceeded"},
      {0xa2, "wildcards not supported"}};
  const auto* const known = std::ranges::find(names, code, &std::pair<std::uint8_t, std::string_view>::first);
  constexpr std::string_view digits = "0123456789abcdef";
  std::string out(known != std::end(names) ? known->second : "refused");
  out.append(" (0x").append({digits[code >> 4U], digits[code & 0xfU], ')'});
  if (!server_text.empty()) out.append(": ").append(server_text);
  return out;
}

bool matches_filter(std::string_view name, std::string_view filter) {
  auto levels = std::views::split(name, '/');
  auto level = levels.begin();
  for (const auto part : std::views::split(filter, '/')) {
    const std::string_view wanted(part.begin(), part.end());
    if (wanted == "#") return true;
    if (level == levels.end() || (wanted != "+" && !std::ranges::equal(wanted, *level))) return false;
    ++level;
  }
  return level == levels.end();
}

std::string check_topic_name(std::string_view name) {
  if (name.find_first_of("+#") != std::string_view::npos) return "it has a wildcard";
  return check_topic_text(name);
}

std::string check_topic_filter(std::string_view filter) {
  for (std::size_t at = 0; at < filter.size(); ++at) {
    if (filter[at] != '+' && filter[at] != '#') continue;
    const bool is_last = at + 1 == filter.size();
    if (filter[at] == '#' && !is_last) return "# must be its last level";
    if ((at > 0 && filter[at - 1] != '/') || (!is_last && filter[at + 1] != '/')) {
      return "a wildcard must be a whole level";
    }
  }
  return check_topic_text(filter);
}

}  // namespace moldau::connectors::mqtt
