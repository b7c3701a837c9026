#include "core/security/tls/context.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <set>
#include <string_view>

#include "core/security/tls/certificate.hpp"
#include "core/security/tls/key_store.hpp"

namespace moldau::security::tls {
namespace {

/// OpenSSL would free its state at exit, while a client's thread may still use it. Only the first call can prevent
/// that.
[[maybe_unused]] const int openssl_outlives_threads = OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);

constexpr std::uint64_t store_bytes_max = 16ULL << 20U;
/// A server names no more issuers than these when it asks for a certificate; Java limits a handshake message's size.
constexpr std::size_t named_issuers_max = 64;
/// AES-128 first: it is the fastest where the processor has AES instructions.
constexpr const char* default_suites_1_3 = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
constexpr const char* default_suites_1_2 = "ECDHE+AES128+AESGCM:ECDHE+AESGCM:ECDHE+CHACHA20:HIGH:!aNULL:!PSK:!SRP:!MD5";

std::unexpected<error> bad_setting(std::string why) {
  return fail(errc::invalid_config, std::move(why));
}

std::unexpected<error> openssl_refusal(std::string_view subject) {
  const char* reason = ERR_reason_error_string(ERR_peek_last_error());
  return bad_setting(fmt::format("OpenSSL refuses {}: {}", subject, reason != nullptr ? reason : "no reason given"));
}

result<void> merge_store(std::string_view name, bytes_view content, const key_store_access& access, key_store& into) {
  auto read = read_key_store(content, access);
  if (!read) return bad_setting(fmt::format("can't use {}: {}", name, read.error().message));
  for (auto& each : read->keys) into.keys.push_back(std::move(each));
  for (auto& each : read->certificates) into.certificates.push_back(std::move(each));
  for (auto& each : read->issuers) into.issuers.push_back(std::move(each));
  return {};
}

result<shared_bytes> read_store_file(rt::file_system& files, std::string_view kind, const std::string& path) {
  // A key that was pasted where a path belongs must stay out of the message.
  if (path.find("-----BEGIN") != std::string::npos) {
    return bad_setting(fmt::format("the location of the {} holds PEM text instead of a path", kind));
  }
  auto content = files.read_file(path, store_bytes_max);
  if (!content) return bad_setting(fmt::format("can't read the {}: {}", kind, content.error().message));
  return content;
}

result<void> merge_file(rt::file_system& files, std::string_view kind, const std::string& path,
                        const key_store_access& access, key_store& into) {
  if (path.empty()) return {};
  MOLDAU_TRY_ASSIGN(const shared_bytes content, read_store_file(files, kind, path));
  return merge_store(fmt::format("the {} {}", kind, path), content, access, into);
}

result<key_store> read_identity(rt::file_system& files, const settings& chosen) {
  const int keys =
      int{!chosen.keystore_location.empty()} + int{!chosen.key_location.empty()} + int{!chosen.key_pem.empty()};
  if (keys > 1) {
    return bad_setting("set only one of ssl.keystore.location, ssl.key.location and ssl.keystore.key (ssl.key.pem)");
  }
  const key_store_access access{
      .store_password = chosen.keystore_password, .key_password = chosen.key_password, .with_keys = true};
  key_store own;
  MOLDAU_TRY(merge_file(files, "key store", chosen.keystore_location, access, own));
  MOLDAU_TRY(merge_file(files, "key file", chosen.key_location, access, own));
  if (!chosen.key_pem.empty()) MOLDAU_TRY(merge_store("ssl.keystore.key", as_bytes(chosen.key_pem), access, own));
  if (keys == 1 && own.keys.empty()) {
    const std::string place = chosen.keystore_location + chosen.key_location;
    return bad_setting(fmt::format("{} holds no private key", place.empty() ? "ssl.keystore.key" : place));
  }
  MOLDAU_TRY(merge_file(files, "certificate file", chosen.certificate_location, {}, own));
  if (!chosen.certificate_pem.empty()) {
    MOLDAU_TRY(merge_store("ssl.keystore.certificate.chain", as_bytes(chosen.certificate_pem), {}, own));
  }
  if (keys == 0 && !own.certificates.empty()) {
    return bad_setting("a certificate is set without its private key: set ssl.keystore.key or ssl.key.location");
  }
  return own;
}

/// Uses the first key of each algorithm; the handshake chooses among them. Returns the first one's certificate.
result<std::optional<certificate_info>> use_identity(SSL_CTX* native, const key_store& own) {
  std::vector<X509*> all;
  for (const auto& each : own.certificates) all.push_back(each.get());
  for (const auto& each : own.issuers) all.push_back(each.get());
  std::optional<certificate_info> first;
  std::set<int> algorithms;
  for (const key_handle& key : own.keys) {
    if (!algorithms.insert(EVP_PKEY_get_base_id(key.get())).second) continue;
    const auto leaf =
        std::ranges::find_if(all, [&](X509* each) { return X509_check_private_key(each, key.get()) == 1; });
    if (leaf == all.end()) {
      return bad_setting(
          all.empty() ? "the private key comes without its certificate"
                      : fmt::format("the private key doesn't belong to the certificate '{}'", subject_of(all.front())));
    }
    if (SSL_CTX_use_cert_and_key(native, *leaf, key.get(), nullptr, 1) != 1) {
      return openssl_refusal(fmt::format("the certificate '{}'", subject_of(*leaf)));
    }
    // Files list a chain in any order.
    std::vector<X509*> chain{*leaf};
    while (true) {
      const auto issuer = std::ranges::find_if(all, [&](X509* each) {
        return X509_NAME_cmp(X509_get_subject_name(each), X509_get_issuer_name(chain.back())) == 0 &&
               std::ranges::none_of(chain, [&](X509* used) { return X509_cmp(used, each) == 0; }) &&
               X509_check_issued(each, chain.back()) == X509_V_OK;
      });
      if (issuer == all.end()) break;
      if (SSL_CTX_add1_chain_cert(native, *issuer) != 1) {
        return openssl_refusal(fmt::format("the certificate '{}'", subject_of(*issuer)));
      }
      chain.push_back(*issuer);
    }
    if (!first) first = describe(*leaf);
  }
  return first;
}

result<key_store> read_trusted(rt::file_system& files, const settings& chosen) {
  const key_store_access access{.store_password = chosen.truststore_password};
  key_store trusted;
  const std::string& place = chosen.truststore_location;
  if (!place.empty()) {
    if (const auto folder = files.list(place)) {
      // Such folders also hold other files.
      for (const rt::directory_entry& entry : *folder) {
        (void)merge_file(files, "trust store", rt::join_path(place, entry.name), access, trusted);
      }
    } else {
      MOLDAU_TRY(merge_file(files, "trust store", place, access, trusted));
    }
    if (trusted.certificates.empty()) return bad_setting(fmt::format("the trust store {} holds no certificate", place));
  }
  if (!chosen.truststore_pem.empty()) {
    MOLDAU_TRY(merge_store("ssl.truststore.certificates", as_bytes(chosen.truststore_pem), access, trusted));
    if (trusted.certificates.empty()) return bad_setting("ssl.truststore.certificates holds no certificate");
  }
  return trusted;
}

result<void> use_revocation_lists(SSL_CTX* native, rt::file_system& files, const std::string& path) {
  MOLDAU_TRY_ASSIGN(const shared_bytes content, read_store_file(files, "revocation list", path));
  const handle<BIO, BIO_free> in(BIO_new_mem_buf(content.data(), static_cast<int>(content.size())));
  const auto no_password = [](char*, int, int, void*) { return -1; };
  std::size_t count = 0;
  while (const handle<X509_CRL, X509_CRL_free> list{PEM_read_bio_X509_CRL(in.get(), nullptr, no_password, nullptr)}) {
    if (X509_STORE_add_crl(SSL_CTX_get_cert_store(native), list.get()) != 1) return openssl_refusal(path);
    ++count;
  }
  if (count == 0) return bad_setting(fmt::format("{} (ssl.crl.location) holds no revocation list in PEM", path));
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(native), X509_V_FLAG_CRL_CHECK);
  return {};
}

