#include "common/http/http_client.hpp"

#include <curl/curl.h>
#include <unistd.h>
#include <zlib.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <memory>
#include <span>
#include <utility>

#include "core/values/letter_case.hpp"

namespace moldau::connectors {

namespace {

using header_list = std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)>;

result<std::string> gzip(std::span<const std::string_view> pieces, std::size_t size) {
  z_stream stream{};
  // 16 above the window's bits means gzip's header.
  if (size >= std::size_t{1} << 31U ||
      deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, 15 + 16, 8, Z_DEFAULT_STRATEGY) != Z_OK) {
    return connect::fatal("zlib can't compress the request");
  }
  std::string out(deflateBound(&stream, size), '\0');
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  for (const std::string_view piece : pieces) {
    stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(piece.data()));
    stream.avail_in = static_cast<uInt>(piece.size());
    deflate(&stream, Z_NO_FLUSH);
  }
  const bool is_whole = deflate(&stream, Z_FINISH) == Z_STREAM_END && stream.total_in == size;
  out.resize(stream.total_out);
  deflateEnd(&stream);
  if (!is_whole) return connect::fatal("zlib can't compress the request");
  return out;
}

/// libcurl's functions take their values as `...`: a wrong type would only show when it runs.
void set(CURL* on, CURLoption option, long value) {
  curl_easy_setopt(on, option, value);
}
void set(CURL* on, CURLoption option, const std::string& value) {
  if (!value.empty()) curl_easy_setopt(on, option, value.c_str());
}

void set_pem(CURL* on, CURLoption option, const std::string& pem) {
  curl_blob blob{.data = const_cast<char*>(pem.data()), .len = pem.size(), .flags = CURL_BLOB_COPY};
  if (!pem.empty()) curl_easy_setopt(on, option, &blob);
}

/// libcurl ignores OpenSSL's two variables. As in OpenSSL, each replaces one of the defaults.
void set_system_authorities(CURL* on) {
  const auto variable = [](const char* name) {
    const char* const value = std::getenv(name);
    return std::string(value == nullptr ? "" : value);
  };
  const std::string file = variable("SSL_CERT_FILE");
  const std::string folder = variable("SSL_CERT_DIR");
  const char* default_file = nullptr;
  curl_easy_getinfo(on, CURLINFO_CAINFO, &default_file);
  // libcurl fails on a missing default file even if the folder has the certificate.
  if (!folder.empty() && default_file != nullptr && ::access(default_file, F_OK) != 0) {
    curl_easy_setopt(on, CURLOPT_CAINFO, static_cast<const char*>(nullptr));
    curl_easy_setopt(on, CURLOPT_PROXY_CAINFO, static_cast<const char*>(nullptr));
  }
  for (const CURLoption option : {CURLOPT_CAINFO, CURLOPT_PROXY_CAINFO}) set(on, option, file);
  for (const CURLoption option : {CURLOPT_CAPATH, CURLOPT_PROXY_CAPATH}) set(on, option, folder);
}

