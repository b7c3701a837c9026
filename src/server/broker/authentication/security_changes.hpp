#pragma once

#include <string_view>
#include <vector>

#include "core/rt/task.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/request.hpp"
#include "server/metadata/resource_config.hpp"

namespace moldau::broker {

class shard;

struct property_change {
  std::string_view name;
  metadata::config_operation operation = metadata::config_operation::set;
  std::string_view value;
};

/// Tries changes of a node's listeners, and of its TLS and SASL properties, before the controller stores them. Only
/// that node can bind the ports and read the files that they name, so a broker refuses new values for another broker.
/// `changes` must outlive the task.
///
/// Errors: `invalid_request`, or that of the authorization.
[[nodiscard]] rt::task<result<void>> check_security_changes(shard& at, request& what, std::string_view node,
                                                            const std::vector<property_change>& changes);

}  // namespace moldau::broker
