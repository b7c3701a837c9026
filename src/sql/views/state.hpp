#pragma once

#include <functional>
#include <optional>
#include <string_view>

namespace moldau::views {

/// The operators' state: a map of bytes, ordered as by `memcmp`. A read sees all earlier writes. No value is empty.
///
/// A call that fails throws `moldau::error`, which the step returns.
class state {
 public:
  /// Returns whether the walk goes on. It must not call the state.
  using visitor = std::function<bool(std::string_view key, std::string_view value)>;

  virtual ~state() = default;
  /// The value is valid until the next call.
  [[nodiscard]] virtual std::optional<std::string_view> get(std::string_view key) = 0;
  virtual void put(std::string_view key, std::string_view value) = 0;
  virtual void erase(std::string_view key) = 0;
  /// Visits the keys from `from` up to, but without, `to`, in ascending order.
  virtual void walk(std::string_view from, std::string_view to, const visitor& visit) = 0;
};

}  // namespace moldau::views
