#include "core/security/sasl/scram_keys.hpp"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <utility>

#include "core/base/assert.hpp"
#include "core/rt/world.hpp"

namespace moldau::security::sasl {
namespace {

const EVP_MD* hash_of(mechanism of) {
  MOLDAU_ASSERT(is_scram(of));
  return of == mechanism::scram_sha_256 ? EVP_sha256() : EVP_sha512();
}

/// Never null, which OpenSSL takes for "no key".
const unsigned char* key_input(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.empty() ? "" : text.data());
}

unsigned char* key_output(std::string& text) {
  return reinterpret_cast<unsigned char*>(text.data());
}

}  // namespace

std::size_t digest_size(mechanism of) {
  return static_cast<std::size_t>(EVP_MD_get_size(hash_of(of)));
}

std::string digest(mechanism of, std::string_view data) {
  std::string out(digest_size(of), '\0');
  const int done = EVP_Digest(key_input(data), data.size(), key_output(out), nullptr, hash_of(of), nullptr);
  MOLDAU_ASSERT(done == 1);
  return out;
}

std::string hmac(mechanism of, std::string_view key, std::string_view data) {
  std::string out(digest_size(of), '\0');
  const unsigned char* done = HMAC(hash_of(of), key_input(key), static_cast<int>(key.size()), key_input(data),
                                   data.size(), key_output(out), nullptr);
  MOLDAU_ASSERT(done != nullptr);
  return out;
}

std::string salt_password(mechanism of, std::string_view password, std::string_view salt, std::int32_t iterations) {
  std::string out(digest_size(of), '\0');
  const int done = PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()), key_input(salt),
                                     static_cast<int>(salt.size()), iterations, hash_of(of),
                                     static_cast<int>(out.size()), key_output(out));
  MOLDAU_ASSERT(done == 1);
  return out;
}

scram_credential make_credential(mechanism of, std::string_view salted_password, std::string salt,
                                 std::int32_t iterations) {
  return {.salt = std::move(salt),
          .stored_key = digest(of, hmac(of, salted_password, "Client Key")),
          .server_key = hmac(of, salted_password, "Server Key"),
          .iterations = iterations};
}

std::string random_text(rt::world& from) {
  constexpr std::string_view alphabet = "0123456789abcdefghijklmnopqrstuvwxyz";
  std::string out(26, '0');
  for (char& letter : out) letter = alphabet[from.random() % alphabet.size()];
  return out;
}

bool secrets_equal(std::string_view a, std::string_view b) {
  const std::string first = digest(mechanism::scram_sha_256, a);
  const std::string second = digest(mechanism::scram_sha_256, b);
  return CRYPTO_memcmp(first.data(), second.data(), first.size()) == 0;
}

}  // namespace moldau::security::sasl
