#include "security/tls/trial_handshake.hpp"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <new>
#include <string>

#include "security/tls/handles.hpp"

namespace moldau::security::tls {

result<void> try_handshake(const context& client, const context& server) {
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
    if (SSL_is_init_finished(connecting.get()) != 0 && SSL_is_init_finished(accepting.get()) != 0) return {};
  }
  return fail(errc::invalid_config, "the TLS handshake wouldn't end");
}

}  // namespace moldau::security::tls
