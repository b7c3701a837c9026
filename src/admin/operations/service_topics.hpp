#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"

/// The topics in which Connect and a schema registry keep their state. They may have any name, and no API tells it, so
/// their records have to.
namespace moldau::operations {

enum class service_record : std::uint8_t {
  none,
  schema,
  /// A connector's or a task's configuration, or the session key.
  connect_config,
  /// A status with a stack trace.
  connect_trace,
  connect_status,
  connect_offset,
};

/// Both the key and the members of the value must be those that the service writes.
[[nodiscard]] service_record recognise_service_record(const record_view& record);

/// A topic's settings; empty if this user can't get them. Blocks.
[[nodiscard]] std::vector<client::config_entry> try_topic_settings(client::admin& admin, const std::string& topic);

/// The kind of a topic's first records; `none` also for an empty topic. Blocks. Errors: why it can't be read.
[[nodiscard]] result<service_record> inspect_topic(client::admin& admin, client::consumer_options reader,
                                                   const client::described_topic& topic);

/// A sentence that says which service needs the topic; nothing for an ordinary topic, or one that can't be read.
/// It reads the first records of a compacted topic with `reader`. Blocks.
[[nodiscard]] std::optional<std::string> describe_service_topic(client::admin& admin, client::consumer_options reader,
                                                                const client::described_topic& topic,
                                                                const std::vector<client::config_entry>& settings);

}  // namespace moldau::operations
