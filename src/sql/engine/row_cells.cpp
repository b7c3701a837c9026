#include "sql/engine/row_cells.hpp"

#include <fmt/format.h>

#include <cmath>
#include <cstring>
#include <limits>
#include <vector>

namespace moldau::sql::duck {
namespace {

enum class cell_shape : std::uint8_t { fixed, float32, float64, interval, string, list, structure };

struct cell_layout {
  cell_shape shape = cell_shape::fixed;
  std::size_t size_bytes = 0;
};

std::size_t decimal_size_bytes(duckdb_v2_logical_type_handle type) {
  duckdb_v2_str name{};
  const int digits =
      get(duckdb_v2_value_get_utinyint, owned_value(get(duckdb_v2_logical_type_get_param, type, 0, &name)));
  return digits <= 4 ? 2 : digits <= 9 ? 4 : digits <= 18 ? 8 : 16;
}

cell_layout find_cell_layout(duckdb_v2_vector_handle vector) {
  const owned_type type(get(duckdb_v2_vector_get_logical_type, vector));
  switch (get(duckdb_v2_logical_type_get_id, type)) {
    case DUCKDB_V2_LOGICAL_TYPE_ID_BOOLEAN:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TINYINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UTINYINT:
      return {cell_shape::fixed, 1};
    case DUCKDB_V2_LOGICAL_TYPE_ID_SMALLINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_USMALLINT:
      return {cell_shape::fixed, 2};
    case DUCKDB_V2_LOGICAL_TYPE_ID_SQLNULL:
    case DUCKDB_V2_LOGICAL_TYPE_ID_INTEGER:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UINTEGER:
    case DUCKDB_V2_LOGICAL_TYPE_ID_DATE:
      return {cell_shape::fixed, 4};
    case DUCKDB_V2_LOGICAL_TYPE_ID_BIGINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UBIGINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIME:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIME_NS:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_SEC:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_MS:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_NS:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_TZ:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_TZ_NS:
      return {cell_shape::fixed, 8};
    case DUCKDB_V2_LOGICAL_TYPE_ID_HUGEINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UHUGEINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UUID:
      return {cell_shape::fixed, 16};
    case DUCKDB_V2_LOGICAL_TYPE_ID_DECIMAL:
      return {cell_shape::fixed, decimal_size_bytes(type)};
    case DUCKDB_V2_LOGICAL_TYPE_ID_FLOAT:
      return {cell_shape::float32, 4};
    case DUCKDB_V2_LOGICAL_TYPE_ID_DOUBLE:
      return {cell_shape::float64, 8};
    case DUCKDB_V2_LOGICAL_TYPE_ID_INTERVAL:
      return {cell_shape::interval, 16};
    case DUCKDB_V2_LOGICAL_TYPE_ID_VARCHAR:
    case DUCKDB_V2_LOGICAL_TYPE_ID_BLOB:
      return {cell_shape::string};
    case DUCKDB_V2_LOGICAL_TYPE_ID_LIST:
    case DUCKDB_V2_LOGICAL_TYPE_ID_MAP:
      return {cell_shape::list};
    case DUCKDB_V2_LOGICAL_TYPE_ID_STRUCT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TUPLE:
      return {cell_shape::structure};
    default:
      throw error{errc::invalid_request,
                  fmt::format("a view can't store values of type {}; cast them to VARCHAR or JSON",
                              view(get(duckdb_v2_logical_type_get_name, type)))};
  }
}

void write_string_cells(std::span<const cell_content> from, duckdb_v2_vector_handle to) {
  std::size_t total_bytes = 1;
  for (const cell_content& cell : from) total_bytes += cell.value_or("").size();
  auto* const strings = static_cast<duckdb_v2_bytes*>(get(duckdb_v2_vector_get_data_mutable, to));
  auto* heap = reinterpret_cast<char*>(get(duckdb_v2_arena_allocate, get(duckdb_v2_vector_get_arena, to), total_bytes));
  for (std::size_t row = 0; row < from.size(); ++row) {
    const std::string_view text = from[row].value_or("");
    const auto length = static_cast<std::uint32_t>(text.size());
    auto& stored = strings[row].value;
    if (length <= sizeof stored.inlined.inlined) {
      stored.inlined = {.length = length};
      text.copy(stored.inlined.inlined, length);
    } else {
      stored.pointer = {.length = length, .ptr = heap};
      text.copy(stored.pointer.prefix, sizeof stored.pointer.prefix);
      heap += text.copy(heap, length);
    }
  }
}

void write_list_cells(std::span<const cell_content> from, duckdb_v2_vector_handle to) {
  auto* const lists = static_cast<duckdb_v2_list_entry*>(get(duckdb_v2_vector_get_data_mutable, to));
  std::vector<cell_content> items;
  for (std::size_t row = 0; row < from.size(); ++row) {
    const std::size_t first = items.size();
    for (std::string_view rest = from[row].value_or(""); !rest.empty();) items.push_back(take_cell(rest));
    lists[row] = {.offset = first, .length = items.size() - first};
  }
  write_cells(items, get(duckdb_v2_vector_get_child, to, 0));
}

void write_structure_cells(std::span<const cell_content> from, duckdb_v2_vector_handle to) {
  std::vector<cell_content> rests(from.begin(), from.end());
  std::vector<cell_content> fields(from.size());
  for (std::size_t i = 0; i < get(duckdb_v2_vector_get_child_count, to); ++i) {
    for (std::size_t row = 0; row < from.size(); ++row)
      fields[row] = rests[row] ? take_cell(*rests[row]) : std::nullopt;
    write_cells(fields, get(duckdb_v2_vector_get_child, to, i));
  }
}

class cell_reader {
 public:
  cell_reader(duckdb_v2_vector_handle from, bool is_key) : layout_(find_cell_layout(from)), is_key_(is_key) {
    call(duckdb_v2_vector_flatten, from);
    view_ = get(duckdb_v2_vector_get_view, from);
    if (layout_.shape != cell_shape::list && layout_.shape != cell_shape::structure) return;
    for (std::size_t i = 0; i < get(duckdb_v2_vector_get_child_count, from); ++i)
      children_.emplace_back(get(duckdb_v2_vector_get_child, from, i), is_key);
  }

