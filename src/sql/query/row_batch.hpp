#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// The row format of views, version 1. Their state stores it, so it must not change.
///
/// A row is its cells, one after the other. A cell is a varint, which is 0 for null and otherwise one more than the
/// content's size, and then the content. Numbers and times are little-endian, and have the width of their SQL type; a
/// decimal is its unscaled number. Text and bytes are unchanged. A structure's content is a cell for each field, and a
/// list's a cell for each item. A map is a list of structures.
namespace moldau::sql {

inline void append_varint(std::string& to, std::uint64_t number) {
  for (; number >= 0x80; number >>= 7) to.push_back(static_cast<char>(number | 0x80U));
  to.push_back(static_cast<char>(number));
}

inline std::uint64_t take_varint(std::string_view& from) {
  std::uint64_t number = 0;
  for (unsigned shift = 0; shift < 64; shift += 7) {
    const auto byte = static_cast<unsigned char>(from.at(0));
    from.remove_prefix(1);
    number |= std::uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) break;
  }
  return number;
}

/// A cell's content, or nothing for null.
using cell_content = std::optional<std::string_view>;

inline void append_cell(std::string& to, cell_content content) {
  append_varint(to, content ? content->size() + 1 : 0);
  if (content) to.append(*content);
}

template <typename T>
void append_fixed_cell(std::string& to, const T& number) {
  append_cell(to, std::string_view(reinterpret_cast<const char*>(&number), sizeof number));
}

/// Throws `std::out_of_range` if `from` doesn't begin with a cell.
inline cell_content take_cell(std::string_view& from) {
  const std::uint64_t length = take_varint(from);
  if (length == 0) return std::nullopt;
  const std::string_view content = from.substr(0, length - 1);
  from = from.substr(length - 1);
  return content;
}

template <typename T>
[[nodiscard]] T read_fixed_cell(std::string_view content) {
  T number{};
  content.copy(reinterpret_cast<char*>(&number), sizeof number);
  return number;
}

/// Rows, each with a number. Views use the number as the row's weight: 1 adds the row, and -1 removes it.
class row_batch {
 public:
  [[nodiscard]] std::size_t size() const { return ends_.size(); }
  [[nodiscard]] bool empty() const { return ends_.empty(); }
  [[nodiscard]] std::size_t size_bytes() const { return bytes_.size(); }
  /// Valid until the batch changes.
  [[nodiscard]] std::string_view row(std::size_t index) const {
    const std::size_t begin = index == 0 ? 0 : ends_[index - 1];
    return {bytes_.data() + begin, ends_[index] - begin};
  }
  [[nodiscard]] std::int64_t weight(std::size_t index) const { return weights_[index]; }

  /// Append the next row's cells to this string, and then call `finish_row`.
  [[nodiscard]] std::string& open_row() { return bytes_; }
  void finish_row(std::int64_t weight) {
    ends_.push_back(bytes_.size());
    weights_.push_back(weight);
  }
  void add(std::string_view row, std::int64_t weight) {
    bytes_.append(row);
    finish_row(weight);
  }
  void clear() {
    bytes_.clear();
    ends_.clear();
    weights_.clear();
  }

 private:
  std::string bytes_;
  std::vector<std::size_t> ends_;
  std::vector<std::int64_t> weights_;
};

}  // namespace moldau::sql
