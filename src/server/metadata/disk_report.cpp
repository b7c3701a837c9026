#include "server/metadata/disk_report.hpp"

#include <algorithm>
#include <array>

namespace moldau::metadata {
namespace {

/// A row is a directory's id, and one byte for its pace.
constexpr std::size_t pace_at = 16;

}  // namespace

std::vector<std::byte> encode_disk_reports(std::span<const disk_report> reports) {
  std::vector<std::byte> out;
  for (const disk_report& one : reports) {
    out.append_range(one.directory.bytes());
    out.push_back(static_cast<std::byte>(one.pace));
  }
  return out;
}

std::vector<disk_report> decode_disk_reports(bytes_view bytes) {
  std::vector<disk_report> out;
  for (; bytes.size() > pace_at; bytes = bytes.subspan(pace_at + 1)) {
    if (bytes[pace_at] > static_cast<std::byte>(disk_pace::crawling)) continue;
    std::array<std::byte, pace_at> id{};
    std::ranges::copy(bytes.first(pace_at), id.begin());
    out.push_back({.directory = directory_id(id), .pace = static_cast<disk_pace>(bytes[pace_at])});
  }
  return out;
}

}  // namespace moldau::metadata
