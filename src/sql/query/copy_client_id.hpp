#pragma once

#include <string_view>

namespace moldau::sql {

/// With a topic's name after it, this is the client id with which `moldau serve` follows that topic. The service joins
/// no group, so the console finds it among the brokers' clients.
inline constexpr std::string_view copy_client_id_prefix = "moldau-serve-copy-";

}  // namespace moldau::sql
