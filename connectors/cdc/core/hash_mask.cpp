#include "cdc/core/hash_mask.hpp"

#include <openssl/evp.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "common/assert.hpp"
#include "core/values/hex.hpp"
#include "core/values/unicode.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::connectors::cdc {

namespace {

/// Nothing if OpenSSL lacks the algorithm.
std::optional<std::string> hex_digest(const std::string& algorithm, std::string_view bytes) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  std::size_t size = 0;
  if (EVP_Q_digest(nullptr, algorithm.c_str(), nullptr, bytes.data(), bytes.size(), digest.data(), &size) == 0) {
    return std::nullopt;
  }
  return values::to_hex({reinterpret_cast<const char*>(digest.data()), size});
}

/// Java's modified UTF-8 has two bytes for the character zero, and three for each half of a surrogate pair.
std::string to_modified_utf8(std::string_view text) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto first = static_cast<unsigned char>(text[i]);
    if (first == 0) {
      out += "\xc0\x80";
    } else if (first < 0xf0 || i + 3 >= text.size()) {
      out += text[i];
    } else {
      for (const char16_t half : values::to_utf16(values::code_point(text.substr(i, 4))))
        values::append_utf8(out, half);
      i += 3;
    }
  }
  return out;
}

/// A stream of Java's object serialisation with one string: magic, version, tag, length and characters.
std::string serialise_java_string(std::string_view text) {
  const std::string characters = to_modified_utf8(text);
  const bool is_long = characters.size() > 0xffff;
  std::string out("\xac\xed\x00\x05", 4);
  out += is_long ? '\x7c' : '\x74';
  for (int shift = is_long ? 56 : 8; shift >= 0; shift -= 8) {
    out += static_cast<char>(static_cast<std::uint64_t>(characters.size()) >> shift);
  }
  return out + characters;
}

}  // namespace

result<hash_mask> hash_mask::from_key(const std::string& key) {
  constexpr std::string_view version = "v2.";
  constexpr std::string_view separator = ".with.salt.";
  std::string_view rest = std::string_view(key).substr(key_prefix.size());
  const bool is_second_version = rest.starts_with(version);
  if (is_second_version) rest.remove_prefix(version.size());
  const std::size_t at = rest.find(separator);
  if (at == std::string_view::npos || at + separator.size() == rest.size()) {
    return connect::fatal(key + ": the key must look like column.mask.hash.v2.SHA-256.with.salt.SALT");
  }
  hash_mask out{std::string(rest.substr(0, at)), std::string(rest.substr(at + separator.size())), !is_second_version};
  if (!hex_digest(out.algorithm, "")) {
    return connect::fatal(key + ": there is no hash algorithm " + out.algorithm + ". Use SHA-256");
  }
  return out;
}

std::string hash_mask::apply(std::string_view text) const {
  const auto out = hex_digest(algorithm, salt + (is_serialised ? serialise_java_string(text) : std::string(text)));
  MOLDAU_CONNECTOR_ASSERT(out.has_value());
  return out.value_or("");
}

}  // namespace moldau::connectors::cdc
