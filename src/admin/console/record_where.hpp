#pragma once

#include <optional>
#include <span>
#include <string>
#include <unordered_map>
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

  /// Tests a poll's records within the ranges. The first call loads the engine, so an idle tail doesn't.
  [[nodiscard]] result<void> evaluate(std::span<const client::record_batch> batches, const offset_ranges& ranges);
  /// `record` is one of the last poll's.
  [[nodiscard]] bool accepts(const record_view& record);
  void add_warnings(std::vector<std::string>& to);

 private:
  std::string text_;
  std::string time_zone_;
  sql::read_options options_;
  std::optional<sql::record_condition> condition_;
  /// Without the records that don't match.
  std::unordered_map<const record_view*, result<bool>> outcomes_;
  std::size_t failures_ = 0;
  std::string first_failure_;
};

}  // namespace moldau::console
