#include "streams/runtime/store_formats.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>

#include "bytes/murmur2.hpp"

namespace moldau::streams {
namespace {

/// The parts of a format's number.
constexpr std::uint32_t source_topic_bit = 0x1;
constexpr std::uint32_t kind_bits = 0xFFE;
constexpr std::uint32_t window_bits = 0xFFFFF000;

bool has_format(const store_spec& store) {
  return !store.format.empty() && (store.logged || !store.in_memory);
}

/// No store's name has a space, so this is no operator's key.
std::uint32_t format_key(const store_spec& store) {
  return operator_key(store.name + " format");
}

std::uint32_t format_number(const store_spec& store) {
  const auto hash = [](std::string_view text) { return static_cast<std::uint32_t>(bytes::murmur2(as_bytes(text))); };
  return (store.source_topic.empty() ? 0 : source_topic_bit) | (hash(store.format) & kind_bits) |
         (store.windows.empty() ? 0 : hash(store.windows) & window_bits);
}

/// Empty if the store can use the committed rows.
std::string describe_format_change(const store_spec& store, std::uint32_t committed) {
  const std::uint32_t changed = committed ^ format_number(store);
  if ((changed & kind_bits) != 0)
    return fmt::format("is now {}, but its rows were written by another kind", store.format);
  if ((changed & window_bits) != 0) {
    return fmt::format("now has {}, but its rows were written with other windows",
                       store.windows.empty() ? "no windows" : store.windows);
  }
  if ((changed & committed & source_topic_bit) != 0) {
    return "now has a changelog of its own, which lacks the rows that optimize() left in its input topic";
  }
  return {};
}

std::uint32_t contents_key(const store_spec& store) {
  return operator_key(store.name + " values");
}

std::uint32_t canonical_keys_key() {
  return operator_key(" canonical keys");
}

value_encoding encoding_of_values(const topology_parts& parts, const serde_ptr& values) {
  if (!values) return value_encoding::unknown;
  if (parts.interpreter) return parts.interpreter->encoding_of(*values);
  if (make_serde<std::string>()->writes_like(*values)) return value_encoding::text;
  if (make_serde<std::int32_t>()->writes_like(*values)) return value_encoding::int32;
  if (make_serde<std::int64_t>()->writes_like(*values)) return value_encoding::int64;
  return make_serde<double>()->writes_like(*values) ? value_encoding::float64 : value_encoding::unknown;
}

/// The encoding is in the lowest byte, and the aggregate in the next. 0 if neither is known.
std::uint32_t contents_number(const topology_parts& parts, const store_spec& store) {
  const auto found = parts.contents.find(store.name);
  if (found == parts.contents.end()) return 0;
  return static_cast<std::uint32_t>(encoding_of_values(parts, found->second.values)) |
         (static_cast<std::uint32_t>(found->second.aggregate) << 8U);
}

/// Empty if the rows can be used, or if that isn't known.
std::string describe_contents_change(std::uint32_t now, std::uint32_t committed) {
  using names = std::array<std::string_view, 6>;
  const auto describe = [](const names& of, std::uint32_t one, std::uint32_t other) {
    if (one == other || std::max(one, other) >= of.size() || of[one].empty() || of[other].empty()) return std::string();
    return fmt::format("now holds {}, but its rows hold {}", of[one], of[other]);
  };
  std::string change = describe({"", "counts", "sums", "minimums", "maximums", "means"}, now >> 8U, committed >> 8U);
  if (!change.empty()) return change;
  return describe({"", "text or JSON", "32-bit integers", "64-bit integers", "64-bit floats", ""}, now & 0xFFU,
                  committed & 0xFFU);
}

}  // namespace

store_formats formats_of(const topology_parts& parts, const std::vector<const store_spec*>& stores) {
  store_formats out;
  for (const store_spec* store : stores) {
    if (!has_format(*store)) continue;
    out[format_key(*store)] = format_number(*store);
    if (const std::uint32_t contents = contents_number(parts, *store); contents != 0) {
      out[contents_key(*store)] = contents;
    }
  }
  // The lowest number is the last to be left out of a full commit.
  if (parts.interpreter && parts.interpreter->uses_canonical_keys()) out[canonical_keys_key()] = 0;
  return out;
}

bool has_canonical_keys(const store_formats& committed) {
  return committed.contains(canonical_keys_key());
}

result<void> check_formats(const topology_parts& parts, const std::vector<const store_spec*>& stores,
                           const store_formats& committed, std::string_view application_id) {
  for (const store_spec* store : stores) {
    if (!has_format(*store)) continue;
    std::string change;
    if (const auto found = committed.find(format_key(*store)); found != committed.end()) {
      change = describe_format_change(*store, found->second);
    }
    if (const auto found = committed.find(contents_key(*store)); found != committed.end() && change.empty()) {
      change = describe_contents_change(contents_number(parts, *store), found->second);
    }
    if (change.empty()) continue;
    return fail(errc::invalid_argument,
                fmt::format("store {} {}: undo the change, give the store a new name, or run `moldau streams reset {}`",
                            store->name, change, application_id));
  }
  return {};
}

}  // namespace moldau::streams
