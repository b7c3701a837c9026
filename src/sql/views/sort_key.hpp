#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "sql/query/row_batch.hpp"
#include "sql/views/node.hpp"

/// Bytes whose order is SQL's order of the values. No such key is the beginning of another.
namespace moldau::views {

enum class sort_type : std::uint8_t { signed_integer, unsigned_integer, floating, text, interval };

/// Nothing for a type without sort keys, such as a list.
[[nodiscard]] std::optional<sort_type> find_sort_type(std::string_view type);

void append_sort_key(std::string& to, sort_type type, sql::cell_content value, const sort_column& order = {});

/// The content of a `signed_integer` from its whole sort key. It isn't null.
[[nodiscard]] std::string read_signed_key(std::string_view key, const sort_column& order = {});

/// Appends the payload to a sort key, so that `sorted_payload` finds it. Payloads order the entries of equal keys.
void append_sorted_payload(std::string& key, std::string_view payload);
[[nodiscard]] std::string_view sorted_payload(std::string_view entry);
[[nodiscard]] std::string_view sort_key_of(std::string_view entry);

}  // namespace moldau::views
