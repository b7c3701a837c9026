#pragma once

#include <chrono>
#include <functional>
#include <stop_token>

#include "sql/serve/options.hpp"
#include "sql/serve/served_table.hpp"

/// The blocking work that keeps a table up to date.
namespace moldau::serve {

/// The columns that the table would have, from a sample.
[[nodiscard]] result<std::vector<sql::column>> describe_table(const options& with, client::admin& admin,
                                                              const std::string& name, const std::stop_token& stop);

/// Loads the copy and follows its topic, until the table stops or fails. It returns at once for a topic that needs no
/// copy. `on_view` is called once if the topic is a view's.
void follow_table(served_table& table, const options& with, client::admin& admin, block_store& blocks,
                  const std::function<void()>& on_view);

/// Reads the view's status every few seconds, until the table stops. It has its own thread, so that it delays no
/// commit.
void watch_view_status(served_table& table, const options& with, client::admin& admin);

/// With logins, cuts the error off a view's status. It may quote a record of an input that the user may not read.
[[nodiscard]] std::string hide_cause(const options& with, std::string status);

/// Returns false if it was stopped.
bool pause_for(std::chrono::milliseconds time, const std::stop_token& stop);

}  // namespace moldau::serve
