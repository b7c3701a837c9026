#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sql/query/table.hpp"
#include "sql/views/state.hpp"

namespace moldau::views::test {

struct memory_state : state {
  std::optional<std::string_view> get(std::string_view key) override {
    const auto found = entries.find(key);
    return found == entries.end() ? std::nullopt : std::optional<std::string_view>(found->second);
  }
  void put(std::string_view key, std::string_view value) override {
    entries[std::string(key)] = value;
    ++writes;
  }
  void erase(std::string_view key) override {
    entries.erase(std::string(key));
    ++writes;
  }
  void walk(std::string_view from, std::string_view to, const visitor& visit) override {
    for (auto at = entries.lower_bound(from); at != entries.end() && at->first < to; ++at) {
      if (!visit(at->first, at->second)) return;
    }
  }

  std::map<std::string, std::string, std::less<>> entries;
  std::size_t writes = 0;
};

struct memory_record {
  std::string topic;
  std::string key;
  /// A map from the columns' names. Null is a tombstone.
  connect::value row;
  std::int32_t partition = 0;
  std::int64_t timestamp_ms = 0;
  bool is_truncation = false;
};

inline std::vector<sql::column_buffer> fill_buffers(const std::vector<sql::column>& columns,
                                                    std::span<const std::size_t> chosen,
                                                    std::span<const memory_record> records) {
  std::vector<sql::column_buffer> buffers;
  for (const std::size_t index : chosen) {
    sql::column_buffer& buffer = buffers.emplace_back(columns.at(index));
    for (const memory_record& record : records) {
      const connect::value cell = columns[index].name == "_key" ? record.key : record.row[columns[index].name];
      if (columns[index].kind == sql::type_kind::instant && !cell.is_null()) {
        buffer.append_integer(cell.integer());
      } else if (!buffer.append({}, cell)) {
        throw std::invalid_argument("a value doesn't fit " + columns[index].name);
      }
    }
  }
  return buffers;
}

/// Topics with the same columns.
class memory_topics final : public sql::catalog {
 public:
  memory_topics() {
    using enum sql::type_kind;
    const auto named = [](const char* name, sql::type_kind kind, std::vector<sql::column> children = {}) {
      return sql::column{name, kind, kind == decimal ? 38 : 0, kind == decimal ? 2 : 0, std::move(children), name};
    };
    columns = {named("a", integer),
               named("b", integer),
               named("s", text),
               named("d", decimal),
               named("f", float64),
               named("t", instant),
               named("items", list, {named("", structure, {named("sku", text), named("qty", integer)})}),
               named("tags", map, {named("", text), named("", text)}),
               named("iso", text),
               named("mixed", json),
               named("_key", text)};
    columns[2].content = sql::text_content::words;
    columns[8].content = sql::text_content::times;
  }

  result<std::vector<std::string>> list_tables() override { return std::vector<std::string>(); }
  bool is_table_name(const std::string& name) const override {
    return !name.ends_with(".csv") && !name.starts_with("moldau");
  }
  result<std::shared_ptr<const sql::table>> open(const sql::table_request& request) override {
    auto table = std::make_shared<rows_table>(columns);
    for (const memory_record& record : records) {
      if (record.topic == request.name) table->rows.push_back(record);
    }
    if (request.view == sql::table_view::latest) table->rows = keep_latest(table->rows);
    return table;
  }

  std::vector<sql::column> columns;
  std::vector<memory_record> records;

 private:
  /// The guide's rule: the last record of a key, and across partitions the later timestamp.
  static std::vector<memory_record> keep_latest(const std::vector<memory_record>& all) {
    std::map<std::string, std::map<std::int32_t, memory_record>> last;
    for (const memory_record& record : all) {
      if (record.is_truncation) {
        last.clear();
      } else {
        last[record.key][record.partition] = record;
      }
    }
    std::vector<memory_record> out;
    for (const auto& [key, by_partition] : last) {
      const auto winner = std::ranges::max_element(
          by_partition, {}, [](const auto& one) { return std::pair(one.second.timestamp_ms, one.first); });
      if (!winner->second.row.is_null()) out.push_back(winner->second);
    }
    return out;
  }

  struct rows_reader final : sql::batch_reader, sql::table_scan {
    rows_reader(const std::vector<sql::column>& of, std::vector<std::size_t> indexes,
                std::span<const memory_record> all)
        : columns(of), chosen(std::move(indexes)), rest(all) {}
    std::size_t readers_max() const override { return 1; }
    std::unique_ptr<sql::batch_reader> add_reader() override { return std::make_unique<rows_reader>(*this); }
    result<std::span<const sql::column_buffer>> read(std::size_t rows_max) override {
      const std::size_t count = std::min(rows_max, rest.size());
      buffers = fill_buffers(columns, chosen, rest.first(count));
      rest = rest.subspan(count);
      return buffers;
    }

    const std::vector<sql::column>& columns;
    std::vector<std::size_t> chosen;
    std::span<const memory_record> rest;
    std::vector<sql::column_buffer> buffers;
  };

  struct rows_table final : sql::table {
    explicit rows_table(const std::vector<sql::column>& of) : all_columns(of) {}
    const std::vector<sql::column>& columns() const override { return all_columns; }
    std::uint64_t estimate_rows() const override { return rows.size(); }
    result<std::shared_ptr<sql::table_scan>> scan(std::vector<std::size_t> chosen,
                                                  const sql::row_filter&) const override {
      return std::make_shared<rows_reader>(all_columns, std::move(chosen), rows);
    }

    const std::vector<sql::column>& all_columns;
    std::vector<memory_record> rows;
  };
};

}  // namespace moldau::views::test
