#include "admin/cli/setup/authority.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <set>
#include <string_view>

#include "core/base/assert.hpp"
#include "core/security/tls/handles.hpp"
#include "core/security/tls/key_store.hpp"

namespace moldau::cli::setup {
namespace {

using security::tls::handle;

constexpr int authority_days = 7300;
/// Apple's systems accept at most 825.
constexpr int certificate_days = 730;
constexpr int serial_bits = 127;

/// With valid arguments, these calls fail only without memory.
void require_success(bool has_succeeded) {
  MOLDAU_ASSERT(has_succeeded);
}

template <typename Write>
std::string pem_text(const Write& write) {
  const handle<BIO, BIO_free> out(BIO_new(BIO_s_mem()));
  require_success(write(out.get()) == 1);
  std::string text(BIO_ctrl_pending(out.get()), '\0');
  require_success(BIO_read(out.get(), text.data(), static_cast<int>(text.size())) > 0);
  return text;
}

/// Without an issuer, it makes an authority.
key_pair make_pair(const std::string& common_name, const std::string& alternative_names, X509* issuer,
                   EVP_PKEY* issuer_key) {
  const security::tls::key_handle key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  const security::tls::certificate_handle made(X509_new());
  const handle<BIGNUM, BN_free> serial(BN_new());
  require_success(key && made && serial &&
                  BN_rand(serial.get(), serial_bits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1);
  const bool is_authority = issuer == nullptr;
  if (is_authority) {
    issuer = made.get();
    issuer_key = key.get();
  }
  X509_set_version(made.get(), X509_VERSION_3);
  BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(made.get()));
  // Another machine's clock may be behind.
  X509_time_adj_ex(X509_getm_notBefore(made.get()), -1, 0, nullptr);
  X509_time_adj_ex(X509_getm_notAfter(made.get()), is_authority ? authority_days : certificate_days, 0, nullptr);
  X509_set_pubkey(made.get(), key.get());
  const std::vector<unsigned char> name(common_name.begin(), common_name.end());
  require_success(X509_NAME_add_entry_by_txt(X509_get_subject_name(made.get()), "CN", MBSTRING_UTF8, name.data(),
                                             static_cast<int>(name.size()), -1, 0) == 1);
  X509_set_issuer_name(made.get(), X509_get_subject_name(issuer));

  X509V3_CTX signing{};
  X509V3_set_ctx(&signing, issuer, made.get(), nullptr, nullptr, 0);
  const auto add = [&](int kind, const char* value) {
    const handle<X509_EXTENSION, X509_EXTENSION_free> extension(X509V3_EXT_conf_nid(nullptr, &signing, kind, value));
    require_success(extension && X509_add_ext(made.get(), extension.get(), -1) == 1);
  };
  add(NID_subject_key_identifier, "hash");
  add(NID_basic_constraints, is_authority ? "critical,CA:TRUE" : "critical,CA:FALSE");
  add(NID_key_usage, is_authority ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature");
  if (!is_authority) {
    add(NID_authority_key_identifier, "keyid,issuer");
    add(NID_ext_key_usage, "serverAuth,clientAuth");
    add(NID_subject_alt_name, alternative_names.c_str());
  }
  require_success(X509_sign(made.get(), issuer_key, EVP_sha256()) > 0);
  return {.key = pem_text([&](BIO* out) {
            return PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
          }),
          .certificate = pem_text([&](BIO* out) { return PEM_write_bio_X509(out, made.get()); })};
}

}  // namespace

key_pair make_authority() {
  // A trust store may hold the authorities of several clusters.
  return make_pair("moldau cluster " + make_secret(8), {}, nullptr, nullptr);
}

result<std::string> issue_certificate(const key_pair& authority, const std::string& common_name,
                                      const std::vector<std::string>& hosts) {
  const std::string both = authority.key + authority.certificate;
  const auto store = security::tls::read_key_store(as_bytes(std::string_view(both)), {.with_keys = true});
  if (!store || store->keys.empty() || store->certificates.empty() ||
      X509_check_private_key(store->certificates.front().get(), store->keys.front().get()) != 1) {
    return fail(errc::invalid_argument, "ca.key and ca.crt aren't a private key and its certificate");
  }
  std::set<std::string> names{"DNS:localhost", "IP:127.0.0.1"};
  for (const std::string& host : hosts) {
    const handle<ASN1_OCTET_STRING, ASN1_OCTET_STRING_free> address(a2i_IPADDRESS(host.c_str()));
    names.insert((address ? "IP:" : "DNS:") + host);
  }
  const key_pair made = make_pair(common_name, fmt::format("{}", fmt::join(names, ",")),
                                  store->certificates.front().get(), store->keys.front().get());
  return made.key + made.certificate;
}

std::string make_secret(std::size_t length) {
  constexpr std::string_view letters = "abcdefghijkmnpqrstuvwxyz23456789";
  std::vector<unsigned char> random(length);
  require_success(RAND_bytes(random.data(), static_cast<int>(length)) == 1);
  std::string out;
  for (const unsigned char one : random) out += letters[one % letters.size()];
  return out;
}

}  // namespace moldau::cli::setup
