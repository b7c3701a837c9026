#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"

/// Writes Parquet from columns, for callers that choose the physical types and the field ids. The Parquet plug-in
/// implements this: change `column_file_entry_name` with it.
namespace moldau::connectors::parquet_format {

enum class physical_type : std::uint8_t { group, boolean, int32, int64, float32, float64, byte_array, fixed };
/// Times are in microseconds.
enum class logical_type : std::uint8_t { none, string, uuid, decimal, date, time, timestamp, utc_timestamp, list, map };
enum class repetition : std::uint8_t { required, optional, repeated };

struct schema_node {
  std::string name;
  /// -1: none.
  std::int32_t field_id = -1;
  repetition repeats = repetition::required;
  physical_type physical = physical_type::group;
  logical_type logical = logical_type::none;
  /// Of `fixed`.
  std::int32_t length = -1;
  std::int32_t precision = 0;
  std::int32_t scale = 0;
  std::vector<schema_node> children = {};
};

/// Some rows of one leaf column. Both lists of levels have an entry for each value, null and empty list.
struct column_batch {
  std::vector<std::int16_t> definition_levels;
  std::vector<std::int16_t> repetition_levels;
  /// The values of a fixed width, in the machine's byte order. A boolean takes a byte.
  std::string values;
  std::vector<std::string_view> byte_arrays;
};

/// One file with one row group, built in memory. Errors are fatal.
class column_file {
 public:
  virtual ~column_file() = default;

  /// `columns` has the same rows of each leaf, in the schema's order.
  virtual result<void> append(std::span<const column_batch> columns) = 0;
  virtual result<std::string> finish() = 0;
};

/// `codec` is in lower case.
using column_file_factory = result<std::unique_ptr<column_file>> (*)(const schema_node& root, std::string_view codec,
                                                                     std::optional<int> level);
/// The plug-in's function of this name returns its `column_file_factory`.
inline constexpr const char* column_file_entry_name = "moldau_parquet_columns_1";

}  // namespace moldau::connectors::parquet_format
