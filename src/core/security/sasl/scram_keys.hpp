#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/security/sasl/mechanism.hpp"

namespace moldau::rt {
class world;
}

/// The key derivation of SCRAM (RFC 5802). Keys are bytes in strings. Like Kafka, it takes a password's UTF-8 bytes as
/// they are, without SASLprep. Every `mechanism` here must be one of SCRAM.
namespace moldau::security::sasl {

/// The range that AlterUserScramCredentials accepts.
inline constexpr std::int32_t scram_iterations_min = 4096;
inline constexpr std::int32_t scram_iterations_max = 16384;

/// All that a server stores of a password.
struct scram_credential {
  std::string salt;
  std::string stored_key;
  std::string server_key;
  std::int32_t iterations = scram_iterations_min;

  friend bool operator==(const scram_credential&, const scram_credential&) = default;
};

[[nodiscard]] std::size_t digest_size(mechanism of);
[[nodiscard]] std::string digest(mechanism of, std::string_view data);
[[nodiscard]] std::string hmac(mechanism of, std::string_view key, std::string_view data);

/// PBKDF2. It takes milliseconds: call it on a worker, not on a reactor.
[[nodiscard]] std::string salt_password(mechanism of, std::string_view password, std::string_view salt,
                                        std::int32_t iterations);
[[nodiscard]] scram_credential make_credential(mechanism of, std::string_view salted_password, std::string salt,
                                               std::int32_t iterations);

/// 26 random letters and digits (134 bits), for nonces and salts. Kafka's look the same.
[[nodiscard]] std::string random_text(rt::world& from);

/// Compares in a time that reveals neither where two secrets differ nor whether their lengths do.
[[nodiscard]] bool secrets_equal(std::string_view a, std::string_view b);

}  // namespace moldau::security::sasl
