#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "core/http/message.hpp"
#include "moldau/core/bytes.hpp"

namespace moldau::http {

/// Reads one HTTP/1.x request from bytes, without knowing where they come from.
class request_parser {
 public:
  request_parser(std::uint32_t max_header_bytes, std::uint64_t max_body_bytes);
  ~request_parser();
  request_parser(const request_parser&) = delete;
  request_parser& operator=(const request_parser&) = delete;

  enum class state : unsigned char { need_more, done, failed };

  /// Takes what it can from the front of `input`; offer the rest again, with more behind it. Adds what it took to
  /// `consumed`.
  state feed(bytes_view input, std::size_t& consumed);

  /// As `feed`, but takes no byte of the body. Returns `done` once the header is whole; go on with `feed`.
  state feed_header(bytes_view input, std::size_t& consumed);
  /// After `feed_header` is done: the method and the headers.
  [[nodiscard]] request head() const;
  /// Whether the whole request has been read.
  [[nodiscard]] bool is_done() const;
  /// An estimate of the request's memory. A body with a Content-Length counts in full as soon as the header is whole.
  [[nodiscard]] std::uint64_t memory_bytes() const;

  /// After `feed_header` is done: whether the body comes in chunks.
  [[nodiscard]] bool is_chunked() const;
  /// Moves out the part of a chunked body that has arrived. From then on, the caller limits the body's size.
  [[nodiscard]] std::string take_body_so_far();

  /// Once: the client waits for "100 Continue" before it sends the body.
  [[nodiscard]] bool take_continue();
  /// After `failed`: the status to answer with (400, 413, 431, 505) and why.
  [[nodiscard]] int error_status() const;
  [[nodiscard]] const std::string& error_sentence() const;

  /// After `done`: everything but `path`, `query` and `parameters`, which `target_text` holds.
  [[nodiscard]] request take();
  [[nodiscard]] std::string target_text() const;
  /// After `done`: whether the client wants the connection kept.
  [[nodiscard]] bool keep_alive() const;
  [[nodiscard]] bool is_http_1_0() const;

 private:
  struct state_data;
  state parse(bytes_view input, std::size_t& consumed, bool stops_at_body);

  std::unique_ptr<state_data> data_;
};

/// Reads one HTTP/1.x answer, likewise.
class response_parser {
 public:
  explicit response_parser(std::uint64_t max_body_bytes);
  ~response_parser();
  response_parser(const response_parser&) = delete;
  response_parser& operator=(const response_parser&) = delete;

  /// As `request_parser::feed`.
  request_parser::state feed(bytes_view input, std::size_t& consumed);
  /// The peer has closed: whether that ends the answer, as it may without a length.
  [[nodiscard]] bool end();
  /// After `done`, or a good `end`.
  [[nodiscard]] response take();

 private:
  struct state_data;
  std::unique_ptr<state_data> data_;
};

/// Status line and headers, up to and with the empty line.
[[nodiscard]] std::string format_head(const response& answer, bool http_1_0, bool keep_alive);
/// The same for a response of HTTP/1.1 whose body follows in chunks.
[[nodiscard]] std::string format_chunked_head(const response& answer, bool keep_alive);

}  // namespace moldau::http
