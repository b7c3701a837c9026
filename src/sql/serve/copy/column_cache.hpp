#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <vector>

#include "sql/query/row_batch.hpp"
#include "sql/serve/copy/block_store.hpp"

namespace moldau::serve {

/// One column of a segment's first rows, including the replaced ones.
struct column_slice {
  /// `has_fixed_width` says whether all values of the column's type have one size.
  column_slice(std::span<const sql::cell_content> cells, bool has_fixed_width);

  std::size_t rows = 0;
  /// If it is above 0, `bytes` has only the cells' contents, each of this size. Otherwise it has whole cells.
  std::size_t width_bytes = 0;
  std::string bytes;
};

/// The columns of a segment that queries have read, so that the next scan needn't take the rows apart. Any thread may
/// call it.
class column_cache {
 public:
  /// Null unless the cache has at least `rows` of the column.
  [[nodiscard]] std::shared_ptr<const column_slice> find(std::size_t column, std::size_t rows) const;
  /// Keeps the slice if `blocks` has memory to spare.
  std::shared_ptr<const column_slice> add(std::size_t column, column_slice slice, block_store& blocks);

 private:
  mutable std::mutex mutex_;
  std::vector<std::shared_ptr<const column_slice>> slices_;
};

}  // namespace moldau::serve
