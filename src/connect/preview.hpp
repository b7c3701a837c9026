#pragma once

#include <cstddef>
#include <functional>
#include <string>

#include "connect/tasks/environment.hpp"

namespace moldau::connect {

struct preview_output {
  /// Takes each record or change as one line.
  std::function<void(const std::string&)> show;
  /// Takes remarks for the user.
  std::function<void(const std::string&)> remark;
};

/// Runs a source connector and its task from the source's start, without a broker, and passes each record to `show` as
/// one line of JSON, after its transforms. Nothing is acknowledged or committed. Returns the number of records at
/// `records_max`, or when `env.wishes` asks it to stop. Blocks.
/// Errors: those that would fail the task; the last retriable one if no record came.
[[nodiscard]] result<std::size_t> preview_source(environment& env, std::size_t records_max, const preview_output& to);

/// Reads the first records of a sink's topics without joining its group, and shows them as the sink would get them. A
/// sink that offers a dry run shows its tables and rows instead. Nothing is written. Blocks.
/// Errors: those that would fail the task. Topics that can't be read only cause a remark, unless `is_strict`.
[[nodiscard]] result<void> preview_sink(environment& env, std::size_t records_max, bool is_strict,
                                        const preview_output& to);

}  // namespace moldau::connect
