#pragma once

#include <functional>
#include <set>
#include <string>

#include "sql/query/session.hpp"

namespace moldau::cli {

/// Reads statements from the terminal and passes them to `run`, until the user leaves. It completes `words`.
void run_sql_shell(sql::session& session, std::set<std::string> words,
                   const std::function<void(const std::string&)>& run);

}  // namespace moldau::cli
