#pragma once

#include <cstdint>
#include <string>

#include "core/config/schema_validation.hpp"
#include "server/registry/store.hpp"

namespace moldau::registry {

/// Asks whether a schema is registered for the subject of a topic's keys or values.
struct registration_query {
  std::string topic;
  bool is_key = false;
  config::subject_strategy strategy = config::subject_strategy::topic_name;
  std::int32_t id = 0;
  /// If it isn't empty, it names the schema instead of `id`.
  std::string guid = {};
};

/// Empty if the subject has a version with that schema, and the version isn't deleted. Otherwise the reason, as the end
/// of a sentence about the id: "isn't registered for the subject 'orders-value'". It may parse the schema.
[[nodiscard]] std::string explain_unregistered(const store& schemas, const registration_query& asked);

}  // namespace moldau::registry
