#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "config.hpp"

namespace moldau::connectors::iceberg {

/// Chooses the tables of each record.
class table_router {
 public:
  /// Both must outlive this object.
  table_router(const sink_options& options, const connect::worker_context& context)
      : options_(options), context_(context) {}

  /// The result is valid until the next call. Errors: `bad_data`.
  [[nodiscard]] result<std::span<const std::string>> tables_of(const connect::record& one);

 private:
  result<std::span<const std::string>> tables_for(std::string_view route);

  const sink_options& options_;
  const connect::worker_context& context_;
  /// Neighbouring records mostly have the same route.
  std::optional<std::string> last_route_;
  std::vector<std::string> last_tables_;
  bool has_warned_ = false;
};

}  // namespace moldau::connectors::iceberg
