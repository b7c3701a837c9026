#pragma once

#include <functional>
#include <stop_token>
#include <string>
#include <string_view>

#include "admin/console/json.hpp"
#include "admin/console/options.hpp"

/// SQL runs in child processes, because DuckDB can overrun its own limits of time and memory, and ignore an interrupt.
namespace moldau::console {

/// The program calls `answer_query` if this is its only argument.
inline constexpr std::string_view query_process_argument = "--console-query";
/// The child reads its request from this socket, and writes its answer to it.
inline constexpr int query_channel = 3;

/// Blocks until a child has answered `request` with the login of `settings`. Any thread may call it.
/// Errors: the query's, and `invalid_request` if the child was killed for a limit or for `stop`.
[[nodiscard]] result<json> ask_query_process(const options& settings, json request, const std::stop_token& stop,
                                             const std::function<void(std::string)>& on_rows = {});

/// A live query's child writes lines that begin with this mark, once it has its first result. The rest of each is the
/// JSON for `on_rows`, or empty if no row has changed. The time limit begins anew with each line.
inline constexpr char query_update_mark = '+';

/// Replaces the flags of `moldau sql` by the page's controls.
[[nodiscard]] std::string to_page_message(std::string message);

/// The child's main function.
[[nodiscard]] int answer_query();

}  // namespace moldau::console
