#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/http/message.hpp"
#include "sql/serve/data_source.hpp"

/// The meaning of HTTP requests. It does no I/O. Errors: `invalid_argument`, unless a function names others.
namespace moldau::serve {

/// Errors: `topic_authorization_failed` for a host name that DNS rebinding could have brought here, and for another
/// site's page. Returns the page's origin if it is one of `origins`, and otherwise an empty text.
[[nodiscard]] result<std::string> check_site(const http::request& head, std::span<const std::string> host_names,
                                             std::span<const std::string> origins);

/// The name and the password of a Basic header.
[[nodiscard]] std::optional<std::pair<std::string, std::string>> read_basic_login(std::string_view header);

/// `{"query": "...", "parameters": [...], "wait": true, "time_zone": "..."}`, or the query alone.
[[nodiscard]] result<query_request> read_query_body(std::string_view body);

/// The parts of a `key` parameter: the first one's text, or for a key of several parts also a JSON array.
[[nodiscard]] result<std::vector<std::string>> read_key_parameter(const std::string& text, std::size_t part_count);

/// Remembers the headers of a GET without a body. A client repeats them with each lookup, which then needs neither a
/// parser nor their checks.
class repeated_head {
 public:
  /// `head` is a whole request of HTTP/1.1 that a parser has accepted.
  void remember(std::string_view head);
  void forget() { rest_.clear(); }

  struct match {
    std::string_view target;
    std::size_t size_bytes = 0;
  };
  /// Nothing unless the input begins with a whole request that differs from that one only in its target.
  [[nodiscard]] std::optional<match> find(std::string_view input) const;

 private:
  /// From the space after the target on.
  std::string rest_;
};

}  // namespace moldau::serve
