#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "connect/plugins.hpp"
#include "connect/references.hpp"
#include "connect/url_secrets.hpp"
#include "connect/worker_config.hpp"

namespace moldau::connect {

using json = nlohmann::ordered_json;

/// A property with its place in forms.
struct listed_key {
  config_key key;
  std::int32_t order = -1;
};

/// What is right and wrong with a connector's configuration.
struct validation {
  std::string class_name;
  std::vector<listed_key> keys;
  /// One for each key.
  std::vector<config_value> values;

  [[nodiscard]] std::vector<std::string> errors() const;
  /// As `PUT /connector-plugins/…/config/validate` answers.
  [[nodiscard]] json to_json() const;
};

/// Checks everything at once: what all connectors have, transforms and predicates, what the connector adds, and the
/// client properties that it overrides. What references stand for is checked, and the references are shown. May ask the
/// connector's system, so it may block.
/// Errors: `errc::invalid_argument` without a `connector.class` that is known; what `by` says of a reference.
[[nodiscard]] result<validation> validate_connector(plugins& known, const worker_config& worker,
                                                    const properties& config, const resolver& by);

/// One property as `GET /connector-plugins/…/config` lists it.
[[nodiscard]] json definition_json(const listed_key& of);
/// All properties that a plug-in takes, in their places: a connector's own and those that all connectors have.
[[nodiscard]] std::vector<listed_key> listed(plugins& known, const plugin& of);

/// The configuration as it may be shown: passwords are `hidden`, inside URLs too; references to them stay.
[[nodiscard]] properties without_secrets(plugins& known, const properties& config);
/// Puts the stored secrets in the place of their masks. In any other setting, `hidden` is ordinary text.
/// Errors: `errc::invalid_argument` for a mask whose secret isn't in `before`.
[[nodiscard]] result<void> keep_secrets(plugins& known, properties& given, const properties& before);

}  // namespace moldau::connect
