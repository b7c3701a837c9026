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

/// Writes each row of a result as a record.
///
/// The columns `_key`, `_headers` and `_timestamp` become those parts, and `_partition` and `_offset` are dropped. The
/// value is `_value`, or a JSON object of the other columns.
class topic_writer final : public result_sink {
 public:
  /// With `copies_records`, the only column is that of `add_record_column`.
  topic_writer(client::producer_options options, std::string topic, bool copies_records);

  bool wants_text() const override { return false; }
  result<void> begin(const std::vector<std::string>& names) override;
  result<void> write(std::span<const connect::value> row) override;
  /// Waits for the records that were sent. It may be called after an error, and more than once.
  result<void> finish() override;

  [[nodiscard]] std::uint64_t acknowledged_records();

 private:
  [[nodiscard]] result<void> send(const connect::value& key, const connect::value& value,
                                  std::span<const connect::value> headers, std::optional<std::int64_t> timestamp_ms);
  [[nodiscard]] result<void> check_deliveries();

  client::producer_options options_;
  std::string topic_;
  bool copies_records_;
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
