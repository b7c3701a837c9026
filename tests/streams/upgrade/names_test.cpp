#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>

#include "streams/topology/former_layout.hpp"
#include "streams/topology/step_names.hpp"
#include "streams/topology/time_order.hpp"
#include "tests/streams/upgrade/every_step.hpp"

namespace moldau::streams::upgrade {
namespace {

TEST(StreamsNames, AProgramOfTheReleaseKeepsTheNamesOfItsStoresAndInternalTopics) {
  std::ostringstream released;
  released << std::ifstream(std::filesystem::path(__FILE__).parent_path() / "names.txt").rdbuf();
  builder flow = make_every_step();
  topology& graph = *flow.graph();
  read_all_inputs_directly(graph);
  use_numbered_names(graph, is_generated_name);
  // Watermarks only add stores.
  remove_order_plan(graph.parts());
  const std::string plain = flow.describe();
  flow.optimize();
  remove_order_plan(graph.parts());
  EXPECT_EQ(plain + flow.describe(), released.str());
}

}  // namespace
}  // namespace moldau::streams::upgrade
