#include "commit.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "core/values/backoff.hpp"
#include "manifest_merge.hpp"
#include "write_options.hpp"

namespace moldau::connectors::iceberg {
namespace {

constexpr int commit_attempts_max = 12;
/// Each of these may have taken a whole timeout.
constexpr int unknown_outcomes_max = 3;
constexpr std::int64_t commit_backoff_ms = 20;
constexpr std::int64_t commit_backoff_max_ms = 2000;

connect::properties summary_of(const table_client& table, const staged_snapshot& staged, const value& parent) {
  std::int64_t files[2] = {};
  std::int64_t rows[2] = {};
  for (const manifest_file& one : staged.manifests) {
    files[one.content] += one.added_files;
    rows[one.content] += one.added_rows;
  }
  const char* const with_deletes = files[0] > 0 ? "overwrite" : "delete";
  connect::properties out = {{"operation", files[1] > 0 ? with_deletes : "append"}, {"engine-name", "moldau"}};
  store_progress(out, progress_summary_key(table.connector), staged.to);
  const std::pair<std::string, std::int64_t> counts[] = {{"data-files", files[0]},   {"records", rows[0]},
                                                         {"delete-files", files[1]}, {"equality-deletes", rows[1]},
                                                         {"position-deletes", 0},    {"files-size", staged.file_bytes}};
  for (const auto& [name, added] : counts) {
    if (added > 0) out["added-" + name] = std::to_string(added);
    const auto before =
        parent.is_null() ? 0 : connect::detail::parse<std::int64_t>(parent["summary"]["total-" + name].text());
    if (before) out["total-" + name] = std::to_string(*before + added);
  }
  if (files[1] > 0) out["added-equality-delete-files"] = std::to_string(files[1]);
  return out;
}

/// Returns the location of a list with the staged manifests and those of the parent.
result<std::string> write_manifest_list(const table_client& table, const table_state& base,
                                        const staged_snapshot& staged) {
  const std::int64_t sequence_number = base.last_sequence_number + 1;
  std::vector<manifest_file> manifests = staged.manifests;
  for (manifest_file& one : manifests) one.sequence_number = one.min_sequence_number = sequence_number;
  if (!base.parent.is_null()) {
    const std::string location(base.parent["manifest-list"].text());
    const auto bytes = table.with.files->read(base.storage, location);
    // The parent may have been replaced and expired since it was loaded.
    if (!bytes)
      return bytes.error().code == errc::not_found ? connect::retriable(bytes.error().message)
                                                   : std::unexpected(bytes.error());
    auto inherited = decode_manifest_list(*bytes);
    if (!inherited) return fatal("The manifest list " + location + " can't be read: " + inherited.error().message);
    std::erase_if(*inherited, [](const manifest_file& one) { return one.added_files + one.existing_files == 0; });
    MOLDAU_TRY(merge_manifests(*table.with.files, base, staged, *inherited));
    manifests.insert(manifests.end(), inherited->begin(), inherited->end());
  }
  const std::string parent_id = base.parent.is_null() ? "null" : std::to_string(base.parent["snapshot-id"].integer());
  MOLDAU_TRY_ASSIGN(const std::string list,
                    encode_manifest_list(manifests, {{"snapshot-id", std::to_string(staged.id)},
                                                     {"parent-snapshot-id", parent_id},
                                                     {"sequence-number", std::to_string(sequence_number)}}));
  std::string location = staged.metadata_folder + "snap-" + std::to_string(staged.id) + "-" + unique_name() + ".avro";
  MOLDAU_TRY(table.with.files->write(base.storage, location, list));
  return location;
}

result<void> try_commit(const table_client& table, const table_state& base, const staged_snapshot& staged) {
  MOLDAU_TRY_ASSIGN(const std::string list, write_manifest_list(table, base, staged));
  std::vector<value::entry> snapshot = {
      {"snapshot-id", staged.id},
      {"sequence-number", base.last_sequence_number + 1},
      {"timestamp-ms", std::max(table.with.now_ms(), base.parent["timestamp-ms"].integer())},
      {"manifest-list", list},
      {"schema-id", base.columns.id},
      {"summary", properties_json(summary_of(table, staged, base.parent))}};
  if (!base.parent.is_null()) snapshot.emplace_back("parent-snapshot-id", base.parent["snapshot-id"]);
  std::vector<value::entry> ref = {
      {"action", "set-snapshot-ref"}, {"ref-name", table.branch}, {"type", "branch"}, {"snapshot-id", staged.id}};
  for (const char* const retention : {"max-ref-age-ms", "max-snapshot-age-ms", "min-snapshots-to-keep"}) {
    if (!base.branch[retention].is_null()) ref.emplace_back(retention, base.branch[retention]);
  }
  table_progress all = staged.to;
  for (auto& [partition, position] : all) position.sequence_number = base.last_sequence_number + 1;
  all.insert(base.progress.begin(), base.progress.end());
  connect::properties properties = staged.properties;
  store_progress(properties, progress_property(table.connector, table.branch), all);
  std::vector<value> requirements = {value::map(
      {{"type", "assert-ref-snapshot-id"}, {"ref", table.branch}, {"snapshot-id", base.branch["snapshot-id"]}})};
  if (staged.sole_spec_id) {
    requirements.push_back(value::map({{"type", "assert-default-spec-id"}, {"default-spec-id", *staged.sole_spec_id}}));
  }
  return table.update(base, std::move(requirements),
                      {value::map({{"action", "add-snapshot"}, {"snapshot", value::map(snapshot)}}), value::map(ref),
                       value::map({{"action", "set-properties"}, {"updates", properties_json(properties)}})});
}

}  // namespace

result<table_state> reload(const table_client& table, const std::string& uuid, snapshot_scope scope) {
  auto out = table.load(scope);
  if (out ? out->uuid == uuid : out.error().code != errc::not_found) return out;
  return fail(stale_progress, "The table " + table.name + " was dropped or replaced");
}

result<void> check_progress(const table_client& table, const table_state& state, const table_progress& expected) {
  for (const auto& [partition, position] : expected) {
    const source_position stored = position_in(state.progress, partition);
    if (stored == position && stored.missing_until == position.missing_until) continue;
    return fail(stale_progress, "Another commit or a rollback has moved " + partition_text(partition) +
                                    " in the table " + table.name + " to offset " + std::to_string(stored.next_offset));
  }
  return {};
}

result<void> commit_snapshot(const table_client& table, const staged_snapshot& staged) {
  std::optional<error> failure;
  std::int64_t tried_sequence_number = 0;
  for (int attempt = 0, unknown_outcomes = 0;; ++attempt) {
    const snapshot_scope scope = attempt > 0 || staged.is_repeated ? snapshot_scope::all : snapshot_scope::refs;
    MOLDAU_TRY_ASSIGN(const table_state base, reload(table, staged.table_uuid, scope));
    // Even a conflict may be the response to a repeated request whose first copy succeeded.
    if (base.snapshot_ids.contains(staged.id)) return {};
    MOLDAU_TRY(check_progress(table, base, staged.from));
    if (!std::ranges::all_of(staged.manifests, [&](const auto& one) { return base.spec_ids.contains(one.spec_id); })) {
      return fail(stale_progress, "A partition spec of the table " + table.name + " was removed");
    }
    if (staged.sole_spec_id && base.spec_ids.size() > 1) {
      return fail(stale_progress, "The table " + table.name + " has a new partition spec");
    }
    if (failure) {
      // Some catalogs call a sequence number that another branch has taken a bad request.
      const bool has_lost_race = failure->code == commit_conflict || base.last_sequence_number != tried_sequence_number;
      if (!has_lost_race && !failure->retriable()) return fatal(failure->message);
      unknown_outcomes += failure->retriable() ? 1 : 0;
      if (attempt >= commit_attempts_max || unknown_outcomes >= unknown_outcomes_max)
        return connect::retriable(failure->message);
    }
    const result<void> done = try_commit(table, base, staged);
    if (done) return {};
    failure = done.error();
    tried_sequence_number = base.last_sequence_number;
    const std::int64_t most_ms = values::backoff_ms(commit_backoff_ms, attempt, commit_backoff_max_ms);
    if (!table.with.wait_ms(unique_number() % most_ms)) return connect::retriable(failure->message);
  }
}

result<void> reset_progress(const table_client& table, std::span<const connect::topic_offset> partitions) {
  const auto state = table.load();
  if (!state) return state.error().code == errc::not_found ? result<void>() : std::unexpected(state.error());
  MOLDAU_TRY_ASSIGN(const write_options options,
                    read_write_options(state->properties, state->location, state->columns.root));
  staged_snapshot staged{.table_uuid = state->uuid, .metadata_folder = options.metadata_folder};
  for (const connect::topic_offset& one : partitions) {
    const source_partition partition(one.topic, one.partition);
    staged.from[partition] = position_in(state->progress, partition);
    staged.to[partition] = {.generation = staged.from[partition].generation + 1};
  }
  auto done = commit_snapshot(table, staged);
  if (!done && done.error().code == stale_progress) return connect::retriable(done.error().message);
  return done;
}

}  // namespace moldau::connectors::iceberg
