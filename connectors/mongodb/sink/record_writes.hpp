#pragma once

#include "mongodb/sink/sink_config.hpp"
#include "mongodb/sink/write_op.hpp"

namespace moldau::connectors::mongodb {

/// The writes for one record, in their order. There are none for an event that changes no document.
struct record_writes {
  collection_id target;
  std::vector<write_op> ops = {};
  /// The name of an event such as "drop", which the sink doesn't apply.
  std::string ignored_event = {};
  /// The value's own _id differs from the key's, so a tombstone won't find the document.
  bool has_undeletable_id = false;
  bool has_offset_in_id = false;
  /// From `values::describe_unlikely_time`.
  std::string unlikely_time = {};
};

/// Applies the namespace mapper, and then the change handler, or else the post-processors and the write model.
/// `id_suffix` ends an id that is made of the offset. Errors: `bad_data`.
[[nodiscard]] result<record_writes> plan_writes(const record& from, const topic_options& options,
                                                std::string_view id_suffix = {});

}  // namespace moldau::connectors::mongodb
