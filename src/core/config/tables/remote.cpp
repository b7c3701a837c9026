#include "core/config/tables/tables.hpp"

namespace moldau::config {
namespace {

using namespace table;

// Tiered storage.
constexpr definition remote_table[] = {
    {"follower.fetch.last.tiered.offset.enable", boolean, "false", any, medium, cluster_wide, unneeded,
     "Whether a new follower of a tiered partition begins at the last tiered offset; moldau's always does."},
    {"remote.fetch.max.wait.ms", int32, "500", at_least(1), medium, cluster_wide, built,
     "Milliseconds that a share group's fetch waits for the object store; a consumer's waits for its own "
     "fetch.max.wait.ms."},
    {"remote.list.offsets.request.timeout.ms", int64, "30000", at_least(1), medium, cluster_wide, built,
     "Milliseconds that looking up an offset in remote storage may take."},
    {"remote.log.index.file.cache.total.size.bytes", int64, "1073741824", at_least(1), low, cluster_wide, unneeded,
     "Bytes of local disk for indexes of remote segments."},
    {"remote.log.manager.copier.thread.pool.size", int32, "10", at_least(1), medium, cluster_wide, built,
     "Segments that a broker uploads at once, divided among its cores; at least one for each. Unless it is set, "
     "a small moldau.memory.bytes lowers it."},
    {"remote.log.manager.copy.max.bytes.per.second", int64, "9223372036854775807", at_least(1), medium, cluster_wide,
     built, "Bytes per second copied to remote storage."},
    {"remote.log.manager.copy.quota.window.num", int32, "11", at_least(1), medium, read_only, unneeded,
     "Samples kept for the bound on copying."},
    {"remote.log.manager.copy.quota.window.size.seconds", int32, "1", at_least(1), medium, read_only, unneeded,
     "Seconds of one sample for the bound on copying."},
    {"remote.log.manager.expiration.thread.pool.size", int32, "10", at_least(1), medium, cluster_wide, unneeded,
     "Threads that delete expired remote segments."},
    {"remote.log.manager.fetch.max.bytes.per.second", int64, "9223372036854775807", at_least(1), medium, cluster_wide,
     built, "Bytes per second read from remote storage."},
    {"remote.log.manager.fetch.quota.window.num", int32, "11", at_least(1), medium, read_only, unneeded,
     "Samples kept for the bound on remote reads."},
    {"remote.log.manager.fetch.quota.window.size.seconds", int32, "1", at_least(1), medium, read_only, unneeded,
     "Seconds of one sample for the bound on remote reads."},
    {"remote.log.manager.follower.thread.pool.size", int32, "2", at_least(1), medium, cluster_wide, unneeded,
     "Threads for followers of tiered partitions."},
    {"remote.log.manager.task.interval.ms", int64, "30000", at_least(1), low, read_only, built,
     "Milliseconds between rounds of copying and deleting."},
    {"remote.log.manager.thread.pool.size", int32, "2", at_least(1), medium, read_only, unneeded,
     "Threads for all tasks of tiered storage together."},
    {"remote.log.metadata.custom.metadata.max.bytes", int32, "128", at_least(0), low, read_only, not_built,
     "The most bytes that a storage plug-in may keep with a segment."},
    {"remote.log.metadata.manager.class.name", string,
     "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager", not_empty, medium,
     read_only, not_built, "The class that keeps the list of remote segments."},
    {"remote.log.metadata.manager.class.path", string, none, any, medium, read_only, not_built,
     "The class path of the class that keeps the list of remote segments."},
    {"remote.log.metadata.manager.impl.prefix", string, "rlmm.config.", not_empty, medium, read_only, not_built,
     "The prefix of the properties for the class that keeps the list of remote segments."},
    {"remote.log.metadata.manager.listener.name", string, none, not_empty, medium, read_only, not_built,
     "The listener by which the class that keeps the list of remote segments reaches brokers."},
    {"remote.log.reader.max.pending.tasks", int32, "100", at_least(1), medium, read_only, unneeded,
     "Remote reads that may wait at once."},
    {"remote.log.reader.threads", int32, "10", at_least(1), medium, cluster_wide, built,
     "Downloads from the object store that a broker makes at once."},
    {"remote.log.storage.manager.class.name", string, none, not_empty, medium, read_only, not_built,
     "The class that moves segments to and from remote storage."},
    {"remote.log.storage.manager.class.path", string, none, any, medium, read_only, not_built,
     "The class path of the class that moves segments to and from remote storage."},
    {"remote.log.storage.manager.impl.prefix", string, "rsm.config.", not_empty, medium, read_only, built,
     "The prefix of the object store's properties."},
    {"remote.log.storage.system.enable", boolean, "false", any, medium, read_only, built,
     "Whether tiered storage is on; it also needs moldau.tiering.url."},
};

}  // namespace

std::span<const definition> remote_rows() {
  return remote_table;
}

}  // namespace moldau::config
