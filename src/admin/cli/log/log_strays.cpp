#include "admin/cli/log/log_strays.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <utility>

#include "admin/cli/admin/loss_warnings.hpp"
#include "admin/cli/cluster/cluster_state.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "moldau/client/admin.hpp"
#include "server/balance/plan.hpp"
#include "server/offline/strays.hpp"

namespace moldau::cli {
namespace {

/// Why the folder may hold the only copy of some records; empty if it doesn't.
result<std::string> find_reason_to_keep(client::admin& admin, const offline::stray_folder& folder) {
  if (folder.end == offset(0)) return "";
  if (!folder.end || !folder.topic_id) return "it is damaged, and can't be compared with the cluster";
  MOLDAU_TRY_ASSIGN(const auto topics, admin.describe_topics_by_id({*folder.topic_id}).get());
  const auto& topic = topics.at(*folder.topic_id);
  if (!topic && topic.error().code == errc::unknown_topic_id) return "the cluster doesn't have its topic";
  if (!topic) return std::unexpected(topic.error());
  const auto partition =
      std::ranges::find(topic->partitions, folder.partition.partition, &client::described_partition::id);
  if (partition == topic->partitions.end()) return "the cluster doesn't have its partition";
  if (partition->leader == no_broker || partition->in_sync_replicas.size() < partition->replicas.size()) {
    return "its partition is offline or under-replicated";
  }
  const topic_partition name{.topic = topic->name, .partition = partition->id};
  MOLDAU_TRY_ASSIGN(const auto ends, admin.list_offsets({{name, client::offset_spec::latest()}}).get());
  MOLDAU_TRY_ASSIGN(const client::listed_offset end, ends.at(name));
  if (end.offset >= *folder.end) return "";
  return fmt::format("its partition ends earlier, at offset {}", end.offset.value());
}

/// Gives the reason why each folder is kept, which is empty for those that are removed.
result<std::vector<std::string>> remove_strays(const context& in, const std::vector<offline::stray_folder>& folders,
                                               bool force) {
  std::vector<std::string> reasons(folders.size());
  if (!force && !folders.empty()) {
    MOLDAU_TRY_ASSIGN(auto admin, connect_to_cluster(in));
    for (std::size_t i = 0; i < folders.size(); ++i) {
      MOLDAU_TRY_ASSIGN(reasons[i], find_reason_to_keep(admin, folders[i]));
    }
  }
  for (std::size_t i = 0; i < folders.size(); ++i) {
    if (reasons[i].empty()) MOLDAU_TRY(in.given->files->remove_all(folders[i].path));
  }
  return reasons;
}

/// `states` has a text for each folder.
void print_strays(const context& in, const std::vector<offline::stray_folder>& folders,
                  const std::vector<std::string>& states) {
  json shown = json::array();
  table out({"PARTITION", "SIZE", "END", "FOLDER", "STATE"});
  for (std::size_t i = 0; i < folders.size(); ++i) {
    const offline::stray_folder& one = folders[i];
    out.add({balance::format_partition(one.partition), balance::format_bytes(static_cast<std::int64_t>(one.size_bytes)),
             one.end ? std::to_string(one.end->value()) : "?", one.path, states[i]});
    shown.push_back({{"path", one.path},
                     {"topic", one.partition.topic},
                     {"partition", one.partition.partition.value()},
                     {"bytes", one.size_bytes},
                     {"end_offset", one.end ? json(one.end->value()) : json(nullptr)},
                     {"state", states[i]}});
  }
  if (in.output == output_form::json) return print_json(shown);
  fmt::print("{}", folders.empty() ? "no stray folders\n" : out.to_text());
}

}  // namespace

int log_strays(const context& in, const stray_arguments& told) {
  std::vector<offline::stray_folder> folders;
  for (const std::string& path : told.paths) {
    auto found = offline::find_strays(*in.given->files, path);
    if (!found) return report(found.error());
    std::ranges::move(*found, std::back_inserter(folders));
  }
  if (!told.remove) {
    print_strays(in, folders, std::vector<std::string>(folders.size(), "stray"));
    return exit_ok;
  }
  auto states = remove_strays(in, folders, told.force);
  if (!states) return report(in, states.error(), "removing stray folders");
  if (told.force && !folders.empty()) {
    print_warnings({"The records in these folders are deleted for good, and the cluster may have no copy of them."});
  }
  const bool keeps_some = !std::ranges::all_of(*states, &std::string::empty);
  for (std::string& state : *states) state = state.empty() ? "removed" : "kept: " + state;
  print_strays(in, folders, *states);
  if (!keeps_some) return exit_ok;
  io::note("some folders may hold the only copy of their records; --force removes them too");
  return exit_failed;
}

}  // namespace moldau::cli
