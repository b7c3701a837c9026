#include "sql/serve/query/copy_table.hpp"

#include <algorithm>
#include <atomic>

#include "core/base/assert.hpp"
#include "sql/query/typed_engine.hpp"

namespace moldau::serve {
namespace {

struct snapshot_scan final : sql::table_scan, std::enable_shared_from_this<snapshot_scan> {
  snapshot_scan(std::shared_ptr<const row_snapshot> of, std::vector<std::size_t> columns)
      : rows(std::move(of)), chosen(std::move(columns)) {}

  /// Another thread isn't worth its start for a small table.
  std::size_t readers_max() const override { return (rows->parts.size() / 16) + 1; }
  std::unique_ptr<sql::batch_reader> add_reader() override;

  const std::shared_ptr<const row_snapshot> rows;
  const std::vector<std::size_t> chosen;
  std::atomic<std::size_t> next_part = 0;
};

class snapshot_reader final : public sql::stored_row_reader {
 public:
  explicit snapshot_reader(std::shared_ptr<snapshot_scan> of)
      : scan_(std::move(of)), targets_(std::ranges::max(scan_->chosen) + 1) {
    cells_.reserve(scan_->chosen.size());
    for (const std::size_t column : scan_->chosen) {
      if (targets_[column] == nullptr) targets_[column] = cells_.emplace_back(row_store::segment_rows_max).data();
    }
  }

  std::span<const std::span<const sql::cell_content>> read_cells(std::size_t rows_max) override {
    MOLDAU_ASSERT(rows_max >= row_store::segment_rows_max);
    const row_snapshot& rows = *scan_->rows;
    std::size_t count = 0;
    for (std::size_t part = 0; count == 0 && (part = scan_->next_part++) < rows.parts.size();) {
      rows.for_each_row(rows.parts[part], [&](const stored_row& row) {
        const char* at = row.cells.data();
        for (sql::cell_content* const target : targets_) {
          const sql::cell_content cell = take_stored_cell(at);
          if (target != nullptr) target[count] = cell;
        }
        ++count;
      });
    }
    columns_.clear();
    for (const std::size_t column : scan_->chosen) columns_.emplace_back(targets_[column], count);
    return columns_;
  }

 private:
  const std::shared_ptr<snapshot_scan> scan_;
  std::vector<std::vector<sql::cell_content>> cells_;
  /// For each column up to the last chosen one: its cells, or null.
  std::vector<sql::cell_content*> targets_;
  std::vector<std::span<const sql::cell_content>> columns_;
};

std::unique_ptr<sql::batch_reader> snapshot_scan::add_reader() {
  return std::make_unique<snapshot_reader>(shared_from_this());
}

class snapshot_table final : public sql::table {
 public:
  snapshot_table(std::vector<sql::column> columns, row_snapshot rows)
      : columns_(std::move(columns)), rows_(std::make_shared<row_snapshot>(std::move(rows))) {}

  const std::vector<sql::column>& columns() const override { return columns_; }
  std::uint64_t estimate_rows() const override { return rows_->row_count; }
  bool has_current_rows() const override { return true; }
  result<std::shared_ptr<sql::table_scan>> scan(std::vector<std::size_t> chosen,
                                                const sql::row_filter&) const override {
    return std::make_shared<snapshot_scan>(rows_, std::move(chosen));
  }

 private:
  const std::vector<sql::column> columns_;
  const std::shared_ptr<const row_snapshot> rows_;
};

}  // namespace

std::shared_ptr<const sql::table> make_copy_table(std::vector<sql::column> columns, row_snapshot rows) {
  return std::make_shared<snapshot_table>(std::move(columns), std::move(rows));
}

}  // namespace moldau::serve
