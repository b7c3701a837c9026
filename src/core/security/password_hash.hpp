#pragma once

#include <string>
#include <string_view>

#include "moldau/core/result.hpp"

/// Password hashes in the SHA-512 form of crypt(3), `$6$[rounds=N$]salt$hash`, as `openssl passwd -6` prints them.
namespace moldau::security {

/// Whether the text is a well-formed hash of that form.
[[nodiscard]] bool is_password_hash(std::string_view text);

/// Whether the text begins like a hash of any common scheme, such as bcrypt.
[[nodiscard]] bool resembles_password_hash(std::string_view text);

/// `salt` has up to 16 random letters and digits. Errors: the password has more than 256 bytes, or a zero byte.
[[nodiscard]] result<std::string> hash_password(const std::string& password, const std::string& salt);

/// False for a malformed hash, and for a password of more than 256 bytes. It takes milliseconds: call it on a worker.
[[nodiscard]] bool matches_password_hash(std::string_view password, std::string_view hash);

}  // namespace moldau::security
