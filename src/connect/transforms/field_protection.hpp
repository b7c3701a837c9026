#pragma once

#include <functional>
#include <set>
#include <string>

namespace moldau::connect {

/// A built-in transform that hides or removes fields. The chain reports a name that matches nothing.
class field_protection {
 public:
  virtual ~field_protection() = default;

  [[nodiscard]] virtual const std::set<std::string, std::less<>>& protected_fields() const = 0;
  [[nodiscard]] virtual bool protects_key() const = 0;
};

}  // namespace moldau::connect
