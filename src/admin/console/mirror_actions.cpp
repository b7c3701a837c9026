#include <utility>

#include "admin/console/actions.hpp"
#include "admin/mirror/blocking.hpp"
#include "admin/mirror/status.hpp"

namespace moldau::console {
namespace {

json mirror_time(std::int64_t ms) {
  return ms < 0 ? json() : json(ms);
}

result<json> show_mirror(const action_context& in, const parameters&) {
  mirror::status found;
  MOLDAU_TRY(mirror::run_blocking({.destination = in.settings.consumer.client}, [&](mirror::site*, mirror::site& here) {
    return mirror::store_result(mirror::read_status(here), found);
  }));
  json sources = json::array();
  for (const auto& [cluster, link] : found.links) {
    sources.push_back({{"cluster", cluster},
                       {"promoted", link.is_promoted},
                       {"reported_ms", mirror_time(link.reported_ms)},
                       {"offsets_ms", mirror_time(link.offsets_ms)}});
  }
  json topics = json::array();
  for (const auto& [name, topic] : found.topics) {
    topics.push_back({{"name", name},
                      {"state", topic.state_name()},
                      {"lag", or_null(topic.lag_records())},
                      {"caught_up_ms", mirror_time(topic.caught_up_ms())}});
  }
  return json{{"sources", std::move(sources)}, {"topics", std::move(topics)}, {"problems", found.list_problems()}};
}

}  // namespace

std::vector<action> mirror_actions() {
  return {{"mirror", false, {}, {}, &show_mirror}};
}

}  // namespace moldau::console