  template <typename T>
  [[nodiscard]] const T& at(std::size_t row) const {
    return static_cast<const T*>(view_.data)[row];
  }

  void append(std::size_t row, std::string& to) const {
    if (view_.validity != nullptr && ((view_.validity[row / 64] >> (row % 64)) & 1U) == 0)
      return append_cell(to, std::nullopt);
    switch (layout_.shape) {
      case cell_shape::fixed:
        return append_cell(to, std::string_view(&at<char>(row * layout_.size_bytes), layout_.size_bytes));
      case cell_shape::float32:
        return append_fixed_cell(to, normalize_float(at<float>(row)));
      case cell_shape::float64:
        return append_fixed_cell(to, normalize_float(at<double>(row)));
      case cell_shape::interval:
        return append_fixed_cell(to, normalize_interval(at<interval>(row)));
      case cell_shape::string: {
        const auto& stored = at<duckdb_v2_bytes>(row).value;
        const std::size_t length = stored.inlined.length;
        const bool is_inlined = length <= sizeof stored.inlined.inlined;
        return append_cell(to, std::string_view(is_inlined ? stored.inlined.inlined : stored.pointer.ptr, length));
      }
      case cell_shape::list:
      case cell_shape::structure:
        return append_cell(to, read_nested(row));
    }
  }

 private:
  struct interval {
    std::int32_t months;
    std::int32_t days;
    std::int64_t microseconds;
  };