result<void> use_trust(SSL_CTX* native, rt::file_system& files, const settings& chosen, side role) {
  MOLDAU_TRY_ASSIGN(const key_store trusted, read_trusted(files, chosen));
  int mode = SSL_VERIFY_NONE;
  if (role == side::client ? chosen.verify_certificate : chosen.client_auth != client_auth::none)
    mode = SSL_VERIFY_PEER;
  if (role == side::server && chosen.client_auth == client_auth::required) mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
  SSL_CTX_set_verify(native, mode, nullptr);
  if (mode == SSL_VERIFY_NONE) return {};

  // Java would fall back to the system's authorities, and so admit the owner of any public certificate.
  if (role == side::server && trusted.certificates.empty()) {
    return bad_setting("ssl.client.auth needs ssl.truststore.location or ssl.truststore.certificates");
  }
  if (trusted.certificates.empty() && SSL_CTX_set_default_verify_paths(native) != 1) {
    return openssl_refusal("the system's certificates");
  }
  for (const certificate_handle& each : trusted.certificates) {
    if (X509_STORE_add_cert(SSL_CTX_get_cert_store(native), each.get()) != 1) {
      return openssl_refusal(fmt::format("the trusted certificate '{}'", subject_of(each.get())));
    }
    if (role == side::server && trusted.certificates.size() <= named_issuers_max) {
      SSL_CTX_add_client_CA(native, each.get());
    }
  }
  // As in Java, every certificate of a trust store is trusted, not only the roots.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(native), X509_V_FLAG_PARTIAL_CHAIN);
  if (!chosen.crl_location.empty()) return use_revocation_lists(native, files, chosen.crl_location);
  return {};
}

