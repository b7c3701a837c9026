#include "server/tiering/object_keys.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace moldau::tiering {
namespace {

/// With the id, a folder's name stays within the 255 bytes of a file system.
constexpr std::size_t name_bytes_max = 200;
constexpr std::size_t number_digits = 10;
constexpr std::size_t attempt_digits = 16;

}  // namespace

std::string cluster_folder(std::string_view cluster_id) {
  // A cluster's id can be any text. The topic's random id keeps clusters apart even if their ids are equal.
  std::string cluster(cluster_id.substr(0, name_bytes_max));
  const auto is_unsafe = [](char c) {
    return (c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && c != '-';
  };
  std::ranges::replace_if(cluster, is_unsafe, '_');
  return cluster + "/";
}

std::string topic_folder(std::string_view cluster_id, std::string_view topic, const topic_id& id) {
  return fmt::format("{}{}-{}/", cluster_folder(cluster_id), topic.substr(0, name_bytes_max), id.to_string());
}

std::string partition_folder(std::string_view cluster_id, std::string_view topic, const topic_id_partition& id) {
  return fmt::format("{}{}/", topic_folder(cluster_id, topic, id.topic), id.partition.value());
}

std::string segment_folder(std::string_view partition_folder, const metadata::remote_segment& segment) {
  return fmt::format("{}{:010}-{:016x}/", partition_folder, segment.number, segment.attempt);
}

std::optional<metadata::remote_segment> parse_segment_key(std::string_view partition_folder, std::string_view key) {
  if (key.size() <= partition_folder.size() + number_digits + 1 + attempt_digits) return std::nullopt;
  const char* const number = key.data() + partition_folder.size();
  const char* const attempt = number + number_digits + 1;
  metadata::remote_segment out;
  std::from_chars(number, number + number_digits, out.number);
  std::from_chars(attempt, attempt + attempt_digits, out.attempt, 16);
  if (out.number < 0 || !key.starts_with(segment_folder(partition_folder, out))) return std::nullopt;
  return out;
}

}  // namespace moldau::tiering
