#include "core/security/oauth/key_set.hpp"

#include <fmt/format.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "core/security/oauth/json_fields.hpp"
#include "core/security/sasl/messages.hpp"

namespace moldau::security::oauth {

struct key_set::key {
  std::string id;
  /// "RSA", or the curve.
  std::string family;
  std::string algorithm;
  std::shared_ptr<EVP_PKEY> public_key;
};

namespace {

template <auto Free>
struct freed_by {
  void operator()(auto* object) const { Free(object); }
};
template <typename T, auto Free>
using openssl_ptr = std::unique_ptr<T, freed_by<Free>>;

struct signature_algorithm {
  std::string_view name;
  std::string_view family;
  const char* digest;
  /// The size of each of an ECDSA signature's two numbers.
  std::size_t number_bytes = 0;
};

constexpr std::array<signature_algorithm, 10> signature_algorithms{{
    {"RS256", "RSA", "SHA256"},
    {"RS384", "RSA", "SHA384"},
    {"RS512", "RSA", "SHA512"},
    {"PS256", "RSA", "SHA256"},
    {"PS384", "RSA", "SHA384"},
    {"PS512", "RSA", "SHA512"},
    {"ES256", "P-256", "SHA256", 32},
    {"ES384", "P-384", "SHA384", 48},
    {"ES512", "P-521", "SHA512", 66},
    {"EdDSA", "Ed25519", nullptr},
}};

const unsigned char* octets(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

BIGNUM* big_number(std::string_view bytes) {
  return BN_bin2bn(octets(bytes), static_cast<int>(bytes.size()), nullptr);
}

std::string binary_field(const nlohmann::json& object, const std::string& name) {
  return from_base64url(text_field(object, name)).value_or("");
}

EVP_PKEY* key_from_parameters(const char* type, OSSL_PARAM_BLD* builder) {
  const openssl_ptr<OSSL_PARAM, OSSL_PARAM_free> parameters(OSSL_PARAM_BLD_to_param(builder));
  const openssl_ptr<EVP_PKEY_CTX, EVP_PKEY_CTX_free> context(EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr));
  EVP_PKEY* made = nullptr;
  if (!parameters || !context || EVP_PKEY_fromdata_init(context.get()) != 1) return nullptr;
  return EVP_PKEY_fromdata(context.get(), &made, EVP_PKEY_PUBLIC_KEY, parameters.get()) == 1 ? made : nullptr;
}

/// Null if the key is malformed, weak or of another family.
EVP_PKEY* read_public_key(const nlohmann::json& jwk, const std::string& family) {
  const openssl_ptr<OSSL_PARAM_BLD, OSSL_PARAM_BLD_free> builder(OSSL_PARAM_BLD_new());
  if (family == "RSA") {
    const openssl_ptr<BIGNUM, BN_free> modulus(big_number(binary_field(jwk, "n")));
    const openssl_ptr<BIGNUM, BN_free> exponent(big_number(binary_field(jwk, "e")));
    if (!modulus || !exponent || BN_num_bits(modulus.get()) < 2048 || BN_num_bits(exponent.get()) < 2) return nullptr;
    OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_N, modulus.get());
    OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_E, exponent.get());
    return key_from_parameters("RSA", builder.get());
  }
  const auto algorithm = std::ranges::find(signature_algorithms, family, &signature_algorithm::family);
  if (algorithm == signature_algorithms.end()) return nullptr;
  const std::string x = binary_field(jwk, "x");
  if (family == "Ed25519") return EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr, octets(x), x.size());
  // Some providers drop the leading zeros of a coordinate.
  const auto padded = [&](const std::string& number) {
    return std::string(algorithm->number_bytes - std::min(number.size(), algorithm->number_bytes), '\0') + number;
  };
  const std::string point = '\4' + padded(x) + padded(binary_field(jwk, "y"));
  OSSL_PARAM_BLD_push_utf8_string(builder.get(), OSSL_PKEY_PARAM_GROUP_NAME, family.c_str(), 0);
  OSSL_PARAM_BLD_push_octet_string(builder.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(), point.size());
  return key_from_parameters("EC", builder.get());
}

