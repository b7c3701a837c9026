#include "admin/kafka_tools/output.hpp"

#include <algorithm>

namespace moldau::kafka_tools {

void print_text(std::string_view text) {
  static_cast<void>(cli::io::write_out(text));
}

void print_table(const table_rows& rows) {
  std::vector<std::size_t> widths;
  for (const std::string& title : rows.front()) widths.push_back(title == "PARTITION" ? 10 : 15);
  for (const auto& row : rows) {
    for (std::size_t i = 0; i < row.size(); ++i) widths.at(i) = std::max(widths.at(i), row[i].size());
  }
  for (const auto& row : rows) {
    for (std::size_t i = 0; i + 1 < row.size(); ++i) print_out("{:<{}} ", row[i], widths[i]);
    print_out("{}\n", row.back());
  }
}

}  // namespace moldau::kafka_tools
