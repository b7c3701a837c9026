#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "common/text/line_splitter.hpp"
#include "core/values/java_pattern.hpp"

namespace moldau::connectors::file {

/// Joins the lines of a log entry, such as a message and its stack trace. It keeps no text between entries, so reading
/// can resume after any of them.
class line_joiner {
 public:
  /// A longer entry is cut between two lines, so that each part fits into a record of Kafka's default size.
  static constexpr std::size_t entry_bytes_max = 512U << 10U;

  /// `start_pattern` matches the beginning of each entry's first line. `on_no_match` is called once, if lines are
  /// joined although none has matched yet. Errors: the pattern doesn't compile.
  [[nodiscard]] static result<line_joiner> open(std::string_view start_pattern, std::function<void()> on_no_match);

  /// Like `line_splitter::next`, for a whole entry, whose lines are separated by "\n". With `remainder::wait`, an entry
  /// is complete only when the next one has begun. Errors: a line exceeds the limits of a match.
  [[nodiscard]] result<std::optional<line_splitter::line>> next(line_splitter& splitter, std::string_view bytes,
                                                                std::size_t from, line_splitter::remainder rest);

 private:
  values::java_pattern first_line_;
  /// Empty after the first match or call.
  std::function<void()> on_no_match_;
  std::string text_;
};

}  // namespace moldau::connectors::file
