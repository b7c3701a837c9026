#pragma once

#include <stop_token>
#include <string>

#include "sql/serve/options.hpp"
#include "sql/serve/served_table.hpp"

namespace moldau::serve {

/// Blocks until the topic has the results of all records that are committed now. For a view, that includes its inputs,
/// and the views among them. Returns the topic's ends, up to which a copy must then read.
///
/// Errors: `cancelled`; `stopped_view_code` if a view is paused or has stopped.
[[nodiscard]] result<topic_ends> await_earlier_writes(const options& with, client::admin& admin,
                                                      const std::string& topic, const std::stop_token& stop);

inline constexpr errc stopped_view_code = errc::would_block;

}  // namespace moldau::serve
