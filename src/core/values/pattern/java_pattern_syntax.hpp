#pragma once

#include <string>
#include <string_view>

#include "moldau/core/result.hpp"

namespace moldau::values {

/// A pattern in PCRE2's syntax, with the options that PCRE2 takes only for a whole pattern.
struct pcre2_pattern {
  std::string text;
  /// Java's `(?U)`.
  bool has_unicode_classes = false;
  /// Java's `(?d)`.
  bool has_unix_lines = false;
};

/// Rewrites a Java pattern so that PCRE2 gives it the same meaning and the same group numbers.
/// Errors: `errc::invalid_argument`, with the reason alone.
[[nodiscard]] result<pcre2_pattern> translate_java_pattern(std::string_view pattern);

}  // namespace moldau::values
