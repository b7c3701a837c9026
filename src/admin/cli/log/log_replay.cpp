#include "admin/cli/log/log_replay.hpp"

#include <fmt/format.h>

#include <ranges>
#include <utility>

#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "server/offline/replay.hpp"

namespace moldau::cli {
namespace {

/// An argument may be the value of `log.dirs`, with commas.
std::vector<std::string> split_log_dirs(rt::file_system& files, const std::vector<std::string>& arguments) {
  std::vector<std::string> out;
  for (const std::string& argument : arguments) {
    if (!argument.contains(',') || files.exists(argument)) {
      out.push_back(argument);
      continue;
    }
    for (const auto part : std::views::split(argument, ',')) out.emplace_back(part.begin(), part.end());
  }
  return out;
}

}  // namespace

int log_replay(const context& in, const std::vector<std::string>& arguments) {
  const std::vector<std::string> directories = split_log_dirs(*in.given->files, arguments);
  const auto results = offline::replay_directories(*in.given->files, directories);
  int status = exit_ok;
  json shown = json::array();
  for (std::size_t i = 0; i < directories.size(); ++i) {
    const std::string& directory = directories[i];
    const auto& replayed = results[i];
    if (!replayed) {
      status = report(replayed.error());
      continue;
    }
    json in_doubt = json::array();
    for (const storage::replayed_folder& one : replayed->unresolved) in_doubt.push_back(one.path);
    shown.push_back(
        {{"path", directory}, {"restored_bytes", replayed->restored_bytes}, {"in_doubt", std::move(in_doubt)}});
    const bool is_whole = replayed->unresolved.empty();
    if (in.output != output_form::json) {
      fmt::print("{}: {} restored{}\n", directory, counted(replayed->restored_bytes, "byte", "bytes"),
                 is_whole ? "; the segments hold every acknowledged record" : "");
    }
    if (is_whole) continue;
    status = report({errc::corrupt_message, storage::describe_journal_loss(directory, replayed->unresolved)});
  }
  if (in.output == output_form::json) print_json(shown);
  return status;
}

}  // namespace moldau::cli
