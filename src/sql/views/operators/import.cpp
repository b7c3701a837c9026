#include "sql/views/operators/import.hpp"

#include <algorithm>
#include <limits>

#include "sql/views/errors.hpp"
#include "sql/views/operators/bag.hpp"
#include "sql/views/sort_key.hpp"

namespace moldau::views {

row_converter::row_converter(sql::engine& engine, std::span<const std::string> before,
                             std::span<const std::string> after, std::size_t key_count,
                             std::span<const std::size_t> cells) {
  bool has_change = !std::ranges::equal(before, after);
  std::string text = "SELECT ";
  for (std::size_t i = 0; i < after.size(); ++i) {
    has_change |= !cells.empty() && cells[i] != i;
    const std::size_t source = cells.empty() ? i : cells[i];
    text += fmt::format("{}::{}, ", source < before.size() ? fmt::format("c{}", source) : "NULL", after[i]);
  }
  if (!has_change) return;
  const std::vector<std::string> types(before.begin(), before.end());
  query_ = value_or_throw(engine.prepare_rows({text + "w FROM moldau_input_0", {types}, key_count}));
}

row_batch row_converter::convert(row_batch rows) const {
  if (!query_ || rows.empty()) return rows;
  constexpr std::size_t unlimited = std::numeric_limits<std::size_t>::max();
  const row_batch* const inputs[] = {&rows};
  row_batch out;
  value_or_throw(query_->run(inputs, out, unlimited, unlimited));
  return out;
}

std::string row_converter::convert_cell(std::string_view content) const {
  if (!query_) return std::string(content);
  row_batch rows;
  sql::append_cell(rows.open_row(), content);
  rows.finish_row(1);
  rows = convert(std::move(rows));
  std::string_view row = rows.row(0);
  return std::string(sql::take_cell(row).value());
}

void import_context::for_each_page(const std::string& prefix,
                                   const std::function<void(std::span<const entry>)>& visit) const {
  constexpr std::size_t page_entries_max = 2048;
  for (std::string from = prefix;;) {
    std::vector<entry> page;
    old_state.walk(from, end_of_prefix(prefix), [&](std::string_view key, std::string_view value) {
      page.push_back({std::string(key.substr(prefix.size())), std::string(value)});
      return page.size() < page_entries_max;
    });
    if (page.empty()) return;
    visit(page);
    from = prefix + page.back().key + '\0';
  }
}

void import_context::for_each_in_bag(const std::string& prefix, std::string_view key,
                                     const std::function<void(std::string_view, std::int64_t)>& visit) const {
  const bag rows(old_state, prefix, key);
  if (!rows.is_spread()) {
    return rows.for_each([&](std::string_view one, std::int64_t count) {
      visit(one, count);
      return true;
    });
  }
  for_each_page(rows.entry_key(""), [&](std::span<const entry> page) {
    for (const entry& one : page) {
      std::string_view count = one.value;
      visit(one.key, static_cast<std::int64_t>(sql::take_varint(count)));
    }
  });
}

void import_context::feed_bags(std::size_t input, const std::string& prefix, bool has_sort_keys) const {
  for_each_page(prefix, [&](std::span<const entry> page) {
    for (const entry& group : page) {
      for_each_in_bag(prefix, group.key, [&](std::string_view one, std::int64_t count) {
        feed(input, group.key + std::string(has_sort_keys ? sorted_payload(one) : one), count);
      });
    }
  });
}

}  // namespace moldau::views
