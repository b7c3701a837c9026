#include "sql/serve/copy/column_cache.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"

namespace moldau::serve {

column_slice::column_slice(std::span<const sql::cell_content> cells, bool has_fixed_width) : rows(cells.size()) {
  std::size_t content_bytes = 0;
  for (const sql::cell_content& cell : cells) content_bytes += cell ? cell->size() : 0;
  if (has_fixed_width && rows > 0 && !std::ranges::contains(cells, sql::cell_content())) width_bytes = cells[0]->size();
  bytes.reserve(content_bytes + (width_bytes > 0 ? 0 : rows + (content_bytes / 127)));
  for (const sql::cell_content& cell : cells) {
    if (width_bytes > 0) {
      bytes += *cell;
    } else {
      sql::append_cell(bytes, cell);
    }
  }
  MOLDAU_ASSERT(width_bytes == 0 || bytes.size() == rows * width_bytes);
}

std::shared_ptr<const column_slice> column_cache::find(std::size_t column, std::size_t rows) const {
  const std::scoped_lock lock(mutex_);
  return column < slices_.size() && slices_[column] && slices_[column]->rows >= rows ? slices_[column] : nullptr;
}

std::shared_ptr<const column_slice> column_cache::add(std::size_t column, column_slice slice, block_store& blocks) {
  const auto size_bytes = static_cast<std::int64_t>(sizeof slice + slice.bytes.capacity());
  if (!blocks.can_spare(size_bytes)) return std::make_shared<column_slice>(std::move(slice));
  blocks.charge(size_bytes);
  std::shared_ptr<const column_slice> out(new column_slice(std::move(slice)),
                                          [&blocks, size_bytes](const column_slice* gone) {
                                            delete gone;
                                            blocks.charge(-size_bytes);
                                          });
  const std::scoped_lock lock(mutex_);
  if (column >= slices_.size()) slices_.resize(column + 1);
  slices_[column] = out;
  return out;
}

}  // namespace moldau::serve
