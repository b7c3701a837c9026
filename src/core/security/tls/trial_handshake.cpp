#include "core/security/tls/trial_handshake.hpp"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <new>
#include <string>

#include "core/security/tls/certificate.hpp"
#include "core/security/tls/handles.hpp"

namespace moldau::security::tls {

result<std::optional<std::string>> try_handshake(const context& client, const context& server) {
  const handle<SSL, SSL_free> connecting(SSL_new(client.native()));
  const handle<SSL, SSL_free> accepting(SSL_new(server.native()));
  BIO* client_end = nullptr;
  BIO* server_end = nullptr;
  if (!connecting || !accepting || BIO_new_bio_pair(&client_end, 0, &server_end, 0) != 1) throw std::bad_alloc();
  SSL_set_bio(connecting.get(), client_end, client_end);
  SSL_set_bio(accepting.get(), server_end, server_end);
  SSL_set_connect_state(connecting.get());
  SSL_set_accept_state(accepting.get());
  constexpr int rounds_max = 100;
  for (int round = 0; round < rounds_max; ++round) {
    for (SSL* const each : {connecting.get(), accepting.get()}) {
      ERR_clear_error();
      if (SSL_get_error(each, SSL_do_handshake(each)) != SSL_ERROR_SSL) continue;
      const long verified = SSL_get_verify_result(each);
      const char* const why =
          verified != X509_V_OK ? X509_verify_cert_error_string(verified) : ERR_reason_error_string(ERR_get_error());
      ERR_clear_error();
      return fail(errc::invalid_config, std::string("the TLS handshake would fail: ") + (why != nullptr ? why : ""));
    }
    if (SSL_is_init_finished(connecting.get()) == 0 || SSL_is_init_finished(accepting.get()) == 0) continue;
    const X509* const verified = SSL_get0_peer_certificate(accepting.get());
    return verified != nullptr ? std::optional(subject_of(verified)) : std::nullopt;
  }
  return fail(errc::invalid_config, "the TLS handshake wouldn't end");
}

result<std::optional<std::string>> try_client_certificates(const context& server, const std::vector<std::string>& chain,
                                                           std::int64_t now_ms) {
  const int mode = SSL_CTX_get_verify_mode(server.native());
  if (chain.empty() && (mode & SSL_VERIFY_FAIL_IF_NO_PEER_CERT) != 0) {
    return fail(errc::invalid_config,
                "the connection has no client certificate (ssl.client.auth=requested asks for one)");
  }
  if (chain.empty() || mode == SSL_VERIFY_NONE) return std::nullopt;
  constexpr auto free_stack = [](STACK_OF(X509) * all) { sk_X509_pop_free(all, X509_free); };
  const std::unique_ptr<STACK_OF(X509), decltype(free_stack)> sent(sk_X509_new_null());
  for (const std::string& der : chain) {
    const auto* from = reinterpret_cast<const unsigned char*>(der.data());
    X509* const parsed = d2i_X509(nullptr, &from, static_cast<long>(der.size()));
    if (!sent || parsed == nullptr || sk_X509_push(sent.get(), parsed) == 0) throw std::bad_alloc();
  }
  X509* const own = sk_X509_value(sent.get(), 0);
  const handle<X509_STORE_CTX, X509_STORE_CTX_free> check(X509_STORE_CTX_new());
  if (!check || X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(server.native()), own, sent.get()) != 1) {
    throw std::bad_alloc();
  }
  X509_STORE_CTX_set_default(check.get(), "ssl_client");
  X509_VERIFY_PARAM_set1(X509_STORE_CTX_get0_param(check.get()), SSL_CTX_get0_param(server.native()));
  X509_STORE_CTX_set_time(check.get(), 0, static_cast<time_t>(now_ms / 1000));
  if (X509_verify_cert(check.get()) == 1) return subject_of(own);
  ERR_clear_error();
  return fail(errc::invalid_config, std::string("the client certificate would be refused: ") +
                                        X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get())));
}

}  // namespace moldau::security::tls
