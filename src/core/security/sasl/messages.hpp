#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

/// The messages of PLAIN (RFC 4616), SCRAM (RFC 5802) and OAUTHBEARER (RFC 7628). Each parser returns nothing for a
/// malformed message. Names are unescaped and base64 is decoded.
namespace moldau::security::sasl {

struct plain_message {
  std::string authorization_id;
  std::string username;
  std::string password;
};
[[nodiscard]] std::optional<plain_message> parse_plain(std::string_view text);

struct scram_client_first {
  /// "n,,": the final message repeats it.
  std::string header;
  /// The message without its header, which the proof covers.
  std::string bare;
  std::string authorization_id;
  std::string username;
  std::string nonce;
  /// Kafka's extension `tokenauth=true`.
  bool uses_delegation_token = false;
};
[[nodiscard]] std::optional<scram_client_first> parse_client_first(std::string_view text);

struct scram_server_first {
  std::string nonce;
  std::string salt;
  std::int32_t iterations = 0;
};
[[nodiscard]] std::optional<scram_server_first> parse_server_first(std::string_view text);

struct scram_client_final {
  std::string without_proof;
  std::string header;
  std::string nonce;
  std::string proof;
};
[[nodiscard]] std::optional<scram_client_final> parse_client_final(std::string_view text);

/// Returns the server's signature.
[[nodiscard]] std::optional<std::string> parse_server_final(std::string_view text);

struct bearer_message {
  std::string authorization_id;
  std::string token;
};
/// Extensions are checked for their form and dropped.
[[nodiscard]] std::optional<bearer_message> parse_bearer(std::string_view text);

/// Writes "," and "=" as "=2C" and "=3D".
[[nodiscard]] std::string escape_name(std::string_view name);
/// The bytewise exclusive or of two strings of one length.
[[nodiscard]] std::string exclusive_or(std::string a, std::string_view b);
/// Makes text from a peer fit for a log line: cuts it, and replaces control characters.
[[nodiscard]] std::string printable(std::string_view text, std::size_t size_max = 200);

}  // namespace moldau::security::sasl
