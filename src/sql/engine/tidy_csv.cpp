#include "sql/engine/tidy_csv.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <map>
#include <utility>
#include <vector>

#include "moldau/core/result.hpp"

namespace moldau::sql::duck {
namespace {

constexpr std::string_view csv_separators = ",;\t|";
constexpr std::size_t head_records_max = 30;

/// Reads one record after the other. A quoted cell may span lines.
class csv_records {
 public:
  explicit csv_records(const std::string& path) : file_(path, std::ios::binary) {}

  bool next() {
    text.clear();
    bool is_quoted = false;
    while (std::getline(file_, line_)) {
      if (std::exchange(is_first_, false) && line_.starts_with("\xef\xbb\xbf")) line_.erase(0, 3);
      for (std::size_t at = line_.find('"'); at != std::string::npos; at = line_.find('"', at + 1)) {
        // A quote within a cell, as in `5" disk`, opens nothing.
        is_quoted = !is_quoted && (at == 0 || line_[at - 1] == '"' || csv_separators.contains(line_[at - 1]));
      }
      text += line_;
      if (!is_quoted) break;
      text += '\n';
    }
    const bool has_return = text.ends_with('\r');
    if (has_return) text.pop_back();
    if (file_.good()) (has_return ? has_windows_ends_ : has_unix_ends_) = true;
    return !file_.fail() || !text.empty();
  }

  [[nodiscard]] bool has_mixed_ends() const { return has_windows_ends_ && has_unix_ends_; }
  [[nodiscard]] bool has_failed() const { return file_.bad(); }

  /// Without the line ending.
  std::string text;

 private:
  std::ifstream file_;
  std::string line_;
  bool is_first_ = true;
  bool has_windows_ends_ = false;
  bool has_unix_ends_ = false;
};

std::vector<std::string_view> split_cells(std::string_view record, char separator) {
  std::vector<std::string_view> out;
  std::size_t begin = 0;
  bool is_quoted = false;
  for (std::size_t i = 0; i <= record.size(); ++i) {
    if (i < record.size() && record[i] == '"') is_quoted = !is_quoted;
    if (i < record.size() && (is_quoted || record[i] != separator)) continue;
    out.push_back(record.substr(begin, i - begin));
    begin = i + 1;
  }
  return out;
}

bool is_blank(std::string_view text, char separator = ' ') {
  return std::ranges::all_of(text, [&](char letter) { return letter == ' ' || letter == separator; });
}

bool is_numeric(std::string_view cell) {
  return cell.find_first_not_of("0123456789.,-\"") == std::string_view::npos &&
         cell.find_first_of("0123456789") != std::string_view::npos;
}

struct csv_layout {
  char separator = ',';
  /// 1 if no separator divides most records alike.
  std::size_t columns = 1;
  /// The index of the header's record, and whether a title is above it.
  std::size_t header = 0;
  bool has_title = false;
};

csv_layout find_separator(const std::vector<std::string>& head) {
  csv_layout out;
  std::size_t best = 0;
  const auto filled =
      static_cast<std::size_t>(std::ranges::count_if(head, [](const std::string& one) { return !is_blank(one); }));
  for (const char separator : csv_separators) {
    std::map<std::size_t, std::size_t> records;
    for (const std::string& record : head) ++records[split_cells(record, separator).size()];
    for (const auto& [columns, count] : records) {
      if (columns == 1 || count * 2 <= filled || std::pair(count, columns) <= std::pair(best, out.columns)) continue;
      best = count;
      out = {separator, columns};
    }
  }
  return out;
}

/// The header is the first record with a name in each column, if only titles or the names of groups come before it.
csv_layout find_layout(const std::vector<std::string>& head) {
  csv_layout out = find_separator(head);
  if (!head.empty() && head[0].size() == 5 && head[0].starts_with("sep=")) out.header = 1;
  bool has_title = false;
  bool has_groups = false;
  for (std::size_t i = out.header; out.columns > 1 && i + 1 < head.size(); ++i) {
    auto cells = split_cells(head[i], out.separator);
    if (std::ranges::any_of(cells, is_numeric)) break;
    const auto names =
        static_cast<std::size_t>(std::ranges::count_if(cells, [](std::string_view cell) { return !is_blank(cell); }));
    const bool ends_with_separator =
        names + 1 == out.columns && cells.back().empty() && head[i + 1].ends_with(out.separator);
    if (cells.size() == out.columns && (names == out.columns || (names > 1 && ends_with_separator))) {
      if (has_groups && std::ranges::none_of(split_cells(head[i + 1], out.separator), is_numeric)) break;
      if (has_title) out.header = i;
      out.has_title = has_title;
      break;
    }
    // A header may leave out one name, as that of an index.
    if (names > 0 && cells.size() > 1 && names + 2 > out.columns) break;
    has_title = has_title || names > 0;
    has_groups = has_groups || names > 1;
  }
  return out;
}

}  // namespace

std::string tidy_csv_file(const std::string& path, pipe_copies& copies,
                          const std::function<void(std::string_view)>& warn) {
  std::vector<std::string> head;
  for (csv_records records(path); head.size() < head_records_max && records.next();) head.push_back(records.text);
  // DuckDB names the remedy for UTF-16.
  if (head.empty() || head[0].contains('\0')) return path;
  const csv_layout layout = find_layout(head);
  const auto is_skipped = [&](std::size_t index, const std::string& record) {
    return index < layout.header || (layout.columns > 1 && is_blank(record, layout.separator));
  };

  bool skips_text = false;
  bool has_last_separator = layout.columns > 2;
  csv_records checked(path);
  for (std::size_t index = 0; checked.next(); ++index) {
    const bool skips = is_skipped(index, checked.text);
    skips_text = skips_text || (skips && !checked.text.empty());
    has_last_separator = has_last_separator && (skips || checked.text.ends_with(layout.separator));
  }
  if (!skips_text && !has_last_separator && !checked.has_mixed_ends()) return path;

  const std::string copy = copies.name_copy(path);
  std::ofstream to(copy, std::ios::binary);
  csv_records records(path);
  for (std::size_t index = 0; records.next(); ++index) {
    if (index < layout.header) continue;
    if (!is_skipped(index, records.text))
      to.write(records.text.data(), std::ssize(records.text) - (has_last_separator ? 1 : 0));
    // The lines above the header go below it, because DuckDB would take an empty first line for a header.
    to << std::string(index == layout.header ? index + 1 : 1, '\n');
  }
  to.close();
  if (!to || records.has_failed())
    throw error{errc::invalid_request,
                fmt::format("'{}' can't be copied; set TMPDIR to a writable folder with enough space", path)};
  if (layout.has_title) {
    warn(fmt::format("the header of '{}' is on line {}, so the lines above it are skipped", path, layout.header + 1));
  }
  return copy;
}

}  // namespace moldau::sql::duck
