#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/values/java_pattern.hpp"
#include "moldau/core/result.hpp"

namespace moldau::broker {

/// `sasl.kerberos.principal.to.local.rules`: turns a Kerberos principal into a user name, as Kafka does. Immutable.
///
///     RULE:[1:$1@$0](.*@PARTNER\.COM)s/@.*//L, DEFAULT
class kerberos_rules {
 public:
  /// Errors: `invalid_config`.
  [[nodiscard]] static result<kerberos_rules> parse(std::string_view rules);

  /// Applies the first rule that matches. DEFAULT matches principals of `default_realm`, and gives their first part.
  /// Errors: no rule matches, or the name is empty or still has a '/' or '@'.
  [[nodiscard]] result<std::string> user_of(std::string_view principal, std::string_view default_realm) const;

 private:
  struct rule {
    bool is_default = false;
    /// How many parts a principal must have before its realm.
    std::size_t parts = 0;
    /// With $0 for the realm, and $1 and $2 for the parts.
    std::string format = {};
    std::optional<values::java_pattern> filter = {};
    std::optional<values::java_pattern> search = {};
    std::string replacement = {};
    bool replaces_all = false;
    /// 'L', 'U', or 0 to keep the case.
    char letter_case = 0;

    /// `fields` are the realm and the parts. Nothing if the rule doesn't match.
    [[nodiscard]] result<std::optional<std::string>> apply(std::span<const std::string_view> fields) const;
  };
  static result<rule> parse_rule(std::string_view text);

  std::vector<rule> rules_;
};

}  // namespace moldau::broker
