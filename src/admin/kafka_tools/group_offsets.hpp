#pragma once

#include <string>
#include <vector>

#include "admin/kafka_tools/arguments.hpp"
#include "moldau/client/admin.hpp"

/// The actions of kafka-consumer-groups that change offsets.
namespace moldau::kafka_tools {

[[nodiscard]] result<void> reset_offsets(const arguments& given, client::admin& admin,
                                         const std::vector<std::string>& groups);
[[nodiscard]] result<void> delete_offsets(const arguments& given, client::admin& admin, const std::string& group);

}  // namespace moldau::kafka_tools
