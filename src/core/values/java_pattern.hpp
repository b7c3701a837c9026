#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "moldau/core/result.hpp"

namespace moldau::values {

/// A regular expression in the syntax of `java.util.regex.Pattern`, run by PCRE2.
///
/// Syntax that Java doesn't have is refused, and so is the little that PCRE2 lacks (Unicode blocks, look-behind of
/// varying length). Unlike in Java, `[[:alpha:]]` is the POSIX class. A match has limits on steps and memory, so no
/// pattern can stall its caller. Immutable: copies are cheap, and any thread may use one.
///
///     MOLDAU_TRY_ASSIGN(const auto pattern, values::java_pattern::compile("(?i)shop-(?<table>.*)"));
///     MOLDAU_TRY_ASSIGN(const bool is_shop, pattern.matches("Shop-orders"));
class java_pattern {
 public:
  /// Matches nothing.
  java_pattern() = default;

  /// Errors: `errc::invalid_argument`, with the pattern and the reason.
  [[nodiscard]] static result<java_pattern> compile(std::string_view pattern);
  /// The same for a subscription to topics. Back-references are refused, so that `matches` can finish without
  /// backtracking where backtracking exceeds its limits.
  [[nodiscard]] static result<java_pattern> compile_for_topics(std::string_view pattern);

  /// Whether the whole of `text` matches: Java's `Matcher.matches`.
  /// Errors: `errc::invalid_argument` if the match exceeds its limits or `text` isn't UTF-8.
  [[nodiscard]] result<bool> matches(std::string_view text) const;

  /// Java's `Matcher.replaceFirst`. In `replacement`, `$1` and `${name}` are groups and a backslash quotes the next
  /// character. Errors: those of `matches`, and `errc::invalid_argument` for a reference to an unknown group.
  [[nodiscard]] result<std::string> replace_first(std::string_view text, std::string_view replacement) const;
  /// Java's `Matcher.replaceAll`, otherwise as `replace_first`.
  [[nodiscard]] result<std::string> replace_all(std::string_view text, std::string_view replacement) const;

  /// The pattern as it was written.
  [[nodiscard]] std::string_view text() const;

 private:
  struct compiled;
  std::shared_ptr<const compiled> compiled_;
  bool is_for_topics_ = false;
};

/// Returns why `pattern` doesn't compile, or an empty string. Fits `config_key::check`.
[[nodiscard]] std::string check_java_pattern(std::string_view pattern);

}  // namespace moldau::values
