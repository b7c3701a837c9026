#include "core/security/tls/partial_reload.hpp"

#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <string>
#include <utility>

#include "core/base/assert.hpp"
#include "core/security/tls/handles.hpp"

namespace moldau::security::tls {
namespace {

std::string written_text(BIO* memory) {
  std::string out(BIO_ctrl_pending(memory), '\0');
  if (!out.empty()) BIO_read(memory, out.data(), static_cast<int>(out.size()));
  return out;
}

void copy_keys_as_pem(const context& from, settings& to) {
  // Stepping through the keys changes the object, and other threads use the context.
  const handle<SSL, SSL_free> copy(SSL_new(from.native()));
  const handle<BIO, BIO_free> keys(BIO_new(BIO_s_mem()));
  const handle<BIO, BIO_free> certificates(BIO_new(BIO_s_mem()));
  MOLDAU_ASSERT(copy != nullptr && keys != nullptr && certificates != nullptr);
  for (int step = SSL_CERT_SET_FIRST; SSL_set_current_cert(copy.get(), step) == 1; step = SSL_CERT_SET_NEXT) {
    PEM_write_bio_PrivateKey(keys.get(), SSL_get_privatekey(copy.get()), nullptr, nullptr, 0, nullptr, nullptr);
    PEM_write_bio_X509(certificates.get(), SSL_get_certificate(copy.get()));
    STACK_OF(X509)* chain = nullptr;
    SSL_get0_chain_certs(copy.get(), static_cast<void*>(&chain));
    for (int i = 0; i < sk_X509_num(chain); ++i) PEM_write_bio_X509(certificates.get(), sk_X509_value(chain, i));
  }
  to.keystore_location = to.key_location = to.certificate_location = "";
  to.keystore_password = to.key_password = "";
  to.key_pem = written_text(keys.get());
  to.certificate_pem = written_text(certificates.get());
}

}  // namespace

result<std::shared_ptr<const context>> load_with_earlier_key(rt::file_system& files, settings chosen,
                                                             const context& earlier) {
  copy_keys_as_pem(earlier, chosen);
  // An unused trust store is no reason to fail.
  if (earlier.side() == side::server && chosen.client_auth == client_auth::none) {
    chosen.truststore_location = chosen.truststore_pem = "";
  }
  return context::load(files, chosen, earlier.side());
}

std::shared_ptr<const context> client_without_trust(rt::file_system& files) {
  auto made = context::load(files, {}, side::client);
  X509_STORE* empty = X509_STORE_new();
  MOLDAU_ASSERT(made && empty != nullptr);
  SSL_CTX_set_cert_store((*made)->native(), empty);
  return *std::move(made);
}

}  // namespace moldau::security::tls
