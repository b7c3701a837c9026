#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "sql/query/row_decoder.hpp"
#include "sql/query/table.hpp"

namespace moldau::sql {

struct scan_part {
  offset_range range;
  /// If there are any, only these records are wanted, and each of them must still exist. They ascend.
  std::vector<offset> offsets = {};
  /// The earlier records that may have the large values which a wanted one lacks, each with that one's offset. They
  /// ascend.
  std::vector<std::pair<offset, offset>> earlier = {};
};

/// A scan whose readers each take one partition at a time.
[[nodiscard]] std::shared_ptr<table_scan> make_topic_scan(std::shared_ptr<read_context> context,
                                                          std::shared_ptr<const topic_layout> layout, row_options rows,
                                                          std::vector<scan_part> parts);

}  // namespace moldau::sql
