#include "mongodb/client/pem_file.hpp"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/real_world/posix_file_system.hpp"
#include "core/security/tls/key_store.hpp"

namespace moldau::connectors::mongodb {

pem_file::~pem_file() {
  if (descriptor_ >= 0) ::close(descriptor_);
}

std::string pem_file::path() const {
  return "/proc/self/fd/" + std::to_string(descriptor_);
}

result<void> pem_file::convert(const store_file& store, bool with_key) {
  const auto refuse = [&](const std::string& why) { return fatal(store.path + ": " + why); };
  const auto content = real_world::posix_file_system().read_file(store.path);
  if (!content) return refuse(content.error().message);
  auto read = security::tls::read_key_store(
      content->view(), {.store_password = store.password, .key_password = store.password, .with_keys = with_key});
  if (!read) return refuse(read.error().message);
  if (read->certificates.empty()) return refuse("it has no certificate");
  if (with_key) {
    if (read->keys.size() != 1) return refuse("it must have exactly one private key");
    // OpenSSL expects the key's own certificate first.
    for (auto& one : read->certificates) {
      if (X509_check_private_key(one.get(), read->keys.front().get()) == 1) one.swap(read->certificates.front());
    }
    ERR_clear_error();
    for (auto& one : read->issuers) read->certificates.push_back(std::move(one));
  }

  descriptor_ = memfd_create("moldau-pem", MFD_CLOEXEC);
  const security::tls::handle<BIO, BIO_free> file(descriptor_ < 0 ? nullptr : BIO_new_fd(descriptor_, BIO_NOCLOSE));
  bool is_written = file != nullptr;
  for (const auto& one : read->certificates) is_written = is_written && PEM_write_bio_X509(file.get(), one.get()) == 1;
  if (is_written && with_key) {
    is_written =
        PEM_write_bio_PrivateKey(file.get(), read->keys.front().get(), nullptr, nullptr, 0, nullptr, nullptr) == 1;
  }
  if (!is_written) return refuse("it can't be converted to PEM");
  return {};
}

}  // namespace moldau::connectors::mongodb
