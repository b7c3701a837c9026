#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "copy/description.hpp"
#include "copy/ledger.hpp"
#include "copy/plan.hpp"
#include "copy/scope.hpp"

namespace moldau::copy {

enum class mode : std::uint8_t {
  /// A mirror: the copies are read-only, and follow a running source.
  follow,
  /// A restore: the source is loaded once into a writable cluster, and each difference that stays is reported.
  load,
  /// The same for single topics, into a cluster in use. They get their denials but no grants, and groups keep their own
  /// settings.
  merge,
};

struct plan_request {
  const description& source;
  const description& destination;
  const ledger& before;
  scope filters = {};
  mode how = mode::follow;
  /// The source, in the reports.
  std::string_view source_name = "the source";
};

/// Plans the parts that both descriptions have. It does no I/O. Errors: those of the filters.
[[nodiscard]] result<plan> make_plan(const plan_request& asked);

// A mirror's topics are fenced one by one, so it also plans them one by one.

struct settings_plan {
  std::vector<client::config_change> changes;
  /// The source's settings that the copy doesn't get, each with its reason.
  std::vector<std::string> left_out;
};

/// The changes that give a mirrored `copy` the source's settings. `earlier` may be null.
[[nodiscard]] settings_plan plan_settings(const topic_facts& source, const topic_facts& copy,
                                          const topic_layout* earlier = nullptr);
[[nodiscard]] topic_layout layout_of(const topic_facts& topic, std::string source_cluster);

/// Whether a copy gets this setting also where its source only inherits it.
[[nodiscard]] bool is_inherited_by_copies(std::string_view setting);

}  // namespace moldau::copy
