#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/query/row_query.hpp"
#include "sql/views/dataflow.hpp"
#include "sql/views/node.hpp"

namespace moldau::views {

using sql::row_batch;

struct step_context {
  state& stored;
  const dataflow_limits& limits;
  std::span<const input_record> records;
  std::int64_t clock_us = 0;
  /// No earlier step has succeeded on this state.
  bool is_first = false;

  /// Throws `message_too_large` if the batch is beyond a step's limits.
  void check_size(const row_batch& produced) const;
};

struct import_context;

/// Turns the changes of a node's inputs into the changes of its rows. An input never both adds and removes one row.
class row_operator {
 public:
  virtual ~row_operator() = default;
  virtual void step(const step_context& context, std::span<const row_batch* const> inputs, row_batch& out) = 0;
  /// Takes over the state of an earlier plan's node, and passes on the rows that it gives. See state_transfer.hpp.
  virtual void import_state(const import_context&) {}
};

/// The parts from which an operator is made. All of them outlive it.
struct operator_setup {
  const plan& planned;
  std::span<const node> nodes;
  std::size_t index;
  sql::engine& engine;

  [[nodiscard]] const node& self() const { return nodes[index]; }
  [[nodiscard]] const node& input(std::size_t which) const { return nodes[self().inputs.at(which)]; }
  /// The types of an input's cells after the key.
  [[nodiscard]] std::vector<std::string> payload_types(std::size_t which) const;
  /// The beginning of the keys of one part of this node's state. Use lower-case letters, because a `bag` also takes
  /// the upper-case one.
  [[nodiscard]] std::string state_prefix(char part) const;
  /// Prepares the node's statement, and checks that its result still has the planned types.
  [[nodiscard]] std::unique_ptr<sql::row_query> prepare(std::vector<std::vector<std::string>> input_types,
                                                        std::size_t key_count) const;
};

[[nodiscard]] std::unique_ptr<row_operator> make_stateless(const operator_setup& setup);
[[nodiscard]] std::unique_ptr<row_operator> make_latest(const operator_setup& setup);
[[nodiscard]] std::unique_ptr<row_operator> make_aggregate(const operator_setup& setup);
[[nodiscard]] std::unique_ptr<row_operator> make_join(const operator_setup& setup);
[[nodiscard]] std::unique_ptr<row_operator> make_top(const operator_setup& setup);
[[nodiscard]] std::unique_ptr<row_operator> make_clock(const operator_setup& setup);
[[nodiscard]] std::unique_ptr<row_operator> make_recompute(const operator_setup& setup);

/// Adds to a stored count, and returns the count before. A count of 0 isn't stored.
std::int64_t add_to_count(state& stored, std::string_view key, std::int64_t weight);
/// Throws if more rows were removed than added.
void check_count(std::int64_t count);
/// The least key after all that begin with `prefix`.
[[nodiscard]] std::string end_of_prefix(std::string prefix);

}  // namespace moldau::views
