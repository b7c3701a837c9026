#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sql/records/row_resolution.hpp"
#include "sql/records/schema_resolver.hpp"

namespace moldau::records {

/// The versions of the schema of a topic's keys or values. It asks the registry once, when a record first needs them.
/// Any thread may call it.
///
/// Errors: `network_exception` while the registry is unavailable. A missing or forbidden subject has no versions.
class schema_history {
 public:
  /// `more_ids` are schemas that the records use, and that the subject may lack.
  schema_history(schema::registry_client registry, std::string subject, std::vector<std::int32_t> more_ids = {})
      : schemas_(std::move(registry)), subject_(std::move(subject)), ids_(std::move(more_ids)) {}

  /// Oldest first.
  [[nodiscard]] result<std::vector<std::int32_t>> ids();

  /// Those that are known without asking the registry. If no record has needed the versions, that is `more_ids`.
  [[nodiscard]] std::vector<std::int32_t> known_ids();
  /// The other versions in the writer's format. `message` is the full name of a Protobuf message.
  [[nodiscard]] result<other_versions> find_others(const writer_schema& writer, const std::string& message);

  /// The names that the record of an Avro schema has in the other versions. None for another format.
  [[nodiscard]] result<std::vector<std::string>> find_record_names(std::int32_t id);

 private:
  [[nodiscard]] result<void> load_subject();
  [[nodiscard]] result<other_versions> describe_others(const writer_schema& writer, const std::string& message);

  std::mutex mutex_;
  schema_resolver schemas_;
  std::string subject_;
  std::vector<std::int32_t> ids_;
  bool has_loaded_subject_ = false;
  std::map<std::pair<std::int32_t, std::string>, std::shared_ptr<const schema::type_description>> descriptions_;
};

/// The history for a reader of a topic, from the subject `<topic>-key` or `<topic>-value`. Null without a registry.
[[nodiscard]] std::shared_ptr<schema_history> make_topic_history(const reader_options& of, std::string_view topic,
                                                                 std::vector<std::int32_t> more_ids = {});

}  // namespace moldau::records
