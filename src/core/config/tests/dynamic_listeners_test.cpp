#include <fmt/format.h>
#include <gmock/gmock.h>

#include "core/config/broker_config.hpp"

namespace moldau::config {
namespace {

class DynamicListeners : public ::testing::Test {
 protected:
  static constexpr std::string_view fixed = "INSIDE://:9092,CONTROLLER://:9093";
  static constexpr std::string_view fixed_protocols = "INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT";

  void load(const settings& more = {}) {
    config_ =
        broker_config::load(fmt::format("node.id=1\nprocess.roles=broker,controller\nlisteners={},OLD://:9094\n"
                                        "listener.security.protocol.map={},OLD:PLAINTEXT\n"
                                        "inter.broker.listener.name=INSIDE\ncontroller.listener.names=CONTROLLER\n"
                                        "controller.quorum.bootstrap.servers=localhost:9093\n",
                                        fixed, fixed_protocols),
                            more)
            .config.value();
  }
  /// Returns the messages about the parts that are left out.
  std::string apply(std::string listeners, std::string protocols) {
    std::string out;
    const settings own{{"listeners", std::move(listeners)}, {"listener.security.protocol.map", std::move(protocols)}};
    for (const mistake& one : config_.apply_dynamic({}, own)) out += one.message;
    return out;
  }
  static std::string text_of(const std::vector<endpoint>& endpoints) {
    std::string out;
    for (const endpoint& one : endpoints) {
      out += fmt::format("{}/{}/{}:{} ", one.listener, name(one.protocol), one.host, one.port);
    }
    return out;
  }

  broker_config config_;
};

TEST_F(DynamicListeners, ReplaceThoseOfTheFileUntilTheyAreDeleted) {
  load();
  EXPECT_EQ(apply(fmt::format("new://0.0.0.0:9095,{}", fixed), fmt::format("{},NEW:SSL", fixed_protocols)), "");
  EXPECT_EQ(text_of(config_.broker_listeners()), "INSIDE/PLAINTEXT/:9092 NEW/SSL/0.0.0.0:9095 ");
  EXPECT_EQ(text_of(config_.advertised_listeners()), "INSIDE/PLAINTEXT/:9092 NEW/SSL/:9095 ");
  EXPECT_FALSE(config_.describe("listeners").read_only);
  EXPECT_TRUE(config_.apply_dynamic({}, {}).empty());
  EXPECT_EQ(text_of(config_.broker_listeners()), "INSIDE/PLAINTEXT/:9092 OLD/PLAINTEXT/:9094 ");
  EXPECT_FALSE(config_.listener_protocols().contains("NEW"));
}

TEST_F(DynamicListeners, AValueThatNoLongerFitsTheFileDoesNotReopenARemovedListener) {
  load();
  const std::string left_out =
      apply("INSIDE://:1,CONTROLLER://:9093,NEW://:9095,UNMAPPED://:9096,NEW://:9097", "INSIDE:SSL,NEW:SSL");
  for (const char* part : {"INSIDE must stay", "keep INSIDE:PLAINTEXT", "keep CONTROLLER:PLAINTEXT",
                           "the listener UNMAPPED", "NEW is used twice"}) {
    EXPECT_THAT(left_out, ::testing::HasSubstr(part));
  }
  EXPECT_EQ(text_of(config_.broker_listeners()), "INSIDE/PLAINTEXT/:9092 NEW/SSL/:9095 ");
  EXPECT_EQ(text_of(config_.controller_listeners()), "CONTROLLER/PLAINTEXT/:9093 ");
}

TEST_F(DynamicListeners, MustIncludeThoseThatTheFileAdvertises) {
  load({{"advertised.listeners", "INSIDE://a:1,OLD://a:2"}});
  EXPECT_THAT(apply(std::string(fixed), std::string(fixed_protocols)), ::testing::HasSubstr("OLD is missing"));
  EXPECT_EQ(text_of(config_.advertised_listeners()), "INSIDE/PLAINTEXT/a:1 ");
}

TEST_F(DynamicListeners, RefuseAMalformedProtocolMap) {
  EXPECT_THAT(validate_dynamic_broker_config({{"listener.security.protocol.map", "A:TLS"}}, true).error().message,
              ::testing::HasSubstr("names no security protocol"));
}

}  // namespace
}  // namespace moldau::config
