#include "sql/source/recent_rows.hpp"

#include <algorithm>
#include <utility>

#include "core/values/json.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::connectors::sql {

namespace {

constexpr std::size_t recent_rows_max = 32;

/// Nulls don't count, so that a new column leaves the rows as they are.
std::uint32_t hash_recent_row(const connect::value& row) {
  std::uint32_t hash = 0x811c9dc5U;
  for (const connect::value& field : row.items()) {
    if (field.is_null()) continue;
    for (const char byte : values::to_json(field) + ",") hash = (hash ^ static_cast<unsigned char>(byte)) * 0x01000193U;
  }
  return hash;
}

}  // namespace

std::uint32_t recent_rows::entry::hash() const {
  return row.is_null() ? stored_hash : hash_recent_row(row);
}

recent_rows::recent_rows(std::string_view stored) {
  for (const std::string_view one : connect::detail::split(stored)) {
    const std::size_t colon = one.find(':');
    const auto number = connect::detail::parse<std::int64_t>(one.substr(0, colon));
    const auto hash = connect::detail::parse<std::uint32_t>(one.substr(colon + 1));
    if (number && hash) rows_.push_back({.number = *number, .stored_hash = *hash});
  }
}

void recent_rows::add(std::int64_t number, connect::value row) {
  if (rows_.size() >= recent_rows_max) rows_.pop_front();
  rows_.push_back({.number = number, .row = std::move(row)});
}

bool recent_rows::has(std::int64_t number, const connect::value& row) const {
  return std::ranges::any_of(
      rows_, [&](const entry& one) { return one.number == number && one.hash() == hash_recent_row(row); });
}

void recent_rows::forget_after(std::optional<std::int64_t> number) {
  std::erase_if(rows_, [&](const entry& one) { return !number || one.number > *number; });
}

std::string recent_rows::text() const {
  std::string out;
  for (const entry& one : rows_) {
    out += (out.empty() ? "" : ",") + std::to_string(one.number) + ":" + std::to_string(one.hash());
  }
  return out;
}

}  // namespace moldau::connectors::sql
