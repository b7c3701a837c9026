#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "admin/cli/io/io_terminal_size.hpp"
#include "sql/views/runner/live_rows.hpp"

namespace moldau::cli {

/// A result that changes, as it fits on a terminal: the first rows in their order, or the last that were added.
class live_table {
 public:
  explicit live_table(const views::plan& of);

  void apply(const views::result_change& change) { rows_.apply(change); }
  /// The text that replaces the last drawing.
  [[nodiscard]] std::string draw(io::terminal_size size);
  [[nodiscard]] std::size_t size_bytes() const { return rows_.size_bytes(); }

 private:
  std::vector<std::string> names_;
  views::live_rows rows_;
  std::size_t drawn_lines_ = 0;
};

}  // namespace moldau::cli
