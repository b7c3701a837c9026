#include "data_file.hpp"

#include <algorithm>
#include <array>
#include <type_traits>
#include <utility>

#include "common/assert.hpp"
#include "scalar.hpp"

namespace moldau::connectors::iceberg {
namespace {

using parquet_format::column_batch;
using parquet_format::logical_type;
using parquet_format::physical_type;
using parquet_format::repetition;
using parquet_format::schema_node;

/// The values that go to the Parquet writer at once.
constexpr std::size_t batch_values = 64U << 10U;
/// The rows that are split at once, column by column. They should fit the processor's cache.
constexpr std::size_t block_rows = 128;
constexpr std::int32_t int32_digits = 9;
constexpr std::int32_t int64_digits = 18;

std::pair<physical_type, logical_type> parquet_types(const field& column) {
  switch (column.kind) {
    case type_kind::boolean:
      return {physical_type::boolean, logical_type::none};
    case type_kind::int32:
      return {physical_type::int32, logical_type::none};
    case type_kind::int64:
      return {physical_type::int64, logical_type::none};
    case type_kind::float32:
      return {physical_type::float32, logical_type::none};
    case type_kind::float64:
      return {physical_type::float64, logical_type::none};
    case type_kind::date:
      return {physical_type::int32, logical_type::date};
    case type_kind::time:
      return {physical_type::int64, logical_type::time};
    case type_kind::timestamp:
      return {physical_type::int64, logical_type::timestamp};
    case type_kind::timestamptz:
      return {physical_type::int64, logical_type::utc_timestamp};
    case type_kind::string:
      return {physical_type::byte_array, logical_type::string};
    case type_kind::uuid:
      return {physical_type::fixed, logical_type::uuid};
    case type_kind::binary:
      return {physical_type::byte_array, logical_type::none};
    case type_kind::fixed:
      return {physical_type::fixed, logical_type::none};
    case type_kind::decimal:
      if (column.precision > int64_digits) return {physical_type::fixed, logical_type::decimal};
      return {column.precision > int32_digits ? physical_type::int64 : physical_type::int32, logical_type::decimal};
    case type_kind::list:
      return {physical_type::group, logical_type::list};
    case type_kind::map:
      return {physical_type::group, logical_type::map};
    default:
      return {physical_type::group, logical_type::none};
  }
}

/// Splits rows into Parquet's leaf columns with their definition and repetition levels, and collects metrics.
class row_shredder {
 public:
  row_shredder(const field& root, const write_options& options) : options_(options) {
    schema_ = plan(root, root_, 0);
    schema_.name = "table";
    schema_.field_id = -1;
    batches_.resize(leaves_.size());
  }

  [[nodiscard]] const schema_node& parquet_schema() const { return schema_; }
  [[nodiscard]] bool is_full() const { return value_count_ >= batch_values; }

  /// Takes up to `block_rows`.
  void add(std::span<const char* const> rows) {
    MOLDAU_CONNECTOR_ASSERT(rows.size() <= block_rows && root_.column->is_required);
    std::array<const char*, block_rows> positions{};
    std::ranges::copy(rows, positions.begin());
    for (const node& column : root_.children) add_column(column, std::span(positions).first(rows.size()));
  }

  result<void> move_to(parquet_format::column_file& file) {
    if (std::exchange(value_count_, 0) > 0) MOLDAU_TRY(file.append(batches_));
    for (column_batch& batch : batches_) {
      batch.definition_levels.clear();
      batch.repetition_levels.clear();
      batch.values.clear();
      batch.byte_arrays.clear();
    }
    return {};
  }

  [[nodiscard]] std::vector<column_metrics> metrics() const {
    std::vector<column_metrics> out;
    for (const leaf& one : leaves_) {
      if (!one.mode.has_counts) continue;
      out.push_back({.field_id = one.column->id, .null_count = one.null_count});
      if (one.column->is_floating()) out.back().nan_count = one.range.nan_count();
      if (one.mode.bound_length_max == 0) continue;
      out.back().lower_bound = one.range.lower_bound(one.mode.bound_length_max);
      out.back().upper_bound = one.range.upper_bound(one.mode.bound_length_max);
    }
    return out;
  }

 private:
  struct node {
    const field* column = nullptr;
    std::size_t first_leaf = 0;
    std::size_t end_leaf = 0;
    /// The repetition level of a list's or a map's later items.
    std::int16_t item_level = 0;
    std::vector<node> children;
  };
  struct leaf {
    const field* column;
    physical_type physical;
    std::int32_t length;
    metrics_mode mode;
    value_range range;
    std::int64_t null_count = 0;
  };

  schema_node plan(const field& column, node& to, int repetition_level) {
    const auto [physical, logical] = parquet_types(column);
    schema_node out{.name = column.name,
                    .field_id = column.id,
                    .repeats = column.is_required ? repetition::required : repetition::optional,
                    .physical = physical,
                    .logical = logical,
                    .precision = column.precision,
                    .scale = column.scale};
    if (physical == physical_type::fixed)
      out.length = column.length > 0 ? column.length : decimal_length(column.precision);
    const bool is_repeated = column.kind == type_kind::list || column.kind == type_kind::map;
    to.column = &column;
    to.first_leaf = leaves_.size();
    to.item_level = static_cast<std::int16_t>(repetition_level + (is_repeated ? 1 : 0));
    for (const field& child : column.children)
      out.children.push_back(plan(child, to.children.emplace_back(), to.item_level));
    if (is_repeated) {
      const char* const name = column.kind == type_kind::list ? "list" : "key_value";
      out.children = {{.name = name, .repeats = repetition::repeated, .children = out.children}};
    } else if (!column.is_nested()) {
      const auto own = options_.column_metrics.find(column.id);
      const metrics_mode mode = own == options_.column_metrics.end() ? options_.default_metrics : own->second;
      leaves_.push_back({&column, physical, out.length, repetition_level > 0 ? metrics_mode{false, 0} : mode,
                         value_range(column.kind)});
    }
    to.end_leaf = leaves_.size();
    return out;
  }

