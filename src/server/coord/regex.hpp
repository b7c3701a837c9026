#pragma once

#include <memory>
#include <string_view>

#include "moldau/core/result.hpp"

namespace moldau::coord {

/// A client's regular expression in RE2's syntax, which matches in linear time. Immutable; copies are cheap.
class regex {
 public:
  /// Errors: `errc::invalid_regular_expression` with the reason, also if the compiled form would exceed 1 MiB.
  [[nodiscard]] static result<regex> compile(std::string_view expression);
  /// Whether the whole text matches.
  [[nodiscard]] bool matches(std::string_view text) const;

 private:
  struct compiled;
  std::shared_ptr<const compiled> compiled_;
};

}  // namespace moldau::coord
