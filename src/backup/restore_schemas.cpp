#include "backup/restore_schemas.hpp"

#include <string>

#include "backup/log_reader.hpp"
#include "copy/planner.hpp"
#include "copy/schema_table.hpp"

namespace moldau::backup {
namespace {

using copy::registry_topic;
using copy::schema_table;

result<void> add_schemas(bytes_view batches, schema_table& to) {
  wire::codec_context codecs;
  return for_each_record(batches, codecs, [&](const record_view& one) { to.apply(one); });
}

result<void> read_present_schemas(const surroundings& with, schema_table& into) {
  const topic_partition of{std::string(registry_topic), partition_id(0)};
  MOLDAU_TRY_ASSIGN(const auto described, with.time.wait(with.admin.describe_topics({of.topic})));
  const auto& topic = described.at(of.topic);
  if (!topic && topic.error().code == errc::unknown_topic_or_partition) return {};
  MOLDAU_TRY(topic);
  MOLDAU_TRY_ASSIGN(const auto starts, list_offsets(with, {of}, client::offset_spec::earliest()));
  MOLDAU_TRY_ASSIGN(const auto ends,
                    list_offsets(with, {of}, client::offset_spec::latest(), client::isolation::read_committed));
  const log_range all{of, starts.at(of)->offset, ends.at(of)->offset};
  return with.run_each(1, [&](worker& by, std::size_t) -> result<void> {
    MOLDAU_TRY(read_log(by.cluster, all, [&](bytes_view batches) { return add_schemas(batches, into); }));
    return {};
  });
}

result<void> compare_schemas(const surroundings& with, const saved_topic& left_out) {
  schema_table saved;
  for (const saved_partition& partition : left_out.partitions) {
    for (const piece& one : partition.pieces) {
      MOLDAU_TRY_ASSIGN(const shared_bytes content, with.store.read_piece(one));
      MOLDAU_TRY(add_schemas(content, saved));
    }
  }
  const copy::description source{.parts = {copy::part::schemas}, .schemas = saved.definitions_by_id()};
  if (source.schemas.empty()) return {};
  schema_table present;
  MOLDAU_TRY(read_present_schemas(with, present));
  const copy::description cluster{.parts = {copy::part::schemas}, .schemas = present.definitions_by_id()};
  MOLDAU_TRY_ASSIGN(const copy::plan plan, copy::make_plan({.source = source,
                                                            .destination = cluster,
                                                            .before = {},
                                                            .filters = {.excluded = {std::string(registry_topic)}},
                                                            .source_name = "the backup"}));
  with.note_all(plan.reports);
  return {};
}

result<void> note_unknown_schemas(const surroundings& with, const catalog& backup, bool had_schemas) {
  MOLDAU_TRY_ASSIGN(const auto cluster, with.time.wait(with.admin.describe_cluster()));
  if (cluster.id == backup.cluster_id) return {};
  schema_table in_cluster;
  const auto read = had_schemas ? result<void>() : read_present_schemas(with, in_cluster);
  // Brokers say that also if there is no such topic.
  if (!read && read.error().code == errc::topic_authorization_failed) return {};
  MOLDAU_TRY(read);
  if (!had_schemas && in_cluster.definitions_by_id().empty()) return {};
  with.note(
      "warning: the backup is of another cluster, and has no schemas. If its records have schema ids, this cluster's "
      "registry may decode them with other schemas");
  return {};
}

}  // namespace

void note_other_schemas(const surroundings& with, const catalog& backup, const std::optional<saved_topic>& left_out,
                        bool had_schemas) {
  if (backup.topics.contains(std::string(registry_topic)) || backup.pieces().empty()) return;
  const auto done = left_out ? compare_schemas(with, *left_out) : note_unknown_schemas(with, backup, had_schemas);
  // The topics must be restorable without the registry.
  if (!done)
    with.note("warning: schema ids in the records may name other schemas here, which can't be checked: " +
              done.error().message);
}

}  // namespace moldau::backup
