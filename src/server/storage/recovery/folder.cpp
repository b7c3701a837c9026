// A log's folder in recovery: its topic, its segments' files, and its note of a loss.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "core/base/assert.hpp"
#include "server/storage/checkpoint_file.hpp"
#include "server/storage/recovery/steps.hpp"

namespace moldau::storage::recovery {
namespace {

/// The id in `partition.metadata`; nothing if that file is missing. Errors: `malformed`.
result<std::optional<topic_id>> read_partition_metadata(rt::file_system& files, const std::string& directory) {
  const std::string path = rt::join_path(directory, names::partition_metadata);
  if (!files.exists(path)) return std::nullopt;
  MOLDAU_TRY_ASSIGN(const shared_bytes content, files.read_file(path));
  auto parsed = parse_partition_metadata(as_text(content));
  if (!parsed) return fail(parsed.error().code, fmt::format("{}: {}", path, parsed.error().message));
  return *parsed;
}

struct folder_identity {
  /// By `partition.metadata` or by the summary.
  bool names_topic = false;
  bool has_partition_metadata = false;
};

/// Runs before anything in the folder is changed. Where the file system doesn't tell "orders" from "Orders", the folder
/// may belong to another topic's log, which is in use.
result<folder_identity> identify(recovery_state& state) {
  // An unreadable folder looks empty here; `prepare_folder` fails on it.
  MOLDAU_TRY_ASSIGN(state.summary, read_summary(state.files, state.options.directory));
  auto named = read_partition_metadata(state.files, state.options.directory);
  const bool has_partition_metadata = named && *named;
  if (state.summary && !state.summary->topic_id.is_zero() &&
      (named ? !*named : named.error().code == errc::malformed)) {
    state.log.warn("{} of {} is missing or damaged, and is rebuilt", names::partition_metadata,
                   state.options.directory);
    named = state.summary->topic_id;
  }
  MOLDAU_TRY_ASSIGN(const auto known, std::move(named));
  if (state.summary && known.value_or(moldau::topic_id{}) != state.summary->topic_id) state.summary.reset();
  state.out.topic_id = known.value_or(state.options.topic_id);
  if (known && !state.options.topic_id.is_zero() && *known != state.options.topic_id) {
    return fail(errc::inconsistent_topic_id,
                fmt::format("{} belongs to the topic with id {}, not to {}", state.options.directory,
                            known->to_string(), state.options.topic_id.to_string()));
  }
  return folder_identity{.names_topic = known.has_value(), .has_partition_metadata = has_partition_metadata};
}

/// The start inside a segment, for a checkpoint that is lost or stale. A start that is too high would delete
/// records, so the leader epochs have to agree.
offset summarized_start(const recovery_state& state) {
  if (!state.summary || !state.checks_files() || state.summary->find(state.summary->log_start) != nullptr)
    return offset(0);
  if (state.summary->log_start < state.summary->segments.front().base) return offset(0);
  const auto& epochs = state.out.epochs.entries();
  return epochs.empty() ? state.summary->log_start : std::min(state.summary->log_start, epochs.front().start_offset);
}

result<void> note_lost_records(recovery_state& state) {
  if (!state.checks_files() || std::exchange(state.out.has_lost_records, true)) return {};
  auto noted = state.files.write_file_atomically(rt::join_path(state.options.directory, names::lost_records), {});
  // A full disk must not keep the broker from starting. This process still knows of the loss.
  return !noted && noted.error().code == errc::disk_full ? result<void>{} : noted;
}

}  // namespace

result<void> open_folder(recovery_state& state) {
  MOLDAU_TRY_ASSIGN(const folder_identity identity, identify(state));
  MOLDAU_TRY_ASSIGN(state.scan, prepare_folder(state.files, state.options.directory));
  for (const std::string& path : state.scan.orphans)
    state.log.warn("{} doesn't belong to a segment and is removed", path);
  if (state.options.replicated) {
    MOLDAU_TRY_ASSIGN(state.out.integrity, read_integrity(state.files, state.options.directory));
  }
  state.out.has_lost_records = state.files.exists(rt::join_path(state.options.directory, names::lost_records));
  // Before the folder gets its topic id: without that, the next start puts it aside.
  MOLDAU_TRY(note_loss(state, identity.names_topic && state.scan.segments.empty() ? log_integrity::incomplete
                                                                                  : state.options.integrity));
  if (!identity.has_partition_metadata && !state.out.topic_id.is_zero()) {
    MOLDAU_TRY(state.files.write_file_atomically(rt::join_path(state.options.directory, names::partition_metadata),
                                                 as_bytes(encode_partition_metadata(state.out.topic_id))));
  }
  return {};
}

void list_segments(recovery_state& state) {
  for (const auto& [base, found] : state.scan.segments) {
    auto one = std::make_shared<segment>(state.options.directory, base);
    one->size = one->written = one->synced = found.log_size;
    one->modified_ms = found.modified_ms;
    one->offset_index_bytes = found.offset_index_bytes;
    one->time_index_bytes = found.time_index_bytes;
    one->created = true;
    if (!found.has_indexes()) state.log.warn("{} has no index, which is rebuilt", one->path(names::log));
    state.out.segments.push_back(std::move(one));
  }
  state.out.log_start = std::max(state.options.log_start, summarized_start(state));
  if (!state.out.segments.empty())
    state.out.log_start = std::max(state.out.log_start, state.out.segments.front()->base);
}

result<void> note_loss(recovery_state& state, log_integrity found) {
  if (!state.options.replicated) return found == log_integrity::incomplete ? note_lost_records(state) : result<void>{};
  if (found <= state.out.integrity) return {};
  state.out.integrity = found;
  return write_integrity(state.files, state.options.directory, found);
}

result<void> start_empty(recovery_state& state, offset at) {
  MOLDAU_ASSERT(state.out.segments.empty());
  auto one = std::make_shared<segment>(state.options.directory, at);
  one->indexes = std::make_unique<active_indexes>(at);
  one->modified_ms = state.now_ms;
  one->index_room = state.options.options.segment_index_bytes;
  if (state.options.options.preallocate) one->preallocate = state.options.options.segment_bytes;
  MOLDAU_TRY(create_segment_files(state.files, *one));
  state.out.segments.push_back(std::move(one));
  state.out.log_end = state.out.saved = at;
  state.out.producers.clear();
  state.out.producers.set_map_end(at);
  state.starts_anew = true;
  return {};
}

result<void> drop_segments(recovery_state& state, std::size_t from, bool sets_aside) {
  for (offset end = no_end; state.out.segments.size() > from; state.out.segments.pop_back()) {
    const segment& last = *state.out.segments.back();
    state.log.warn("{} is {}, since the segment before it is cut", last.path(names::log),
                   sets_aside ? "set aside" : "removed");
    if (sets_aside) {
      MOLDAU_TRY(set_segment_aside(state.files, state.out.directory, last.base, std::exchange(end, last.base)));
      continue;
    }
    MOLDAU_TRY(take_segment_away(state.files, state.out.directory, last.base,
                                 [&](const std::string& path) { return state.files.remove(path); }));
  }
  return {};
}

result<void> list_set_aside(recovery_state& state) {
  if (!state.has_set_aside) {
    state.out.set_aside = state.scan.set_aside;
    return {};
  }
  MOLDAU_TRY_ASSIGN(const auto entries, state.files.list(state.out.directory));
  for (const rt::directory_entry& entry : entries) {
    if (auto kept = parse_set_aside_name(entry.name)) state.out.set_aside.push_back(*std::move(kept));
  }
  return {};
}

}  // namespace moldau::storage::recovery

namespace moldau::storage {

result<std::optional<topic_id>> read_topic_id(rt::file_system& files, const std::string& directory) {
  auto named = recovery::read_partition_metadata(files, directory);
  if (named ? named->has_value() : named.error().code != errc::malformed) return named;
  // An unreadable folder looks empty, which must not pass for a log without a topic.
  MOLDAU_TRY(files.list(directory));
  MOLDAU_TRY_ASSIGN(const auto summary, read_summary(files, directory));
  if (summary && !summary->topic_id.is_zero()) return summary->topic_id;
  return named;
}

}  // namespace moldau::storage
