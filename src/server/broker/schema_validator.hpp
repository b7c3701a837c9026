#pragma once

#include <expected>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/base/metrics.hpp"
#include "core/config/schema_validation.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "core/wire/record_validation.hpp"
#include "server/broker/request.hpp"
#include "server/broker/schema_ids.hpp"

namespace moldau::broker {

class control_plane;
class shard;

/// Asks whether a schema is registered for the subject of a topic's keys or values.
struct schema_query {
  std::string topic;
  config::subject_strategy strategy = config::subject_strategy::topic_name;
  schema_id schema;

  friend auto operator<=>(const schema_query&, const schema_query&) = default;
};

/// Checks records' schema ids against the registry, for one core.
///
/// It remembers accepted ids for a few seconds, and never a refusal: a schema counts from the moment of its
/// registration on any node. If the registry can't be read, it neither accepts nor refuses.
class schema_validator {
 public:
  schema_validator(rt::world& world, control_plane& owner);

  /// The records that must be refused, in order, each once. Errors: the registry can't tell now.
  [[nodiscard]] rt::task<result<std::vector<wire::record_error>>> find_invalid(const std::string& topic,
                                                                               const schema_uses& uses);

  /// Checks one batch of a produce request. Errors: `invalid_record` with the records' indexes; `message_too_large`; a
  /// code that every producer retries, if the registry can't tell now.
  [[nodiscard]] rt::task<std::expected<void, wire::produce_error>> check_batch(shard& at, request& what,
                                                                               const std::string& topic,
                                                                               config::schema_validation wanted,
                                                                               wire::batch_view batch);

 private:
  rt::task<result<std::vector<std::string>>> look_up(const std::vector<schema_query>& queries);

  rt::world& world_;
  control_plane& node_;
  /// Until when each counts as registered.
  std::map<schema_query, rt::time_point> accepted_;
  std::unique_ptr<base::counter> invalid_;
  std::unique_ptr<base::counter> unavailable_;
};

}  // namespace moldau::broker
