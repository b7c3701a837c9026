#pragma once

#include "admin/copy/description.hpp"
#include "admin/copy/log/log_reader.hpp"

namespace moldau::copy {

[[nodiscard]] inline topic_partition registry_partition() {
  return {std::string(registry_topic), partition_id(0)};
}

/// The schemas that the registry's log defines below `end`. An id outside the default context has the context before
/// it. The log need not exist if `end` is 0.
[[nodiscard]] rt::task<result<description>> read_schemas(log_reader& registry, offset end);

}  // namespace moldau::copy
