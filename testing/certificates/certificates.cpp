#include "testing/certificates/certificates.hpp"

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <memory>

#include "core/base/assert.hpp"

namespace moldau::testing {
namespace {

using bio_pointer = std::unique_ptr<BIO, decltype(&BIO_free)>;
using key_pointer = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;
using certificate_pointer = std::unique_ptr<X509, decltype(&X509_free)>;

bio_pointer reader_of(const std::string& text) {
  return {BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), &BIO_free};
}

template <typename Write>
std::string written_text(Write write) {
  const bio_pointer out(BIO_new(BIO_s_mem()), &BIO_free);
  write(out.get());
  char* text = nullptr;
  const long size = BIO_get_mem_data(out.get(), &text);
  return {text, static_cast<std::size_t>(size)};
}

void add_extension(X509* certificate, int nid, const std::string& value) {
  X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, nullptr, nid, value.c_str());
  MOLDAU_ASSERT(extension != nullptr);
  X509_add_ext(certificate, extension, -1);
  X509_EXTENSION_free(extension);
}

/// Self-signed if there is no issuer.
identity make_identity(const certificate_request& wanted, X509* issuer, EVP_PKEY* issuer_key) {
  const key_pointer key(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"), &EVP_PKEY_free);
  const certificate_pointer made(X509_new(), &X509_free);
  X509_set_version(made.get(), X509_VERSION_3);
  ASN1_INTEGER_set(X509_get_serialNumber(made.get()), 1);
  ASN1_TIME_set(X509_getm_notBefore(made.get()), wanted.not_before);
  ASN1_TIME_set(X509_getm_notAfter(made.get()), wanted.not_after);
  X509_set_pubkey(made.get(), key.get());
  for (const auto& [type, value] : wanted.subject) {
    const int added = X509_NAME_add_entry_by_txt(X509_get_subject_name(made.get()), type.c_str(), MBSTRING_UTF8,
                                                 reinterpret_cast<const unsigned char*>(value.c_str()), -1, -1, 0);
    MOLDAU_ASSERT(added == 1);
  }
  X509_set_issuer_name(made.get(), X509_get_subject_name(issuer != nullptr ? issuer : made.get()));
  if (wanted.is_authority) add_extension(made.get(), NID_basic_constraints, "critical,CA:TRUE");
  if (!wanted.alternative_names.empty()) add_extension(made.get(), NID_subject_alt_name, wanted.alternative_names);
  const int signature_bytes = X509_sign(made.get(), issuer != nullptr ? issuer_key : key.get(), nullptr);
  MOLDAU_ASSERT(signature_bytes > 0);
  return {.certificate = written_text([&](BIO* out) { PEM_write_bio_X509(out, made.get()); }),
          .key = written_text(
              [&](BIO* out) { PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr); })};
}

}  // namespace

identity make_authority(const std::string& common_name) {
  return make_identity({.subject = {{"CN", common_name}}, .is_authority = true}, nullptr, nullptr);
}

identity issue(const identity& authority, const certificate_request& wanted) {
  const certificate_pointer issuer(PEM_read_bio_X509(reader_of(authority.certificate).get(), nullptr, nullptr, nullptr),
                                   &X509_free);
  const key_pointer key(PEM_read_bio_PrivateKey(reader_of(authority.key).get(), nullptr, nullptr, nullptr),
                        &EVP_PKEY_free);
  MOLDAU_ASSERT(issuer && key);
  return make_identity(wanted, issuer.get(), key.get());
}

}  // namespace moldau::testing
