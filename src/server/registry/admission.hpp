#pragma once

#include <string>
#include <vector>

#include "server/registry/offers.hpp"

/// The checks that a schema must pass to become a subject's new version.
namespace moldau::registry {

/// The checks of the schema by itself, as far as `validateNewSchemas` and `validateFields` ask for them.
[[nodiscard]] api_result<void> check_new_schema(const store& state, const std::string& subject,
                                                const offered_schema& offer);

/// The reasons why the subject's settings refuse the schema, followed by details in Confluent's form, which tools
/// parse. It is compared with `only`, or else with the versions that the level names.
[[nodiscard]] std::vector<std::string> check_compatibility(const store& state, const std::string& subject,
                                                           const offered_schema& offer,
                                                           const stored_version* only = nullptr);

}  // namespace moldau::registry
