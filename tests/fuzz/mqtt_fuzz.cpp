// Packets from an MQTT server, in both versions of the protocol.

#include <string_view>

#include "connectors/mqtt/packets.hpp"
#include "core/base/assert.hpp"
#include "moldau/connect/utf8.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
  using namespace moldau::connectors::mqtt;  // NOLINT(google-build-using-namespace)
  for (const protocol version : {protocol::v3_1_1, protocol::v5}) {
    std::string_view rest(reinterpret_cast<const char*>(bytes), size);
    while (const auto got = decode_packet(rest, version, 65'536).value_or(std::nullopt)) {
      MOLDAU_ASSERT(got->size_bytes >= 2 && got->size_bytes <= rest.size());
      MOLDAU_ASSERT(moldau::connect::is_utf8(got->topic));
      MOLDAU_ASSERT(moldau::connect::is_utf8(describe_reason(got->reason, got->properties.reason_text)));
      rest.remove_prefix(got->size_bytes);
    }
  }
  return 0;
}
