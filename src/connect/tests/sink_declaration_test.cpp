#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <span>
#include <string>
#include <vector>

#include "connect/plugins.hpp"
#include "moldau/connect/plugin.hpp"

namespace moldau::connect {
namespace {

class declaring_sink final : public sink_task {
 public:
  static config_definition definition() { return {{.name = "tombstones", .default_value = "true"}}; }
  static sink_declaration declare(const settings& given) {
    return {.style = value_style::json,
            .deletions = given.has("tombstones") ? deletion_form::tombstone : deletion_form::marked_row,
            .allows_preview = true};
  }
  result<void> start(const settings&, sink_context&) override { return {}; }
  result<void> put(std::span<const record>) override { return {}; }
};

sink_declaration declaration_in_worker(const properties& given) {
  library made = library().sink<declaring_sink>({.class_name = "org.example.Declaring"});
  plugins known({.list = [](const std::string& path) { return std::vector{path}; },
                 .open = [&](const std::string&) -> result<const abi::library*> { return made.raw(); }},
                {"folder"});
  return known.find_connector("Declaring").value()->declare_sink(given).value();
}

TEST(SinkDeclaration, ReachesTheWorkerAndDependsOnTheUsersChoices) {
  const sink_declaration declared = declaration_in_worker({});
  EXPECT_EQ(declared.style, value_style::json);
  EXPECT_EQ(declared.deletions, deletion_form::marked_row);
  EXPECT_TRUE(declared.allows_preview);
  EXPECT_EQ(declaration_in_worker({{"tombstones", "true"}}).deletions, deletion_form::tombstone);
}

TEST(PluginLibrary, IsRefusedWithTheRemedyIfItWasBuiltForAnotherInterface) {
  library made = library().sink<declaring_sink>({.class_name = "org.example.Declaring"});
  abi::library other = *made.raw();
  other.abi_version = abi::version - 1;
  plugins known({.list = [](const std::string& path) { return std::vector{path}; },
                 .open = [&](const std::string&) -> result<const abi::library*> { return &other; }},
                {"folder"});
  const auto found = known.find_connector("Declaring");
  ASSERT_FALSE(found);
  EXPECT_THAT(found.error().message, ::testing::HasSubstr("Compile it again"));
}

}  // namespace
}  // namespace moldau::connect