/// JWS writes an ECDSA signature as two numbers of fixed size; OpenSSL wants DER.
std::string ecdsa_as_der(std::string_view signature, std::size_t number_bytes) {
  if (signature.size() != 2 * number_bytes) return {};
  const openssl_ptr<ECDSA_SIG, ECDSA_SIG_free> pair(ECDSA_SIG_new());
  ECDSA_SIG_set0(pair.get(), big_number(signature.substr(0, number_bytes)), big_number(signature.substr(number_bytes)));
  std::string der(static_cast<std::size_t>(std::max(i2d_ECDSA_SIG(pair.get(), nullptr), 0)), '\0');
  auto* end = reinterpret_cast<unsigned char*>(der.data());
  if (!der.empty()) i2d_ECDSA_SIG(pair.get(), &end);
  return der;
}

bool signature_matches(EVP_PKEY* key, const signature_algorithm& algorithm, const jwt& token) {
  const std::string signature =
      algorithm.number_bytes == 0 ? token.signature : ecdsa_as_der(token.signature, algorithm.number_bytes);
  const openssl_ptr<EVP_MD_CTX, EVP_MD_CTX_free> context(EVP_MD_CTX_new());
  EVP_PKEY_CTX* options = nullptr;
  bool matches =
      EVP_DigestVerifyInit_ex(context.get(), &options, algorithm.digest, nullptr, nullptr, key, nullptr) == 1;
  if (matches && algorithm.name.starts_with("PS")) {
    matches = EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1 &&
              EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) == 1;
  }
  matches = matches && EVP_DigestVerify(context.get(), octets(signature), signature.size(), octets(token.signed_text),
                                        token.signed_text.size()) == 1;
  ERR_clear_error();
  return matches;
}

}  // namespace

result<key_set> key_set::parse(std::string_view json) {
  const auto document = nlohmann::json::parse(json, nullptr, false);
  const auto list = document.find("keys");
  if (list == document.end() || !list->is_array()) return fail(errc::malformed, "it isn't a JSON Web Key Set");
  key_set out;
  for (const nlohmann::json& jwk : *list) {
    if (const std::string use = text_field(jwk, "use"); !use.empty() && use != "sig") continue;
    const std::string family = text_field(jwk, "kty") == "RSA" ? "RSA" : text_field(jwk, "crv");
    std::shared_ptr<EVP_PKEY> public_key(read_public_key(jwk, family), EVP_PKEY_free);
    if (!public_key) continue;
    out.keys_.push_back(std::make_shared<const key>(key{.id = text_field(jwk, "kid"),
                                                        .family = family,
                                                        .algorithm = text_field(jwk, "alg"),
                                                        .public_key = std::move(public_key)}));
  }
  ERR_clear_error();
  if (out.keys_.empty()) {
    return fail(errc::malformed, "it has no signing key (RSA of at least 2048 bits, P-256, P-384, P-521 or Ed25519)");
  }
  return out;
}

result<void> key_set::verify(const jwt& token) const {
  const auto algorithm = std::ranges::find(signature_algorithms, token.algorithm, &signature_algorithm::name);
  if (algorithm == signature_algorithms.end()) {
    return fail(
        errc::sasl_authentication_failed,
        fmt::format("the token's algorithm '{}' isn't accepted: it must be signed with an RSA, EC or Ed25519 key",
                    sasl::printable(token.algorithm, 20)));
  }
  bool is_key_known = false;
  for (const auto& each : keys_) {
    if (!token.key_id.empty() && each->id != token.key_id) continue;
    is_key_known = !token.key_id.empty();
    if (each->family != algorithm->family || (!each->algorithm.empty() && each->algorithm != algorithm->name)) continue;
    if (signature_matches(each->public_key.get(), *algorithm, token)) return {};
  }
  if (is_key_known) return fail(errc::sasl_authentication_failed, "the token's signature is wrong");
  return fail(errc::not_found,
              fmt::format("the token's key '{}' isn't in the server's key set", sasl::printable(token.key_id, 80)));
}

}  // namespace moldau::security::oauth
