#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "sql/views/operators/operator.hpp"
#include "sql/views/state_transfer.hpp"

namespace moldau::views {

/// Gives the rows of an earlier plan the types of a new one.
class row_converter {
 public:
  /// `cells` has the earlier place of each cell, or is empty if they keep their places. See `node::key_count`.
  row_converter(sql::engine& engine, std::span<const std::string> before, std::span<const std::string> after,
                std::size_t key_count = 0, std::span<const std::size_t> cells = {});

  /// The rows keep their order and their weights.
  [[nodiscard]] row_batch convert(row_batch rows) const;
  /// For rows of one cell, which isn't null.
  [[nodiscard]] std::string convert_cell(std::string_view content) const;

 private:
  /// Null if nothing changes.
  std::unique_ptr<sql::row_query> query_;
};

/// The parts with which an operator takes over the state of an earlier plan's node.
struct import_context {
  const step_context& step;
  const operator_setup& setup;
  state& old_state;
  const operator_setup& old_setup;
  const node_transfer& how;
  /// Passes some of the operator's result rows on.
  std::function<void(row_batch)> emit;
  /// Gives the operator a row of this input, in the earlier plan's types.
  std::function<void(std::size_t input, std::string_view row, std::int64_t weight)> feed;

  struct entry {
    /// Without the prefix.
    std::string key;
    std::string value;
  };
  /// Visits the earlier state's entries with this prefix, a page at a time. The visitor may use both states.
  void for_each_page(const std::string& prefix, const std::function<void(std::span<const entry>)>& visit) const;
  /// Visits each entry of the earlier bag. The visitor may use both states.
  void for_each_in_bag(const std::string& prefix, std::string_view key,
                       const std::function<void(std::string_view entry, std::int64_t count)>& visit) const;
  /// Feeds the rows of all bags with this prefix. `has_sort_keys` tells whether their entries begin with one.
  void feed_bags(std::size_t input, const std::string& prefix, bool has_sort_keys = false) const;
};

}  // namespace moldau::views
