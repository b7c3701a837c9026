#include "s3_client.hpp"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <pugixml.hpp>
#include <random>
#include <set>
#include <stdexcept>

#include "common/assert.hpp"
#include "common/http/url.hpp"
#include "core/values/backoff.hpp"
#include "core/values/base64.hpp"
#include "s3_xml.hpp"
#include "signature.hpp"

namespace moldau::connectors::s3 {
namespace {

constexpr std::int64_t backoff_max_ms = 20'000;
constexpr std::int64_t cleanup_timeout_ms = 2000;

/// The codes that the AWS SDKs retry whatever the status, and S3's own for a request that can be repeated.
constexpr std::string_view transient_codes[] = {"BadDigest",
                                                "BandwidthLimitExceeded",
                                                "ConditionalRequestConflict",
                                                "EC2ThrottledException",
                                                "IncompleteBody",
                                                "InternalError",
                                                "LimitExceededException",
                                                "OperationAborted",
                                                "PriorRequestNotComplete",
                                                "ProvisionedThroughputExceededException",
                                                "RequestLimitExceeded",
                                                "RequestThrottled",
                                                "RequestThrottledException",
                                                "RequestTimeout",
                                                "RequestTimeoutException",
                                                "SlowDown",
                                                "ThrottledException",
                                                "Throttling",
                                                "ThrottlingException",
                                                "TooManyRequestsException",
                                                "TransactionInProgressException"};

bool is_transient_code(std::string_view code) {
  // S3 passes on the errors of its key service with a prefix.
  if (code.starts_with("KMS.")) code.remove_prefix(4);
  return std::ranges::find(transient_codes, code) != std::end(transient_codes);
}

/// The seconds by which the server's clock is ahead of ours.
std::optional<std::time_t> clock_difference_s(const http_response& response) {
  std::tm fields{};
  if (strptime(std::string(response.header("date")).c_str(), "%a, %d %b %Y %H:%M:%S", &fields) == nullptr) return {};
  return timegm(&fields) - std::time(nullptr);
}

http_headers joined_headers(http_headers first, const http_headers& second) {
  first.insert(first.end(), second.begin(), second.end());
  return first;
}

bool is_one_of(std::string_view code, std::initializer_list<std::string_view> codes) {
  return std::ranges::find(codes, code) != codes.end();
}

}  // namespace

std::string md5_base64(std::string_view bytes) {
  std::array<unsigned char, 16> hash{};
  if (EVP_Digest(bytes.data(), bytes.size(), hash.data(), nullptr, EVP_md5(), nullptr) != 1) {
    throw std::runtime_error("OpenSSL doesn't offer MD5");
  }
  return values::to_base64(std::as_bytes(std::span(hash)));
}

std::unique_ptr<object_store> make_s3_client(const s3_options& options, const connect::worker_context* context) {
  return std::make_unique<s3_client>(options, context);
}

s3_client::s3_client(s3_options options, const connect::worker_context* context)
    : options_(std::move(options)), context_(context), credentials_(options_.access, make_credential_environment()) {
  http_options cleanup = options_.http;
  cleanup.request_timeout_ms = cleanup_timeout_ms;
  cleanup_http_ = std::make_unique<http_client>(std::move(cleanup));
  if (context != nullptr) options_.http.is_cancelled = [context] { return context->is_stopping(); };
  http_ = std::make_unique<http_client>(options_.http);
}

credential_environment s3_client::make_credential_environment() {
  credential_environment out{.now_s = [this] { return std::time(nullptr) + clock_offset_s_; },
                             .region = options_.region};
  if (context_ != nullptr) {
    out.is_cancelled = [this] { return context_->is_stopping(); };
    out.warn = [this](const std::string& line) { context_->log(connect::severity::warning, line); };
  }
  return out;
}

std::unexpected<error> s3_client::unexpected_response(const char* action) const {
  return connect::fatal(server_of(options_.http.urls.front()) + " sent a response to " + action +
                        " that isn't S3's. Check that this is the address of the S3 API, not of a web console");
}

error s3_client::explain(const call& what, const http_response& response) {
  pugi::xml_document document;
  const pugi::xml_node root = parse_xml(document, response.body);
  const std::string code = root.child_value("Code");
  std::string detail = code.empty() ? "" : " " + code + ": " + root.child_value("Message");
  if (response.is_success() && root.empty()) detail = " and an incomplete response";
  const std::string message = std::string(what.action) + " of s3://" + options_.bucket + "/" + what.key +
                              " failed with status " + std::to_string(response.status) + detail;
  const auto blame = [&](const char* key, const std::string& cause) {
    suspect_key_ = key;
    return connect::fatal(cause + ". " + message).error();
  };
  std::string region = root.child_value("Region");
  if (region.empty()) region = response.header("x-amz-bucket-region");

  if (code == "NoSuchBucket") return blame("s3.bucket.name", "The bucket " + options_.bucket + " doesn't exist");
  if (code == "InvalidBucketName") return blame("s3.bucket.name", "The bucket's name isn't valid");
  if (code == "InvalidAccessKeyId") return blame("aws.access.key.id", "The server doesn't know the access key");
  if (code == "SignatureDoesNotMatch") return blame("aws.secret.access.key", "The secret key is wrong");
  if (code == "RequestTimeTooSkewed") return blame("store.url", "The clocks of the worker and the server differ");
  if (is_transient_code(code)) return connect::retriable(message).error();
  if (!region.empty() && region != options_.region && response.status >= 300 && response.status <= 400) {
    return blame("s3.region", "The bucket is in the region " + region + ", not in " + options_.region);
  }
  if (code == "ExpiredToken") {
    suspect_key_ = "aws.session.token";
    return connect::retriable("The session token has expired. " + message).error();
  }
  if (is_one_of(code, {"NoSuchKey", "NoSuchUpload", "InvalidPart"})) return {errc::not_found, message};
  if (code == "InvalidObjectState")
    return {object_archived, "The object is archived and must be restored first. " + message};
  if (response.status == 412) return {precondition_failed, message};
  if (response.status == 501 && std::string_view(what.action) == "PutObject") {
    return blame("store.url", "If the server has no conditional writes, set enable.conditional.writes=false");
  }
  // A new bucket redirects until its DNS name is known everywhere.
  if (response.is_success() || response.status == 408 || response.status == 429 ||
      (response.status >= 500 && response.status != 501) || code == "TemporaryRedirect") {
    return connect::retriable(message).error();
  }
  if (code == "AccessDenied") return blame("aws.access.key.id", "The credentials lack a permission");
  if (code.empty()) return blame("store.url", "The server's response isn't S3's");
  return connect::fatal(message).error();
}

result<http_response> s3_client::send_once(const call& what, bool corrects_clock) {
  suspect_key_ = options_.access.role.arn.empty() ? "aws.access.key.id" : "s3.credentials.provider.sts.role.arn";
  MOLDAU_TRY_ASSIGN(const credentials signer, credentials_.get());
  suspect_key_ = "store.url";
  std::string path = options_.has_bucket_in_path ? "/" + url_part(options_.bucket) : "";
  if (!what.key.empty() || path.empty()) path += "/" + url_path(what.key);
  http_request request{
      .method = what.method, .target = path + url_query(what.query), .headers = what.headers, .body = {what.body}};
  sign_request(request, options_.http.urls.front(), signer, options_.region, std::time(nullptr) + clock_offset_s_);
  std::size_t received = 0;
  if (what.receive) {
    request.on_body = [&](const http_response&, std::string_view piece) -> result<bool> {
      if (piece.size() > what.range_bytes - received) return connect::fatal("The server ignores ranges of " + what.key);
      what.receive(received, as_bytes(piece));
      received += piece.size();
      return true;
    };
  }
  const bool is_cleanup = std::string_view(what.action) == "AbortMultipartUpload";
  MOLDAU_TRY_ASSIGN(http_response response, (is_cleanup ? cleanup_http_ : http_)->send(request));
  if (response.is_success() && received < what.range_bytes) {
    return connect::retriable("The server sent " + std::to_string(received) + " bytes of " + what.key + " where " +
                              std::to_string(what.range_bytes) + " were requested");
  }
  const bool is_object = std::string_view(what.action) == "GetObject";
  if (response.is_success() && (is_object || !has_failed_late(response.body))) {
    has_replaced_credentials_ = false;
    return response;
  }
  if (corrects_clock && response.body.contains("RequestTimeTooSkewed")) {
    if (const auto difference_s = clock_difference_s(response)) {
      clock_offset_s_ = *difference_s;
      return send_once(what, false);
    }
  }
  error why = explain(what, response);
  // The profile may have been given new keys, or the role's session may have been revoked.
  const bool is_rejected = (response.status == 400 || response.status == 403) && !why.retriable() &&
                           why.code != object_archived && why.code != errc::not_found;
  if (suspect_key_ == "aws.session.token" || (is_rejected && !has_replaced_credentials_)) {
    has_replaced_credentials_ = credentials_.replace();
    if (has_replaced_credentials_) return connect::retriable(why.message);
  }
  return std::unexpected(std::move(why));
}

result<http_response> s3_client::send(const call& what) {
  static thread_local std::minstd_rand random{std::random_device()()};
  for (std::int64_t attempt = 0;; ++attempt) {
    auto out = send_once(what);
    if (out || !out.error().retriable() || context_ == nullptr || attempt >= options_.retries) return out;
    const std::int64_t most = values::backoff_ms(options_.backoff_ms, attempt, backoff_max_ms);
    if (!context_->wait_ms(std::uniform_int_distribution<std::int64_t>(most / 2, most)(random))) return out;
  }
}

result<object_page> s3_client::list(const std::string& prefix, const std::string& token, int keys_max) {
  call what{
      .action = "ListObjectsV2",
      .method = "GET",
      .query = {
          {"list-type", "2"}, {"encoding-type", "url"}, {"max-keys", std::to_string(keys_max)}, {"prefix", prefix}}};
  if (!token.empty()) what.query.emplace_back("continuation-token", token);
  MOLDAU_TRY_ASSIGN(const http_response response, send(what));
  pugi::xml_document document;
  const pugi::xml_node root = parse_xml(document, response.body);
  if (connect::detail::trim(response.body).empty()) return std::unexpected(explain(what, response));
  if (!is_result(root, "ListBucketResult", {"IsTruncated", "KeyCount", "Contents"})) {
    return unexpected_response(what.action);
  }
  object_page out;
  for (const pugi::xml_node& one : root.children("Contents")) {
    const auto size = connect::detail::parse<std::int64_t>(one.child_value("Size"));
    if (!size || *size < 0) return unexpected_response(what.action);
    out.objects.push_back({listed_key(root, one.child_value("Key")), one.child_value("ETag"), *size});
  }
  if (is_truncated(root, "NextContinuationToken")) {
    out.next_token = root.child_value("NextContinuationToken");
    if (out.next_token.empty() || out.next_token == token) return unexpected_response(what.action);
  }
  return out;
}

result<small_object> s3_client::get(const std::string& key) {
  const call what{.action = "GetObject", .method = "GET", .key = key, .headers = options_.content_headers};
  MOLDAU_TRY_ASSIGN(http_response response, send(what));
  if (response.header("etag").empty()) return unexpected_response(what.action);
  return small_object{std::move(response.body), std::string(response.header("etag"))};
}

result<std::string> s3_client::get_range(const listed_object& object, std::int64_t from, std::int64_t size) {
  MOLDAU_CONNECTOR_ASSERT(from >= 0 && size >= 0);
  if (size == 0) return std::string();
  call what{.action = "GetObject", .method = "GET", .key = object.key, .headers = options_.content_headers};
  what.headers.emplace_back("Range", "bytes=" + std::to_string(from) + "-" + std::to_string(from + size - 1));
  if (!object.etag.empty()) what.headers.emplace_back("If-Match", object.etag);
  MOLDAU_TRY_ASSIGN(http_response response, send(what));
  // HTTP lets a server ignore Range.
  if (response.status == 200 && std::ssize(response.body) == object.size_bytes && size < object.size_bytes &&
      from + size <= object.size_bytes) {
    return response.body.substr(static_cast<std::size_t>(from), static_cast<std::size_t>(size));
  }
  if (std::cmp_not_equal(response.body.size(), size)) {
    const std::string message = "The server sent " + std::to_string(response.body.size()) + " bytes of " + object.key +
                                " where " + std::to_string(size) + " were requested";
    return std::cmp_less(response.body.size(), size) ? connect::retriable(message) : connect::fatal(message);
  }
  return std::move(response.body);
}

result<std::string> s3_client::replace(const std::string& key, std::string_view body, const std::string& etag) {
  call what{.action = "PutObject",
            .method = "PUT",
            .key = key,
            .headers = joined_headers(options_.creation_headers, options_.content_headers),
            .body = body};
  what.headers.emplace_back("Content-MD5", md5_base64(body));
  if (options_.writes_conditionally) {
    what.headers.emplace_back(etag.empty() ? "If-None-Match" : "If-Match", etag.empty() ? "*" : etag);
  }
  const auto response = send(what);
  if (!response) {
    const error& why = response.error();
    return fail(why.code == errc::not_found ? precondition_failed : why.code, why.message);
  }
  if (response->header("etag").empty()) return unexpected_response(what.action);
  return std::string(response->header("etag"));
}

result<void> s3_client::put(const std::string& key, std::string_view body) {
  call what{.action = "PutObject",
            .method = "PUT",
            .key = key,
            .headers = joined_headers(options_.creation_headers, options_.content_headers),
            .body = body};
  what.headers.emplace_back("Content-MD5", md5_base64(body));
  // The signature covers the digest, and the digest covers the body.
  what.headers.emplace_back("x-amz-content-sha256", "UNSIGNED-PAYLOAD");
  MOLDAU_TRY(send(what));
  return {};
}

result<void> s3_client::read_range(const std::string& key, std::uint64_t from, std::uint64_t size_bytes,
                                   range_receiver receive) {
  MOLDAU_CONNECTOR_ASSERT(size_bytes > 0);
  call what{.action = "GetObject",
            .method = "GET",
            .key = key,
            .headers = options_.content_headers,
            .receive = std::move(receive),
            .range_bytes = size_bytes};
  what.headers.emplace_back("Range", "bytes=" + std::to_string(from) + "-" + std::to_string(from + size_bytes - 1));
  MOLDAU_TRY(send(what));
  return {};
}

result<void> s3_client::remove(const std::string& key) {
  const auto done = send({.action = "DeleteObject", .method = "DELETE", .key = key});
  if (done || done.error().code == errc::not_found) return {};
  return std::unexpected(done.error());
}

result<void> s3_client::tag(const std::string& key, const object_tags& tags) {
  pugi::xml_document document;
  pugi::xml_node set = document.append_child("Tagging").append_child("TagSet");
  for (const auto& [name, text] : tags) {
    pugi::xml_node one = set.append_child("Tag");
    one.append_child("Key").text().set(name.c_str());
    one.append_child("Value").text().set(text.c_str());
  }
  const std::string body = xml_text(document);
  MOLDAU_TRY(send({.action = "PutObjectTagging",
                   .method = "PUT",
                   .key = key,
                   .query = {{"tagging", ""}},
                   .headers = {{"Content-MD5", md5_base64(body)}},
                   .body = body}));
  return {};
}

result<std::string> s3_client::create_upload(const std::string& key) {
  const call what{.action = "CreateMultipartUpload",
                  .method = "POST",
                  .key = key,
                  .query = {{"uploads", ""}},
                  .headers = joined_headers(options_.creation_headers, options_.content_headers)};
  MOLDAU_TRY_ASSIGN(const http_response response, send(what));
  pugi::xml_document document;
  std::string id = parse_xml(document, response.body).child_value("UploadId");
  if (id.empty()) return unexpected_response(what.action);
  return id;
}

result<std::string> s3_client::upload_part(const upload_handle& upload, std::size_t number, std::string_view body) {
  MOLDAU_CONNECTOR_ASSERT(number >= 1 && !upload.id.empty());
  call what{.action = "UploadPart",
            .method = "PUT",
            .key = upload.key,
            .query = {{"partNumber", std::to_string(number)}, {"uploadId", upload.id}},
            .headers = options_.content_headers,
            .body = body};
  // Hashing every byte would cost as much as the rest of the task's work. TLS protects the body, and so does the
  // digest.
  what.headers.emplace_back("x-amz-content-sha256", "UNSIGNED-PAYLOAD");
  if (options_.sends_digest) what.headers.emplace_back("Content-MD5", md5_base64(body));
  const auto response = send(what);
  if (!response) {
    const std::string& message = response.error().message;
    // A bucket with Object Lock requires the digest.
    if (options_.sends_digest || !message.contains("InvalidRequest") || !message.contains("Content-MD5")) {
      return std::unexpected(response.error());
    }
    options_.sends_digest = true;
    return upload_part(upload, number, body);
  }
  if (response->header("etag").empty()) return unexpected_response(what.action);
  return std::string(response->header("etag"));
}

result<void> s3_client::complete_upload(const upload_handle& upload, const std::vector<std::string>& part_etags) {
  pugi::xml_document document;
  pugi::xml_node parts = document.append_child("CompleteMultipartUpload");
  for (std::size_t i = 0; i < part_etags.size(); ++i) {
    pugi::xml_node one = parts.append_child("Part");
    one.append_child("PartNumber").text().set(i + 1);
    one.append_child("ETag").text().set(part_etags[i].c_str());
  }
  const std::string body = xml_text(document);
  const call what{.action = "CompleteMultipartUpload",
                  .method = "POST",
                  .key = upload.key,
                  .query = {{"uploadId", upload.id}},
                  .headers = joined_headers({{"Content-Type", "application/xml"}}, options_.content_headers),
                  .body = body};
  MOLDAU_TRY_ASSIGN(const http_response response, send(what));
  // The status is sent before the work is done, so only the result proves success.
  const bool has_only_etag = response.body.empty() && !response.header("etag").empty();
  if (!has_only_etag &&
      !is_result(parse_xml(document, response.body), "CompleteMultipartUploadResult", {"ETag", "Key", "Location"})) {
    return connect::retriable("The response to CompleteMultipartUpload of " + upload.key + " has no result");
  }
  return {};
}

result<void> s3_client::abort_upload(const upload_handle& upload) {
  const auto done = send_once(
      {.action = "AbortMultipartUpload", .method = "DELETE", .key = upload.key, .query = {{"uploadId", upload.id}}});
  if (done || done.error().code == errc::not_found) return {};
  return std::unexpected(done.error());
}

result<std::vector<upload_handle>> s3_client::list_uploads(const std::string& prefix) {
  std::vector<upload_handle> out;
  upload_handle marker;
  std::set<std::pair<std::string, std::string>> markers = {{"", ""}};
  while (true) {
    call what{.action = "ListMultipartUploads", .method = "GET", .query = {{"uploads", ""}, {"prefix", prefix}}};
    if (!marker.key.empty()) what.query.emplace_back("key-marker", marker.key);
    if (!marker.id.empty()) what.query.emplace_back("upload-id-marker", marker.id);
    MOLDAU_TRY_ASSIGN(const http_response response, send(what));
    pugi::xml_document document;
    const pugi::xml_node root = parse_xml(document, response.body);
    if (!is_result(root, "ListMultipartUploadsResult", {"IsTruncated", "Bucket", "Upload"})) {
      return unexpected_response(what.action);
    }
    for (const pugi::xml_node& one : root.children("Upload")) {
      out.push_back({one.child_value("Key"), one.child_value("UploadId")});
    }
    upload_handle next{root.child_value("NextKeyMarker"), root.child_value("NextUploadIdMarker")};
    if (!is_truncated(root, "NextKeyMarker") || !markers.emplace(next.key, next.id).second) return out;
    marker = std::move(next);
  }
}

}  // namespace moldau::connectors::s3
