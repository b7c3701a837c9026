#include "connect/plain_trace.hpp"

#include <fmt/format.h>

namespace moldau::connect {
namespace {

constexpr std::string_view wording_start = " [Kafka Connect: ";

/// Other classes stay, since the name of one such as UnknownHostException is the cause.
std::string_view without_exception_class(std::string_view text) {
  const std::size_t end = text.find_first_of(": \n");
  const bool has_class = text.starts_with("org.apache.kafka.connect.errors.") && end != std::string_view::npos &&
                         text.substr(end).starts_with(": ");
  return has_class ? text.substr(end + 2) : text;
}

}  // namespace

std::string with_kafka_wording(std::string_view message, std::string_view wording) {
  return fmt::format("{}{}{}]", message, wording_start, wording);
}

std::string plain_trace(std::string_view trace) {
  constexpr std::string_view cause_start = "\nCaused by: ";
  if (const std::size_t at = trace.rfind(cause_start); at != std::string_view::npos) {
    const std::string_view cause = without_exception_class(trace.substr(at + cause_start.size()));
    return fmt::format("{}\n\n{}", cause.substr(0, cause.find('\n')), trace);
  }
  std::string out(without_exception_class(trace));
  for (std::size_t at = out.find(wording_start); at != std::string::npos; at = out.find(wording_start, at)) {
    const std::size_t end = out.find(']', at);
    if (end == std::string::npos) break;
    out.erase(at, end + 1 - at);
  }
  return out;
}

}  // namespace moldau::connect
