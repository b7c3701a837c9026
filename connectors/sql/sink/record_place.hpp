#pragma once

#include <string>

#include "moldau/connect/record.hpp"
#include "sql/sink/offset_table.hpp"

namespace moldau::connectors::sql {

/// For messages: "orders-0 offset 7".
[[nodiscard]] inline std::string place_of(const connect::record& one) {
  return one.original_topic + "-" + std::to_string(one.original_partition) + " offset " +
         std::to_string(one.original_offset);
}

[[nodiscard]] inline partition_name partition_of(const connect::record& one) {
  return {one.original_topic, one.original_partition};
}

}  // namespace moldau::connectors::sql
