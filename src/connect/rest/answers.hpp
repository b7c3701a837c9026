#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "connect/stores/statuses.hpp"
#include "connect/validation.hpp"
#include "core/base/log.hpp"
#include "core/http/message.hpp"

/// Between REST's JSON and what the worker has.
namespace moldau::connect {

[[nodiscard]] http::response json_response(int status, const json& body);
[[nodiscard]] http::response empty_response(int status);
/// The HTTP status that Kafka Connect has for such an error.
[[nodiscard]] int status_of(const error& why);

/// Errors: `errc::invalid_argument`, for what is no JSON object.
[[nodiscard]] result<json> read_object(std::string_view body);
/// Numbers and truth values are taken as their text. Errors: `errc::invalid_argument`.
[[nodiscard]] result<properties> read_properties(const json& from);
/// The route's task number; -1 for what is none.
[[nodiscard]] std::int32_t read_task(const http::request& asked);

[[nodiscard]] json to_json(const status& of);

/// Levels as Log4j calls them.
[[nodiscard]] std::string_view level_text(base::log_level level);
[[nodiscard]] std::optional<base::log_level> parse_level(std::string_view text);

}  // namespace moldau::connect
