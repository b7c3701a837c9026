#pragma once

#include <string>

#include <fmt/format.h>

#include "moldau/core/ids.hpp"

namespace moldau::scenarios {

/// A partition's name in messages, such as "orders-2".
inline std::string named(const topic_partition& of) {
  return fmt::format("{}-{}", of.topic, of.partition.value());
}

}  // namespace moldau::scenarios
