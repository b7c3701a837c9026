#include "core/values/zone_file.hpp"

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <utility>

namespace moldau::values {

namespace {

constexpr std::size_t zone_header_bytes = 44;
constexpr std::size_t zone_type_bytes = 6;

std::uint64_t read_zone_number(std::string_view content, std::size_t at, std::size_t size) {
  std::uint64_t out = 0;
  for (const char byte : content.substr(at, size)) out = (out << 8U) | static_cast<unsigned char>(byte);
  return out;
}

/// A header and its data. A file has one with times of 4 bytes, then one with times of 8.
struct zone_block {
  std::size_t leap_seconds = 0;
  std::size_t transitions = 0;
  std::size_t types = 0;
  std::size_t size_bytes = 0;
};

std::optional<zone_block> read_zone_block(std::string_view content, std::size_t time_bytes) {
  if (content.size() < zone_header_bytes || !content.starts_with("TZif")) return std::nullopt;
  const auto count = [&](std::size_t index) { return read_zone_number(content, 20 + (4 * index), 4); };
  zone_block out{.leap_seconds = count(2), .transitions = count(3), .types = count(4)};
  out.size_bytes = zone_header_bytes + count(0) + count(1) + (out.leap_seconds * (time_bytes + 4)) +
                   (out.transitions * (time_bytes + 1)) + (out.types * zone_type_bytes) + count(5);
  if (out.size_bytes > content.size()) return std::nullopt;
  return out;
}

/// Names come from configurations, and must not lead out of the folder or to the machine's own zone.
bool is_zone_name(std::string_view name) {
  constexpr std::string_view allowed = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/_+-";
  return !name.empty() && name[0] >= 'A' && name[0] <= 'Z' && name != "Factory" &&
         name.find_first_not_of(allowed) == std::string_view::npos;
}

}  // namespace

std::optional<zone_file> parse_zone_file(std::string_view content) {
  const auto old_block = read_zone_block(content, 4);
  if (!old_block) return std::nullopt;
  content.remove_prefix(old_block->size_bytes);
  const auto block = read_zone_block(content, 8);
  if (!block || block->types == 0 || block->leap_seconds != 0) return std::nullopt;
  const std::size_t indexes_at = zone_header_bytes + (block->transitions * 8);
  const std::size_t types_at = indexes_at + block->transitions;
  const auto offset_of = [&](std::size_t type) {
    return static_cast<std::int32_t>(read_zone_number(content, types_at + (type * zone_type_bytes), 4));
  };

  zone_file out{.offsets_s = {offset_of(0)}};
  for (std::size_t i = 0; i < block->transitions; ++i) {
    const std::size_t type = read_zone_number(content, indexes_at + i, 1);
    if (type >= block->types) return std::nullopt;
    out.transitions_s.push_back(static_cast<std::int64_t>(read_zone_number(content, zone_header_bytes + (i * 8), 8)));
    out.offsets_s.push_back(offset_of(type));
  }
  const std::string_view footer = content.substr(block->size_bytes);
  if (footer.size() < 2 || footer.front() != '\n' || footer.back() != '\n') return std::nullopt;
  if (!std::ranges::is_sorted(out.transitions_s)) return std::nullopt;
  out.footer = footer.substr(1, footer.size() - 2);
  return out;
}

result<zone_file> read_zone_file(const std::string& name) {
  const char* const chosen = std::getenv("TZDIR");  // NOLINT(concurrency-mt-unsafe): set before threads start
  const std::string folder = chosen != nullptr && *chosen != '\0' ? chosen : "/usr/share/zoneinfo";
  std::ostringstream content;
  if (!is_zone_name(name) || !(content << std::ifstream(folder + "/" + name, std::ios::binary).rdbuf())) {
    return fail(errc::invalid_config,
                "There is no time zone " + name + " on this machine (package tzdata, folder " + folder + ")");
  }
  auto parsed = parse_zone_file(content.view());
  if (!parsed) {
    return fail(errc::invalid_config,
                "The time zone file " + folder + "/" + name + " is damaged or counts leap seconds");
  }
  return std::move(*parsed);
}

}  // namespace moldau::values
