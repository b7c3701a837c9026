#pragma once

#include <string>

#include "connect/plugins.hpp"
#include "connect/stores/offsets.hpp"
#include "connect/worker_config.hpp"

/// `moldau.edition` changes the defaults of other settings. No other code asks for it.
namespace moldau::connect {

/// `moldau.edition`, which a worker may have for all its connectors.
[[nodiscard]] config_key edition_key();
/// That key and the others in data/opt_in_settings.hpp.
[[nodiscard]] config_definition opt_in_keys();

/// For the defaults of the worker itself.
[[nodiscard]] bool worker_has_edition(const worker_config& worker);

/// The settings that the edition of a connector, or else of its worker, adds to `config`.
[[nodiscard]] properties edition_defaults(const worker_config& worker, const plugin& type, const properties& config);
[[nodiscard]] properties with_edition(const worker_config& worker, const plugin& type, properties config);

/// Adds those settings to a task's `config`. A connector that began without an edition keeps the form of its records,
/// so that its topic or target doesn't get two forms. The returned note then names the settings that are left out.
///
/// `has_progress`: the connector has stored offsets. `memory` keeps the names of those that began with an edition.
[[nodiscard]] rt::task<result<std::string>> apply_edition(const worker_config& worker, const plugin& type,
                                                          std::string connector, bool has_progress,
                                                          offset_store& memory, properties& config);

}  // namespace moldau::connect
