#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "core/config/topic_rules.hpp"
#include "server/metadata/controller.hpp"
#include "server/metadata/image.hpp"

// The controller's checks of the operator's own demands on topics.
namespace moldau::metadata {

/// Nodes that validate schema ids register with this feature. It is never finalized.
inline constexpr std::string_view schema_validation_feature = "moldau.schema.validation.version";

/// The features by which a broker's registration tells the controllers the defaults that its file gives topics. A
/// registration has no other field that every controller stores. They are never finalized.
[[nodiscard]] std::vector<std::string> topic_default_features(const config::broker_config& file);

/// The rules of the controller's file, under those that are set for the cluster at run time. They check with the
/// defaults of every registered broker.
[[nodiscard]] config::topic_rules topic_rules_in_effect(const controller_options& options, const image& latest);

/// Refuses to switch schema validation on while a registered node would ignore it. Errors: `invalid_config`.
[[nodiscard]] result<void> check_schema_validation_change(const controller_options& options, const image& latest,
                                                          std::string_view topic, const config_map& before,
                                                          const config_map& after);

}  // namespace moldau::metadata
