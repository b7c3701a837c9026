#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "admin/cli/io/io.hpp"
#include "admin/cli/text/json_text.hpp"

namespace moldau::cli {

/// Takes JSON values out of a text one after the other, as people save them: one a line, spread over lines, or as the
/// elements of an array. Reads no further than each value's end, so that what comes through a pipe is there at once.
class json_reader {
 public:
  /// `from` outlives it. What `delimiter` separates may be parts of one value.
  json_reader(io::input& from, char delimiter);
  ~json_reader();
  json_reader(const json_reader&) = delete;
  json_reader& operator=(const json_reader&) = delete;

  /// Nothing at the end. Errors: `invalid_argument` for what isn't JSON; what `from` says.
  [[nodiscard]] result<std::optional<json>> next();
  /// Where the last value, or what was taken for one, begins; from 1.
  [[nodiscard]] std::uint64_t line() const { return line_; }
  /// The last value as it was written.
  [[nodiscard]] std::string_view source() const { return source_; }

 private:
  class buffer;

  [[nodiscard]] result<bool> find_value();

  std::unique_ptr<buffer> text_;
  std::uint64_t line_ = 0;
  std::string source_;
  bool is_in_array_ = false;
  /// An element of the array has ended, and no comma has come since.
  bool is_behind_element_ = false;
};

}  // namespace moldau::cli
