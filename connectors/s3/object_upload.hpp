#pragma once

#include <cstddef>
#include <cstdint>
#include <future>
#include <memory>
#include <string>
#include <string_view>

#include "commit_record.hpp"
#include "common/s3/object_store.hpp"
#include "object_format.hpp"

namespace moldau::connectors::s3 {

class object_upload;

/// The state that the uploads of one task share. It must outlive them.
struct upload_pool {
  std::unique_ptr<object_store> store;
  /// Sends one full part at a time, while the task fills the next.
  std::unique_ptr<object_store> background_store;
  std::launch background_policy = std::launch::async;
  object_upload* background_user = nullptr;
  /// The memory of the last part, for the next one.
  std::string spare_buffer;
  /// The memory of all open objects, without the spare buffer and the part that is being sent.
  std::size_t held_bytes = 0;
};

/// One open object: encodes records and uploads them in parts. A call that failed with a retriable error can be
/// repeated.
class object_upload {
 public:
  /// `sweeps_key`: abort older uploads of this key first.
  object_upload(upload_pool& pool, std::string key, std::unique_ptr<object_encoder> encoder, bool sweeps_key);
  object_upload(const object_upload&) = delete;
  object_upload& operator=(const object_upload&) = delete;
  ~object_upload();

  /// Makes no request.
  result<void> add(const connect::value& one, std::string_view prepared, std::int64_t offset);
  /// Starts to upload the buffered bytes as a part.
  result<void> send_part();
  /// Frees memory without ending the object. Returns false if it can't.
  result<bool> shrink();
  /// Uploads the rest. No record may follow.
  result<void> finish();
  /// Aborts the upload, if it has begun.
  result<void> abort();

  [[nodiscard]] std::size_t buffered_bytes() const { return buffer_.size(); }
  [[nodiscard]] std::size_t held_bytes() const { return held_bytes_; }
  [[nodiscard]] const finished_upload& summary() const { return summary_; }

 private:
  result<void> begin();
  /// Waits for the background request. A part that failed stays in `sending_`.
  void collect();
  /// Makes sure that `sending_` is uploaded.
  result<void> settle();
  void accept_part(std::string etag);
  void count_memory();

  upload_pool& pool_;
  /// Null once the object is finished.
  std::unique_ptr<object_encoder> encoder_;
  bool sweeps_key_;
  finished_upload summary_;
  std::string buffer_;
  std::string sending_;
  std::future<result<std::string>> background_;
  std::size_t held_bytes_ = 0;
};

}  // namespace moldau::connectors::s3
