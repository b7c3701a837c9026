#pragma once

#include <memory>
#include <vector>

#include "sql/query/table.hpp"
#include "sql/query/topic_scan.hpp"

namespace moldau::sql {

/// A view of a topic, between the offsets that it had when the statement began. It plans which ranges a scan reads.
class topic_table final : public table {
 public:
  struct definition {
    std::shared_ptr<read_context> context;
    std::shared_ptr<const topic_layout> layout;
    std::vector<offset_range> ranges;
    table_request request;
    /// See `row_options`.
    bool needs_all_fields = false;
  };
  explicit topic_table(definition from) : topic_(std::move(from)) {}

  const std::vector<column>& columns() const override { return topic_.layout->columns; }
  std::uint64_t estimate_rows() const override;
  bool has_current_rows() const override { return topic_.request.view == table_view::latest; }
  result<std::shared_ptr<table_scan>> scan(std::vector<std::size_t> chosen, const row_filter& filter) const override;
  [[nodiscard]] const definition& source() const { return topic_; }

 private:
  [[nodiscard]] result<std::vector<scan_part>> plan_ranges(const row_filter& filter) const;

  definition topic_;
};

}  // namespace moldau::sql
