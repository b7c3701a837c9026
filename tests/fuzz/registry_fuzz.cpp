// The records of `_schemas` and the registry's requests. Lines alternate between keys and values; the last one is the
// body of every request.

#include <ranges>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/assert.hpp"
#include "server/registry/api.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
  using namespace moldau;  // NOLINT(google-build-using-namespace)
  std::vector<std::string> lines;
  for (const auto line : std::views::split(std::string_view(reinterpret_cast<const char*>(bytes), size), '\n')) {
    lines.emplace_back(line.begin(), line.end());
  }
  if (lines.empty()) return 0;
  registry::store state;
  for (std::size_t i = 0; i + 2 < lines.size(); i += 2) {
    static_cast<void>(state.apply({lines[i], lines[i + 1].empty() ? std::nullopt : std::optional(lines[i + 1])}));
  }
  const http::request request{.query = {{"format", "serialized"}, {"verbose", "true"}},
                              .parameters = {{"subject", "s"}, {"version", "1"}, {"id", "1"}},
                              .body = lines.back()};
  for (const auto routes : {registry::read_routes(), registry::write_routes(), registry::setting_routes()}) {
    for (const registry::api_route& route : routes) {
      const auto reply = route.handler(state, request);
      if (!reply) continue;
      MOLDAU_ASSERT(route.access == registry::api_access::write || reply->records.empty());
      for (const registry::log_record& each : reply->records) MOLDAU_ASSERT(state.apply(each));
    }
  }
  return 0;
}
