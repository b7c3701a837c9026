#include "admin/kafka_tools/run.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <csignal>

#include "admin/cli/context.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/kafka_tools/output.hpp"
#include "admin/kafka_tools/tools.hpp"

namespace moldau::kafka_tools {
namespace {

void print_help(const tool& chosen) {
  print_out("{} is moldau's stand-in for Apache Kafka's tool. It supports these options:\n", chosen.name);
  for (const std::string& name : split(chosen.options.flags, " ")) print_out("  --{}\n", name);
  for (const std::string& name : split(chosen.options.single, " ")) print_out("  --{} VALUE\n", name);
  for (const std::string& name : split(chosen.options.repeated, " ")) print_out("  --{} VALUE (repeatable)\n", name);
  for (const std::string& name : split(chosen.options.optional, " ")) print_out("  --{} [VALUE]\n", name);
  for (const std::string& name : split(chosen.options.commands, " ")) print_out("  {}\n", name);
}

result<void> run_tool(const tool& chosen, std::span<const char* const> words, const environment& system) {
  MOLDAU_TRY_ASSIGN(const arguments given, arguments::parse(words, chosen.options));
  if (given.has("help")) {
    print_help(chosen);
  } else if (given.has("version")) {
    print_out("moldau {}\n", system.version);
  } else {
    MOLDAU_TRY(chosen.run(given, system));
  }
  const auto flushed = cli::io::flush_out();
  // A reader such as `head` may close the pipe early.
  return flushed || flushed.error().code == errc::closed ? result<void>() : flushed;
}

}  // namespace

std::optional<int> run(std::span<const char* const> words, const environment& system) {
  const std::array all{&acls_tool,
                       &configs_tool,
                       &console_consumer_tool,
                       &console_producer_tool,
                       &storage_tool,
                       &consumer_groups_tool,
                       &get_offsets_tool,
                       &log_dirs_tool,
                       &topics_tool,
                       &broker_api_versions_tool,
                       &metadata_quorum_tool};
  if (words.empty()) return std::nullopt;
  const auto* found = std::ranges::find(all, std::string_view(words.front()), &tool::name);
  if (found == all.end()) return std::nullopt;
  std::signal(SIGPIPE, SIG_IGN);
  const tool& chosen = **found;
  const auto done = run_tool(chosen, words.subspan(1), system);
  if (done) return cli::exit_ok;
  const errc code = done.error().code;
  const bool is_unsupported = code == errc::unsupported_version;
  if (chosen.error_prefix.empty() || is_unsupported || code == errc::invalid_argument) {
    cli::io::tell(fmt::format("{}: {}\n", chosen.name, message_of(done.error())));
  } else {
    print_out("{}{}\n", chosen.error_prefix, message_of(done.error()));
  }
  static_cast<void>(cli::io::flush_out());
  return is_unsupported ? cli::exit_usage : cli::exit_failed;
}

}  // namespace moldau::kafka_tools
