#pragma once

#include <string_view>

#include "config/topic_rules.hpp"
#include "metadata/controller.hpp"
#include "metadata/image.hpp"

// The controller's checks of the operator's own demands on topics.
namespace moldau::metadata {

/// Nodes that validate schema ids register with this feature. It is never finalized.
inline constexpr std::string_view schema_validation_feature = "moldau.schema.validation.version";

/// The rules of the controller's file, under those that are set for the cluster at run time.
[[nodiscard]] config::topic_rules topic_rules_in_effect(const controller_options& options, const image& latest);

/// Refuses to switch schema validation on while a registered node would ignore it. Errors: `invalid_config`.
[[nodiscard]] result<void> check_schema_validation_change(const controller_options& options, const image& latest,
                                                          std::string_view topic, const config_map& before,
                                                          const config_map& after);

}  // namespace moldau::metadata
