#include "mirror/plain/plain_topics.hpp"

#include <gtest/gtest.h>

namespace moldau::mirror {
namespace {

TEST(PropertiesOfCopy, AreTheSourcesOwnButForThoseThatWouldBeRefused) {
  const auto own = [](std::string name, std::string value) {
    return client::config_entry{
        .name = std::move(name), .value = std::move(value), .source = client::config_source::topic};
  };
  client::config_entry of_file = own("segment.bytes", "1048576");
  of_file.source = client::config_source::file;
  client::config_entry size_of_broker = own("max.message.bytes", "5000000");
  size_of_broker.source = client::config_source::file;
  std::string told;
  const auto made = properties_of_copy("orders",
                                       {own("retention.ms", "-1"), own("message.format.version", "2.3"),
                                        own("message.timestamp.type", "LogAppendTime"), of_file, size_of_broker},
                                       [&](const std::string& line) { told += line; });
  EXPECT_EQ(made, (std::map<std::string, std::string>{{"message.timestamp.type", "CreateTime"},
                                                      {"message.timestamp.before.max.ms", "9223372036854775807"},
                                                      {"message.timestamp.after.max.ms", "9223372036854775807"},
                                                      {"max.message.bytes", "5000000"},
                                                      {"retention.ms", "-1"}}));
  EXPECT_NE(told.find("the copy of 'orders' is created without message.format.version"), std::string::npos) << told;
}

TEST(PropertiesOfCopy, InheritedOnesOnlyLengthenTheRetention) {
  const std::vector<client::config_entry> source{{.name = "retention.ms", .value = "-1"},
                                                 {.name = "retention.bytes", .value = "1000"},
                                                 {.name = "cleanup.policy", .value = "compact"},
                                                 {.name = "segment.bytes", .value = "-1"}};
  EXPECT_EQ(find_longer_retention(source, {}),
            (topic_properties{{"retention.ms", "-1"}, {"cleanup.policy", "compact"}}));
  EXPECT_EQ(find_longer_retention(source,
                                  {{"retention.ms", "-1"}, {"retention.bytes", "999"}, {"cleanup.policy", "compact"}}),
            (topic_properties{{"retention.bytes", "1000"}}));
}

TEST(PropertiesOfCopy, OnlyAnUnknownOneIsLeftOut) {
  const topic_properties asked{{"retention.ms", "1"}, {"local.retention.ms", "1"}};
  EXPECT_EQ(find_unknown_property({errc::invalid_config, "Unknown topic config name: local.retention.ms"}, asked),
            "local.retention.ms");
  EXPECT_EQ(find_unknown_property({errc::invalid_config, "Invalid value 1 for configuration retention.ms"}, asked),
            std::nullopt);
}

}  // namespace
}  // namespace moldau::mirror
