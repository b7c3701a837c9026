#include <memory>

#include <CLI/CLI.hpp>

#include "admin/cli/admin/streams.hpp"
#include "admin/cli/parser/tree.hpp"

namespace moldau::cli {

void tree::add_streams() {
  CLI::App& streams = add_folder("streams", "Manage Streams applications");
  const auto told = std::make_shared<streams_reset_arguments>();
  CLI::App& reset = add(streams, "reset", "Reset an application; without --execute, only show the changes",
                        [this, told] { return streams_reset(context_, *told); });
  reset.add_option("application", told->application, "The application's id")->required();
  repeated(reset.add_option("-t,--topic", told->inputs, "Input topic; by default all that have a committed offset"));
  repeated(reset.add_option("--internal-topic", told->internal_topics,
                            "Topic to delete; by default all changelog and repartition topics of the application"));
  reset.add_option("--to", told->to, "The new offset of the input topics")
      ->check(CLI::IsMember({"earliest", "latest"}))
      ->capture_default_str();
  reset.add_flag("--force", told->force, "Remove the members that stopped instances have left in the group");
  reset.add_flag("--execute", told->execute, "Apply the changes");
}

}  // namespace moldau::cli
