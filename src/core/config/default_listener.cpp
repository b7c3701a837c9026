#include "core/config/default_listener.hpp"

#include <fmt/format.h>

#include <ranges>

#include "core/base/hosts.hpp"
#include "core/config/text.hpp"

namespace moldau::config {

bool runs_in_image(const provider_sources& sources) {
  return sources.environment && sources.environment("MOLDAU_CONTAINER_SCRIPT").has_value();
}

std::string default_listener(int port, std::string_view advertised_listeners, const provider_sources& sources) {
  std::string_view host = runs_in_image(sources) ? "" : "127.0.0.1";
  for (const auto part : std::views::split(advertised_listeners, ',')) {
    const std::string_view entry = trimmed(std::string_view(part));
    const auto scheme_end = entry.find("://");
    // The check of advertised.listeners reports a malformed entry.
    if (host.empty() || scheme_end == std::string_view::npos) continue;
    const std::string_view address = entry.substr(scheme_end + 3);
    const std::string_view advertised = address.substr(0, address.rfind(':'));
    if (advertised != "[::1]" && !base::is_loopback(advertised)) {
      host = "";
    } else if (!equal_ignoring_case(advertised, "localhost")) {
      host = advertised;
    }
  }
  return fmt::format("PLAINTEXT://{}:{}", host, port);
}

}  // namespace moldau::config
