#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/s3/object_store.hpp"

namespace moldau::connectors::s3 {

/// An upload that has all its parts.
struct finished_upload {
  upload_handle upload;
  std::vector<std::string> part_etags;
  std::int64_t size_bytes = 0;
  std::int64_t first_offset = 0;
  std::int64_t last_offset = 0;
  std::int64_t record_count = 0;
};

/// The last batch of one Kafka partition. Storing this in the bucket commits the batch: whoever reads it completes the
/// uploads and goes on after `last_offset`.
struct commit_record {
  /// Counts re-creations of the topic.
  std::int64_t generation = 0;
  std::int64_t first_offset = -1;
  std::int64_t last_offset = -1;
  /// Of the record at `last_offset`. It tells this topic from another of the same name.
  std::int64_t last_timestamp_ms = -1;
  /// Does the same when that record is gone. Empty if it is unknown.
  std::string topic_id = {};
  /// The time that chose the first record's folder, or 0.
  std::int64_t first_time_ms = 0;
  /// An object of the batch before. It tells a lost upload from a folder that somebody emptied.
  std::string previous_key = {};
  /// Empty after the connector's offsets were changed.
  std::vector<finished_upload> uploads = {};

  [[nodiscard]] std::string to_json() const;
};

struct stored_commit {
  commit_record record;
  /// Empty if the bucket has no commit record.
  std::string etag;
};

[[nodiscard]] result<stored_commit> load_commit(object_store& store, const std::string& key);

/// The lowest generation whose names no other topic has used, according to the commit records of all connectors beside
/// `own_prefix`. `name` is a partition's key below that prefix.
[[nodiscard]] result<std::int64_t> find_free_generation(object_store& store, std::string_view own_prefix,
                                                        const std::string& name, std::string_view topic_id);

/// Completes the upload unless that is done. Returns false if both it and its object are gone.
[[nodiscard]] result<bool> publish_upload(object_store& store, const finished_upload& one);

/// Returns -1 if there is no such object.
[[nodiscard]] result<std::int64_t> size_of_object(object_store& store, const std::string& key);

}  // namespace moldau::connectors::s3
