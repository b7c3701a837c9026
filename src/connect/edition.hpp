#pragma once

#include <string>
#include <string_view>

#include "connect/plugins.hpp"
#include "connect/stores/offsets.hpp"
#include "connect/worker_config.hpp"

/// `moldau.edition` changes the defaults of other settings. No other code asks for it.
namespace moldau::connect {

/// `moldau.edition`, which a worker may have for all its connectors.
[[nodiscard]] config_key edition_key();
/// That key and the others in data/opt_in_settings.hpp.
[[nodiscard]] config_definition opt_in_keys();

/// The settings that the edition of a connector, or else of its worker, adds to `config`.
[[nodiscard]] properties edition_defaults(const worker_config& worker, const plugin& type, const properties& config);
[[nodiscard]] properties with_edition(const worker_config& worker, const plugin& type, properties config);

/// Adds those settings to a task's `config`, except the ones that change the form of its records.
void apply_edition(const worker_config& worker, const plugin& type, properties& config);

/// Stores in `memory` whether a connector without progress has an edition. `has_progress`: it has stored offsets.
/// The caller must have caught up with those offsets and with `memory`.
[[nodiscard]] rt::task<result<void>> store_first_edition(const worker_config& worker, std::string connector,
                                                         properties config, bool has_progress, offset_store& memory);

/// Adds the settings that change the form of the records, after `store_first_edition`. A connector that began without
/// an edition keeps its form, so that its topic or target doesn't get two. The returned note then names the settings
/// that are left out. Any thread.
[[nodiscard]] std::string apply_edition_form(const worker_config& worker, const plugin& type,
                                             std::string_view connector, const offset_table& memory,
                                             properties& config);

}  // namespace moldau::connect