void set_tls(CURL* on, const http_options& options) {
  set_system_authorities(on);
  if (!options.authorities.empty() || !options.authorities_pem.empty()) {
    // libcurl would also trust the system's file and folder of authorities, which are its defaults.
    curl_easy_setopt(on, CURLOPT_CAINFO, static_cast<const char*>(nullptr));
    curl_easy_setopt(on, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  }
  set(on, CURLOPT_CAINFO, options.authorities);
  set_pem(on, CURLOPT_CAINFO_BLOB, options.authorities_pem);
  set(on, CURLOPT_SSLCERT, options.certificate);
  set_pem(on, CURLOPT_SSLCERT_BLOB, options.certificate_pem);
  set(on, CURLOPT_SSLKEY, options.key);
  set_pem(on, CURLOPT_SSLKEY_BLOB, options.key_pem);
  set(on, CURLOPT_KEYPASSWD, options.key_password);
  set(on, CURLOPT_SSL_VERIFYHOST, options.checks_host_name ? 2L : 0L);
  const long oldest = options.allows_tls_1_2 ? CURL_SSLVERSION_TLSv1_2 : CURL_SSLVERSION_TLSv1_3;
  const long newest = options.allows_tls_1_3 ? CURL_SSLVERSION_MAX_DEFAULT : CURL_SSLVERSION_MAX_TLSv1_2;
  set(on, CURLOPT_SSLVERSION, oldest | newest);
}

void set_connection(CURL* on, const http_options& options) {
  curl_easy_setopt(on, CURLOPT_PROTOCOLS_STR, "http,https");
  set(on, CURLOPT_NOSIGNAL, 1L);
  set(on, CURLOPT_PATH_AS_IS, 1L);
  set(on, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
  set(on, CURLOPT_TCP_KEEPALIVE, 1L);
  set(on, CURLOPT_UPLOAD_BUFFERSIZE, 512L << 10U);
  set(on, CURLOPT_BUFFERSIZE, 256L << 10U);
  set(on, CURLOPT_CONNECTTIMEOUT_MS, static_cast<long>(options.connect_timeout_ms));
  set(on, CURLOPT_TIMEOUT_MS, static_cast<long>(options.request_timeout_ms));
  if (options.compresses || options.accepts_gzip) curl_easy_setopt(on, CURLOPT_ACCEPT_ENCODING, "gzip");
  if (!options.user.empty()) {
    set(on, CURLOPT_HTTPAUTH, static_cast<long>(CURLAUTH_BASIC));
    set(on, CURLOPT_USERNAME, options.user);
    set(on, CURLOPT_PASSWORD, options.password);
  }
  set(on, CURLOPT_PROXY, options.proxy);
  set(on, CURLOPT_PROXYUSERNAME, options.proxy_user);
  set(on, CURLOPT_PROXYPASSWORD, options.proxy_password);
  // The environment's no_proxy must not lead past a configured proxy.
  if (!options.proxy.empty()) curl_easy_setopt(on, CURLOPT_NOPROXY, "");
  if (options.bypasses_proxy) curl_easy_setopt(on, CURLOPT_NOPROXY, "*");
  set(on, CURLOPT_MAXAGE_CONN, static_cast<long>(std::max<std::int64_t>(options.idle_time_max_ms / 1000, 1)));
  set_tls(on, options);
}

result<header_list> list_of(const http_headers& headers) {
  header_list out(nullptr, curl_slist_free_all);
  for (const auto& [name, value] : headers) {
    if (!is_http_token(name)) return connect::fatal("A header's name has characters that HTTP doesn't allow");
    if (!is_header_value(value)) return connect::fatal("The header " + name + " has a control character");
    // libcurl's notation for an empty header; "Name:" would remove it.
    const std::string line = connect::detail::trim(value).empty() ? name + ";" : (name + ": ").append(value);
    out.reset(curl_slist_append(out.release(), line.c_str()));
  }
  return out;
}

bool is_permanent(CURLcode code) {
  return code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CERTPROBLEM || code == CURLE_SSL_CACERT_BADFILE ||
         code == CURLE_URL_MALFORMAT || code == CURLE_UNSUPPORTED_PROTOCOL || code == CURLE_BAD_FUNCTION_ARGUMENT;
}

}  // namespace

/// The state of one request, and libcurl's callbacks.
struct http_client::transfer {
  const http_request& request;
  std::span<const std::string_view> body;
  std::size_t body_size = 0;
  std::size_t response_bytes_max = 0;
  header_list headers{nullptr, curl_slist_free_all};

  std::size_t piece = 0;
  std::size_t piece_offset = 0;
  http_response response{};
  std::optional<error> failure{};
  bool has_streamed = false;
  bool has_ended_early = false;
  bool has_progress = false;

  static std::size_t read(char* to, std::size_t, std::size_t room, void* self) {
    auto& state = *static_cast<transfer*>(self);
    std::size_t done = 0;
    while (done < room && state.piece < state.body.size()) {
      const std::size_t count = state.body[state.piece].copy(to + done, room - done, state.piece_offset);
      done += count;
      state.piece_offset += count;
      if (state.piece_offset < state.body[state.piece].size()) break;
      ++state.piece;
      state.piece_offset = 0;
    }
    state.has_progress = true;
    return done;
  }

  /// libcurl sends a request again if a connection that it kept turns out to be closed.
  static int rewind(void* self, curl_off_t offset, int origin) {
    if (offset != 0 || origin != SEEK_SET) return CURL_SEEKFUNC_CANTSEEK;
    auto& state = *static_cast<transfer*>(self);
    state.piece = state.piece_offset = 0;
    return CURL_SEEKFUNC_OK;
  }

  static std::size_t take_header(char* data, std::size_t, std::size_t size, void* self) {
    auto& state = *static_cast<transfer*>(self);
    state.has_progress = true;
    const std::string_view line(data, size);
    if (line.starts_with("HTTP/")) {
      // Drops the headers of an interim response.
      state.response = {};
      std::from_chars(data + std::min(line.find(' '), size - 1) + 1, data + size, state.response.status);
    } else if (const std::size_t colon = line.find(':'); colon != std::string_view::npos) {
      if (state.response.headers.size() >= 1000) return state.fail("The response has more than 1000 headers");
      std::string name = values::lower_case(line.substr(0, colon));
      state.response.headers.emplace_back(std::move(name), connect::detail::trim(line.substr(colon + 1)));
    }
    return size;
  }

  static std::size_t take_body(char* data, std::size_t, std::size_t size, void* self) {
    auto& state = *static_cast<transfer*>(self);
    state.has_progress = true;
    if (state.request.on_body && state.response.is_success()) {
      state.has_streamed = true;
      const result<bool> wants_more = state.request.on_body(state.response, {data, size});
      if (!wants_more) state.failure = wants_more.error();
      state.has_ended_early = wants_more && !*wants_more;
      return wants_more && *wants_more ? size : CURL_WRITEFUNC_ERROR;
    }
    if (state.response.body.size() + size > state.response_bytes_max) {
      return state.fail("The response is larger than " + std::to_string(state.response_bytes_max) + " bytes");
    }
    state.response.body.append(data, size);
    return size;
  }

  std::size_t fail(const std::string& why) {
    failure = connect::fatal(why).error();
    return CURL_WRITEFUNC_ERROR;
  }
};

std::string_view http_response::header(std::string_view name) const {
  const auto found = std::ranges::find(headers, name, &http_headers::value_type::first);
  return found == headers.end() ? std::string_view() : found->second;
}

std::optional<std::int64_t> http_response::retry_after_ms() const {
  const std::string text(header("retry-after"));
  if (text.empty()) return std::nullopt;
  double seconds = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), seconds).ptr != text.data() + text.size()) {
    const std::time_t until = curl_getdate(text.c_str(), nullptr);
    if (until < 0) return std::nullopt;
    // The server's clock may differ from ours.
    const std::time_t sent = curl_getdate(std::string(header("date")).c_str(), nullptr);
    seconds = static_cast<double>(until - (sent < 0 ? std::time(nullptr) : sent));
  }
  return seconds > 0 ? static_cast<std::int64_t>(std::min(seconds, 1e9) * 1000) : 0;
}

