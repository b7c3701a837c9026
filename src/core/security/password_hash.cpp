#include "core/security/password_hash.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string>

#include "core/security/sasl/scram_keys.hpp"

namespace moldau::security {
namespace {

constexpr std::string_view crypt_alphabet = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
constexpr std::size_t crypt_salt_bytes_max = 16;
constexpr std::size_t crypt_checksum_length = 86;
constexpr std::uint32_t crypt_rounds_min = 1000;
/// More would keep a worker busy for many seconds.
constexpr std::uint32_t crypt_rounds_max = 5'000'000;
/// The work grows with the square of the length.
constexpr std::size_t crypt_password_bytes_max = 256;

struct crypt_fields {
  std::uint32_t rounds = 5000;
  std::string_view salt = {};
  std::string_view checksum = {};
};

std::optional<crypt_fields> split_crypt_hash(std::string_view text) {
  constexpr std::string_view scheme = "$6$";
  constexpr std::string_view rounds = "rounds=";
  if (!text.starts_with(scheme)) return std::nullopt;
  text.remove_prefix(scheme.size());
  crypt_fields out;
  if (text.starts_with(rounds)) {
    const auto [end, failed] = std::from_chars(text.data() + rounds.size(), text.data() + text.size(), out.rounds);
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    if (failed != std::errc() || !text.starts_with('$')) return std::nullopt;
    text.remove_prefix(1);
  }
  const std::size_t salt_end = text.find('$');
  if (salt_end > crypt_salt_bytes_max) return std::nullopt;
  out.salt = text.substr(0, salt_end);
  out.checksum = text.substr(salt_end + 1);
  if (out.rounds < crypt_rounds_min || out.rounds > crypt_rounds_max || out.checksum.size() != crypt_checksum_length ||
      out.checksum.find_first_not_of(crypt_alphabet) != std::string_view::npos) {
    return std::nullopt;
  }
  return out;
}

std::string sha_512(std::string_view data) {
  return sasl::digest(sasl::mechanism::scram_sha_512, data);
}

std::string repeat_to_length(std::string_view text, std::size_t length) {
  std::string out;
  while (out.size() < length) out += text.substr(0, length - out.size());
  return out;
}

/// The steps of Ulrich Drepper's "Unix crypt using SHA-256 and SHA-512".
std::string crypt_digest(const std::string& password, const std::string& salt, std::uint32_t rounds) {
  const std::size_t length = password.size();
  const std::string alternate = sha_512(password + salt + password);
  std::string input = password + salt + repeat_to_length(alternate, length);
  for (std::size_t bits = length; bits > 0; bits /= 2) input += bits % 2 == 1 ? alternate : password;
  std::string digest = sha_512(input);

  const std::string key = repeat_to_length(sha_512(repeat_to_length(password, length * length)), length);
  const std::size_t salt_copies = std::size_t{16} + static_cast<unsigned char>(digest.front());
  const std::string mixed_salt = sha_512(repeat_to_length(salt, salt_copies * salt.size())).substr(0, salt.size());
  for (std::uint32_t round = 0; round < rounds; ++round) {
    input = round % 2 == 1 ? key : digest;
    if (round % 3 != 0) input += mixed_salt;
    if (round % 7 != 0) input += key;
    input += round % 2 == 1 ? digest : key;
    digest = sha_512(input);
  }
  return digest;
}

/// Each group of four letters takes one byte from each third of the digest, in a rotating order.
std::string encode_crypt_digest(std::string_view digest) {
  constexpr std::size_t third = 21;
  std::string out;
  const auto append = [&](std::uint32_t bits, int letters) {
    for (; letters > 0; --letters, bits /= 64) out += crypt_alphabet[bits % 64];
  };
  for (std::size_t group = 0; group < third; ++group) {
    std::uint32_t bits = 0;
    for (std::size_t i = 0; i < 3; ++i) {
      bits = (bits * 256) + static_cast<unsigned char>(digest[group + (third * ((group + i) % 3))]);
    }
    append(bits, 4);
  }
  append(static_cast<unsigned char>(digest.back()), 2);
  return out;
}

}  // namespace

bool is_password_hash(std::string_view text) {
  return split_crypt_hash(text).has_value();
}

bool resembles_password_hash(std::string_view text) {
  constexpr auto schemes = std::to_array<std::string_view>(
      {"$1$", "$2a$", "$2b$", "$2y$", "$5$", "$6$", "$y$", "$apr1$", "$argon2", "$pbkdf2", "$scrypt$", "{SHA}"});
  return std::ranges::any_of(schemes, [&](std::string_view scheme) { return text.starts_with(scheme); });
}

std::string hash_password(const std::string& password, const std::string& salt) {
  return "$6$" + salt + "$" + encode_crypt_digest(crypt_digest(password, salt, crypt_fields().rounds));
}

bool matches_password_hash(std::string_view password, std::string_view hash) {
  const auto fields = split_crypt_hash(hash);
  if (!fields || password.size() > crypt_password_bytes_max) return false;
  const std::string digest = crypt_digest(std::string(password), std::string(fields->salt), fields->rounds);
  return sasl::secrets_equal(encode_crypt_digest(digest), fields->checksum);
}

}  // namespace moldau::security
