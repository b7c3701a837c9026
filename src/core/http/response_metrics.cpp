#include "core/http/response_metrics.hpp"

#include <fmt/format.h>

#include <chrono>
#include <memory>

namespace moldau::http {

std::function<void(int, rt::duration)> count_responses(base::metrics& in, std::string_view prefix) {
  const auto counter_of = [&](const char* status) -> std::shared_ptr<base::counter> {
    return in.make_counter(fmt::format("{}_requests_total", prefix), "HTTP requests, by the class of their status",
                           {{"status", status}});
  };
  const std::shared_ptr<base::histogram> seconds =
      in.make_histogram(fmt::format("{}_request_seconds", prefix), "From an HTTP request's header to its response");
  return [served = counter_of("2xx"), refused = counter_of("4xx"), failed = counter_of("5xx"), seconds](
             int status, rt::duration took) {
    (status < 400 ? served : status < 500 ? refused : failed)->add();
    seconds->observe(std::chrono::duration<double>(took).count());
  };
}

}  // namespace moldau::http