  template <typename T>
  [[nodiscard]] T normalize_float(T number) const {
    if (std::isnan(number)) return std::numeric_limits<T>::quiet_NaN();
    return is_key_ && number == 0 ? T{0} : number;
  }

  /// SQL equates a month with 30 days, and a day with 24 hours.
  [[nodiscard]] interval normalize_interval(const interval& from) const {
    if (!is_key_) return from;
    constexpr std::int64_t day_us = std::int64_t{86'400} * 1'000'000;
    const auto total_us = (__int128_t{from.months} * 30 + from.days) * day_us + from.microseconds;
    const __int128_t days = total_us / day_us;
    const auto rest_us = static_cast<std::int64_t>(total_us % day_us);
    if (days == static_cast<std::int32_t>(days)) return {0, static_cast<std::int32_t>(days), rest_us};
    return {static_cast<std::int32_t>(days / 30), static_cast<std::int32_t>(days % 30), rest_us};
  }

  [[nodiscard]] std::string read_nested(std::size_t row) const {
    std::string content;
    if (layout_.shape == cell_shape::structure) {
      for (const cell_reader& field : children_) field.append(row, content);
    } else {
      const auto& list = at<duckdb_v2_list_entry>(row);
      for (std::size_t i = 0; i < list.length; ++i) children_[0].append(list.offset + i, content);
    }
    return content;
  }

  cell_layout layout_;
  bool is_key_;
  duckdb_v2_vector_view view_{};
  std::vector<cell_reader> children_;
};

}  // namespace

void write_cells(std::span<const cell_content> from, duckdb_v2_vector_handle to) {
  call(duckdb_v2_vector_set_size, to, from.size());
  if (from.empty()) return;
  const cell_layout layout = find_cell_layout(to);
  if (layout.shape == cell_shape::string) {
    write_string_cells(from, to);
  } else if (layout.shape == cell_shape::list) {
    write_list_cells(from, to);
  } else if (layout.shape == cell_shape::structure) {
    write_structure_cells(from, to);
  } else {
    auto* const data = static_cast<char*>(get(duckdb_v2_vector_get_data_mutable, to));
    std::memset(data, 0, from.size() * layout.size_bytes);
    for (std::size_t row = 0; row < from.size(); ++row) {
      if (!from[row]) continue;
      if (from[row]->size() != layout.size_bytes) throw error{errc::malformed, "a stored value has the wrong size"};
      from[row]->copy(data + row * layout.size_bytes, layout.size_bytes);
    }
  }
  for (std::size_t row = 0; row < from.size(); ++row) {
    if (!from[row]) call(duckdb_v2_vector_set_null, to, row);
  }
}

void write_packed_cells(std::string_view from, duckdb_v2_vector_handle to) {
  const std::size_t size_bytes = find_cell_layout(to).size_bytes;
  if (size_bytes == 0 || from.size() % size_bytes != 0)
    throw error{errc::malformed, "a stored value has the wrong size"};
  call(duckdb_v2_vector_set_size, to, from.size() / size_bytes);
  from.copy(static_cast<char*>(get(duckdb_v2_vector_get_data_mutable, to)), from.size());
}

void read_rows(duckdb_v2_data_chunk_handle from, std::size_t key_count, row_batch& to) {
  std::vector<cell_reader> columns;
  for (std::size_t i = 0; i < get(duckdb_v2_data_chunk_get_vector_count, from); ++i)
    columns.emplace_back(get(duckdb_v2_data_chunk_get_vector, from, i), i < key_count);
  const std::size_t rows = get(duckdb_v2_data_chunk_get_size, from);
  for (std::size_t row = 0; row < rows; ++row) {
    for (std::size_t i = 0; i + 1 < columns.size(); ++i) columns[i].append(row, to.open_row());
    to.finish_row(columns.back().at<std::int64_t>(row));
  }
}

void check_storable(duckdb_v2_vector_handle vector) {
  const cell_reader unused(vector, false);
}

}  // namespace moldau::sql::duck
