#include "sql/serve/query/copy_table.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <cstring>
#include <type_traits>

#include "core/base/assert.hpp"
#include "sql/query/typed_engine.hpp"

namespace moldau::serve {
namespace {

struct scanned_column {
  std::size_t index = 0;
  bool has_fixed_width = false;
};

struct snapshot_scan final : sql::table_scan, std::enable_shared_from_this<snapshot_scan> {
  snapshot_scan(std::shared_ptr<const row_snapshot> of, std::vector<scanned_column> columns)
      : rows(std::move(of)), chosen(std::move(columns)) {}

  /// Another thread isn't worth its start for a small table.
  std::size_t readers_max() const override { return (rows->parts.size() / 16) + 1; }
  std::unique_ptr<sql::batch_reader> add_reader() override;

  const std::shared_ptr<const row_snapshot> rows;
  const std::vector<scanned_column> chosen;
  std::atomic<std::size_t> next_part = 0;
};

/// `Width` is a constant for the usual size, which makes each copy one instruction.
template <typename Width>
void gather_values(const char* from, Width width_bytes, std::span<const std::uint32_t> rows, char* to) {
  for (const std::uint32_t row : rows) {
    std::memcpy(to, from + (std::size_t{row} * width_bytes), width_bytes);
    to += width_bytes;
  }
}

class snapshot_reader final : public sql::stored_row_reader {
 public:
  explicit snapshot_reader(std::shared_ptr<snapshot_scan> of)
      : scan_(std::move(of)), buffers_(scan_->chosen.size()), columns_(scan_->chosen.size()) {}

  std::span<const sql::stored_column> read_columns(std::size_t rows_max) override {
    MOLDAU_ASSERT(rows_max >= row_store::segment_rows_max);
    const std::vector<row_snapshot::part>& parts = scan_->rows->parts;
    std::ranges::fill(columns_, sql::stored_column());
    for (std::size_t next = 0; (next = scan_->next_part++) < parts.size();) {
      const std::span<const std::uint32_t> rows = select_rows(parts[next]);
      if (rows.empty()) continue;
      find_slices(parts[next]);
      for (std::size_t i = 0; i < buffers_.size(); ++i) columns_[i] = buffers_[i].gather(rows);
      break;
    }
    return columns_;
  }

 private:
  struct column_buffers {
    sql::stored_column gather(std::span<const std::uint32_t> rows) {
      const char* at = slice->bytes.data();
      if (slice->width_bytes == 0) {
        cells.resize(rows.back() + 1);
        for (sql::cell_content& cell : cells) cell = take_stored_cell(at);
        for (std::size_t i = 0; i < rows.size(); ++i) cells[i] = cells[rows[i]];
        return {.cells = std::span(cells).first(rows.size())};
      }
      packed.resize(rows.size() * slice->width_bytes);
      if (slice->width_bytes == 8) {
        gather_values(at, std::integral_constant<std::size_t, 8>(), rows, packed.data());
      } else {
        gather_values(at, slice->width_bytes, rows, packed.data());
      }
      return {.packed = packed};
    }

    std::shared_ptr<const column_slice> slice;
    std::vector<sql::cell_content> cells;
    std::string packed;
  };

  std::span<const std::uint32_t> select_rows(const row_snapshot::part& of) {
    const row_snapshot& snapshot = *scan_->rows;
    const std::atomic<std::uint64_t>* const removed_at = of.segment->removed_at.data();
    std::size_t count = 0;
    // Replaced rows are scattered, so a branch would often be mispredicted.
    for (std::uint32_t row = 0, end = of.rows; row < end; ++row) {
      selected_[count] = row;
      count += static_cast<std::size_t>(snapshot.has_row(removed_at[row]));
    }
    return std::span(selected_).first(count);
  }

  /// Takes the columns that the segment's cache lacks out of its rows, all in one pass.
  void find_slices(const row_snapshot::part& of) {
    const std::vector<scanned_column>& chosen = scan_->chosen;
    // By the column's index. A scan may name a column twice.
    std::vector<sql::cell_content*> targets;
    for (std::size_t i = 0; i < chosen.size(); ++i) {
      buffers_[i].slice = of.segment->columns.find(chosen[i].index, of.rows);
      if (buffers_[i].slice) continue;
      buffers_[i].cells.resize(of.rows);
      targets.resize(std::max(targets.size(), chosen[i].index + 1));
      targets[chosen[i].index] = buffers_[i].cells.data();
    }
    for (std::uint32_t row = 0; !targets.empty() && row < of.rows; ++row) {
      const char* at = of.row_at(row).cells.data();
      for (sql::cell_content* const target : targets) {
        const sql::cell_content cell = take_stored_cell(at);
        if (target != nullptr) target[row] = cell;
      }
    }
    for (std::size_t i = 0; i < chosen.size(); ++i) {
      if (buffers_[i].slice) continue;
      buffers_[i].slice = of.segment->columns.add(
          chosen[i].index, column_slice({targets[chosen[i].index], of.rows}, chosen[i].has_fixed_width),
          *scan_->rows->blocks);
    }
  }

  const std::shared_ptr<snapshot_scan> scan_;
  std::array<std::uint32_t, row_store::segment_rows_max> selected_ = {};
  std::vector<column_buffers> buffers_;
  std::vector<sql::stored_column> columns_;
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
    using enum sql::type_kind;
    std::vector<scanned_column> scanned;
    for (const std::size_t index : chosen) {
      const bool varies =
          std::ranges::contains(std::array{text, json, bytes, list, map, structure}, columns_[index].kind);
      scanned.push_back({index, !varies});
    }
    return std::make_shared<snapshot_scan>(rows_, std::move(scanned));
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
