#include <bit>
#include <limits>

#include "common/sql/times.hpp"
#include "core/values/calendar.hpp"
#include "partitioning.hpp"

namespace moldau::connectors::iceberg {
namespace {

constexpr std::int64_t us_per_hour = 3'600'000'000;

std::uint32_t bucket_hash(type_kind kind, const scalar& one) {
  if (has_bytes(kind)) return murmur3(one.bytes);
  if (kind == type_kind::decimal) return murmur3(big_endian(one.integer));
  const auto number = static_cast<std::int64_t>(one.integer);
  return murmur3({reinterpret_cast<const char*>(&number), sizeof number});
}

std::optional<scalar> truncated(const field& source, const scalar& one, std::int32_t width) {
  if (has_bytes(source.kind))
    return scalar{.bytes = prefix_of(source.kind, one.bytes, static_cast<std::size_t>(width))};
  const int128 out = one.integer - (one.integer % width + width) % width;
  const bool fits = source.kind == type_kind::decimal ? fits_precision(out, source.precision)
                    : source.kind == type_kind::int32 ? out >= std::numeric_limits<std::int32_t>::min()
                                                      : out >= std::numeric_limits<std::int64_t>::min();
  return fits ? std::optional(scalar{.integer = out}) : std::nullopt;
}

}  // namespace

std::uint32_t murmur3(std::string_view bytes) {
  const auto scrambled = [](std::uint32_t block) { return std::rotl(block * 0xcc9e2d51U, 15) * 0x1b873593U; };
  std::uint32_t hash = 0;
  const char* from = bytes.data();
  for (std::size_t i = 0; i < bytes.size() / 4; ++i) {
    hash = std::rotl(hash ^ scrambled(take_number<std::uint32_t>(from)), 13) * 5 + 0xe6546b64U;
  }
  std::uint32_t tail = 0;
  if (bytes.size() % 4 != 0) std::memcpy(&tail, from, bytes.size() % 4);
  hash ^= scrambled(tail) ^ static_cast<std::uint32_t>(bytes.size());
  hash = (hash ^ (hash >> 16U)) * 0x85ebca6bU;
  hash = (hash ^ (hash >> 13U)) * 0xc2b2ae35U;
  return hash ^ (hash >> 16U);
}

bool partition_transform::accepts(const field& source) const {
  const type_kind type = source.kind;
  const bool is_instant = type == type_kind::timestamp || type == type_kind::timestamptz;
  switch (kind) {
    case transform_kind::identity:
      // Iceberg's Java library 1.12 misreads a manifest with a fixed as its partition value.
      return !source.is_nested() && type != type_kind::fixed;
    case transform_kind::always_null:
      return !source.is_nested();
    case transform_kind::bucket:
      return !source.is_nested() && !source.is_floating() && type != type_kind::boolean;
    case transform_kind::truncate:
      return type == type_kind::int32 || type == type_kind::int64 || type == type_kind::decimal ||
             type == type_kind::string || type == type_kind::binary;
    default:
      return is_instant || (type == type_kind::date && kind != transform_kind::hour);
  }
}

std::optional<scalar> partition_transform::apply(const field& source, const scalar& one) const {
  if (kind == transform_kind::identity) return one;
  if (kind == transform_kind::truncate) return truncated(source, one, parameter);
  if (kind == transform_kind::bucket) {
    return scalar{.integer = (bucket_hash(source.kind, one) & 0x7fffffffU) % static_cast<std::uint32_t>(parameter)};
  }
  const auto number = static_cast<std::int64_t>(one.integer);
  if (kind == transform_kind::hour) {
    const std::int64_t hours = values::floor_div(number, us_per_hour);
    return std::in_range<std::int32_t>(hours) ? std::optional(scalar{.integer = hours}) : std::nullopt;
  }
  const std::int64_t days = source.kind == type_kind::date ? number : values::floor_div(number, sql::us_per_day);
  if (kind == transform_kind::day) return scalar{.integer = days};
  const values::civil_date date = values::to_civil(days);
  const std::int64_t years = date.year - 1970;
  return scalar{.integer = kind == transform_kind::year ? years : years * 12 + date.month - 1};
}

}  // namespace moldau::connectors::iceberg
