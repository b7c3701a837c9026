#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "common/http/http_client.hpp"
#include "common/name_collisions.hpp"
#include "documents.hpp"
#include "index_fields.hpp"
#include "known_ids.hpp"
#include "moldau/connect/sink_declaration.hpp"
#include "refusals.hpp"
#include "search_config.hpp"
#include "skipped_records.hpp"

namespace moldau::connectors::search {

class search_sink : public connect::identical_tasks {
 public:
  [[nodiscard]] static connect::config_definition definition() { return search_definition(); }
  [[nodiscard]] static connect::sink_declaration declare(const connect::settings& given);
  [[nodiscard]] static std::vector<connect::config_mistake> check(const connect::settings& with) {
    return check_search(with);
  }

  result<void> start(const connect::settings& with, connect::connector_context& context) override;
  using connector::alter_offsets;
  /// Refuses to go on after a topic was re-created, if the index has ids or versions from the old topic's offsets.
  result<bool> alter_offsets(const connect::settings& with, std::span<const connect::topic_offset> offsets) override;
};

/// Sends records in bulk requests, one after the other, and reads the answer item by item.
///
/// A cluster that is busy, or whose index is blocked, gets what it refused again, later and later, without the task
/// failing: after some tries the worker keeps the records, and stops reading more.
class search_sink_task : public connect::sink_task {
 public:
  result<void> start(const connect::settings& with, connect::sink_context& context) override;
  result<void> put(std::span<const connect::record> records) override;
  result<std::vector<connect::topic_offset>> pre_commit(std::vector<connect::topic_offset> handed_over) override;
  void close(std::span<const connect::topic_offset> partitions) override;

 private:
  using place = std::tuple<std::string, std::int32_t, std::int64_t>;

  /// Prepares the index at its first valid record.
  result<index_layout> layout_for(const connect::record& one);
  /// Returns the mapping, if the record has a schema.
  result<connect::value> prepare_index(const connect::record& first, const std::string& index);
  /// Null if the user may not read it, or the index doesn't exist.
  result<connect::value> read_mapping(const std::string& index);
  /// Maps the record's new fields, warns of values that the mapping changes, and returns the mapping.
  result<connect::value> map_fields(const connect::record& one);
  /// Returns the cluster's reason if it refuses them.
  result<std::string> add_fields(const std::string& index, const std::string& additions);
  [[nodiscard]] bool uses_schema_of(const std::string& topic) const;
  /// Warns if two topics' names become one index's.
  void check_index_name(const std::string& topic);
  /// For documents whose ids are made of offsets.
  result<id_topic> check_topic_id(const bulk_item& item);
  /// Logs a partition's first record whose offset already had a document, and warns if the topic seems restored.
  void log_replacement(const bulk_item& item, const std::string& index);
  result<void> send(std::vector<bulk_item> items);
  /// Gives those that must be sent again.
  result<std::vector<bulk_item>> send_once(std::vector<bulk_item> items, std::string& why);
  /// Finds the items for which a whole request was refused.
  result<std::vector<bulk_item>> send_halves(std::vector<bulk_item> items, std::string& why);
  result<std::vector<bulk_item>> read_outcomes(std::vector<bulk_item> items, const std::string& body, std::string& why);
  /// Sends a good document to the item's shard, under a condition that never holds. Returns the status of that write,
  /// which is 409 if the shard takes writes; nothing if the whole request fails.
  std::optional<int> probe(const bulk_item& item);
  /// For a refusal that a retry wouldn't change.
  result<void> refused(const bulk_item& item, const refusal& why);
  /// Skips the records that a data stream already holds, and reports the others.
  result<void> resolve(std::span<const stream_conflict> conflicts);
  void count_conflict(const std::string& message);
  void mark_done(const bulk_item& item);
  [[nodiscard]] request_function requests();
  /// Leaves a record out as the connector's own settings ask. A dead-letter topic still gets it.
  result<void> skip(const connect::record& one, const std::string& message, bool logs);
  void log_conflicts();
  result<void> invalid(const connect::record& one, const error& why);
  /// Asks for something small, and again while the cluster doesn't answer or has too much to do.
  result<http_response> ask(const char* method, const std::string& path, const std::string& body = {});
  /// False: the task shall end.
  [[nodiscard]] bool wait_before(std::int64_t attempt);

  search_options options_;
  connect::sink_context* context_ = nullptr;
  std::unique_ptr<http_client> client_;
  bool has_several_topics_ = false;
  bool has_warned_of_unit_ = false;
  std::set<std::string> checked_topics_;
  name_collisions index_names_;
  /// By the routed and the original topic.
  std::map<std::pair<std::string, std::string>, index_layout> layouts_;
  /// By index.
  std::map<std::string, index_fields> fields_;
  /// Those of them that are aliases or data streams.
  std::set<std::string> rolling_indexes_;
  /// Indexes whose mapping the user may not change.
  std::set<std::string> fixed_mappings_;
  /// The index and the body of the last request that added no field.
  std::pair<std::string, std::string> refused_additions_;
  std::set<std::string> warned_subjects_;
  std::set<std::pair<std::string, std::int32_t>> replacing_;
  skipped_records skipped_;
  /// Records of this `put` that were refused for an unknown reason while the cluster took other writes. A second
  /// refusal is their own fault.
  std::set<place> suspects_;
  /// The index and the line of the last document that was written.
  std::pair<std::string, std::string> last_written_;
  /// Records of a `put` that has to come again, and are written.
  std::set<place> written_;
  /// Records that lost against a document of the index since the last log line, and the first of them.
  std::int64_t conflicts_ = 0;
  std::string first_conflict_;
};

}  // namespace moldau::connectors::search
