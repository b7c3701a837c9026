#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "admin/console/scan.hpp"
#include "moldau/client/consumer.hpp"
#include "sql/query/record_condition.hpp"

namespace moldau::console {

/// The record view's SQL condition. Only a query's process may use it: see query_process.hpp.
class record_where {
 public:
  record_where(std::string text, std::string time_zone, const record_decoder::settings& formats,
               std::optional<schema::registry_client> registry);

  /// Notes a poll's records within the ranges. The first call loads the engine, so an idle tail doesn't.
  [[nodiscard]] result<void> begin_poll(std::span<const client::record_batch> batches, const offset_ranges& ranges);
  /// `record` is one of the last poll's, in their order.
  [[nodiscard]] bool accepts(const record_view& record);
  [[nodiscard]] bool has_engine() const { return condition_.has_value(); }
  /// Whether the condition has failed for many records, and has worked for none.
  [[nodiscard]] bool always_fails() const { return !has_worked_ && failures_ >= 64; }
  /// An error that isn't one record's, such as the registry's.
  [[nodiscard]] const result<void>& state() const { return state_; }
  void add_warnings(std::vector<std::string>& to);

 private:
  /// A failure costs a thousand times as much as a test, so the groups are small while there are failures.
  static constexpr std::size_t group_records_min = 16;
  static constexpr std::size_t group_records_max = 2048;

  [[nodiscard]] result<void> test_group(std::size_t first);

  std::string text_;
  std::string time_zone_;
  sql::read_options options_;
  std::optional<sql::record_condition> condition_;
  std::vector<sql::fetched_record> polled_;
  /// Those of the records from `tested_from_` on.
  std::vector<result<bool>> outcomes_;
  std::size_t tested_from_ = 0;
  std::size_t next_ = 0;
  std::size_t group_records_ = group_records_min;
  result<void> state_;
  bool has_worked_ = false;
  std::size_t failures_ = 0;
  std::string first_failure_;
};

}  // namespace moldau::console
