#pragma once

#include <fmt/format.h>

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "admin/cli/io/io.hpp"
#include "moldau/core/result.hpp"

namespace moldau::kafka_tools {

/// Writes to standard output. The flush at the tool's end reports a failed write.
void print_text(std::string_view text);

template <typename... Values>
void print_out(fmt::format_string<Values...> format, Values&&... values) {
  print_text(fmt::format(format, std::forward<Values>(values)...));
}

[[nodiscard]] inline std::string_view message_of(const error& why) {
  return why.message.empty() ? name(why.code) : std::string_view(why.message);
}

using table_rows = std::vector<std::vector<std::string>>;
/// Prints columns as kafka-consumer-groups does. The first row is the header.
void print_table(const table_rows& rows);

}  // namespace moldau::kafka_tools
