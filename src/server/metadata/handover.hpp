#pragma once

#include <cstdint>
#include <string_view>

/// A planned change of leader must not lose records that were acknowledged with `acks=1`. So it takes three steps:
///
/// 1. The controller sets `partition::is_handing_over`, instead of electing.
/// 2. The leader takes no more such records, and waits until its successor has those that it has acknowledged.
/// 3. The leader names that successor in an AlterPartition, and the controller elects it.
///
/// A leader that stops begins at the second step. Apache Kafka ignores the tagged fields.
///
/// The last node of a cluster that stops has neither a successor nor a controller. So a leader announces its first such
/// record beforehand (`partition::early_records`). Replicas that have restarted then wait for that leader to return.
namespace moldau::metadata {

/// Brokers that follow these steps register with this feature. It is never finalized. Others lose their lead at once.
inline constexpr std::string_view handover_feature = "moldau.handover.version";

/// An empty tagged field of PartitionChangeRecord and PartitionRecord. A record without it ends the handover, so one of
/// another program's controller does too.
inline constexpr std::uint32_t handover_tag = 0x6d6f6d;

/// A tagged field of a partition in AlterPartition: the successor's id in four bytes, or -1 if the leader refuses.
inline constexpr std::uint32_t successor_tag = 0x6d6f6c;

/// In PartitionChangeRecord and PartitionRecord, one byte: `partition::early_records`, which is `none` without it.
/// In a partition of AlterPartition it is empty, and announces such records.
inline constexpr std::uint32_t early_records_tag = 0x6d6f6e;

}  // namespace moldau::metadata
