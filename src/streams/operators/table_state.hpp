#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "moldau/streams/steps.hpp"
#include "streams/operators/typed_rows.hpp"

namespace moldau::streams {

/// What a table's node is asked for while the topology is being built, and knows when a task makes it.
struct table_state {
  bool sends_old_values = false;
  /// Empty: the table keeps no rows.
  std::string store = {};
  /// Other nodes read the table's rows or take back its old ones, so they must hear of a row that is skipped.
  bool deletes_skipped_rows = false;
  /// As in `node_spec`.
  bool counts_group_members = false;
  /// Of a stream's aggregate that may use an `order_probe`: the serde of its input.
  serde_ptr probed_values = {};
};

/// A table whose node keeps its rows in a store, or can: sources of tables make theirs when it is needed.
class stored_table final : public table_rows {
 public:
  stored_table(const flow_position& at, std::shared_ptr<table_state> state, store_spec store_if_needed = {})
      : in_(*at.in),
        node_(at.node),
        key_(at.key),
        value_(at.value),
        state_(std::move(state)),
        store_if_needed_(std::move(store_if_needed)) {}

  bool send_old_values(bool at_any_cost) override {
    if (state_->store.empty() && !at_any_cost) return false;
    make_store();
    state_->sends_old_values = true;
    return true;
  }
  std::vector<std::string> stores() override {
    make_store();
    return {state_->store};
  }
  [[nodiscard]] std::unique_ptr<row_reader> read_from(context& node) const override;
  [[nodiscard]] std::unique_ptr<any_value> make_value() const override { return value_->make_value(); }
  [[nodiscard]] std::optional<std::int64_t> history_ms() const override;

 private:
  void make_store();

  /// The topology's nodes hold this object, so it doesn't hold the topology.
  topology& in_;
  std::string node_;
  serde_ptr key_;
  serde_ptr value_;
  std::shared_ptr<table_state> state_;
  store_spec store_if_needed_;
};

/// The store that a table gets if it has a name or a history, or once it is needed. Without a name it uses a number.
[[nodiscard]] store_spec name_table_store(topology& in, const std::string& prefix, const store_options& options);

/// Adds the node `at.node`, which makes a table of the records of `parent`.
[[nodiscard]] table_position add_table_node(flow_position at, const std::string& parent, store_spec store,
                                            const store_options& options);

/// Adds the store of a table that is derived from others, and keeps rows only if `options` name a store. Returns the
/// stores for its node: that one, or none.
[[nodiscard]] std::vector<std::string> add_named_store(const flow_position& at, const store_options& options);

/// The reason for which joins skip an update whose `is_latest` is false (KIP-914).
inline constexpr const char* out_of_order_update = "its versioned table has a later version of the row";

}  // namespace moldau::streams
