#pragma once

#include <optional>
#include <string_view>

namespace moldau::config {

class broker_config;

struct consumer_group_mistake {
  std::string_view property;
  std::string_view message;
};

/// The first `group.consumer.*` setting that can't be honoured. It turns the consumer group protocol off instead of
/// stopping the start, because released versions ignored these settings and their files must keep working.
[[nodiscard]] std::optional<consumer_group_mistake> find_consumer_group_mistake(const broker_config& config);

}  // namespace moldau::config
