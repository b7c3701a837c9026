#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "python/binding/codec.hpp"

namespace moldau::python {

/// The work that a step can do on JSON without Python. `Operation` in `python/moldau/streams/_fields.py` has the same.
enum class native_operation : std::uint8_t {
  none,
  field,
  equal,
  not_equal,
  less,
  less_or_equal,
  greater,
  greater_or_equal,
  add,
  subtract,
  minimum,
  maximum,
  /// The state of a mean is `[sum, count]`.
  add_to_mean,
  merge_means,
  finish_mean,
  as_floats,
};

/// The function of a step. Keys and values are pointers to datums, or null. Any thread may call it.
///
/// A native operation covers the usual cases only: a missing field, an escape or a long number goes to `callable`,
/// which defines the result.
struct step_function {
  object callable;
  bool takes_key = false;
  /// Otherwise it isn't called with a null value.
  bool takes_nulls = false;
  /// Set if the topology may pass one object to several calls, of which the first could change it.
  std::shared_ptr<const std::atomic<bool>> copies_arguments;
  native_operation operation = native_operation::none;
  /// The member that the operation reads; empty for the whole value.
  std::vector<std::string> path;
  /// The JSON that a field is compared with.
  std::string operand;

  [[nodiscard]] bool accepts(const void* value) const { return value != nullptr || takes_nulls; }
  /// Needs the GIL.
  object call(const void* key, const void* value) const;
  [[nodiscard]] bool test(const void* key, const void* value) const;
  [[nodiscard]] datum map(const void* key, const void* value) const;
  /// As `map`, but equal keys get equal bytes, however their JSON was written.
  [[nodiscard]] datum choose_key(const void* key, const void* value) const;
  [[nodiscard]] datum join(const void* key, const void* left, const void* right) const;
  /// Returns the new aggregate; null deletes it.
  [[nodiscard]] datum aggregate(const void* so_far, const void* key, const void* value) const;
};

using function_ptr = std::shared_ptr<const step_function>;

/// Of a function's result, which must be a tuple or a list of key and value.
[[nodiscard]] std::pair<datum, datum> split_pair(const object& pair);

/// For a result that is ignored or only tested: refuses a coroutine or a generator, whose work would never be done.
void check_finished(const object& returned);

}  // namespace moldau::python
