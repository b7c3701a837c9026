#pragma once

#include "sql/query/topic_layout.hpp"

namespace moldau::views {

/// A type that holds the values of both. The rest is as in `before`.
[[nodiscard]] sql::column widen_column(const sql::column& before, const sql::column& sampled);
/// The same columns, each wide enough for the new sample too.
[[nodiscard]] sql::topic_layout widen_layout(const sql::topic_layout& before, const sql::topic_layout& sampled);

/// Whether the column has numbers, and takes those in quotes too. It then has `text_content::numbers`.
[[nodiscard]] bool takes_quoted_numbers(const sql::column& of);
/// A sample has JSON where `"7"` comes among numbers. If `before` has numbers there, such a field stays a number.
[[nodiscard]] sql::topic_layout keep_numbers(const sql::topic_layout& before, sql::topic_layout sampled);

}  // namespace moldau::views
