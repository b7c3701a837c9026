#pragma once

#include <fmt/format.h>

#include <charconv>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "moldau/core/result.hpp"

namespace moldau::kafka_tools {

/// A tool's options: names without dashes, separated by spaces.
struct option_names {
  std::string_view flags = {};
  /// Options with a value, which may be given once.
  std::string_view single = {};
  std::string_view repeated = {};
  /// Options whose value may be left out.
  std::string_view optional = {};
  /// Words that stand without dashes.
  std::string_view commands = {};
};

using property_map = std::map<std::string, std::string>;

[[nodiscard]] std::unexpected<error> usage_error(std::string message);
/// `subject` names an option or a property. It must not hold a value that could be a secret.
[[nodiscard]] std::unexpected<error> unsupported(std::string_view subject);
/// No parts for an empty text. Parts aren't trimmed.
[[nodiscard]] std::vector<std::string> split(std::string_view text, std::string_view separator);

/// Errors: a usage error that names `subject`.
template <typename Number>
[[nodiscard]] result<Number> parse_number(std::string_view text, std::string_view subject) {
  Number out = 0;
  if (text.starts_with('+')) text.remove_prefix(1);
  const auto [end, code] = std::from_chars(text.data(), text.data() + text.size(), out);
  if (code != std::errc() || end != text.data() + text.size()) {
    return usage_error(fmt::format("'{}' is not a valid number for {}", text, subject));
  }
  return out;
}

/// A command line, read as Kafka's tools read it: with one or two dashes, `--name=value` or `--name value`, and with
/// unambiguous abbreviations.
class arguments {
 public:
  using entry = std::pair<std::string, std::string>;

  [[nodiscard]] static result<arguments> parse(std::span<const char* const> words, const option_names& known);

  /// Names and values in the order of the command line.
  [[nodiscard]] const std::vector<entry>& entries() const { return entries_; }
  [[nodiscard]] bool has(std::string_view name) const { return value(name).has_value(); }
  /// The last value of any of the space-separated `names`.
  [[nodiscard]] std::optional<std::string> value(std::string_view names) const;
  [[nodiscard]] std::vector<std::string> values(std::string_view names) const;
  [[nodiscard]] result<std::string> required(std::string_view name) const;
  template <typename Number>
  [[nodiscard]] result<Number> number(std::string_view name, Number fallback) const {
    const auto text = value(name);
    return text ? parse_number<Number>(*text, fmt::format("--{}", name)) : fallback;
  }
  /// The properties of the file that `file_options` name, overridden by the `name=value` pairs of `pair_options`.
  [[nodiscard]] result<property_map> properties(std::string_view file_options, std::string_view pair_options) const;

  /// A copy that lacks this option.
  [[nodiscard]] arguments without(std::string_view name) const;

  /// Returns the one of `names` that was given. Errors: none or several were.
  [[nodiscard]] result<std::string> one_of(std::string_view names) const;
  /// Refuses `names`, which don't apply to the option `action`.
  [[nodiscard]] result<void> forbid(std::string_view names, std::string_view action) const;

 private:
  std::vector<entry> entries_;
};

}  // namespace moldau::kafka_tools
