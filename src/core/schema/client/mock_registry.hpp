#pragma once

#include <string>
#include <string_view>

#include "moldau/core/result.hpp"

namespace moldau::schema {

/// Answers a request to a `mock://` address: a registry in memory for unit tests, which lives as long as the process.
/// It registers, finds and lists, and checks neither schemas nor their compatibility. Thread safe.
[[nodiscard]] result<std::string> ask_mock_registry(const std::string& address, std::string_view method,
                                                    std::string_view target, const std::string& body);

}  // namespace moldau::schema
