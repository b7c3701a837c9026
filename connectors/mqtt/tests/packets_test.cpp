#include "../packets.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "../config.hpp"

namespace moldau::connectors::mqtt {
namespace {

using namespace std::string_view_literals;
using testing::HasSubstr;

constexpr std::size_t no_limit = SIZE_MAX;

TEST(MqttPackets, MessagesOfEveryLengthClassArriveUnchanged) {
  std::mt19937 random(1);
  for (const std::size_t size : {0U, 1U, 119U, 120U, 121U, 128U, 16'376U, 16'377U, 2'097'152U}) {
    for (const protocol version : {protocol::v3_1_1, protocol::v5}) {
      std::string payload(size, '\0');
      for (char& byte : std::span(payload).first(std::min<std::size_t>(size, 20'000)))
        byte = static_cast<char>(random());
      const std::string bytes =
          encode_publish({.topic = "a/é", .payload = payload, .qos = 2, .is_retained = true, .id = 0xabcd}, version);
      const std::string followed = bytes + "next";
      const packet got = decode_packet(followed, version, no_limit).value().value();
      EXPECT_EQ(got.size_bytes, bytes.size());
      EXPECT_TRUE(got.payload == payload && got.topic == "a/é" && got.qos == 2 && got.is_retained && got.id == 0xabcd);
      for (const std::size_t cut : {0UL, 1UL, 2UL, 4UL, bytes.size() - 1}) {
        EXPECT_FALSE(decode_packet(std::string_view(bytes).substr(0, cut), version, no_limit).value()) << cut;
      }
    }
  }
}

TEST(MqttPackets, AnOversizedPacketIsRefusedByItsHeader) {
  EXPECT_EQ(decode_packet("\x30\xff\xff\x7f", protocol::v3_1_1, 65'536).error().code, errc::message_too_large);
}

TEST(MqttPackets, InvalidPacketsAreRefused) {
  for (const std::string_view bytes : {"\x30\xff\xff\xff\xff"sv,               // A length of five bytes.
                                       "\x36\x06\x00\x01t\x00\x01\x00"sv,      // QoS 3.
                                       "\x32\x06\x00\x01t\x00\x00\x00"sv,      // Packet id 0.
                                       "\x30\x04\x00\x09t\x00"sv,              // A topic beyond the packet.
                                       "\x30\x04\x00\x01\xff\x00"sv,           // A topic that isn't UTF-8.
                                       "\x30\x07\x00\x01t\x03\x23\x00\x01"sv,  // A topic alias.
                                       "\x20\x06\x00\x00\x03\x21\x00\x00"sv,   // A receive maximum of 0.
                                       "\x20\x01\x00"sv,                       // CONNACK without a code.
                                       "\x10\x00"sv}) {                        // CONNECT.
    const auto got = decode_packet(bytes, protocol::v5, no_limit);
    ASSERT_FALSE(got) << testing::PrintToString(bytes);
    EXPECT_EQ(got.error().code, errc::malformed);
  }
}

TEST(MqttPackets, RefusedLoginsOfBothVersionsAreExplained) {
  const auto explain = [](std::string_view bytes, protocol version) {
    const packet got = decode_packet(bytes, version, no_limit).value().value();
    return describe_reason(got.reason, got.properties.reason_text);
  };
  EXPECT_EQ(explain("\x20\x02\x00\x05"sv, protocol::v3_1_1), "not authorized (0x87)");
  EXPECT_THAT(explain("\x20\x02\x00\x01"sv, protocol::v5), HasSubstr("mqtt.version"));
  EXPECT_EQ(explain("\x20\x08\x00\x8a\x05\x1f\x00\x02no"sv, protocol::v5), "banned (0x8a): no");
}

TEST(MqttTopics, WildcardsAreWholeLevelsOfFiltersOnly) {
  for (const char* valid : {"#", "+", "a/+/b/#", "/", "$share/g/a/+"})
    EXPECT_EQ(check_topic_filter(valid), "") << valid;
  for (const char* invalid : {"", "a#", "#/a", "a/b+", "+a", "a\nb"})
    EXPECT_NE(check_topic_filter(invalid), "") << invalid;
  for (const char* invalid : {"a/+", "a\u0085", "\ufdd0", "\ufdef", "\ufffe", "\U0001ffff"})
    EXPECT_NE(check_topic_name(invalid), "") << invalid;
  EXPECT_EQ(check_topic_name("\u00a0\u0105\ufdcf\ufdf0\ufffd\u4fff\U0001f600"), "");
  EXPECT_NE(check_topic_name(std::string(65'536, 'a')), "");
}

TEST(MqttTopics, FiltersMatchByLevel) {
  for (const char* filter : {"#", "a/#", "a/b/#", "+/b", "a/+", "a/b"})
    EXPECT_TRUE(matches_filter("a/b", filter)) << filter;
  for (const char* filter : {"a", "+", "a/b/+", "a/bc", "b/#", "a/b/c/#"})
    EXPECT_FALSE(matches_filter("a/b", filter)) << filter;
}

TEST(MqttSettings, TransactionsThatHoldBackAcknowledgementsAreRefused) {
  const auto mistakes =
      check_source({source_definition(), {{"mqtt.server.uri", "tcp://host"}, {"transaction.boundary", "Interval"}}});
  ASSERT_EQ(mistakes.size(), 1U);
  EXPECT_EQ(mistakes[0].name, "transaction.boundary");
}

TEST(MqttSettings, UrisHaveDefaultPortsAndNoLogins) {
  EXPECT_EQ(parse_server_uri("tcp://host").value().text(), "host:1883");
  EXPECT_EQ(parse_server_uri("ssl://[::1]").value().text(), "[::1]:8883");
  EXPECT_EQ(parse_server_uri("mqtts://[::1]:9/").value().text(), "[::1]:9");
  for (const char* invalid :
       {"host:1883", "ws://host", "tcp://", "tcp://h:0", "tcp://h:70000", "tcp://::1", "tcp://h/x"}) {
    EXPECT_FALSE(parse_server_uri(invalid)) << invalid;
  }
  const auto mistakes = check_client({source_definition(), {{"mqtt.server.uri", "tcp://me:secret@host"}}});
  ASSERT_EQ(mistakes.size(), 1U);
  EXPECT_THAT(mistakes[0].message, Not(HasSubstr("secret")));
}

TEST(MqttSettings, AStoreWithAPlainServerIsRefused) {
  const auto mistakes =
      check_client({sink_definition(), {{"mqtt.server.uri", "tcp://host"}, {"mqtt.ssl.trust.store.path", "ca.jks"}}});
  ASSERT_EQ(mistakes.size(), 1U);
  EXPECT_THAT(mistakes[0].message, HasSubstr("ssl://"));
}

}  // namespace
}  // namespace moldau::connectors::mqtt
