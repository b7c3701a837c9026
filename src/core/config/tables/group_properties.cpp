#include "core/config/tables/tables.hpp"

namespace moldau::config {
namespace {

using namespace table;

// Properties of one group (KIP-848, KIP-932, KIP-1071). The broker's `group.` and the same name gives the default.
constexpr definition group_properties_table[] = {
    {"consumer.assignment.interval.ms", int32, "1000", at_least(0), medium, cluster_wide, built,
     "Milliseconds between two assignments of this consumer group."},
    {"consumer.heartbeat.interval.ms", int32, "5000", at_least(1), medium, cluster_wide, built,
     "Milliseconds between heartbeats of this consumer group's members."},
    {"consumer.session.timeout.ms", int32, "45000", at_least(1), medium, cluster_wide, built,
     "Milliseconds without heartbeat after which a member of this consumer group is dropped."},
    {"errors.deadletterqueue.copy.record.enable", boolean, "false", any, medium, cluster_wide, built,
     "Whether this share group's dead letters have the record's key, value and headers; by default only those in "
     "dlq.GROUP do."},
    {"errors.deadletterqueue.topic.name", string, "", any, medium, cluster_wide, built,
     "The topic that gets a dead letter for each record that this share group rejects or gives up; by default "
     "dlq.GROUP. An empty value drops those records."},
    {"share.assignment.interval.ms", int32, "1000", at_least(0), medium, cluster_wide, built,
     "Milliseconds between two assignments of this share group."},
    {"share.auto.offset.reset", string, "latest", any, medium, cluster_wide, built,
     "Where this share group starts in a partition: earliest, latest, or a duration ago, such as by_duration:PT1H. "
     "A new group gets earliest."},
    {"share.delivery.count.limit", int32, "5", at_least(2), medium, cluster_wide, built,
     "How often a record is delivered to this share group before it is given up."},
    {"share.heartbeat.interval.ms", int32, "5000", at_least(1), medium, cluster_wide, built,
     "Milliseconds between heartbeats of this share group's members."},
    {"share.isolation.level", string, "read_uncommitted", one_of("read_committed,read_uncommitted"), medium,
     cluster_wide, built,
     "Whether this share group gets records of transactions that aren't committed. A new group gets read_committed."},
    {"share.partition.max.record.locks", int32, "2000", at_least(100), medium, cluster_wide, built,
     "Records of a partition that this share group may have locked at once."},
    {"share.record.lock.duration.ms", int32, "630000", at_least(1000), medium, cluster_wide, built,
     "Milliseconds for which a member of this share group holds a record."},
    {"share.redelivery.backoff.max.ms", int32, "60000", between(0, 86400000), medium, cluster_wide, built,
     "The longest delay before a redelivery to this share group, in milliseconds."},
    {"share.redelivery.backoff.ms", int32, "1000", between(0, 86400000), medium, cluster_wide, built,
     "Milliseconds before a record's second delivery to this share group; each further delay doubles."},
    {"share.renew.acknowledge.enable", boolean, "true", any, medium, cluster_wide, built,
     "Whether members of this share group may hold a record for longer."},
    {"share.session.timeout.ms", int32, "45000", at_least(1), medium, cluster_wide, built,
     "Milliseconds without heartbeat after which a member of this share group is dropped."},
    {"streams.assignment.interval.ms", int32, "1000", at_least(0), medium, cluster_wide, built,
     "Milliseconds between two assignments of this streams group."},
    {"streams.heartbeat.interval.ms", int32, "5000", at_least(1), medium, cluster_wide, built,
     "Milliseconds between heartbeats of this streams group's members."},
    {"streams.initial.rebalance.delay.ms", int32, "3000", at_least(0), medium, cluster_wide, built,
     "Milliseconds that this streams group, when empty, waits for more members before its first assignment."},
    {"streams.num.standby.replicas", int32, "0", at_least(0), medium, cluster_wide, built,
     "Standby replicas of each stateful task of this streams group."},
    {"streams.session.timeout.ms", int32, "45000", at_least(1), medium, cluster_wide, built,
     "Milliseconds without heartbeat after which a member of this streams group is dropped."},
};

}  // namespace

std::span<const definition> group_property_rows() {
  return group_properties_table;
}

}  // namespace moldau::config
