#pragma once

#include <atomic>
#include <memory>

#include "moldau/streams/errors.hpp"
#include "moldau/streams/steps.hpp"
#include "python/binding/bind.hpp"
#include "python/binding/step_function.hpp"

namespace moldau::python {

/// A topology that Python builds.
struct python_topology {
  std::shared_ptr<streams::topology> graph;
  /// As in `step_function`.
  std::shared_ptr<std::atomic<bool>> copies_arguments;

  /// For an application or a driver.
  [[nodiscard]] std::shared_ptr<streams::topology> finish() const;
};

/// From a `Store`.
template <>
struct argument<streams::store_options> {
  static streams::store_options from(const object& given);
};

/// From the number of an `on_error`, or from a function that returns one.
template <>
struct argument<streams::error_policy> {
  static streams::error_policy from(const object& given);
};

}  // namespace moldau::python
