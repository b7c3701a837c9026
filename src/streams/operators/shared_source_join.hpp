#pragma once

#include <memory>

#include "streams/operators/table_join.hpp"
#include "streams/operators/table_state.hpp"

/// A join of two tables that are derived from the same store, such as `rows.join(rows.filter(…))`.
///
/// One input record then changes both sides, and each side can read the other's new row before that update has
/// arrived. Joining each update at once would take back rows that never existed, and would miss deletions. So the
/// join collects the updates of both sides, and sends one result for each key after the input record.
namespace moldau::streams {

/// Whether the join of these tables needs the nodes below. Their stores must exist.
[[nodiscard]] bool have_shared_source(const table_position& left, const table_position& right);

/// The node of one side, which must get old rows. Its only child is the merger.
[[nodiscard]] std::unique_ptr<processor> make_shared_source_side(const table_join& join, bool is_left);
/// The node behind both sides. `next` gets the joined table's updates.
[[nodiscard]] std::unique_ptr<processor> make_shared_source_merger(std::shared_ptr<const table_join> join,
                                                                   serde_ptr key, const table_state& state,
                                                                   std::unique_ptr<processor> next);

}  // namespace moldau::streams
