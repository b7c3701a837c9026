#include "core/security/password_hash.hpp"

#include <crypt.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "core/base/assert.hpp"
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

/// Nothing if libxcrypt refuses the setting, which is a hash or its part before the checksum.
std::optional<std::string> run_crypt(const std::string& password, const std::string& setting) {
  const auto state = std::make_unique<crypt_data>();
  const char* const hash = crypt_rn(password.c_str(), setting.c_str(), state.get(), sizeof *state);
  return hash == nullptr ? std::nullopt : std::optional<std::string>(hash);
}

}  // namespace

bool is_password_hash(std::string_view text) {
  constexpr std::string_view scheme = "$6$";
  constexpr std::string_view rounds_label = "rounds=";
  if (!text.starts_with(scheme) || text.contains('\0')) return false;
  if (crypt_checksalt(std::string(text).c_str()) == CRYPT_SALT_INVALID) return false;
  text.remove_prefix(scheme.size());
  if (text.starts_with(rounds_label)) {
    text.remove_prefix(rounds_label.size());
    if (text.starts_with('0')) return false;
    std::uint32_t rounds = 0;
    text = {std::from_chars(text.data(), text.data() + text.size(), rounds).ptr, text.data() + text.size()};
    if (rounds < crypt_rounds_min || rounds > crypt_rounds_max || !text.starts_with('$')) return false;
    text.remove_prefix(1);
  }
  const std::size_t salt_end = text.find('$');
  if (salt_end > crypt_salt_bytes_max) return false;
  const std::string_view checksum = text.substr(salt_end + 1);
  return checksum.size() == crypt_checksum_length &&
         checksum.find_first_not_of(crypt_alphabet) == std::string_view::npos;
}

bool resembles_password_hash(std::string_view text) {
  constexpr auto schemes = std::to_array<std::string_view>(
      {"$1$", "$2a$", "$2b$", "$2y$", "$5$", "$6$", "$y$", "$apr1$", "$argon2", "$pbkdf2", "$scrypt$", "{SHA}"});
  return std::ranges::any_of(schemes, [&](std::string_view scheme) { return text.starts_with(scheme); });
}

result<std::string> hash_password(const std::string& password, const std::string& salt) {
  if (password.size() > crypt_password_bytes_max || password.contains('\0')) {
    return fail(errc::invalid_argument, "A password may have at most 256 bytes, and no zero byte");
  }
  const auto hash = run_crypt(password, "$6$" + salt + "$");
  MOLDAU_ASSERT(hash.has_value());
  return *hash;
}

bool matches_password_hash(std::string_view password, std::string_view hash) {
  // libxcrypt would ignore everything after a zero byte.
  if (!is_password_hash(hash) || password.size() > crypt_password_bytes_max || password.contains('\0')) return false;
  const auto computed = run_crypt(std::string(password), std::string(hash));
  return computed && sasl::secrets_equal(*computed, hash);
}

}  // namespace moldau::security
