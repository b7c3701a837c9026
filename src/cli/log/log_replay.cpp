#include "cli/log/log_replay.hpp"

#include <fmt/format.h>

#include <utility>

#include "cli/text/json_text.hpp"
#include "cli/text/table.hpp"
#include "offline/replay.hpp"

namespace moldau::cli {

int log_replay(const context& in, const std::vector<std::string>& directories) {
  int status = exit_ok;
  json shown = json::array();
  for (const std::string& directory : directories) {
    const auto replayed = offline::replay_directory(*in.given->files, directory);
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
