#include <gtest/gtest.h>

#include <cstddef>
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

/// The declaration that a worker reads if the plug-in's table has that size.
sink_declaration read_with_table_size(std::size_t size, const properties& given) {
  library made = library().sink<declaring_sink>({.class_name = "org.example.Declaring"});
  abi::plugin table = *made.raw()->plugins[0];
  table.size = size;
  const abi::plugin* const tables[] = {&table};
  const abi::library raw{abi::version, 1, tables};
  plugins known({.list = [](const std::string& path) { return std::vector{path}; },
                 .open = [&](const std::string&) -> result<const abi::library*> { return &raw; }},
                {"folder"});
  return known.find_connector("Declaring").value()->declare_sink(given).value();
}

TEST(SinkDeclaration, ReachesTheWorkerAndDependsOnTheUsersChoices) {
  const sink_declaration declared = read_with_table_size(sizeof(abi::plugin), {});
  EXPECT_EQ(declared.style, value_style::json);
  EXPECT_EQ(declared.deletions, deletion_form::marked_row);
  EXPECT_TRUE(declared.allows_preview);
  EXPECT_EQ(read_with_table_size(sizeof(abi::plugin), {{"tombstones", "true"}}).deletions, deletion_form::tombstone);
}

TEST(SinkDeclaration, APlugInOfAnEarlierReleaseLoadsAndDeclaresNothing) {
  const sink_declaration declared = read_with_table_size(offsetof(abi::plugin, declare_sink), {});
  EXPECT_EQ(declared.style, value_style::unchanged);
  EXPECT_FALSE(declared.allows_preview);
}

}  // namespace
}  // namespace moldau::connect