http_client::http_client(http_options options) : options_(std::move(options)) {
  static const CURLcode ready = curl_global_init(CURL_GLOBAL_DEFAULT);
  static_cast<void>(ready);
  handle_ = curl_easy_init();
  multi_ = curl_multi_init();
}

http_client::~http_client() {
  curl_easy_cleanup(handle_);
  curl_multi_cleanup(multi_);
}

result<http_response> http_client::send(const char* method, const std::string& path, std::string_view body,
                                        const char* type) {
  return send({.method = method, .target = path, .headers = {{"Content-Type", type}}, .body = {body}});
}

result<http_response> http_client::send(const http_request& request) {
  if (!is_http_token(request.method)) return connect::fatal("The method has characters that HTTP doesn't allow");
  transfer state{.request = request, .body = request.body, .response_bytes_max = options_.response_bytes_max};
  for (const std::string_view piece : request.body) state.body_size += piece.size();
  http_headers headers = request.headers;
  std::string compressed;
  std::string_view compressed_view;
  if (options_.compresses && state.body_size > 0) {
    MOLDAU_TRY_ASSIGN(compressed, gzip(state.body, state.body_size));
    compressed_view = compressed;
    state.body = {&compressed_view, 1};
    state.body_size = compressed.size();
    headers.emplace_back("Content-Encoding", "gzip");
  }
  MOLDAU_TRY_ASSIGN(state.headers, list_of(headers));
  // Turns off "Expect: 100-continue", which some servers never answer.
  state.headers.reset(curl_slist_append(state.headers.release(), "Expect:"));

  if (!request.target.empty() && !request.target.starts_with('/') && !request.target.starts_with('?')) {
    const std::string origin = origin_of(request.target);
    if (origin.empty()) return connect::fatal("The request's URL is not a valid HTTP or HTTPS URL");
    if (std::ranges::none_of(options_.urls, [&](const std::string& one) { return origin_of(one) == origin; })) {
      return connect::fatal("Refused to send a request to " + origin + ", which is not the configured server");
    }
    return send_to(request.target, state);
  }
  result<http_response> out = connect::fatal("There is no URL");
  for (std::size_t tried = 0; tried < options_.urls.size(); ++tried) {
    std::string base = options_.urls[next_url_++ % options_.urls.size()];
    while (base.ends_with('/') && request.target.starts_with('/')) base.pop_back();
    out = send_to(base + request.target, state);
    if (out || !out.error().retriable() || state.has_streamed) return out;
  }
  return out;
}

