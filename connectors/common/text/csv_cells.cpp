#include "common/text/csv_cells.hpp"

#include <algorithm>
#include <cstdint>

namespace moldau::connectors {
namespace {

std::string excerpt_of(std::string_view line) {
  std::size_t size = std::min<std::size_t>(line.size(), 40);
  while (size > 0 && size < line.size() && (static_cast<unsigned char>(line[size]) & 0xc0U) == 0x80U) --size;
  std::string out(line.substr(0, size));
  std::ranges::replace_if(out, [](unsigned char letter) { return letter < ' '; }, ' ');
  return size < line.size() ? out + "..." : out;
}

/// Takes the lines of one row.
class cell_splitter {
 public:
  cell_splitter(const csv_options& options, char delimiter, std::vector<csv_cell>& cells)
      : options_(options), delimiter_(delimiter), cells_(cells) {
    cells_.emplace_back();
  }

  /// Returns false if text follows a closing quote.
  bool add_line(std::string_view text, std::string_view ending) {
    continues_ = false;
    for (std::size_t at = 0; at < text.size(); ++at) {
      const char letter = text[at];
      const bool is_last = at + 1 == text.size();
      if (letter == options_.escape && state_ != state::closed && (is_last || is_special(text[at + 1]))) {
        if (state_ == state::starting) state_ = state::plain;
        continues_ = is_last;
        if (!is_last) cells_.back().text += text[++at];
      } else if (state_ == state::quoted) {
        if (letter != options_.quote) {
          cells_.back().text += letter;
        } else if (!is_last && text[at + 1] == letter) {
          cells_.back().text += text[++at];
        } else {
          state_ = state::closed;
        }
      } else if (!add_outside_quotes(letter)) {
        return false;
      }
    }
    continues_ |= state_ == state::quoted;
    if (continues_) cells_.back().text += ending;
    return true;
  }

  /// The last line end is part of a cell.
  [[nodiscard]] bool continues() const { return continues_; }

 private:
  enum class state : std::uint8_t { starting, plain, quoted, closed };

  [[nodiscard]] bool is_special(char letter) const {
    return letter == delimiter_ || letter == options_.quote || letter == options_.escape;
  }

  bool add_outside_quotes(char letter) {
    csv_cell& cell = cells_.back();
    if (letter == delimiter_) {
      cells_.emplace_back();
      state_ = state::starting;
    } else if (state_ == state::closed) {
      return letter == ' ';
    } else if (state_ == state::starting && letter == options_.quote) {
      // Spaces before the opening quote are no part of the cell.
      cell = {.text = {}, .is_quoted = true};
      state_ = state::quoted;
    } else {
      cell.text += letter;
      if (letter != ' ') state_ = state::plain;
    }
    return true;
  }

  const csv_options& options_;
  char delimiter_;
  std::vector<csv_cell>& cells_;
  state state_ = state::starting;
  bool continues_ = false;
};

}  // namespace

bool csv_cell::is_number() const {
  return text.find_first_of("0123456789") != std::string::npos &&
         text.find_first_not_of("0123456789.,:/+- ") == std::string::npos;
}

bool csv_cells::is_blank() const {
  if (!problem.empty()) return false;
  // Writers quote the only cell of a row if it is empty. DOS programs end a file with the character 0x1a.
  if (cells.size() == 1 && cells.front().is_quoted) return false;
  return std::ranges::all_of(cells, [](const csv_cell& cell) {
    return cell.text.find_first_not_of(cell.is_quoted ? "" : " \t\x1a") == std::string::npos;
  });
}

std::optional<csv_cells> split_csv_row(const csv_options& options, char delimiter, line_splitter& lines,
                                       std::string_view bytes, std::size_t from, line_splitter::remainder rest) {
  csv_cells row;
  cell_splitter splitter(options, delimiter, row.cells);
  std::size_t first_line_bytes = 0;
  // Only the first line is given up, because an unmatched quote says nothing about the lines after it.
  const auto give_up = [&](std::string problem) {
    row.size_bytes = first_line_bytes;
    row.line_count = 1;
    row.problem = std::move(problem);
    return std::move(row);
  };
  do {
    const auto line = lines.next(bytes, from + row.size_bytes, rest);
    if (!line) {
      if (row.line_count == 0 || rest == line_splitter::remainder::wait) return std::nullopt;
      return give_up("has a quote that isn't closed");
    }
    if (row.line_count++ == 0) {
      row.excerpt = excerpt_of(line->text);
      first_line_bytes = line->size_bytes;
    }
    row.size_bytes += line->size_bytes;
    row.has_invalid_bytes |= line->has_invalid_bytes;
    if (line->is_part || (row.line_count > 1 && row.size_bytes > lines.line_bytes_max())) {
      return give_up("is longer than " + std::to_string(lines.line_bytes_max()) +
                     " bytes, or has a quote that isn't closed");
    }
    if (!splitter.add_line(line->text, line->ending)) {
      return give_up("has text after a closing quote (see csv.escape and csv.quote)");
    }
  } while (splitter.continues());
  return row;
}

}  // namespace moldau::connectors
