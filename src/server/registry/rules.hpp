#pragma once

#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"

/// The `ruleSet` of a data contract. The registry stores rules, and only clients run them.
namespace moldau::registry {

/// Checks the form of a request's rules, but not their expressions, and adds the defaults that not every client knows.
/// Errors: `invalid_argument`.
[[nodiscard]] result<connect::value> read_rule_set(const connect::value& json);

/// Whether both have the same rules in the same order, with defaults written out or not.
[[nodiscard]] bool have_same_rules(const connect::value& a, const connect::value& b);

}  // namespace moldau::registry
