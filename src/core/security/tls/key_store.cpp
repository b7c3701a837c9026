#include "core/security/tls/key_store.hpp"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>

#include <algorithm>
#include <cctype>
#include <cstring>
#include <string_view>
#include <utility>

#include "core/security/tls/jks.hpp"

namespace moldau::security::tls {

void free_key(evp_pkey_st* key) {
  EVP_PKEY_free(key);
}

void free_certificate(x509_st* certificate) {
  X509_free(certificate);
}

namespace {

constexpr std::string_view wrong_key_password = "the private key's password (ssl.key.password) is wrong or missing";

std::unexpected<error> bad_store(std::string_view why) {
  return fail(errc::invalid_config, std::string(why));
}

template <typename T>
T* from_der(T* (*decode)(T**, const unsigned char**, long), bytes_view der) {
  const auto* at = reinterpret_cast<const unsigned char*>(der.data());
  return decode(nullptr, &at, static_cast<long>(der.size()));
}

/// Old stores are encrypted with RC2 or DES. These are loaded for one store only, so that the rest of the process,
/// which may be a user's program, doesn't get them.
class legacy_algorithms {
 public:
  OSSL_LIB_CTX* get() {
    if (!library_) {
      library_.reset(OSSL_LIB_CTX_new());
      usual_.reset(OSSL_PROVIDER_load(library_.get(), "default"));
      legacy_.reset(OSSL_PROVIDER_load(library_.get(), "legacy"));
    }
    return library_.get();
  }

