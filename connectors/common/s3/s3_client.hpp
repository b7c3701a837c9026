#pragma once

#include <cstdint>
#include <ctime>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/http/http_client.hpp"
#include "credential_cache.hpp"
#include "moldau/connect/connector.hpp"
#include "moldau/core/bytes.hpp"
#include "object_store.hpp"

namespace moldau::connectors::s3 {

struct s3_options {
  std::string bucket;
  std::string region;
  /// Has one URL, with the bucket's name in the host unless `has_bucket_in_path`.
  http_options http;
  bool has_bucket_in_path = true;
  credential_options access;
  /// For requests that create an object: encryption and access control.
  http_headers creation_headers;
  /// For requests that carry an object's bytes: the customer's encryption key.
  http_headers content_headers;
  bool sends_digest = false;
  bool writes_conditionally = true;
  std::int64_t retries = 3;
  std::int64_t backoff_ms = 200;
};

/// Speaks S3's REST protocol, and retries transient failures `s3_options::retries` times.
class s3_client final : public object_store {
 public:
  /// `context` ends requests and waits when the task stops. Without one, nothing is retried.
  s3_client(s3_options options, const connect::worker_context* context);

  result<object_page> list(const std::string& prefix, const std::string& token, int keys_max) override;
  result<small_object> get(const std::string& key) override;
  result<std::string> get_range(const listed_object& object, std::int64_t from, std::int64_t size) override;
  result<std::string> replace(const std::string& key, std::string_view body, const std::string& etag) override;
  result<void> tag(const std::string& key, const object_tags& tags) override;
  result<std::string> create_upload(const std::string& key) override;
  result<std::string> upload_part(const upload_handle& upload, std::size_t number, std::string_view body) override;
  result<void> complete_upload(const upload_handle& upload, const std::vector<std::string>& part_etags) override;
  result<void> abort_upload(const upload_handle& upload) override;
  result<std::vector<upload_handle>> list_uploads(const std::string& prefix) override;

  /// Writes the object whether or not it exists.
  result<void> put(const std::string& key, std::string_view body);
  /// Takes a piece of a range, and its position in the range. A retry begins at 0 again.
  using range_receiver = std::function<void(std::uint64_t position, bytes_view piece)>;
  /// Passes exactly `size_bytes` to `receive`, as they arrive.
  result<void> read_range(const std::string& key, std::uint64_t from, std::uint64_t size_bytes, range_receiver receive);
  /// A missing object is no error.
  result<void> remove(const std::string& key);

  /// The setting that the last failed request points at, for validation.
  [[nodiscard]] const std::string& suspect_key() const { return suspect_key_; }

 private:
  struct call {
    /// S3's name of the operation, for messages.
    const char* action;
    const char* method;
    std::string key = {};
    std::vector<std::pair<std::string, std::string>> query = {};
    http_headers headers = {};
    std::string_view body = {};
    /// Receives a successful response's body, which must have `range_bytes`.
    range_receiver receive = {};
    std::uint64_t range_bytes = 0;
  };

  result<http_response> send(const call& what);
  result<http_response> send_once(const call& what, bool corrects_clock = true);
  [[nodiscard]] credential_environment make_credential_environment();
  [[nodiscard]] error explain(const call& what, const http_response& response);
  [[nodiscard]] std::unexpected<error> unexpected_response(const char* action) const;

  s3_options options_;
  const connect::worker_context* context_;
  std::unique_ptr<http_client> http_;
  /// Has short timeouts, and isn't cancelled by a stop.
  std::unique_ptr<http_client> cleanup_http_;
  credential_cache credentials_;
  /// Set until a request succeeds. A role gives new credentials every time, so a rejection gets only one more attempt.
  bool has_replaced_credentials_ = false;
  std::string suspect_key_;
  /// Added to the time of signatures, once the server has refused one for its time.
  std::time_t clock_offset_s_ = 0;
};

/// The base64 of an MD5 hash, as S3's headers have it.
[[nodiscard]] std::string md5_base64(std::string_view bytes);

using store_factory = std::function<std::unique_ptr<object_store>(const s3_options&, const connect::worker_context*)>;
[[nodiscard]] std::unique_ptr<object_store> make_s3_client(const s3_options& options,
                                                           const connect::worker_context* context);

}  // namespace moldau::connectors::s3
