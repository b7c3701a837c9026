#include "line_reader.hpp"

#include <algorithm>
#include <string_view>

#include "moldau/connect/connector.hpp"

namespace moldau::connectors::file {
namespace {

constexpr std::size_t chunk_bytes = 64 * 1024;

}  // namespace

/// A writer without O_APPEND keeps its offset when its file is truncated, which leaves zero bytes before its next line.
std::size_t line_reader::hole_size(std::size_t from) const {
  if (splitter_.unit_bytes() != 1 || !head_.starts_with(std::string_view("\0\0\0\0", 4))) return 0;
  const std::size_t zeros = std::min(chunk_.find_first_not_of('\0'), chunk_.size());
  return zeros - std::min(zeros, from);
}

result<std::optional<csv_reader>> line_reader::open_csv(log_file& file, line_splitter::remainder rest) {
  std::string head;
  for (std::size_t size = 16 * chunk_bytes; size <= 4 * std::max(splitter_.line_bytes_max(), 16 * chunk_bytes);
       size *= 2) {
    MOLDAU_TRY(file.read(0, size, head));
    const bool is_all = head.size() < size;
    auto layout = find_csv_layout(*csv_options_, splitter_, head,
                                  is_all && !file.is_truncated() ? rest : line_splitter::remainder::wait);
    const bool is_cut_off = rest == line_splitter::remainder::finish && !head.ends_with('\n');
    if (!layout && is_all && (rest == line_splitter::remainder::flush || is_cut_off)) {
      // The first row may be half-written.
      warn_of_held_line(0, layout.error().message);
      if (is_cut_off) warning_ = "skipped, because it ends in its first row: " + layout.error().message;
      layout = find_csv_layout(*csv_options_, splitter_, head, line_splitter::remainder::wait);
      if (!layout || *layout) warning_.clear();
    }
    if (!layout) return connect::fatal(file.path() + ": " + layout.error().message);
    if (*layout) return csv_reader(*csv_options_, **std::move(layout));
    if (is_all) return std::nullopt;
  }
  return connect::fatal(file.path() + ": the first " + std::to_string(head.size()) + " bytes hold no row of data");
}

std::optional<csv_layout> line_reader::layout_of(log_file& file) {
  const std::string warning = warning_;
  const auto csv = open_csv(file, line_splitter::remainder::finish);
  warning_ = warning;
  return csv && *csv ? std::optional((*csv)->layout()) : std::nullopt;
}

void line_reader::warn_of_held_line(std::int64_t position, std::string_view problem) {
  warning_ = "waiting for the rest of the line after byte " + std::to_string(position) + ", because so far " +
             std::string(problem);
}

std::optional<line_splitter::line> line_reader::next_line(std::size_t from, line_splitter::remainder rest,
                                                          std::int64_t position) {
  const auto line = splitter_.next(chunk_, from, rest);
  const bool may_grow = line && rest == line_splitter::remainder::flush && line->ending.empty() && !line->is_part;
  if (!may_grow || !is_complete_line_ || is_complete_line_(line->text)) return line;
  warn_of_held_line(position, "it is no complete document");
  return std::nullopt;
}

bool line_reader::has_valid_row(const csv_reader& csv, std::size_t from) {
  while (const auto row = csv.next(splitter_, chunk_, from, line_splitter::remainder::wait)) {
    if (!row->value.is_null()) return true;
    from += row->size_bytes;
  }
  return false;
}

std::optional<csv_row> line_reader::next_final_row(const csv_reader& csv, std::size_t from, bool& is_cut_off) {
  auto row = csv.next(splitter_, chunk_, from, line_splitter::remainder::finish);
  is_cut_off = row && !has_valid_row(csv, from + row->size_bytes);
  // The lines inside an open quote belong to the row.
  if (is_cut_off && !row->problem.empty()) row->size_bytes = chunk_.size() - from;
  return row;
}

std::optional<csv_row> line_reader::next_last_row(const csv_reader& csv, std::size_t from, std::int64_t position) {
  using remainder = line_splitter::remainder;
  auto row = csv.next(splitter_, chunk_, from, remainder::flush);
  if (!row || (row->problem.empty() && !row->value.is_null())) return row;
  if (row->problem.empty()) return std::nullopt;
  // An open quote may also be a stray one. It mustn't hold back valid rows if bad ones are to be skipped.
  if (csv_options_->skips_bad_rows && has_valid_row(csv, from + row->size_bytes)) return row;
  warn_of_held_line(position, row->problem);
  return std::nullopt;
}

bool line_reader::continues_line(std::size_t from) {
  const std::string_view with_next_unit = std::string_view(chunk_).substr(0, from + splitter_.unit_bytes());
  return splitter_.next(with_next_unit, from, line_splitter::remainder::finish) &&
         splitter_.next(chunk_, from, line_splitter::remainder::flush);
}

result<line_reader::outcome> line_reader::read(log_file& file, file_position& at, std::optional<csv_reader>& csv,
                                               line_splitter::remainder rest, std::size_t& lines_left,
                                               const line_handler& handle, const layout_check& check_layout) {
  if (chunk_.capacity() > 16 * chunk_bytes) chunk_ = std::string();
  // No fingerprint protects position 0, so the file may be another one than last time.
  if (at.bytes == 0) csv.reset();
  for (std::size_t size = chunk_bytes; lines_left > 0;) {
    const std::size_t tail_size = at.tail_size();
    MOLDAU_TRY(file.read(at.bytes - static_cast<std::int64_t>(tail_size), tail_size + size, chunk_));
    const std::string_view chunk = chunk_;
    // The head is read after the chunk, so that it covers any position in it.
    if (std::cmp_equal(at.bytes, tail_size)) {
      head_ = chunk.substr(0, log_file::head_bytes);
    } else {
      MOLDAU_TRY(file.read(0, log_file::head_bytes, head_));
    }
    if (!at.has_head(head_) || !at.has_tail(chunk.substr(0, tail_size))) return outcome::replaced;
    if (csv_options_ && !csv) {
      MOLDAU_TRY_ASSIGN(csv, open_csv(file, rest));
      if (!csv) return rest == line_splitter::remainder::wait ? outcome::unfinished_line : outcome::at_end;
      if (at.bytes == 0) MOLDAU_TRY(check_layout(csv->layout()));
      const auto data_offset = static_cast<std::int64_t>(csv->layout().data_offset);
      if (at.bytes < data_offset) MOLDAU_TRY(at.move_to(data_offset, file));
      continue;
    }

    splitter_.begin_file(head_);
    if (csv && at.open_row_bytes > 0 && continues_line(tail_size)) {
      warning_ = "the row before byte " + std::to_string(at.bytes) +
                 " was sent half-written, and is sent again. Raise last.line.wait.ms, or set it to -1";
      MOLDAU_TRY(at.move_to(at.bytes - at.open_row_bytes, file));
      // The layout may have been derived from that row.
      csv.reset();
      continue;
    }
    const bool is_last_chunk = chunk.size() < tail_size + size;
    const auto chunk_rest = is_last_chunk && !file.is_truncated() ? rest : line_splitter::remainder::wait;
    std::size_t used = tail_size;
    const auto advance = [&](std::size_t bytes) {
      used += bytes;
      at.move_to(at.bytes + static_cast<std::int64_t>(bytes), head_, chunk.substr(0, used));
    };
    if (const std::size_t hole = hole_size(used); hole > 0) advance(hole);
    for (; lines_left > 0; --lines_left) {
      if (csv) {
        auto row = csv->next(splitter_, chunk, used, line_splitter::remainder::wait);
        const bool is_open = !row && chunk_rest == line_splitter::remainder::flush;
        bool is_cut_off = false;
        if (is_open) row = next_last_row(*csv, used, at.bytes);
        if (!row && chunk_rest == line_splitter::remainder::finish) row = next_final_row(*csv, used, is_cut_off);
        if (!row) break;
        advance(row->size_bytes);
        if (is_open && row->problem.empty()) at.open_row_bytes = static_cast<std::int64_t>(row->size_bytes);
        MOLDAU_TRY(handle({.size_bytes = row->size_bytes,
                           .ending = is_cut_off ? "" : "\n",
                           .has_invalid_bytes = row->has_invalid_bytes},
                          &*row));
      } else {
        MOLDAU_TRY_ASSIGN(const auto line, joiner_ ? joiner_->next(splitter_, chunk, used, chunk_rest)
                                                   : next_line(used, chunk_rest, at.bytes));
        if (!line) break;
        advance(line->size_bytes);
        MOLDAU_TRY(handle(*line, nullptr));
      }
    }
    if (lines_left > 0 && is_last_chunk) return used < chunk.size() ? outcome::unfinished_line : outcome::at_end;
    if (used == tail_size) size *= 2;
  }
  return outcome::batch_full;
}

result<void> line_reader::skip_lines(log_file& file, file_position& at, std::int64_t size_bytes) {
  // A multiple of every encoding's unit.
  const std::int64_t offset = std::max<std::int64_t>(size_bytes - static_cast<std::int64_t>(chunk_bytes), 0) / 4 * 4;
  MOLDAU_TRY(file.read(0, log_file::head_bytes, head_));
  MOLDAU_TRY(file.read(offset, static_cast<std::size_t>(size_bytes - offset), chunk_));
  splitter_.begin_file(head_);
  const std::size_t first = offset == 0 ? 0 : 4;
  std::size_t used = first;
  while (const auto line = splitter_.next(chunk_, used, line_splitter::remainder::wait)) used += line->size_bytes;
  const bool has_long_last_line = offset > 0 && used == first;
  return at.move_to(has_long_last_line ? size_bytes : offset + static_cast<std::int64_t>(used), file);
}

}  // namespace moldau::connectors::file
