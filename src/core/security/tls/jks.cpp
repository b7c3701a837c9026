#include "core/security/tls/jks.hpp"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pkcs12.h>
#include <openssl/x509.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <initializer_list>

#include "core/base/assert.hpp"
#include "core/bytes/endian.hpp"
#include "core/security/tls/handles.hpp"

namespace moldau::security::tls::jks {
namespace {

constexpr std::uint32_t jks_magic = 0xFEEDFEED;
constexpr std::uint32_t jceks_magic = 0xCECECECE;
constexpr std::size_t digest_bytes = 20;
using digest = std::array<std::byte, digest_bytes>;

digest sha1(std::initializer_list<bytes_view> parts) {
  const handle<EVP_MD_CTX, EVP_MD_CTX_free> state(EVP_MD_CTX_new());
  digest out{};
  bool ok = state && EVP_DigestInit_ex(state.get(), EVP_sha1(), nullptr) == 1;
  for (const bytes_view part : parts) ok = ok && EVP_DigestUpdate(state.get(), part.data(), part.size()) == 1;
  ok = ok && EVP_DigestFinal_ex(state.get(), reinterpret_cast<unsigned char*>(out.data()), nullptr) == 1;
  MOLDAU_ASSERT(ok);
  return out;
}

bool digest_matches(const digest& computed, bytes_view stored) {
  return CRYPTO_memcmp(computed.data(), stored.data(), digest_bytes) == 0;
}

/// The format hashes passwords as UTF-16, big-endian.
std::string as_utf16(std::string_view password) {
  const std::string terminated(password);
  unsigned char* wide = nullptr;
  int size = 0;
  if (OPENSSL_utf82uni(terminated.c_str(), static_cast<int>(terminated.size()), &wide, &size) == nullptr) return {};
  std::string out(reinterpret_cast<const char*>(wide), static_cast<std::size_t>(size) - 2);
  OPENSSL_clear_free(wide, static_cast<std::size_t>(size));
  return out;
}

/// Reads past the end give nothing and set `ended_early`.
struct cursor {
  bytes_view rest;
  bool ended_early = false;

  bytes_view take(std::size_t size) {
    if (size > rest.size()) {
      ended_early = true;
      rest = {};
      return {};
    }
    const bytes_view out = rest.first(size);
    rest = rest.subspan(size);
    return out;
  }
  template <typename T>
  T number() {
    const bytes_view raw = take(sizeof(T));
    return raw.empty() ? T{0} : bytes::load_be<T>(raw.data());
  }
  void skip_text() { take(number<std::uint16_t>()); }
  bytes_view blob() { return take(number<std::uint32_t>()); }
  bytes_view certificate(std::uint32_t version) {
    if (version == 2) skip_text();  // Its type.
    return blob();
  }
};

}  // namespace

bool has_magic(bytes_view file) {
  const auto magic = cursor{file}.number<std::uint32_t>();
  return magic == jks_magic || magic == jceks_magic;
}

result<entries> parse(bytes_view file, std::string_view password) {
  if (!has_magic(file)) return fail(errc::invalid_config, "it isn't a JKS file");
  cursor in{file.subspan(4)};
  const auto version = in.number<std::uint32_t>();
  if (!in.ended_early && version != 1 && version != 2) {
    return fail(errc::invalid_config, fmt::format("JKS version {} is unknown", version));
  }
  entries out;
  for (auto left = in.number<std::uint32_t>(); left > 0 && !in.ended_early; --left) {
    const auto tag = in.number<std::uint32_t>();
    in.skip_text();  // The alias.
    in.take(8);      // The date.
    if (tag == 1) {
      out.keys.push_back(in.blob());
      const auto length = in.number<std::uint32_t>();
      for (std::uint32_t i = 0; i < length && !in.ended_early; ++i) {
        (i == 0 ? out.trusted : out.issuers).push_back(in.certificate(version));
      }
    } else if (tag == 2) {
      out.trusted.push_back(in.certificate(version));
    } else if (!in.ended_early) {
      return fail(errc::invalid_config, "it has an entry that is neither a private key nor a certificate");
    }
  }
  const bytes_view covered = file.first(file.size() - in.rest.size());
  const bytes_view stored = in.take(digest_bytes);
  if (in.ended_early) return fail(errc::invalid_config, "the file is cut short or damaged");
  if (!password.empty() &&
      !digest_matches(sha1({as_bytes(as_utf16(password)), as_bytes("Mighty Aphrodite"), covered}), stored)) {
    return fail(errc::invalid_config, "the store's password is wrong, or the file is damaged");
  }
  return out;
}

result<std::string> decrypt_key(bytes_view encrypted, std::string_view password) {
  const auto* der = reinterpret_cast<const unsigned char*>(encrypted.data());
  const handle<X509_SIG, X509_SIG_free> info(d2i_X509_SIG(nullptr, &der, static_cast<long>(encrypted.size())));
  ERR_clear_error();
  if (!info) return fail(errc::invalid_config, "its private key is damaged");
  const X509_ALGOR* algorithm = nullptr;
  const ASN1_OCTET_STRING* octets = nullptr;
  X509_SIG_get0(info.get(), &algorithm, &octets);
  std::array<char, 64> oid{};
  OBJ_obj2txt(oid.data(), static_cast<int>(oid.size()), algorithm->algorithm, 1);
  if (std::string_view(oid.data()) != "1.3.6.1.4.1.42.2.17.1.1") {
    return fail(errc::invalid_config,
                "its private key isn't protected as JKS does it; convert the store with "
                "`keytool -importkeystore -deststoretype PKCS12`");
  }
  const bytes_view all(reinterpret_cast<const std::byte*>(ASN1_STRING_get0_data(octets)),
                       static_cast<std::size_t>(ASN1_STRING_length(octets)));
  if (all.size() <= 2 * digest_bytes) return fail(errc::invalid_config, "its private key is damaged");

  // A salt, the key XORed with a chain of digests, and a digest of the key.
  const std::string wide = as_utf16(password);
  std::string key(as_text(all.subspan(digest_bytes, all.size() - 2 * digest_bytes)));
  digest stream{};
  std::ranges::copy(all.first(digest_bytes), stream.begin());
  for (std::size_t i = 0; i < key.size(); ++i) {
    if (i % digest_bytes == 0) stream = sha1({as_bytes(wide), stream});
    key[i] = static_cast<char>(static_cast<std::byte>(key[i]) ^ stream[i % digest_bytes]);
  }
  if (!digest_matches(sha1({as_bytes(wide), as_bytes(key)}), all.last(digest_bytes))) {
    return fail(errc::invalid_config, "the private key's password (ssl.key.password) is wrong or missing");
  }
  return key;
}

}  // namespace moldau::security::tls::jks