 private:
  handle<OSSL_LIB_CTX, OSSL_LIB_CTX_free> library_;
  handle<OSSL_PROVIDER, OSSL_PROVIDER_unload> usual_;
  handle<OSSL_PROVIDER, OSSL_PROVIDER_unload> legacy_;
};

using pkcs8_handle = handle<PKCS8_PRIV_KEY_INFO, PKCS8_PRIV_KEY_INFO_free>;

key_handle decrypt_pkcs8(const X509_SIG* encrypted, const char* password) {
  if (encrypted == nullptr) return nullptr;
  legacy_algorithms legacy;
  const int size = password == nullptr ? 0 : static_cast<int>(std::strlen(password));
  pkcs8_handle plain(PKCS8_decrypt(encrypted, password, size));
  if (!plain) plain.reset(PKCS8_decrypt_ex(encrypted, password, size, legacy.get(), nullptr));
  return key_handle(plain ? EVP_PKCS82PKEY(plain.get()) : nullptr);
}

const std::string& password_for_keys(const key_store_access& access) {
  return access.key_password.empty() ? access.store_password : access.key_password;
}

result<void> add_der_certificate(bytes_view der, std::vector<certificate_handle>& to) {
  to.emplace_back(from_der(d2i_X509, der));
  if (!to.back()) return bad_store("one of its certificates is damaged");
  return {};
}

result<key_store> read_jks(bytes_view content, const key_store_access& access) {
  MOLDAU_TRY_ASSIGN(const jks::entries found, jks::parse(content, access.store_password));
  key_store out;
  for (const bytes_view der : found.trusted) MOLDAU_TRY(add_der_certificate(der, out.certificates));
  for (const bytes_view der : found.issuers) MOLDAU_TRY(add_der_certificate(der, out.issuers));
  if (!access.with_keys) return out;
  for (const bytes_view encrypted : found.keys) {
    MOLDAU_TRY_ASSIGN(std::string der, jks::decrypt_key(encrypted, password_for_keys(access)));
    const pkcs8_handle plain(from_der(d2i_PKCS8_PRIV_KEY_INFO, as_bytes(der)));
    OPENSSL_cleanse(der.data(), der.size());
    out.keys.emplace_back(plain ? EVP_PKCS82PKEY(plain.get()) : nullptr);
    if (!out.keys.back()) return bad_store("its private key is damaged");
  }
  return out;
}

// PKCS12. OpenSSL's own reader takes one password for store and key, and no legacy algorithms.

void free_bags(STACK_OF(PKCS12_SAFEBAG) * bags) {
  sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
}
void free_safes(STACK_OF(PKCS7) * safes) {
  sk_PKCS7_pop_free(safes, PKCS7_free);
}
using bags_handle = handle<STACK_OF(PKCS12_SAFEBAG), free_bags>;

bags_handle open_safe(PKCS7* safe, const char* password) {
  if (safe->d.ptr == nullptr) return nullptr;
  if (PKCS7_type_is_data(safe)) return bags_handle(PKCS12_unpack_p7data(safe));
  if (!PKCS7_type_is_encrypted(safe) || safe->d.encrypted->enc_data->enc_data == nullptr) return nullptr;
  const PKCS7_ENC_CONTENT& sealed = *safe->d.encrypted->enc_data;
  const auto decrypt = [&](OSSL_LIB_CTX* library) {
    return bags_handle(static_cast<STACK_OF(PKCS12_SAFEBAG)*>(PKCS12_item_decrypt_d2i_ex(
        sealed.algorithm, ASN1_ITEM_rptr(PKCS12_SAFEBAGS), password,
        password == nullptr ? 0 : static_cast<int>(std::strlen(password)), sealed.enc_data, 1, library, nullptr)));
  };
  if (auto bags = decrypt(nullptr)) return bags;
  legacy_algorithms legacy;
  return decrypt(legacy.get());
}

struct pkcs12_contents {
  key_store store;
  bool has_key = false;
};

result<void> read_bag(const PKCS12_SAFEBAG* bag, const key_store_access& access, const char* store_password,
                      pkcs12_contents& out) {
  const int type = PKCS12_SAFEBAG_get_nid(bag);
  if (type == NID_certBag && PKCS12_SAFEBAG_get_bag_nid(bag) == NID_x509Certificate) {
    // A key's own certificate has its id, and Java marks trusted entries with an attribute of its own.
    const handle<ASN1_OBJECT, ASN1_OBJECT_free> trusted(OBJ_txt2obj("2.16.840.1.113894.746875.1.1", 1));
    const bool is_entry = PKCS12_SAFEBAG_get0_attr(bag, NID_localKeyID) != nullptr ||
                          X509at_get_attr_by_OBJ(PKCS12_SAFEBAG_get0_attrs(bag), trusted.get(), -1) >= 0;
    auto& list = is_entry ? out.store.certificates : out.store.issuers;
    list.emplace_back(PKCS12_SAFEBAG_get1_cert(bag));
    if (!list.back()) return bad_store("one of its certificates is damaged");
  }
  if (type != NID_keyBag && type != NID_pkcs8ShroudedKeyBag) return {};
  out.has_key = true;
  if (!access.with_keys) return {};
  key_handle key;
  if (type == NID_keyBag) {
    key.reset(EVP_PKCS82PKEY(PKCS12_SAFEBAG_get0_p8inf(bag)));
  } else {
    key = decrypt_pkcs8(PKCS12_SAFEBAG_get0_pkcs8(bag),
                        access.key_password.empty() ? store_password : access.key_password.c_str());
  }
  if (!key) return bad_store(wrong_key_password);
  out.store.keys.push_back(std::move(key));
  return {};
}

result<key_store> read_pkcs12(PKCS12* file, const key_store_access& access) {
  const char* password = access.store_password.c_str();
  const bool has_password = !access.store_password.empty();
  if (PKCS12_mac_present(file) != 0 && PKCS12_verify_mac(file, password, -1) != 1) {
    if (has_password) return bad_store("the store's password is wrong, or the file is damaged");
    // The format knows two kinds of empty password. Without one, Java too reads whatever isn't encrypted.
    password = nullptr;
  }
  const handle<STACK_OF(PKCS7), free_safes> safes(PKCS12_unpack_authsafes(file));
  if (!safes) return bad_store("the file is damaged");
  pkcs12_contents out;
  for (int i = 0; i < sk_PKCS7_num(safes.get()); ++i) {
    const bags_handle bags = open_safe(sk_PKCS7_value(safes.get(), i), password);
    if (!bags) {
      return bad_store(has_password
                           ? "it can't be decrypted: the store's password is wrong, or OpenSSL lacks its cipher"
                           : "it is encrypted, and the store's password isn't set");
    }
    for (int j = 0; j < sk_PKCS12_SAFEBAG_num(bags.get()); ++j) {
      MOLDAU_TRY(read_bag(sk_PKCS12_SAFEBAG_value(bags.get(), j), access, password, out));
    }
  }
  if (!out.has_key) {
    for (auto& each : out.store.issuers) out.store.certificates.push_back(std::move(each));
    out.store.issuers.clear();
  }
  return std::move(out.store);
}

// PEM.

/// A block as OpenSSL wants it, from a body with any white space or with "\n" written out.
std::string rewrap_pem(std::string_view label, std::string_view body) {
  std::string lines;
  if (body.find("Proc-Type:") != std::string_view::npos)
    return fmt::format("-----BEGIN {0}-----{1}-----END {0}-----\n", label, body);
  std::size_t column = 0;
  for (std::size_t i = 0; i < body.size(); ++i) {
    if (body[i] == '\\') {
      if (i + 1 < body.size() && (body[i + 1] == 'n' || body[i + 1] == 'r')) ++i;
    } else if (std::isspace(static_cast<unsigned char>(body[i])) == 0) {
      if (column++ % 64 == 0) lines += '\n';
      lines += body[i];
    }
  }
  return fmt::format("-----BEGIN {0}-----{1}\n-----END {0}-----\n", label, lines);
}

/// Without a callback, OpenSSL would ask at the terminal.
int give_pem_password(char* into, int size, int /*writing*/, void* password) {
  const auto& text = *static_cast<const std::string*>(password);
  if (text.empty() || std::cmp_greater(text.size(), size)) return -1;
  std::ranges::copy(text, into);
  return static_cast<int>(text.size());
}

result<void> read_pem_block(std::string_view label, std::string_view body, const key_store_access& access,
                            key_store& out) {
  const std::string block = rewrap_pem(label, body);
  const handle<BIO, BIO_free> in(BIO_new_mem_buf(block.data(), static_cast<int>(block.size())));
  std::string password = password_for_keys(access);
  if (label == "CERTIFICATE" || label == "TRUSTED CERTIFICATE" || label == "X509 CERTIFICATE") {
    out.certificates.emplace_back(PEM_read_bio_X509_AUX(in.get(), nullptr, give_pem_password, &password));
    if (!out.certificates.back()) return bad_store("one of its certificates is damaged");
  } else if (access.with_keys && label == "ENCRYPTED PRIVATE KEY") {
    const handle<X509_SIG, X509_SIG_free> sealed(PEM_read_bio_PKCS8(in.get(), nullptr, give_pem_password, &password));
    if (!sealed) return bad_store("its private key is damaged");
    out.keys.push_back(decrypt_pkcs8(sealed.get(), password.c_str()));
    if (!out.keys.back()) return bad_store(wrong_key_password);
  } else if (access.with_keys && label.ends_with("PRIVATE KEY")) {
    out.keys.emplace_back(PEM_read_bio_PrivateKey(in.get(), nullptr, give_pem_password, &password));
    if (!out.keys.back()) {
      return bad_store(body.find("ENCRYPTED") != std::string_view::npos
                           ? wrong_key_password
                           : "its private key is damaged, or in a format that OpenSSL doesn't read");
    }
  }
  return {};
}

result<key_store> read_pem(std::string_view text, const key_store_access& access) {
  constexpr std::string_view begin = "-----BEGIN ";
  constexpr std::string_view dashes = "-----";
  key_store out;
  for (auto at = text.find(begin); at != std::string_view::npos; at = text.find(begin)) {
    text.remove_prefix(at + begin.size());
    const std::string_view label = text.substr(0, text.find(dashes));
    text.remove_prefix(std::min(text.size(), label.size() + dashes.size()));
    const auto end = text.find(fmt::format("-----END {}-----", label));
    if (end == std::string_view::npos) return bad_store("a PEM block has no END line");
    MOLDAU_TRY(read_pem_block(label, text.substr(0, end), access, out));
    text.remove_prefix(end);
  }
  return out;
}

result<key_store> read_any_store(bytes_view content, const key_store_access& access) {
  if (content.empty()) return bad_store("it is empty");
  if (jks::has_magic(content)) return read_jks(content, access);
  if (const handle<PKCS12, PKCS12_free> file(from_der(d2i_PKCS12, content)); file) {
    return read_pkcs12(file.get(), access);
  }
  if (as_text(content).find("-----BEGIN ") != std::string_view::npos) return read_pem(as_text(content), access);
  if (key_store out; add_der_certificate(content, out.certificates)) return out;
  if (as_text(content).starts_with("\xFF\xFE") || as_text(content).starts_with("\xFE\xFF")) {
    return bad_store("it is saved as UTF-16; save it as UTF-8 or ASCII");
  }
  return bad_store("it is neither PEM, PKCS12 nor JKS, or it is cut short");
}

}  // namespace

result<key_store> read_key_store(bytes_view content, const key_store_access& access) {
  auto store = read_any_store(content, access);
  ERR_clear_error();
  return store;
}

}  // namespace moldau::security::tls
