#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/values/java_pattern.hpp"
#include "moldau/core/result.hpp"

namespace moldau::broker {

/// `ssl.principal.mapping.rules`: turns a certificate's subject into a user name. Immutable.
///
///     RULE:^CN=(.*?),OU=Services.*$/$1/L, DEFAULT
class principal_mapper {
 public:
  /// Errors: `invalid_config`.
  [[nodiscard]] static result<principal_mapper> parse(std::string_view rules);

  /// Applies the first rule whose pattern matches the whole subject. Errors: none matches.
  [[nodiscard]] result<std::string> user_of(std::string_view subject) const;

 private:
  struct rule {
    /// None for DEFAULT, which keeps the subject.
    std::optional<values::java_pattern> pattern;
    std::string replacement;
    /// 'L', 'U', or 0 to keep the case.
    char letter_case = 0;
  };
  static result<rule> take_rule(std::string_view& text);

  std::vector<rule> rules_;
};

}  // namespace moldau::broker