result<http_response> http_client::send_to(const std::string& url, transfer& state) {
  CURL* const on = handle_;
  curl_easy_reset(on);
  state.piece = state.piece_offset = 0;
  state.response = {};
  std::array<char, CURL_ERROR_SIZE> reason{};
  if (url.contains('\0')) return connect::fatal("The request's URL has a NUL character");
  set(on, CURLOPT_URL, url);
  set_connection(on, options_);
  curl_easy_setopt(on, CURLOPT_HTTPHEADER, state.headers.get());
  curl_easy_setopt(on, CURLOPT_ERRORBUFFER, reason.data());
  curl_easy_setopt(on, CURLOPT_HEADERFUNCTION, transfer::take_header);
  curl_easy_setopt(on, CURLOPT_HEADERDATA, &state);
  curl_easy_setopt(on, CURLOPT_WRITEFUNCTION, transfer::take_body);
  curl_easy_setopt(on, CURLOPT_WRITEDATA, &state);
  const std::string& method = state.request.method;
  if (method == "HEAD") {
    set(on, CURLOPT_NOBODY, 1L);
  } else if (state.body_size > 0 || method == "POST" || method == "PUT" || method == "PATCH") {
    // An upload has a Content-Length even if it is empty, and no Content-Type of libcurl's choice.
    set(on, CURLOPT_UPLOAD, 1L);
    curl_easy_setopt(on, CURLOPT_INFILESIZE_LARGE, static_cast<curl_off_t>(state.body_size));
    curl_easy_setopt(on, CURLOPT_READFUNCTION, transfer::read);
    curl_easy_setopt(on, CURLOPT_READDATA, &state);
    curl_easy_setopt(on, CURLOPT_SEEKFUNCTION, transfer::rewind);
    curl_easy_setopt(on, CURLOPT_SEEKDATA, &state);
  }
  set(on, CURLOPT_CUSTOMREQUEST, method);

  curl_multi_add_handle(multi_, on);
  const result<int> outcome = perform(state);
  curl_multi_remove_handle(multi_, on);
  // The handle must not keep pointers into this frame.
  curl_easy_reset(on);
  if (state.failure) return std::unexpected(*state.failure);
  if (!outcome) return connect::retriable(server_of(url) + ": " + outcome.error().message);
  const auto code = static_cast<CURLcode>(*outcome);
  if (code == CURLE_OK || state.has_ended_early) return std::move(state.response);
  const std::string message = server_of(url) + ": " + (reason[0] != '\0' ? reason.data() : curl_easy_strerror(code));
  return is_permanent(code) ? connect::fatal(message) : connect::retriable(message);
}

result<int> http_client::perform(transfer& state) {
  auto last_progress = std::chrono::steady_clock::now();
  // The connect timeout is libcurl's; the read timeout starts once the connection is there.
  bool is_connected = false;
  while (true) {
    int count = 0;
    if (const CURLMcode code = curl_multi_perform(multi_, &count); code != CURLM_OK) {
      return connect::retriable(curl_multi_strerror(code));
    }
    if (const CURLMsg* done = curl_multi_info_read(multi_, &count)) return static_cast<int>(done->data.result);
    if (options_.is_cancelled && options_.is_cancelled()) return connect::retriable("The request was cancelled");
    const auto now = std::chrono::steady_clock::now();
    if (std::exchange(state.has_progress, false) || !is_connected) last_progress = now;
    curl_off_t connected_after = 0;
    curl_easy_getinfo(handle_, CURLINFO_PRETRANSFER_TIME_T, &connected_after);
    is_connected = connected_after > 0;
    if (options_.read_timeout_ms > 0 && now - last_progress > std::chrono::milliseconds(options_.read_timeout_ms)) {
      return connect::retriable("Timed out: no response for " + std::to_string(options_.read_timeout_ms) + " ms");
    }
    curl_multi_poll(multi_, nullptr, 0, 50, nullptr);
  }
}

bool is_http_token(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char one) {
    return one > ' ' && one < '\x7f' && !std::string_view("\"(),/:;<=>?@[\\]{}").contains(one);
  });
}

bool is_header_value(std::string_view text) {
  return std::ranges::none_of(text, [](unsigned char one) { return (one < ' ' && one != '\t') || one == 0x7f; });
}

}  // namespace moldau::connectors
