#include <algorithm>
#include <string>

#include "core/wire/protocol/list_config_resources_request.hpp"
#include "core/wire/protocol/list_config_resources_response.hpp"
#include "testing/fake_broker/apis.hpp"

namespace moldau::testing::fake {
namespace {

using wire::protocol::list_config_resources_request;
using wire::protocol::list_config_resources_response;

constexpr std::int8_t listed_topic_type = 2;
constexpr std::int8_t listed_broker_type = 4;

}  // namespace

outcome handle_list_config_resources(call& what) {
  return serve<list_config_resources_request, list_config_resources_response>(
      what, [&](const list_config_resources_request& asked, list_config_resources_response& out) {
        const auto& types = asked.resource_types;
        const auto is_wanted = [&](std::int8_t type) {
          // Version 0 is about client metrics, and these brokers have none.
          return what.version >= 1 && (types.empty() || std::ranges::find(types, type) != types.end());
        };
        out.error_code = what.judge([&] {
          if (is_wanted(listed_topic_type)) {
            for (const auto& [name, of] : what.in.topics) {
              out.config_resources.push_back({.resource_name = name, .resource_type = listed_topic_type});
            }
          }
          if (is_wanted(listed_broker_type)) {
            for (const auto& [id, one] : what.in.brokers) {
              if (!one.running) continue;
              out.config_resources.push_back(
                  {.resource_name = what.keep(std::to_string(id.value())), .resource_type = listed_broker_type});
            }
          }
          return errc::none;
        });
        return done;
      });
}

}  // namespace moldau::testing::fake
