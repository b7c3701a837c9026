#include "admin/cli/services/connect_transport.hpp"

#include <utility>

#include "admin/cli/io/io_clock.hpp"
#include "admin/operations/connect_cluster.hpp"

namespace moldau::cli {

operations::worker_transport make_worker_transport(const context& in, connector_arguments worker) {
  return [in, worker = std::move(worker)](const operations::worker_request& request) -> result<http::response> {
    constexpr std::int64_t backoff_ns = 200'000'000;
    context call = in;
    call.timeout_ms = request.timeout_ms;
    const std::int64_t deadline = io::steady_ns() + (request.timeout_ms * 1'000'000);
    while (true) {
      const auto body = ask_worker(call, worker, request.verb, request.target, request.body);
      if (body) return http::response{.status = 200, .body = to_line(*body)};
      if (!operations::is_worker_rebalancing(body.error()) || io::steady_ns() >= deadline)
        return std::unexpected(body.error());
      io::sleep_until_ns(io::steady_ns() + backoff_ns);
    }
  };
}

}  // namespace moldau::cli
