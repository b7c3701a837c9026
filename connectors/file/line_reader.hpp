#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/text/csv_reader.hpp"
#include "common/text/line_splitter.hpp"
#include "file_position.hpp"
#include "line_joiner.hpp"
#include "log_file.hpp"

namespace moldau::connectors::file {

/// Reads lines from any file at any position. It checks the position's fingerprint with every read from disk, so a file
/// that was truncated and has grown again is never mistaken for its former self.
class line_reader {
 public:
  using line_check = std::function<bool(std::string_view)>;

  /// With `csv`, it reads rows instead of lines. While a file may still grow, a last line without its end is held back
  /// if it is a malformed row, or if `is_complete_line` is set and refuses it. With `joiner`, it reads whole log
  /// entries.
  line_reader(line_splitter splitter, std::optional<csv_options> csv, line_check is_complete_line,
              std::optional<line_joiner> joiner)
      : splitter_(std::move(splitter)),
        csv_options_(std::move(csv)),
        is_complete_line_(std::move(is_complete_line)),
        joiner_(std::move(joiner)) {}

  enum class outcome : std::uint8_t {
    batch_full,
    at_end,
    /// At the end of the file, with bytes that have no line end yet.
    unfinished_line,
    /// The file no longer holds the bytes that were read from it.
    replaced,
  };
  /// For CSV it gets a row, and a line without text, which lacks its ending only if the file cuts the row off.
  using line_handler = std::function<result<void>(const line_splitter::line&, const csv_row*)>;
  /// Gets the layout of a CSV file before its first row is read. It may call `layout_of`.
  using layout_check = std::function<result<void>(const csv_layout&)>;

  /// Passes lines to `handle` while `lines_left` lasts. `at` is after each line when that is handled.
  /// `csv` keeps the file's layout between calls.
  /// Errors: those of `handle` and of the disk, and a CSV file whose layout is unclear.
  [[nodiscard]] result<outcome> read(log_file& file, file_position& at, std::optional<csv_reader>& csv,
                                     line_splitter::remainder rest, std::size_t& lines_left, const line_handler& handle,
                                     const layout_check& check_layout);

  /// Of a CSV file that is no longer written. Nothing if it has none, or an unclear one.
  [[nodiscard]] std::optional<csv_layout> layout_of(log_file& file);

  /// Moves `at` past the last line end in a file of `size_bytes`.
  [[nodiscard]] result<void> skip_lines(log_file& file, file_position& at, std::int64_t size_bytes);

  /// Says, once, that the last `read` has held a line back or has repeated a row. Otherwise empty.
  [[nodiscard]] std::string take_warning() { return std::exchange(warning_, {}); }

 private:
  /// These two return nothing for a last line that is held back.
  [[nodiscard]] std::optional<line_splitter::line> next_line(std::size_t from, line_splitter::remainder rest,
                                                             std::int64_t position);
  [[nodiscard]] std::optional<csv_row> next_last_row(const csv_reader& csv, std::size_t from, std::int64_t position);
  /// The row without an end in a file that no longer grows. `is_cut_off`: it isn't just one with a stray quote.
  [[nodiscard]] std::optional<csv_row> next_final_row(const csv_reader& csv, std::size_t from, bool& is_cut_off);
  [[nodiscard]] bool has_valid_row(const csv_reader& csv, std::size_t from);
  /// Whether the chunk has more text at `from`, without a line end before it.
  [[nodiscard]] bool continues_line(std::size_t from);
  void warn_of_held_line(std::int64_t position, std::string_view problem);
  [[nodiscard]] std::size_t hole_size(std::size_t from) const;
  [[nodiscard]] result<std::optional<csv_reader>> open_csv(log_file& file, line_splitter::remainder rest);

  line_splitter splitter_;
  std::optional<csv_options> csv_options_;
  line_check is_complete_line_;
  std::optional<line_joiner> joiner_;
  std::string warning_;
  std::string head_;
  std::string chunk_;
};

}  // namespace moldau::connectors::file
