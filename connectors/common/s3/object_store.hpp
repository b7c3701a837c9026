#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "moldau/core/result.hpp"

namespace moldau::connectors::s3 {

/// The error of a conditional request whose object has changed.
inline constexpr errc precondition_failed = errc::locked;
/// The error for an object in an archive storage class, which must be restored before it can be read.
inline constexpr errc object_archived = errc::policy_violation;

/// S3's limits. Only the last part of an upload may be smaller than `part_bytes_min`.
inline constexpr std::size_t part_bytes_min = 5U << 20U;
inline constexpr std::size_t parts_max = 10'000;
inline constexpr std::size_t key_bytes_max = 1024;

struct listed_object {
  std::string key;
  std::string etag;
  std::int64_t size_bytes = 0;
};

struct object_page {
  /// Sorted by key.
  std::vector<listed_object> objects;
  /// Empty on the last page.
  std::string next_token;
};

struct small_object {
  std::string body;
  std::string etag;
};

/// A multipart upload. Its object is invisible until the upload is completed.
struct upload_handle {
  std::string key;
  std::string id;
};

using object_tags = std::vector<std::pair<std::string, std::string>>;

/// One bucket. Use it from one thread at a time.
///
/// A missing object or upload is `errc::not_found`. After a retriable error the request may or may not have had its
/// effect. Other errors need a person.
class object_store {
 public:
  virtual ~object_store() = default;

  virtual result<object_page> list(const std::string& prefix, const std::string& token, int keys_max) = 0;
  virtual result<small_object> get(const std::string& key) = 0;
  /// Returns exactly `size` bytes, or `precondition_failed` if the object was replaced since it was listed.
  virtual result<std::string> get_range(const listed_object& object, std::int64_t from, std::int64_t size) = 0;
  /// Writes the object if it still has `etag` (empty: if it doesn't exist). Returns the new ETag.
  virtual result<std::string> replace(const std::string& key, std::string_view body, const std::string& etag) = 0;
  virtual result<void> tag(const std::string& key, const object_tags& tags) = 0;

  /// Returns the upload's id.
  virtual result<std::string> create_upload(const std::string& key) = 0;
  /// Parts count from 1. Returns the part's ETag.
  virtual result<std::string> upload_part(const upload_handle& upload, std::size_t number, std::string_view body) = 0;
  virtual result<void> complete_upload(const upload_handle& upload, const std::vector<std::string>& part_etags) = 0;
  /// Cleans up: one attempt, which is also made while the task stops. A missing upload is no error.
  virtual result<void> abort_upload(const upload_handle& upload) = 0;
  virtual result<std::vector<upload_handle>> list_uploads(const std::string& prefix) = 0;
};

}  // namespace moldau::connectors::s3
