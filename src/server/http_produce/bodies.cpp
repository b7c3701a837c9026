#include "server/http_produce/bodies.hpp"

#include <fmt/format.h>

#include <string_view>

#include "core/values/json_nesting.hpp"
#include "core/wire/compression.hpp"
#include "moldau/connect/config.hpp"
#include "server/http_produce/responses.hpp"

namespace moldau::http_produce {
namespace {

/// Finds the ends of JSON documents in a text that comes in pieces. The parser checks the documents.
class document_ends {
 public:
  std::size_t operator()(std::string_view piece) {
    std::size_t out = 0;
    for (std::size_t i = 0; i < piece.size(); ++i) {
      if (ends_document(piece[i])) out = i + 1;
    }
    return out;
  }

 private:
  bool ends_document(char letter) {
    // Anything else between documents is an error, which the sender should see at once.
    constexpr std::string_view blanks_and_byte_order_mark = " \t\r\n\xEF\xBB\xBF";
    if (nesting_.depth() == 0 && letter != '{' && letter != '[') return !blanks_and_byte_order_mark.contains(letter);
    nesting_.add(letter);
    return nesting_.depth() == 0;
  }

  values::json_nesting nesting_;
};

}  // namespace

bool has_known_encoding(const http::request& head) {
  using connect::detail::equals_without_case;
  const std::string_view name = head.header("Content-Encoding").value_or("identity");
  return name == "identity" || equals_without_case(name, "gzip") || equals_without_case(name, "x-gzip");
}

result<std::string> decompress_body(const http::request& of, std::uint64_t max_bytes) {
  wire::codec_context codecs;
  const auto plain = wire::decompress(wire::codec::gzip, as_bytes(of.body), max_bytes, codecs);
  if (plain) return std::string(as_text(plain->view()));
  if (plain.error().code == errc::message_too_large) {
    return fail(errc::message_too_large,
                fmt::format("The body has more than {} bytes when it is decompressed.", max_bytes));
  }
  return fail(errc::corrupt_message, "The body isn't valid gzip: " + plain.error().message);
}

http::body_rules v3_stream_rules() {
  return {.find_boundary = document_ends(), .may_continue = &has_v3_reports};
}

}  // namespace moldau::http_produce
