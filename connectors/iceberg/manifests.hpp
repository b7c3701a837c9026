#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "data_file.hpp"
#include "partitioning.hpp"

/// Manifests and manifest lists of format version 2.
namespace moldau::connectors::iceberg {

/// The values of one partition field in a manifest.
struct partition_summary {
  bool contains_null = false;
  std::optional<bool> contains_nan = {};
  std::optional<std::string> lower_bound = {};
  std::optional<std::string> upper_bound = {};
};

/// An entry of a manifest list.
struct manifest_file {
  std::string location = {};
  std::int64_t size_bytes = 0;
  std::int64_t spec_id = 0;
  /// 0: data files; 1: delete files.
  std::int64_t content = 0;
  std::int64_t sequence_number = 0;
  std::int64_t min_sequence_number = 0;
  std::int64_t added_snapshot_id = 0;
  std::int64_t added_files = 0;
  std::int64_t existing_files = 0;
  std::int64_t deleted_files = 0;
  std::int64_t added_rows = 0;
  std::int64_t existing_rows = 0;
  std::int64_t deleted_rows = 0;
  std::optional<std::vector<partition_summary>> partitions = {};
  std::optional<std::string> key_metadata = {};
};

/// Ends the names of the sink's manifests. Other writers number theirs.
inline constexpr std::string_view manifest_suffix = "-m.avro";

struct encoded_manifest {
  std::string bytes;
  /// Without a location or sequence numbers.
  manifest_file description;
};

/// A manifest of new files, which inherit their sequence numbers from the list. With `equality_ids` they are equality
/// deletes.
[[nodiscard]] result<encoded_manifest> encode_manifest(const table_schema& columns, const partition_spec& spec,
                                                       std::int64_t snapshot_id, std::span<const data_file> files,
                                                       std::span<const std::int32_t> equality_ids);

/// `metadata` describes the snapshot.
[[nodiscard]] result<std::string> encode_manifest_list(std::span<const manifest_file> manifests,
                                                       connect::properties metadata);
/// Errors are fatal.
[[nodiscard]] result<std::vector<manifest_file>> decode_manifest_list(std::string_view bytes);

}  // namespace moldau::connectors::iceberg
