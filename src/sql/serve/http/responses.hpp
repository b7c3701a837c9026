#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "sql/serve/channel.hpp"
#include "sql/serve/data_source.hpp"

namespace moldau::serve {

/// Writes the responses of one connection into its output. Each of the `headers` ends with a line break.
class response_writer {
 public:
  static constexpr std::string_view json_type = "application/json";

  explicit response_writer(std::string& to) : to_(to) {}

  /// For a new request. Until it is understood, its response is the last.
  void reset();
  void allow_origin(std::string_view origin);

  void add(int status, std::string_view body, std::string_view headers = {}, std::string_view type = json_type);
  /// Without a size, `headers` must say how the body ends, or the connection must end with it.
  void add_head(int status, std::optional<std::size_t> size_bytes, std::string_view headers, std::string_view type);
  void add_error(int status, std::string_view code, std::string_view message, std::string_view headers = {});
  void add_error(const error& why);

  bool keeps_alive = true;
  bool omits_body = false;
  /// Such a client never reconnects after another status than 200.
  bool is_for_event_source = false;

 private:
  std::string& to_;
  std::string origin_headers_;
};

/// `{"error":{"code":"not_found","message":"..."}}`
[[nodiscard]] std::string write_error(const error& why);
void append_warning_header(std::string& to, std::string_view warning);
[[nodiscard]] std::unexpected<error> needs_key(std::string_view table);

/// Sends a large answer in parts, so that it takes neither more memory nor a long turn of the core.
rt::task<void> send_query_answer(const query_answer& from, channel& client, response_writer& responses);

}  // namespace moldau::serve
