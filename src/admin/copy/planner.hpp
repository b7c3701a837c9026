#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "admin/copy/description.hpp"
#include "admin/copy/ledger.hpp"
#include "admin/copy/plan.hpp"
#include "admin/copy/scope.hpp"

namespace moldau::copy {

enum class mode : std::uint8_t {
  /// A mirror: the copies are read-only, and follow a running source.
  follow,
  /// A plain mirror: the copies are ordinary topics of any Kafka, and get their settings only when they are created.
  plain,
  /// A restore: the source is loaded once into a writable cluster, and each difference that stays is reported.
  load,
  /// The same for single topics, into a cluster in use. They get their denials but no grants, and groups keep their own
  /// settings.
  merge,
  /// A rejoin of a standby that was promoted for a rehearsal: groups go back to the last offsets in the ledger. This
  /// mode
  /// and the next plan only offsets, in the destination's `topics`. A mirror replaces just those that the source has,
  /// so
  /// any other would make its group skip records after the next promotion.
  end_rehearsal,
  /// A rejoin of the former primary: it loses the offsets that neither the source nor the source's ledger has.
  go_back,
};

struct plan_request {
  const description& source;
  const description& destination;
  const ledger& before;
  scope filters = {};
  mode how = mode::follow;
  /// The source, in the reports.
  std::string_view source_name = "the source";
  /// Of a mirror's new topics. 0: as many as the source's topic has, if there are enough brokers.
  std::size_t replicas = 0;
  /// Begins the names of a plain mirror's copies.
  std::string_view prefix = {};

  [[nodiscard]] std::string name_of_copy(const std::string& topic) const { return std::string(prefix) + topic; }
};

/// Plans the parts that both descriptions have. It does no I/O. Errors: those of the filters.
[[nodiscard]] result<plan> make_plan(const plan_request& asked);

[[nodiscard]] topic_layout layout_of(const topic_facts& topic, std::string source_cluster);

/// Whether a copy gets this setting also where its source only inherits it.
[[nodiscard]] bool is_inherited_by_copies(std::string_view setting);

/// "'billing' (orders-0 at 7, orders-1 at 9)", with the group's offsets in these topics. Empty without any.
[[nodiscard]] std::string describe_offsets(const std::string& name, const group_offsets& group,
                                           const std::set<std::string>& topics);

}  // namespace moldau::copy
