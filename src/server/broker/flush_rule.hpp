#pragma once

#include "server/broker/topic_view.hpp"
#include "server/storage/log.hpp"

namespace moldau::broker {

/// Whether `flush.messages` or `flush.ms` demands a sync before the records below `end` are acknowledged. A sync starts
/// with every append, so a `flush.ms` above 0 needs no wait.
[[nodiscard]] inline bool is_flush_due(const topic_view* topic, const storage::log& log, offset end) {
  if (topic == nullptr || end <= log.synced_end() || end > log.log_end()) return false;
  return topic->config.flush_ms == 0 || end.value() - log.synced_end().value() >= topic->config.flush_messages;
}

}  // namespace moldau::broker