result<void> use_protocols(SSL_CTX* native, const settings& chosen, side role) {
  std::vector<std::string> suites_1_2;
  std::vector<std::string> suites_1_3;
  bool has_java_names = false;
  for (const std::string& name : chosen.cipher_suites) {
    if (name == "TLS_EMPTY_RENEGOTIATION_INFO_SCSV") continue;
    if (!name.starts_with("TLS_") && !name.starts_with("SSL_")) {
      suites_1_2.push_back(name);
      continue;
    }
    has_java_names = true;
    const std::string_view own_name = OPENSSL_cipher_name(name.c_str());
    if (own_name == "(NONE)") return bad_setting(fmt::format("ssl.cipher.suites names the unknown suite '{}'", name));
    (own_name == name ? suites_1_3 : suites_1_2).emplace_back(own_name);
  }
  // Java's list covers both protocols; OpenSSL's, as librdkafka takes it, only TLS 1.2.
  const bool with_1_2 = chosen.tls_1_2 && (!has_java_names || !suites_1_2.empty());
  const bool with_1_3 = chosen.tls_1_3 && (!has_java_names || !suites_1_3.empty()) &&
                        !(role == side::client && chosen.client_prefers_tls_1_2);
  if (!with_1_2 && !with_1_3) {
    return bad_setting("ssl.protocol, ssl.enabled.protocols and ssl.cipher.suites together leave no protocol to use");
  }
  SSL_CTX_set_min_proto_version(native, with_1_2 ? TLS1_2_VERSION : TLS1_3_VERSION);
  SSL_CTX_set_max_proto_version(native, with_1_3 ? TLS1_3_VERSION : TLS1_2_VERSION);
  const auto list = [](const std::vector<std::string>& names, const char* otherwise) {
    return names.empty() ? std::string(otherwise) : fmt::format("{}", fmt::join(names, ":"));
  };
  if (SSL_CTX_set_cipher_list(native, list(suites_1_2, default_suites_1_2).c_str()) != 1 ||
      SSL_CTX_set_ciphersuites(native, list(suites_1_3, default_suites_1_3).c_str()) != 1) {
    return openssl_refusal("ssl.cipher.suites");
  }
  if (!chosen.curves.empty() && SSL_CTX_set1_groups_list(native, const_cast<char*>(chosen.curves.c_str())) != 1) {
    return openssl_refusal("ssl.curves.list");
  }
  if (!chosen.signature_algorithms.empty() &&
      SSL_CTX_set1_sigalgs_list(native, const_cast<char*>(chosen.signature_algorithms.c_str())) != 1) {
    return openssl_refusal("ssl.sigalgs.list");
  }
  return {};
}

}  // namespace

context::~context() {
  SSL_CTX_free(native_);
}

result<std::shared_ptr<const context>> context::load(rt::file_system& files, const settings& chosen, tls::side side) {
  // Leave no errors in the thread's queue, where other users of OpenSSL would find them.
  struct error_queue_guard {
    ~error_queue_guard() { ERR_clear_error(); }
  } const guard;
  SSL_CTX* native = SSL_CTX_new(side == side::client ? TLS_client_method() : TLS_server_method());
  if (native == nullptr) return openssl_refusal("to start");
  std::shared_ptr<context> made(new context(native, side));
  // Without resumption every connection's certificate is checked against the trust store of its time.
  SSL_CTX_set_options(native, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION |
                                  SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
  SSL_CTX_set_session_cache_mode(native, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(native, 0);
  SSL_CTX_set_mode(native, SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_dh_auto(native, 1);
  MOLDAU_TRY(use_protocols(native, chosen, side));
  MOLDAU_TRY_ASSIGN(const key_store own, read_identity(files, chosen));
  MOLDAU_TRY_ASSIGN(made->certificate_, use_identity(native, own));
  if (side == side::server && !made->certificate_) {
    return bad_setting("a TLS server needs a key and a certificate: set ssl.keystore.location");
  }
  MOLDAU_TRY(use_trust(native, files, chosen, side));
  made->verifies_host_name_ = side == side::client && chosen.verify_certificate && chosen.verify_host_name;
  return made;
}

}  // namespace moldau::security::tls
