#pragma once

#include "sql/query/topic_layout.hpp"

namespace moldau::views {

/// A type that holds the values of both. The rest is as in `before`.
[[nodiscard]] sql::column widen_column(const sql::column& before, const sql::column& sampled);
/// The same columns, each wide enough for the new sample too.
[[nodiscard]] sql::topic_layout widen_layout(const sql::topic_layout& before, const sql::topic_layout& sampled);

}  // namespace moldau::views
