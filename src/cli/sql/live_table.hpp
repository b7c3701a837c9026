#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "cli/io/io_terminal_size.hpp"
#include "moldau/connect/value.hpp"
#include "views/dataflow.hpp"

namespace moldau::cli {

/// A result that changes, as it fits on a terminal: the first rows by their key, or the last that were added.
class live_table {
 public:
  explicit live_table(const views::plan& of);

  void apply(const views::result_change& change);
  /// The text that replaces the last drawing.
  [[nodiscard]] std::string draw(io::terminal_size size);
  [[nodiscard]] std::size_t size_bytes() const { return size_bytes_; }

 private:
  struct key_order {
    bool operator()(const connect::value& left, const connect::value& right) const;
  };

  std::vector<std::string> names_;
  bool has_keys_;
  std::map<connect::value, std::string, key_order> rows_;
  std::deque<std::string> last_rows_;
  std::size_t added_rows_ = 0;
  std::size_t size_bytes_ = 0;
  std::size_t drawn_lines_ = 0;
};

}  // namespace moldau::cli
