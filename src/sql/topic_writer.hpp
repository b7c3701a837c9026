#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "moldau/client/producer.hpp"
#include "sql/engine.hpp"

namespace moldau::sql {

class topic_catalog;

/// Writes each row of a result as a record.
///
/// The columns `_key`, `_headers` and `_timestamp` become those parts, and `_partition` and `_offset` are dropped. The
/// value is `_value`, or a JSON object of the other columns. Beside fields, the `_value` of a star only marks
/// tombstones.
class topic_writer final : public result_sink {
 public:
  /// If the query copies records, the result must have the column of `add_record_column`, and then only a new key.
  topic_writer(client::producer_options options, std::string topic, statement query, const topic_catalog& sources);

  bool wants_text() const override { return false; }
  bool takes_equal_names() const override { return true; }
  result<void> begin(const std::vector<std::string>& names) override;
  result<void> write(std::span<const connect::value> row) override;
  /// Waits for the records that were sent. It may be called after an error, and more than once.
  result<void> finish() override;

  [[nodiscard]] std::uint64_t acknowledged_records();
  /// The records with a key and only null fields, if the result doesn't tell them from tombstones.
  [[nodiscard]] std::uint64_t possible_tombstones() const { return possible_tombstones_; }

 private:
  [[nodiscard]] result<void> add_part(const std::string& name, std::size_t index);
  [[nodiscard]] result<void> send(const connect::value& key, const connect::value& value,
                                  std::span<const connect::value> headers, std::optional<std::int64_t> timestamp_ms);
  [[nodiscard]] result<void> check_deliveries();

  client::producer_options options_;
  std::string topic_;
  statement query_;
  const topic_catalog& sources_;
  std::uint64_t possible_tombstones_ = 0;
  /// The columns' indexes, by their names.
  std::map<std::string, std::size_t, std::less<>> parts_;
  std::vector<std::pair<connect::value, std::size_t>> fields_;

  std::mutex mutex_;
  std::uint64_t acknowledged_ = 0;
  result<void> deliveries_;
  /// Last, because its reports use the other members.
  std::optional<client::producer> producer_;
};

}  // namespace moldau::sql