  /// Reads a top-level column at each of `positions`, and moves them past it.
  void add_column(const node& at, std::span<const char*> positions) {
    switch (at.column->kind) {
      case type_kind::boolean:
        return add_numbers<std::uint8_t>(at.first_leaf, positions);
      case type_kind::int32:
      case type_kind::date:
        return add_numbers<std::int32_t>(at.first_leaf, positions);
      case type_kind::int64:
      case type_kind::time:
      case type_kind::timestamp:
      case type_kind::timestamptz:
        return add_numbers<std::int64_t>(at.first_leaf, positions);
      case type_kind::float64:
        return add_numbers<double>(at.first_leaf, positions);
      default:
        for (const char*& from : positions) shred(at, from, 0, 0);
    }
  }

  /// As `shred`, for a top-level column whose values have the same bytes in a row and in Parquet.
  template <typename Number>
  void add_numbers(std::size_t index, std::span<const char*> positions) {
    leaf& to = leaves_[index];
    column_batch& batch = batches_[index];
    const bool is_optional = !to.column->is_required;
    const std::size_t first = batch.definition_levels.size();
    batch.definition_levels.resize(first + positions.size(), is_optional ? 1 : 0);
    batch.repetition_levels.resize(first + positions.size());
    value_count_ += positions.size();
    std::array<Number, block_rows> all{};
    std::size_t count = 0;
    for (std::size_t i = 0; i < positions.size(); ++i) {
      if (is_optional && *positions[i]++ == '\0') {
        batch.definition_levels[first + i] = 0;
        ++to.null_count;
      } else {
        all[count++] = take_number<Number>(positions[i]);
      }
    }
    batch.values.append(reinterpret_cast<const char*>(all.data()), count * sizeof(Number));
    if (!to.mode.has_counts || count == 0) return;
    if constexpr (std::is_floating_point_v<Number>) {
      for (const Number one : std::span(all).first(count)) to.range.add({.real = one});
    } else {
      to.range.add({.integer = std::ranges::min(std::span(all).first(count))});
      to.range.add({.integer = std::ranges::max(std::span(all).first(count))});
    }
  }

  void add_levels(std::size_t index, int definition, int repeats) {
    batches_[index].definition_levels.push_back(static_cast<std::int16_t>(definition));
    batches_[index].repetition_levels.push_back(static_cast<std::int16_t>(repeats));
    ++value_count_;
  }

  void add_absent(const node& at, int definition, int repeats) {
    for (std::size_t i = at.first_leaf; i < at.end_leaf; ++i) {
      add_levels(i, definition, repeats);
      ++leaves_[i].null_count;
    }
  }

  void add_value(std::size_t index, const char*& from) {
    leaf& to = leaves_[index];
    column_batch& batch = batches_[index];
    const type_kind kind = to.column->kind;
    const scalar one = take_scalar(from, kind);
    if (to.mode.has_counts) to.range.add(one);
    if (to.physical == physical_type::byte_array) {
      batch.byte_arrays.push_back(one.bytes);
    } else if (has_bytes(kind)) {
      batch.values += one.bytes;
    } else if (kind != type_kind::decimal) {
      append_scalar(batch.values, kind, one);
    } else if (to.physical == physical_type::fixed) {
      batch.values += big_endian(one.integer, to.length);
    } else {
      append_scalar(batch.values, to.physical == physical_type::int32 ? type_kind::int32 : type_kind::int64, one);
    }
  }

  void shred(const node& at, const char*& from, int definition, int repeats) {
    if (!at.column->is_required) {
      if (*from++ == '\0') return add_absent(at, definition, repeats);
      ++definition;
    }
    if (!at.column->is_nested()) {
      add_levels(at.first_leaf, definition, repeats);
      return add_value(at.first_leaf, from);
    }
    if (at.column->kind == type_kind::structure) {
      for (const node& child : at.children) shred(child, from, definition, repeats);
      return;
    }
    const auto size = take_number<std::uint32_t>(from);
    if (size == 0) return add_absent(at, definition, repeats);
    for (std::uint32_t i = 0; i < size; ++i) {
      for (const node& child : at.children) shred(child, from, definition + 1, i == 0 ? repeats : at.item_level);
    }
  }

  const write_options& options_;
  node root_;
  schema_node schema_;
  std::vector<leaf> leaves_;
  std::vector<column_batch> batches_;
  std::size_t value_count_ = 0;
};

}  // namespace

result<encoded_file> encode_file(const field& root, std::span<const char* const> rows, const write_options& options,
                                 parquet_format::column_file_factory open) {
  row_shredder shredder(root, options);
  MOLDAU_TRY_ASSIGN(const auto file, open(shredder.parquet_schema(), options.codec, options.compression_level));
  for (std::size_t first = 0; first < rows.size(); first += block_rows) {
    shredder.add(rows.subspan(first, std::min(block_rows, rows.size() - first)));
    if (shredder.is_full()) MOLDAU_TRY(shredder.move_to(*file));
  }
  MOLDAU_TRY(shredder.move_to(*file));
  MOLDAU_TRY_ASSIGN(std::string bytes, file->finish());
  data_file description{
      .record_count = std::ssize(rows), .size_bytes = std::ssize(bytes), .metrics = shredder.metrics()};
  return encoded_file{std::move(bytes), std::move(description)};
}

}  // namespace moldau::connectors::iceberg
