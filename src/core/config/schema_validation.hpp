#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "core/config/broker_config.hpp"
#include "core/config/definition.hpp"
#include "moldau/core/result.hpp"

namespace moldau::config {

/// How serializers name a schema's subject: "<topic>-value", "<record name>" or "<topic>-<record name>".
enum class subject_strategy : std::uint8_t { topic_name, record_name, topic_record_name };

/// The parts of a topic's records that must carry the id of a registered schema.
struct schema_validation {
  /// Absent if keys aren't checked.
  std::optional<subject_strategy> key;
  std::optional<subject_strategy> value;

  [[nodiscard]] bool is_on() const { return key || value; }
};

/// The topic settings behind it, each under moldau's, Confluent's and Redpanda's name. Apache Kafka has none of them,
/// so `topic_definitions` leaves them out, and DescribeConfigs lists only those that are set.
[[nodiscard]] std::span<const definition> schema_validation_definitions();

/// Settings that don't parse count as absent.
[[nodiscard]] schema_validation schema_validation_of(const settings& topic);

/// Errors: `errc::invalid_config` if two names of one setting have different values.
[[nodiscard]] result<void> check_schema_validation_names(const settings& topic);

}  // namespace moldau::config
