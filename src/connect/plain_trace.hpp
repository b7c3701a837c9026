#pragma once

#include <string>
#include <string_view>

namespace moldau::connect {

/// Ends an error's message with Kafka Connect's words for that failure, which alerts and scripts search for.
[[nodiscard]] std::string with_kafka_wording(std::string_view message, std::string_view wording);

/// A status's trace for people: it begins with the cause, without Java's class name and Kafka's wording. A Java
/// worker's stack follows after that line.
[[nodiscard]] std::string plain_trace(std::string_view trace);

}  // namespace moldau::connect
