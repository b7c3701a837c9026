#include "admin/backup/restore_schemas.hpp"

#include <string>

#include "admin/backup/logs.hpp"
#include "admin/copy/planner.hpp"
#include "admin/copy/schema_table.hpp"

namespace moldau::backup {
namespace {

using copy::registry_topic;

result<copy::description> read_present_schemas(const surroundings& with) {
  const topic_partition of = copy::registry_partition();
  copy::description out{.parts = {copy::part::schemas}};
  MOLDAU_TRY_ASSIGN(const auto described, with.time.wait(with.admin.describe_topics({of.topic})));
  const auto& topic = described.at(of.topic);
  if (!topic && topic.error().code == errc::unknown_topic_or_partition) return out;
  MOLDAU_TRY(topic);
  MOLDAU_TRY(with.run_each(1, [&](worker& by, std::size_t) -> result<void> {
    cluster_log log(with, by, of);
    MOLDAU_TRY_ASSIGN(const offset end, log.find_offset(client::offset_spec::latest()));
    MOLDAU_TRY_ASSIGN(out, copy::run_inline(copy::read_schemas(log, end)));
    return {};
  }));
  return out;
}

result<void> compare_schemas(const surroundings& with, const saved_topic& left_out) {
  if (left_out.partitions.empty()) return {};
  saved_log saved(with.store, copy::registry_partition(), left_out.partitions.front());
  MOLDAU_TRY_ASSIGN(const auto source, copy::run_inline(copy::read_schemas(saved, copy::open_end)));
  if (source.schemas.empty()) return {};
  MOLDAU_TRY_ASSIGN(const copy::description cluster, read_present_schemas(with));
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
  const auto read = had_schemas ? copy::description() : read_present_schemas(with);
  // Brokers say that also if there is no such topic.
  if (!read && read.error().code == errc::topic_authorization_failed) return {};
  MOLDAU_TRY(read);
  if (!had_schemas && read->schemas.empty()) return {};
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
