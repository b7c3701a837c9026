#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/client/access.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::copy {

/// Takes a line for the operator.
using note_sink = std::function<void(const std::string&)>;

/// "a, b and 3 more", for messages.
[[nodiscard]] std::string join_some(const std::vector<std::string>& items, std::string_view separator = ", ");

/// "orders-3"
[[nodiscard]] std::string name_of(const topic_partition& of);

/// "Allow User:shop Read from * on the topic 'orders'", for messages.
[[nodiscard]] std::string describe_acl(const client::acl_binding& acl);

/// "user 'shop' with the default client-id"
[[nodiscard]] std::string describe_entity(const client::quota_entity& of);

}  // namespace moldau::copy
